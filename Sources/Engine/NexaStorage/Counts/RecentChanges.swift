import NexaSystem
import Synchronization

/// What each of the last batches changed: they are in a memtable, and perhaps not on disk yet, so a reader may have to count
/// without them.
///
///     slot[lsn mod capacity] = lsn, prefix, change
///
/// A slot is written before its batch counts as applied. A reader checks afterwards that no batch has come meanwhile: it would
/// have taken the slot of an earlier one.
final class RecentChanges: Sendable {
    private struct Slot: ~Copyable {
        let lsn = Atomic<LSN>(0)
        /// 0: the batch changed no number.
        let prefix = Atomic<UInt32>(0)
        let count = Atomic<Int>(0)
    }

    static let capacity = 1024
    nonisolated(unsafe) private let slots: UnsafeMutablePointer<Slot>

    init() {
        slots = .allocate(capacity: Self.capacity)
        for index in 0..<Self.capacity { (slots + index).initialize(to: Slot()) }
    }

    deinit {
        slots.deinitialize(count: Self.capacity)
        slots.deallocate()
    }

    /// Notes the change of a batch; nil: one number does not describe it.
    func note(_ change: (prefix: UInt32, count: Int)?, at lsn: LSN) {
        let index = Int(lsn % LSN(Self.capacity))
        slots[index].lsn.store(change == nil ? 0 : lsn, ordering: .relaxed)
        slots[index].prefix.store(change?.prefix ?? 0, ordering: .relaxed)
        slots[index].count.store(change?.count ?? 0, ordering: .relaxed)
    }

    /// What the batch did to the number of keys under a prefix; nil: that is not known any more.
    func count(under prefix: UInt32, at lsn: LSN) -> Int? {
        let index = Int(lsn % LSN(Self.capacity))
        guard slots[index].lsn.load(ordering: .relaxed) == lsn else { return nil }
        return slots[index].prefix.load(ordering: .relaxed) == prefix ? slots[index].count.load(ordering: .relaxed) : 0
    }
}
