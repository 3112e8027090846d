/// Whether a node may serve the databases that its own log says it owns. Pure; times are in
/// nanoseconds of a clock that runs while the machine is suspended.
///
/// Invariant: after a start or a pause, nothing is served until a round that began later has compared
/// the databases with the directory, or has found it unreachable. A cluster that knows its log to be
/// behind does not take the second way.
package struct DirectoryGate: Sendable {
    package enum Verdict: Equatable, Sendable {
        case serve
        case wait(reason: String)
        /// The directory has this entry, which forbids it.
        case barred(DirectoryEntry)
        case refused(reason: String)
    }

    /// Half the lease, after which an operator may remove the cluster.
    package static let pauseNanosecondsMax: UInt64 = 5_000_000_000
    private static let unasked: String = "the directory has not been asked yet"

    private var closed: (since: UInt64, verdict: Verdict)?
    private var hasCompared: Bool = false
    private var isCopy: Bool = false
    private var tickedAt: UInt64
    package private(set) var barred: [String: DirectoryEntry] = [:]

    package init(now: UInt64) { (closed, tickedAt) = ((now, .wait(reason: Self.unasked)), now) }

    /// Until then `verdict` is `.serve` for every database.
    package var openUntil: UInt64 { closed == nil && barred.isEmpty ? tickedAt + Self.pauseNanosecondsMax : 0 }
    package var isOpen: Bool { closed == nil }

    /// Called every second, and before each verdict.
    package mutating func tick(now: UInt64) {
        if now >= tickedAt + Self.pauseNanosecondsMax { closed = (now, closed?.verdict ?? .wait(reason: Self.unasked)) }
        tickedAt = max(tickedAt, now)
    }

    /// `held` may be newer than at the last round: a recovery takes effect at once.
    package func verdict(for database: String, held: DirectoryEntry) -> Verdict {
        if let closed { return closed.verdict }
        guard let listed = barred[database], listed != held, listed.generation >= held.generation else { return .serve }
        return .barred(listed)
    }

    package mutating func compared(barred: [String: DirectoryEntry], startedAt: UInt64) {
        (self.barred, hasCompared, isCopy) = (barred, true, false)
        if startedAt >= closed?.since ?? 0 { closed = nil }
    }

    /// `isBehind`: the cluster was restored, or withheld a database when it stopped.
    package mutating func failed(_ reason: String, isBehind: Bool, startedAt: UInt64) {
        guard !isCopy, let since = closed?.since, startedAt >= since else { return }
        closed = isBehind && !hasCompared ? (since, .refused(reason: reason)) : nil
    }

    /// The cluster was restored, and a comparison would be too early.
    package mutating func hold(_ reason: String, at time: UInt64) {
        (closed, hasCompared, isCopy) = ((closed?.since ?? time, .wait(reason: reason)), false, false)
    }

    /// The original of this data directory is running.
    package mutating func refuse(_ reason: String, at time: UInt64) {
        (closed, isCopy) = ((closed?.since ?? time, .refused(reason: reason)), true)
    }
}
