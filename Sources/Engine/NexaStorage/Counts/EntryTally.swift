import NexaSystem
import Synchronization

/// What the batches in one memtable do to the numbers of keys, by prefix.
///
/// Any number of threads note changes at once. The first prefixes have slots of their own and cost one atomic addition; those
/// that come when all slots are taken share a dictionary behind a lock. Invariant: a slot that was taken for a prefix stays its
/// slot, so every thread finds a prefix in the same place. While a change that replaces is noted, no other thread notes one for
/// that prefix: the caller of a range delete of a whole prefix keeps other writers out.
final class EntryTally: Sendable {
    private struct Slot: ~Copyable {
        /// 0: free.
        let prefix = Atomic<UInt32>(0)
        /// Lowest bit: `replaces`; above it the count.
        let change = Atomic<Int>(0)
    }

    let counting: EntryCounting
    private static let slotCount = 16
    nonisolated(unsafe) private let slots: UnsafeMutablePointer<Slot>
    /// What its last batches changed, each by itself.
    let recent = RecentChanges()
    private let lock = NexaLock()
    nonisolated(unsafe) private var others: [UInt32: CountChange] = [:]  // guarded by `lock`

    init(_ counting: EntryCounting) {
        self.counting = counting
        slots = .allocate(capacity: Self.slotCount)
        for index in 0..<Self.slotCount { (slots + index).initialize(to: Slot()) }
    }

    deinit {
        slots.deinitialize(count: Self.slotCount)
        slots.deallocate()
    }

    func note(_ change: CountChange, under prefix: UInt32) {
        guard let index = slot(of: prefix, takesFree: true) else {
            return lock.withLock { others[prefix] = (others[prefix] ?? CountChange()).followed(by: change) }
        }
        if change.replaces {
            slots[index].change.store(change.count << 1 | 1, ordering: .releasing)
        } else {
            slots[index].change.add(change.count << 1, ordering: .releasing)
        }
    }

    func change(under prefix: UInt32) -> CountChange {
        guard let index = slot(of: prefix, takesFree: false) else { return lock.withLock { others[prefix] ?? CountChange() } }
        return change(at: index)
    }

    /// All changes, each prefix once.
    var changes: [(prefix: UInt32, change: CountChange)] {
        var all = lock.withLock { others.map { (prefix: $0.key, change: $0.value) } }
        for index in 0..<Self.slotCount {
            let prefix = slots[index].prefix.load(ordering: .acquiring)
            if prefix != 0 { all.append((prefix, change(at: index))) }
        }
        return all
    }

    private func change(at index: Int) -> CountChange {
        let packed = slots[index].change.load(ordering: .acquiring)
        return CountChange(replaces: packed & 1 == 1, count: packed >> 1)
    }

    private func slot(of prefix: UInt32, takesFree: Bool) -> Int? {
        for index in 0..<Self.slotCount {
            var known = slots[index].prefix.load(ordering: .acquiring)
            if known == 0 {
                if !takesFree { return nil }
                let result = slots[index].prefix.compareExchange(expected: 0, desired: prefix, ordering: .acquiringAndReleasing)
                known = result.exchanged ? prefix : result.original
            }
            if known == prefix { return index }
        }
        return nil
    }
}
