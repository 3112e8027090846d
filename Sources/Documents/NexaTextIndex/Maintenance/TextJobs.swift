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
    private let isLeader: @Sendable () -> Bool
    private var writtenByteCount = 0
    private var writtenAt: UInt64 = 0
    /// Nothing is left to do until the next write.
    private var isSettled = false

    init(_ index: TextIndex, of collection: Collection, _ host: JobHost) {
        self.index = index
        self.collection = collection
        maintenance = TextIndexMaintenance(host.store, collection, index)
        isLeader = host.isLeader
        guard index.isKept, index.definition.schema.analyzer.version != .latest else { return }
        host.logger.notice(
            "a text index does not split words at full stops; recreate it",
            metadata: ["database": "\(collection.database)", "collection": "\(collection.name)", "index": "\(index.name)"])
    }

    deinit { if !isLeader() { forgetBacklog() } }

    /// Nothing folds these deltas here.
    private func forgetBacklog() {
        index.noteFolded(.max, upTo: index.writtenByteCount)
        index.segmentCount = nil
    }

    func step() throws(DocumentError) -> JobStep {
        let now = MonotonicClock.nanoseconds()
        if index.writtenByteCount != writtenByteCount {
            (writtenByteCount, writtenAt, isSettled) = (index.writtenByteCount, now, false)
        }
        progress = nil
        if !index.isKept { forgetBacklog() }
        guard !isSettled, index.isKept else { return .sleepUntilWoken }
        let isIdle = now &- writtenAt >= Self.idleNanoseconds
        let outcome = try maintenance.step(isIdle: isIdle)
        index.segmentCount = index.isKept ? maintenance.segmentCount : nil
        guard outcome != .settled else {
            isSettled = isIdle
            if isSettled { return .sleepUntilWoken }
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
    private let method: TextAccessMethod
    private var evictedAt: UInt64 = 0

    package init(_ host: JobHost, _ method: TextAccessMethod) {
        self.host = host
        self.method = method
    }

    package func step() -> JobStep {
        let (view, cache, now) = (host.store.catalog.view, method.cache, MonotonicClock.nanoseconds())
        let evicts = cache.byteCount > cache.capacity / 8 * 7 && now &- evictedAt > Self.evictionNanoseconds
        if evicts { evictedAt = now }
        let usedSince: Int64 = host.store.clock.microseconds() - Self.unusedMicroseconds
        for index in method.searched.withLock({ $0.values }) {
            // A dropped index may live on in an idle thread's handle.
            if index.header.uses.last ?? 0 >= usedSince, view.index(id: index.id)?.index === index {
                index.existingViews?.trim(evictsPages: evicts)
            } else {
                // In this order, a search that creates the views again also lists the index again.
                method.searched.withLock { $0[ObjectIdentifier(index)] = nil }
                index.removeViews()
            }
        }
        return .poll(periodNanoseconds: 1_000_000_000)
    }
}
