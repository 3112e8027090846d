import Logging
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText
import Synchronization

/// Runs `TextIndexMaintenance`. Times are in `MonotonicClock`.
final class TextIndexJob: Job {
    /// An index is idle once it has had no write for this long.
    private static let idleNanoseconds: UInt64 = 1_000_000_000
    private static let poll = JobStep.poll(periodNanoseconds: 100_000_000)

    let priority = JobPriority.foreground
    private(set) var progress: JobProgress?
    private let index: TextIndex
    private let collection: Collection
    private let maintenance: TextIndexMaintenance
    private var writtenByteCount = 0
    private var writtenAt: UInt64 = 0
    /// Nothing is left to do until the next write.
    private var isSettled = false

    init(_ index: TextIndex, of collection: Collection, _ host: JobHost) {
        self.index = index
        self.collection = collection
        maintenance = TextIndexMaintenance(host.store, collection, index)
        guard index.isKept, index.definition.schema.analyzer.version != .latest else { return }
        host.logger.notice(
            "a text index does not split words at full stops; recreate it once all nodes are upgraded",
            metadata: ["database": "\(collection.database)", "collection": "\(collection.name)", "index": "\(index.name)"])
    }

    func step() throws(DocumentError) -> JobStep {
        let now = MonotonicClock.nanoseconds()
        if index.writtenByteCount != writtenByteCount {
            (writtenByteCount, writtenAt, isSettled) = (index.writtenByteCount, now, false)
        }
        progress = nil
        guard !isSettled, index.isKept else { return Self.poll }
        let isIdle = now &- writtenAt >= Self.idleNanoseconds
        let outcome = try maintenance.step(isIdle: isIdle)
        index.segmentCount = index.isKept ? maintenance.segmentCount : nil
        guard outcome != .settled else {
            isSettled = isIdle
            // Under writes, the backlog is checked often.
            return now &- writtenAt < 50_000_000 ? .sleep(nanoseconds: 10_000_000) : Self.poll
        }
        let isBuilding = index.state == .building
        index.header.builtCount.store(maintenance.documentCount, ordering: .relaxed)
        progress = JobProgress(
            isBuilding ? "text index build" : "text index merge", of: collection,
            documentCount: isBuilding ? maintenance.documentCount : 0, memory: maintenance.memory, isRoutine: !isBuilding)
        return outcome == .worked ? .worked : .waitingForMemory
    }
}

/// Bounds the memory that searches leave behind.
///
/// The page cache has no replacement order. When it is nearly full it is emptied, at most once per
/// `evictionNanoseconds`, and refills with what searches read now. Pages that do not fit are read
/// through the block cache.
package final class TextCacheJob: Job {
    private static let evictionNanoseconds: UInt64 = 30_000_000_000
    private static let unusedMicroseconds: Int64 = 300_000_000

    package let priority = JobPriority.foreground
    private let host: JobHost
    private let cache: CacheShare
    private var evictedAt: UInt64 = 0
    /// The indexes of the last step. A dropped one may live on in an idle thread's handle.
    private var known: [TextIndex] = []

    package init(_ host: JobHost, _ cache: CacheShare) {
        self.host = host
        self.cache = cache
    }

    package func step() -> JobStep {
        let (catalog, now) = (host.store.catalog, MonotonicClock.nanoseconds())
        let evicts = cache.byteCount > cache.capacity / 8 * 7 && now &- evictedAt > Self.evictionNanoseconds
        if evicts { evictedAt = now }
        for index in known where catalog.view.index(id: index.id) == nil { index.removeViews() }
        known = catalog.maintainedIndexes.compactMap { $0.index as? TextIndex }
        for index in known {
            if host.store.clock.microseconds() - (index.header.uses.last ?? 0) > Self.unusedMicroseconds {
                index.removeViews()
            } else {
                index.existingViews?.trim(evictsPages: evicts)
            }
            // Nothing folds these deltas here.
            guard !host.isLeader() || !index.isKept else { continue }
            index.noteFolded(.max, upTo: index.writtenByteCount)
            index.segmentCount = nil
        }
        return .poll(periodNanoseconds: 1_000_000_000)
    }
}
