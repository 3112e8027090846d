// Read index requests that a follower has forwarded to its upstream. Their ids increase, so a binary
// search matches a response. Completed reads leave gaps, which are removed together. Reads are always
// visited in the order of their ids, so that the same events give the same effects.

struct RelayedReads: Sendable {
    private struct Read {
        let id: UInt64
        let deadline: Microseconds
        /// Nil once it is completed.
        var requester: ReadRequester?
    }

    private var reads: [Read] = []
    private var nextID: UInt64 = 1
    /// How many wait.
    private(set) var count = 0

    /// The id under which the upstream is asked.
    mutating func add(_ requester: ReadRequester, deadline: Microseconds) -> UInt64 {
        defer { nextID += 1 }
        reads.append(Read(id: nextID, deadline: deadline, requester: requester))
        count += 1
        return nextID
    }

    /// Who asked under `id`, once. O(log n), amortised.
    mutating func take(_ id: UInt64) -> ReadRequester? {
        var (low, high) = (0, reads.count)
        while low < high {
            let middle = (low + high) / 2
            if reads[middle].id < id { low = middle + 1 } else { high = middle }
        }
        guard low < reads.count, reads[low].id == id, let requester = reads[low].requester else { return nil }
        reads[low].requester = nil
        count -= 1
        if count * 2 < reads.count { reads.removeAll { $0.requester == nil } }
        return requester
    }

    /// The requesters of all reads whose deadline has passed. O(n).
    mutating func takeExpired(now: Microseconds) -> [ReadRequester] { take { $0.deadline <= now } }

    mutating func takeAll() -> [ReadRequester] { take { _ in true } }

    /// Forgets the reads of a follower whose connection has ended.
    mutating func forget(_ session: SessionID) {
        _ = take { if case .follower(session, _)? = $0.requester { true } else { false } }
    }

    /// The earliest deadline; nil when no read waits. O(n).
    var earliestDeadline: Microseconds? { reads.lazy.filter { $0.requester != nil }.map(\.deadline).min() }

    private mutating func take(where matches: (Read) -> Bool) -> [ReadRequester] {
        guard count > 0 else { return [] }
        let taken = reads.filter(matches).compactMap(\.requester)
        reads.removeAll { $0.requester == nil || matches($0) }
        count = reads.count
        return taken
    }
}
