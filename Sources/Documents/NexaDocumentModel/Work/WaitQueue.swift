/// Requests that wait for the accountant, served round-robin by database and within one by
/// client: the backlog of either delays another's request by one turn. A connection has few requests
/// here, so the linear searches are bounded by the number of connections.
///
/// Under overload that order admits each request just before its deadline, and none completes
/// (congestion collapse). So while requests time out, the queue skips those with too little time
/// left. If that is all of them, the last to arrive goes first, as in adaptive LIFO (Maurer, "Fail
/// at Scale", 2015), unless it has much less time than another. The latest deadline alone would
/// starve requests that work before they queue. Times are in nanoseconds of `MonotonicClock`.
package struct WaitQueue<Waiter> {
    private struct Entry {
        let waiter: Waiter
        let database: String
        let client: UInt64
        let deadline: UInt64
        /// Among the databases, and among the clients of its own.
        var round: UInt64
        let turn: UInt64
        let arrival: UInt64
    }

    /// Sorted by round, and those of one database also by turn.
    private var entries: [Entry] = []
    private var round: UInt64 = 0
    /// The last turn that was served, for databases with entries.
    private var turns: [String: UInt64] = [:]
    private var arrivalCount: UInt64 = 0
    /// The time that a request needs after its admission; in force until `overloadedUntil`.
    private var timeNeeded: UInt64 = 0
    private var overloadedUntil: UInt64 = 0

    package init() {}

    package var count: Int { entries.count }

    package func hasWaiter(outside database: String) -> Bool { entries.contains { $0.database != database } }

    package mutating func add(_ waiter: Waiter, database: String = "", client: UInt64, deadline: UInt64) {
        let own = max(round, entries.last { $0.database == database }?.round ?? 0) + 1
        let turn = max(turns[database] ?? 0, entries.last { $0.client == client && $0.database == database }?.turn ?? 0) + 1
        var place: Int = (entries.lastIndex { $0.round <= own } ?? -1) + 1
        arrivalCount += 1
        entries.insert(
            Entry(
                waiter: waiter, database: database, client: client, deadline: deadline, round: own, turn: turn,
                arrival: arrivalCount),
            at: place)
        // The rounds belong to the database, and go to its entries in the order of their turns.
        while let before = entries[..<place].lastIndex(where: { $0.database == database }), entries[before].turn > turn {
            (entries[before].round, entries[place].round) = (entries[place].round, entries[before].round)
            entries.swapAt(before, place)
            place = before
        }
    }

    /// Removes the waiter whose turn it is, if `isAdmitted`. Those of the `skipped` databases keep their places.
    package mutating func take(now: UInt64, skipping skipped: [String] = [], if isAdmitted: (Waiter) -> Bool) -> Waiter? {
        guard !entries.isEmpty, let index = nextIndex(now: now, skipping: skipped), isAdmitted(entries[index].waiter) else {
            return nil
        }
        let entry: Entry = entries[index]
        round = max(round, entry.round)
        turns[entry.database] = max(turns[entry.database] ?? 0, entry.turn)
        return remove(at: index)
    }

    package mutating func remove(where matches: (Waiter) -> Bool) {
        while let index = entries.lastIndex(where: { matches($0.waiter) }) { remove(at: index) }
    }

    @discardableResult
    private mutating func remove(at index: Int) -> Waiter {
        let entry: Entry = entries.remove(at: index)
        if !entries.contains(where: { $0.database == entry.database }) { turns[entry.database] = nil }
        return entry.waiter
    }

    /// A request has timed out. `ran` is only a lower bound of what it needed, so the estimate
    /// doubles. It holds for as long as the request waited: a short wait is no sign of overload.
    package mutating func noteTimeout(waited: UInt64, ran: UInt64, now: UInt64) {
        timeNeeded = max(now < overloadedUntil ? timeNeeded : 0, 2 * ran)
        overloadedUntil = max(overloadedUntil, now + waited)
    }

    private func nextIndex(now: UInt64, skipping skipped: [String]) -> Int? {
        let places = entries.indices.lazy.filter { !skipped.contains(entries[$0].database) }
        if let index = places.first(where: { now >= overloadedUntil || entries[$0].deadline > now + timeNeeded }) { return index }
        guard let latest = places.map({ entries[$0].deadline }).max() else { return nil }
        let earliest = latest - (latest - min(now, latest)) / 4
        return places.filter { entries[$0].deadline >= earliest }.max { entries[$0].arrival < entries[$1].arrival }
    }
}
