/// How many event loops serve connections: as few as keep up.
///
/// One loop that is busy uses its processor better than two that are half busy: it takes the requests of more connections in one
/// turn, and their writes in one sync. So connections begin on the first loop. When a loop does not keep up, every other
/// connection that sends a request moves to another loop, as long as the machine has an idle processor: where clients or the
/// engine's threads use them all, one more loop would only compete with them. When one loop could serve the connections of two,
/// they move back to one.

package struct BalancePolicy: Sendable {
    package enum Move: Equatable, Sendable {
        /// Every other connection that sends a request moves to this loop.
        case half(to: Int)
        /// Every connection that sends a request moves to this loop.
        case all(to: Int)
    }

    /// Share of its time from which on a loop does not keep up.
    package var busyShareMax: Double
    /// A loop takes the connections of another one if the busy shares of both add up to at most this.
    package var joinedShareMax: Double
    /// Number of idle processors from which on one more loop is used.
    package var idleCoreCountMin: Double
    /// Length of the measurement before each decision.
    package var windowNanoseconds: UInt64

    package init(
        busyShareMax: Double = 0.85, joinedShareMax: Double = 0.5, idleCoreCountMin: Double = 0.6,
        windowNanoseconds: UInt64 = 100_000_000
    ) {
        self.busyShareMax = busyShareMax
        self.joinedShareMax = joinedShareMax
        self.idleCoreCountMin = idleCoreCountMin
        self.windowNanoseconds = windowNanoseconds
    }

    /// Where connections of loop `own` go; nil: they stay. `busyShares` has all loops; `idleCoreCount` is nil where it is not known.
    package func move(from own: Int, busyShares: [Double], idleCoreCount: Double?) -> Move? {
        let share = busyShares[own]
        if share < busyShareMax {
            // To the first loop that can take them all, so that two loops never swap theirs.
            return busyShares[..<own].firstIndex { $0 + share <= joinedShareMax }.map { .all(to: $0) }
        }
        guard let idleCoreCount, idleCoreCount >= idleCoreCountMin,
            let least = busyShares.indices.min(by: { busyShares[$0] < busyShares[$1] }), busyShares[least] < share / 2
        else { return nil }
        return .half(to: least)
    }
}
