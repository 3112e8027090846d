/// Orders batches that contain the same id, so that their records are written in the order of the input. All other batches are
/// sent in parallel. Ids are compared by their 64-bit hashes; a collision only makes a batch wait. Pure.
///
/// Invariant: a batch is sent only when each earlier batch has been acknowledged or is known to have none of its ids.
struct BatchOrder {
    enum Turn: Equatable {
        case now
        /// An earlier batch has not been parsed yet.
        case undecided
        /// An earlier batch with one of the ids has not been acknowledged.
        case blocked
    }

    private struct Pending {
        let number: UInt64
        /// Sorted; nil until the batch is parsed.
        var ids: [UInt64]?
        /// The batches before this number are known not to block it.
        var clearedBefore: UInt64 = 0
    }

    /// The batches that were read and are not finished, in ascending order.
    private var pending: [Pending] = []

    init() {}

    /// Batches begin in ascending order.
    mutating func begin(_ number: UInt64) { pending.append(Pending(number: number)) }

    /// `ids`: sorted.
    mutating func declare(_ number: UInt64, ids: [UInt64]) { pending[index(number)].ids = ids }

    mutating func finish(_ number: UInt64) { pending.remove(at: index(number)) }

    /// Whether a declared batch may be sent.
    mutating func turn(of number: UInt64) -> Turn {
        let own = index(number)
        guard let ids = pending[own].ids, !ids.isEmpty else { return .now }
        for earlier in 0..<own where pending[earlier].number >= pending[own].clearedBefore {
            guard let others = pending[earlier].ids else { return .undecided }
            if Self.intersect(ids, others) { return .blocked }
            pending[own].clearedBefore = pending[earlier].number + 1
        }
        return .now
    }

    private func index(_ number: UInt64) -> Int { pending.firstIndex { $0.number == number }! }

    private static func intersect(_ left: [UInt64], _ right: [UInt64]) -> Bool {
        var (i, j) = (0, 0)
        while i < left.count && j < right.count {
            if left[i] == right[j] { return true }
            if left[i] < right[j] { i += 1 } else { j += 1 }
        }
        return false
    }
}
