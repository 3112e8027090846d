import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem

/// The `IndexSummary` of each secondary index that the filters of vector searches use. A search
/// asks for one, and a background thread builds it.
final class IndexSummaries: Sendable {
    private struct Entry {
        let index: Index
        let collection: Collection
        var summary: IndexSummary?
        /// Searches without a usable summary, since the last build began.
        var missCount: Int = 0
        var isUsed: Bool = true
    }

    /// One miss costs about as much as reading this many entries for a build. A build starts once
    /// the misses have cost as much as it will (the break-even rule of ski rental), which also
    /// bounds the cost of rebuilding under heavy writes.
    private static let missEntryCount: Int = 5_000

    private let engine: Engine
    private let share: CacheShare
    private let lock = NexaLock()
    nonisolated(unsafe) private var entries: [UInt32: Entry] = [:]  // guarded by `lock`
    /// Confined to the thread that calls `step`.
    nonisolated(unsafe) private var build: (id: UInt32, summary: IndexSummary)?

    init(_ engine: Engine, _ share: CacheShare) {
        self.engine = engine
        self.share = share
    }

    /// A superset of the entries in `wanted` at `lsn`, which is applied; nil if an index has
    /// no summary for it.
    func select(_ wanted: IndexRanges, in collection: Collection, at lsn: LSN) -> IndexSummary.Selection? {
        var selection = IndexSummary.Selection()
        for (index, ranges) in wanted.parts {
            let summary: IndexSummary? = lock.withLock {
                entries[index.id, default: Entry(index: index, collection: collection)].isUsed = true
                return entries[index.id]?.summary
            }
            guard summary?.select(ranges, at: lsn, into: &selection) != true else { continue }
            lock.withLock { entries[index.id]?.missCount += 1 }
            return nil
        }
        return selection
    }

    /// Runs one step of the builds. Returns true if there is no work now.
    func step() throws(DocumentError) -> Bool {
        if let (id, summary) = build.take() {
            if try summary.step() { lock.withLock { entries[id]?.summary = summary } } else { build = (id, summary) }
            return false
        }
        for entry in lock.withLock({ entries.values.filter { $0.missCount > 0 } }) where entry.summary?.isStale ?? true {
            guard let count: Int = engine.entryCount(under: entry.index.id, at: engine.appliedLSN)?.count,
                entry.missCount * Self.missEntryCount >= count
            else { continue }
            lock.withLock { entries[entry.index.id] = Entry(index: entry.index, collection: entry.collection) }
            build = try IndexSummary(engine, entry.index, share).map { (entry.index.id, $0) }
            return false
        }
        return true
    }

    /// Evicts stale summaries, those of dropped indexes and, with `dropsUnused`, those unused since
    /// the last such call.
    func sweep(dropsUnused: Bool) {
        // Memory is freed when this copy is released, outside the lock.
        for (id, entry) in lock.withLock({ entries }) {
            let isKept: Bool =
                (entry.isUsed || !dropsUnused) && entry.collection.has(entry.index)
            let isStale: Bool = entry.summary?.isStale ?? false
            lock.withLock {
                if isStale { entries[id]?.summary = nil }
                if dropsUnused { entries[id]?.isUsed = false }
                if !isKept { entries[id] = nil }
            }
        }
    }
}
