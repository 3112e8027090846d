import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// The caches of vector searches: partitions (`PartitionCache`) and filter matches
/// (`CachedFilter`). They are local to a node and charged to the block cache. `VectorCacheUpkeep`
/// maintains them.
///
/// Invariant: a search returns the same results with and without these caches.
package final class VectorCache: Sendable {
    private struct FilterKey: Hashable {
        let partitionsID: UInt32
        let hash: UInt64
    }

    private static let filterCountMax = 4_096
    /// Longer filters are lists of values, which seldom recur.
    private static let filterByteCountMax = 1_024

    package let partitionMemory: CacheShare
    package let filterMemory: CacheShare
    private let engine: Engine
    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var partitions: [UInt32: (cache: PartitionCache, source: Source)] = [:]
    nonisolated(unsafe) private var filters: [FilterKey: CachedFilter] = [:]
    /// Filters whose matches are to be built or brought up to date.
    nonisolated(unsafe) private var due: [FilterKey] = []

    private struct Source {
        let collection: Collection
        let found: VectorSearchPlan.FoundIndex

        /// Whether new searches use these partitions.
        var isCurrent: Bool {
            !collection.isDropped && found.index.current?.id == found.partitions.id
                && collection.vectorIndexes.contains { $0 === found.index }
        }
    }

    package init(_ engine: Engine) {
        self.engine = engine
        partitionMemory = engine.makeCacheShare(divisor: 4)
        filterMemory = engine.makeCacheShare(divisor: 8)
    }

    // MARK: Searches

    func partitions(of found: VectorSearchPlan.FoundIndex, in collection: Collection) -> PartitionCache {
        let id = found.partitions.id
        if let known = lock.withLock({ partitions[id]?.cache }) { return known }
        let new = PartitionCache(engine, id: id, found.table, partitionMemory)
        return lock.withLock {
            // Another thread may have created it first.
            if let known = partitions[id] { return known.cache }
            partitions[id] = (new, Source(collection: collection, found: found))
            return new
        }
    }

    /// Nil if the filter is not cacheable. A regular expression is not, since it can be slow on a
    /// single document. Nor is `$text`, whose meaning changes with the text index.
    func filter(
        _ bytes: UnsafeRawBufferPointer, _ compiled: CompiledFilter, of found: VectorSearchPlan.FoundIndex,
        in collection: Collection
    ) -> CachedFilter? {
        guard bytes.count <= Self.filterByteCountMax, compiled.patternSize == 0, compiled.text == nil else { return nil }
        let key = Self.key(bytes, found)
        return lock.withLock {
            if let known = filters[key] {
                // The same bytes mean another filter in the other dialect if they name `id`.
                let isSame =
                    known.filter.computedFields == compiled.computedFields && known.bytes.withUnsafeBytes { areEqual($0, bytes) }
                return isSame ? known : nil
            }
            guard filters.count < Self.filterCountMax else { return nil }
            let new = CachedFilter(Array(bytes), compiled, collection, found)
            filters[key] = new
            return new
        }
    }

    func noteDue(_ filter: CachedFilter) {
        let key = filter.bytes.withUnsafeBytes { Self.key($0, filter.found) }
        lock.withLock { if !due.contains(key) { due.append(key) } }
    }

    private static func key(_ bytes: UnsafeRawBufferPointer, _ found: VectorSearchPlan.FoundIndex) -> FilterKey {
        FilterKey(partitionsID: found.partitions.id, hash: nexa_xxh3(bytes.baseAddress, bytes.count, 0))
    }

    // MARK: Background

    func takeDue() -> CachedFilter? {
        lock.withLock {
            while !due.isEmpty { if let filter = filters[due.removeFirst()] { return filter } }
            return nil
        }
    }

    /// The collection's write log, shared with its other filters or started now.
    func changes(of collection: Collection) -> ChangedKeys {
        let known = lock.withLock { filters.values.filter { $0.collection.id == collection.id } }
        return known.lazy.compactMap(\.changes).first ?? ChangedKeys(engine, collectionID: collection.id)
    }

    /// Whether a new entry might not fit.
    var isCrowded: Bool {
        partitionMemory.isNearlyFull || filterMemory.isNearlyFull || lock.withLock { filters.count >= Self.filterCountMax }
    }

    /// Evicts what belongs to obsolete partitions and, with `dropsUnused`, whatever is unused since
    /// the last such call.
    func sweep(dropsUnused: Bool) {
        // Memory is freed when these copies are released, outside the lock.
        let (partitions, filters) = lock.withLock { (Array(self.partitions), Array(self.filters)) }
        for (id, known) in partitions where !known.source.isCurrent || (dropsUnused && !known.cache.sweep()) {
            lock.withLock { self.partitions[id] = nil }
        }
        for (key, filter) in filters
        where !Source(collection: filter.collection, found: filter.found).isCurrent || (dropsUnused && !filter.takeUse()) {
            lock.withLock { self.filters[key] = nil }
        }
        dropRareFilters()
    }

    /// Evicts up to half of a full table, so that one-off filters do not keep out recurring ones.
    private func dropRareFilters() {
        let all = lock.withLock { filters.count < Self.filterCountMax ? [] : Array(filters) }
        let misses = all.compactMap { key, filter in filter.missCountWithoutMatches.map { (key: key, count: $0) } }
        for (key, _) in misses.sorted(by: { $0.count < $1.count }).prefix(Self.filterCountMax / 2) {
            lock.withLock { filters[key] = nil }
        }
    }
}
