import NexaTable
import Synchronization

/// A limited part of the block cache's memory, for a cache of another kind. Blocks make way for what it reserves, so both together
/// stay within the engine's memory.
package final class CacheShare: Sendable {
    package let capacity: Int
    private let cache: BlockCache
    private let used = Atomic<Int>(0)

    fileprivate init(_ cache: BlockCache, capacity: Int) {
        self.cache = cache
        self.capacity = capacity
    }

    package var byteCount: Int { used.load(ordering: .relaxed) }

    /// False: so much is not left, and nothing was reserved.
    package func reserve(_ byteCount: Int) -> Bool {
        guard used.add(byteCount, ordering: .relaxed).newValue <= capacity else {
            used.subtract(byteCount, ordering: .relaxed)
            return false
        }
        cache.lend(byteCount)
        return true
    }

    package func release(_ byteCount: Int) {
        used.subtract(byteCount, ordering: .relaxed)
        cache.lend(-byteCount)
    }
}

extension Engine {
    /// A share of at most one `divisor`th of the block cache.
    package func makeCacheShare(divisor: Int) -> CacheShare {
        CacheShare(tableStore.cache, capacity: tableStore.cache.capacity / divisor)
    }

    /// Changes when readers and iterators may have come to hold a flushed memtable, an obsolete table
    /// or a large block. One that pauses should be released if this has changed since it last was.
    package var pinGeneration: UInt64 {
        views.generation.load(ordering: .relaxed) &+ tableStore.cache.largeUseCount.load(ordering: .relaxed)
    }

    /// Takes `byteCount` from the block cache for other use, evicting blocks; a negative count returns it.
    package func lendCache(_ byteCount: Int) { tableStore.cache.lend(byteCount) }

    /// The block cache leaves so many bytes unused from now on, and evicts blocks for that. What
    /// is lent and withheld beyond the cache's minimum is taken from the memtables' limit.
    package func withholdCache(_ byteCount: Int) {
        tableStore.cache.withhold(byteCount)
        pipeline.memTablePool.limit(to: plan.memTableByteCountMax - tableStore.cache.overdrawnByteCount)
    }
}
