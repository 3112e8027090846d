import CSupport
import NexaSystem
import Synchronization

/// Arenas of memtables that were flushed, kept for the next ones: in a fresh arena the system zeroes each 2 MiB when the first
/// byte of it is written, in the middle of a commit, and that took up to 3 ms where a hypervisor had to find the memory, too.
///
/// Invariant: it holds at most `spareCountMax` arenas, all of one capacity, empty and unused. Together with those in use there
/// are never more than were in use at once before.
///
/// It also counts the bytes of all memtables, including oversized ones and flushed ones that a
/// reader still holds. It keeps no spare beyond `limit`.
package final class MemTablePool: Sendable {
    /// How many are kept while no client writes.
    package static let idleSpareCountMax = 2

    private let capacity: Int
    private let spareCountMax: Int
    private let lock = NexaLock()
    nonisolated(unsafe) private var spares: [OpaquePointer] = []
    private let used = Atomic<Int>(0)
    private let byteCountMax = Atomic<Int>(.max)

    /// A pool for memtables of `capacity` bytes; those of other sizes do not use it. A flush gives back at once the arenas of all
    /// memtables that it has written.
    package init(capacity: Int, spareCountMax: Int = MemTablePool.idleSpareCountMax) {
        self.capacity = capacity
        self.spareCountMax = max(spareCountMax, Self.idleSpareCountMax)
    }

    deinit { for list in spares { nexa_skiplist_destroy(list) } }

    /// Arenas that are ready for use.
    package var spareCount: Int { lock.withLock { spares.count } }

    var usedByteCount: Int { used.load(ordering: .relaxed) }

    /// Whether another arena of this size is within the limit, not counting spares.
    func hasRoom(for byteCount: Int) -> Bool {
        used.load(ordering: .relaxed) + byteCount <= byteCountMax.load(ordering: .relaxed)
    }

    /// Sets the limit of all arenas, and frees the spares beyond it.
    package func limit(to byteCount: Int) {
        byteCountMax.store(byteCount, ordering: .relaxed)
        while let list = lock.withLock({ hasRoom(for: spares.count * capacity) ? nil : spares.popLast() }) {
            nexa_skiplist_destroy(list)
        }
    }

    /// Counts an arena until it comes back through `give`.
    func noteUse(of list: OpaquePointer) { used.add(nexa_skiplist_capacity(list), ordering: .relaxed) }

    func take(capacity: Int) -> OpaquePointer? {
        guard capacity == self.capacity else { return nil }
        return lock.withLock { spares.popLast() }
    }

    /// Makes an arena for the next memtable, with the memory for its first entries, if none waits.
    package func prepare(populating byteCount: Int) {
        guard spareCount == 0, hasRoom(for: capacity) else { return }
        var list: OpaquePointer?
        guard nexa_skiplist_create(capacity, &list) == NEXA_OK, let list else { return }
        nexa_skiplist_populate(list, byteCount)
        // A flush may have given some back meanwhile.
        let isKept = lock.withLock {
            guard spares.isEmpty else { return false }
            spares.append(list)
            return true
        }
        if !isKept { nexa_skiplist_destroy(list) }
    }

    /// Takes over the arena of a memtable that is not used any more. Empties it on this thread: about 0.1 ms a mebibyte of hash
    /// table.
    func give(_ list: OpaquePointer) {
        used.subtract(nexa_skiplist_capacity(list), ordering: .relaxed)
        let isWanted: Bool =
            nexa_skiplist_capacity(list) == capacity & ~63
            && lock.withLock { spares.count < spareCountMax && hasRoom(for: (spares.count + 1) * capacity) }
        guard isWanted else { return nexa_skiplist_destroy(list) }
        nexa_skiplist_reset(list)
        let isKept = lock.withLock {
            guard spares.count < spareCountMax else { return false }
            spares.append(list)
            return true
        }
        if !isKept { nexa_skiplist_destroy(list) }
    }

    /// Called when no client writes: gives surplus memory back to the system.
    package func trim(keeping count: Int = idleSpareCountMax) {
        let surplus = lock.withLock {
            let surplus = Array(spares.dropFirst(count))
            spares.removeLast(surplus.count)
            return surplus
        }
        for list in surplus { nexa_skiplist_destroy(list) }
    }
}
