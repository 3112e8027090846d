import NexaTable
import Synchronization

/// The range tombstones of a memtable: a list under a lock, cut into fragments when reads need it.
///
/// Cutting costs n log n, so it is not repeated after each insert. A read that meets none of the newer tombstones uses the older
/// fragments, until such checks have together cost about as much as a cut.
///
/// Range deletes are rare and reads of a table without any must not pay for them: `isEmpty` is one load.
final class MemTableTombstones: Sendable {
    /// More of them, and the table counts as full: cutting costs time proportional to their number at each change.
    static let countMax = 4096
    /// The cost of cutting one tombstone, in checks of one.
    private static let cutCost: Int = 64

    private struct State {
        var tombstones: [RangeTombstone] = []
        /// The fragments of a prefix of `tombstones`.
        var set: RangeTombstoneSet = .empty
        /// Checks of the others since that was cut.
        var checkCount: Int = 0
    }

    private let count = Atomic<Int>(0)
    private let bytes = Atomic<Int>(0)
    private let state = Mutex(State())

    var isEmpty: Bool { count.load(ordering: .acquiring) == 0 }
    var byteCount: Int { bytes.load(ordering: .relaxed) }

    func insert(_ tombstone: RangeTombstone) -> Bool {
        state.withLock { state in
            guard state.tombstones.count < MemTableTombstones.countMax else { return false }
            state.tombstones.append(tombstone)
            bytes.add(tombstone.start.count + tombstone.end.count + 64, ordering: .relaxed)
            count.add(1, ordering: .releasing)
            return true
        }
    }

    /// A set with at least all tombstones that are `needed`.
    func set(with needed: (RangeTombstone) -> Bool) -> RangeTombstoneSet {
        state.withLock { state in
            let (cutCount, count): (Int, Int) = (state.set.tombstones.count, state.tombstones.count)
            if cutCount == count { return state.set }
            state.checkCount += count - cutCount
            if state.checkCount > Self.cutCost * count || state.tombstones[cutCount...].contains(where: needed) {
                state.set = RangeTombstoneSet(state.tombstones)
                state.checkCount = 0
            }
            return state.set
        }
    }
}
