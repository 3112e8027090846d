/// Requests that wait for the accountant, served round-robin by client: one client's backlog delays another's request by one
/// turn. A connection has few requests here, so the linear searches are bounded by the number of connections.
struct WaitQueue {
    /// `wake` is called once, on any thread, when the request has been served.
    struct Waiter {
        let context: WorkContext
        let byteCount: Int
        let client: UInt64
        let wake: @Sendable () -> Void
    }

    /// Sorted by round.
    private var entries: [(waiter: Waiter, round: UInt64)] = []
    private var round: UInt64 = 0

    var count: Int { entries.count }
    var first: Waiter? { entries.first?.waiter }

    mutating func add(_ waiter: Waiter) {
        let own = max(round, entries.last { $0.waiter.client == waiter.client }?.round ?? 0) + 1
        entries.insert((waiter, own), at: (entries.lastIndex { $0.round <= own } ?? -1) + 1)
    }

    mutating func removeFirst() -> Waiter {
        let entry = entries.removeFirst()
        round = entry.round
        return entry.waiter
    }

    mutating func remove(_ context: WorkContext) { entries.removeAll { $0.waiter.context === context } }
}
