/// Decides whether a request gets more of the work memory.
///
///     0 ──────────── 3/4 ─────── 7/8 ─────── capacity
///       spillable      required     requests that cannot restart
///
/// Memory that only saves an operator from spilling is refused first, and whenever a request waits. Required memory is refused
/// next: the request releases all it has and waits for a larger grant. The last eighth is for requests that cannot do that
/// because they have sent part of their result. Since no request waits while it holds a grant, there is no deadlock.
package struct GrantPolicy: Sendable {
    package enum Need: Sendable {
        case spillable
        case restartable
        /// A restart would discard temporary files, so small steps may use half of the last eighth.
        case spilled
        case committed
    }

    /// The accountant's totals.
    package struct Load: Sendable {
        package var grantedByteCount: Int = 0
        /// The sum of the grants of at most `smallByteCount`.
        package var smallByteCount: Int = 0
        /// The number of grants above `smallByteCount`.
        package var largeCount: Int = 0
        package var waitingCount: Int = 0
        /// The process exceeds `memory`, because of what no budget counts: large grants get half the capacity, or run alone.
        package var isOverLimit: Bool = false

        package init() {}
    }

    package let capacity: Int
    /// How many requests may spill at once; more wait for their turn. Otherwise each would get a sliver of the memory and of the
    /// threads, write all of its input to disk, and time out together with the others.
    package let spillerCountMax: Int

    /// Five sixteenths of `memory`. The minimum lets a node with little memory execute a request of the default `max-frame`.
    package init(memoryByteCount: Int, threadCount: Int = 2) {
        self.init(capacity: max(memoryByteCount / 16 * 5, 80 << 20), spillerCountMax: max(2, threadCount) + 1)
    }

    package init(capacity: Int, spillerCountMax: Int = .max) {
        self.capacity = capacity
        self.spillerCountMax = spillerCountMax
    }

    /// The most memory that one request can require.
    package var requestByteCountMax: Int { capacity / 4 * 3 }
    /// Grants up to this size may pass waiting requests, as long as together they are within an eighth of the capacity.
    package var smallByteCount: Int { capacity / 32 }

    /// Whether a grant may grow from `held` to `total` bytes.
    package func allows(from held: Int, to total: Int, _ need: Need, under load: Load) -> Bool {
        let granted = load.grantedByteCount - held + total
        let others = load.largeCount - (held > smallByteCount ? 1 : 0)
        switch need {
        case .spillable:
            if load.isOverLimit, granted > capacity / 2 { return false }
            let share = min(capacity / 2, requestByteCountMax / (others + 1))
            return load.waitingCount == 0 && granted <= requestByteCountMax && total <= share
        case .restartable:
            if total <= smallByteCount, load.smallByteCount - held + total <= capacity / 8 { return granted <= capacity }
            // A request that has begun passes those that wait, because it releases its memory sooner that way.
            return (held > 0 || load.waitingCount == 0) && fits(granted, isAlone: others == 0, load)
        case .spilled:
            let isSmallStep = total - held <= smallByteCount && granted <= capacity / 16 * 15
            return (isSmallStep && !load.isOverLimit) || allows(from: held, to: total, .restartable, under: load)
        case .committed:
            return granted <= capacity
        }
    }

    /// The databases that get no further spill slot while `holders` have one each; nil: no database
    /// gets one. A slot cannot be taken back, so there is one more for a database that has none.
    package func excludedFromSpilling(holders: [String]) -> [String]? {
        holders.count < spillerCountMax ? [] : holders.count == spillerCountMax ? holders : nil
    }

    /// Whether the first waiting request gets its `byteCount`.
    package func admits(_ byteCount: Int, under load: Load) -> Bool {
        fits(load.grantedByteCount + byteCount, isAlone: load.largeCount == 0, load)
    }

    private func fits(_ granted: Int, isAlone: Bool, _ load: Load) -> Bool {
        granted <= (load.isOverLimit && !isAlone ? capacity / 2 : capacity / 8 * 7)
    }

    /// Records in `load` that a grant has changed.
    package func record(from held: Int, to total: Int, in load: inout Load) {
        load.grantedByteCount += total - held
        load.smallByteCount += (total <= smallByteCount ? total : 0) - (held <= smallByteCount ? held : 0)
        load.largeCount += (total > smallByteCount ? 1 : 0) - (held > smallByteCount ? 1 : 0)
    }
}
