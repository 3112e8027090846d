import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// The caches of vector searches: a `PartitionCache` and a `RowCache` for each vector index in use,
/// and `IndexSummaries` for their filters. They are local to a node and charged to the block cache.
///
/// Invariant: a search returns the same results with and without them.
package final class VectorCache: Sendable {
    typealias IndexCaches = (partitions: PartitionCache, rows: RowCache?)

    private struct Entry {
        var caches: IndexCaches
        let collection: Collection
        let found: VectorSearchPlan.FoundIndex

        /// Whether new searches use these partitions.
        var isCurrent: Bool {
            found.index.current?.id == found.partitions.id && collection.has(found.index)
        }
    }

    /// An unused partition is evicted after this time, or at most twice this time.
    private static let unusedNanoseconds: UInt64 = 300_000_000_000
    /// The same when the share is full.
    private static let crowdedNanoseconds: UInt64 = 10_000_000_000

    package let partitionMemory: CacheShare
    package let rowMemory: CacheShare
    package let filterMemory: CacheShare
    let summaries: IndexSummaries
    private let engine: Engine
    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var entries: [UInt32: Entry] = [:]
    nonisolated(unsafe) private var sweptAt: UInt64?

    package init(_ engine: Engine) {
        self.engine = engine
        partitionMemory = engine.makeCacheShare(divisor: 3)
        rowMemory = engine.makeCacheShare(divisor: 4)
        filterMemory = engine.makeCacheShare(divisor: 16)
        summaries = IndexSummaries(engine, filterMemory)
    }

    func caches(of found: VectorSearchPlan.FoundIndex, in collection: Collection) -> IndexCaches {
        let id: UInt32 = found.partitions.id
        if let known: IndexCaches = lock.withLock({ entries[id]?.caches }) { return known }
        let new: IndexCaches = (
            PartitionCache(engine, id: id, found.table, partitionMemory), RowCache(engine, collection, found.table, rowMemory)
        )
        return lock.withLock {
            // Another thread may have created it first.
            if let known: Entry = entries[id] { return known.caches }
            entries[id] = Entry(caches: new, collection: collection, found: found)
            return new
        }
    }

    /// Runs one step of the background builds, on one thread at a time. Returns true if there is
    /// no work now.
    package func step() throws(DocumentError) -> Bool { try summaries.step() }

    /// Evicts what is obsolete and, when that is due, what is unused. Call it about once a second;
    /// `now` is in `MonotonicClock`.
    package func sweep(now: UInt64) {
        // Memory is freed when this copy is released, outside the lock.
        let (all, dropsUnused): ([UInt32: Entry], Bool) = lock.withLock {
            let isDue: Bool =
                now - (sweptAt ?? now) >= (partitionMemory.isNearlyFull ? Self.crowdedNanoseconds : Self.unusedNanoseconds)
            if isDue || sweptAt == nil { sweptAt = now }
            return (entries, isDue)
        }
        summaries.sweep(dropsUnused: dropsUnused)
        for (id, entry) in all {
            if !entry.isCurrent || (dropsUnused && !entry.caches.partitions.sweep()) {
                lock.withLock { entries[id] = nil }
            } else if let rows: RowCache = entry.caches.rows {
                if dropsUnused { rows.sweep() }
            } else if let rows = RowCache(engine, entry.collection, entry.found.table, rowMemory) {
                // The share was full at first, perhaps with the rows of the index's last training.
                lock.withLock { entries[id]?.caches.rows = rows }
            }
        }
    }
}
