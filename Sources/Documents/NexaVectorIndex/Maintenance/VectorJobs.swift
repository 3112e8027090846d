import Logging
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import Synchronization

/// Each training holds a large grant of work memory, so only one large and one small one run.
struct TrainingSlots {
    private static let smallDocumentCountMax = 1 << 16
    private let small = JobSlots(count: 1)
    private let large = JobSlots(count: 1)

    func take(documentCount: Int, for database: String) -> JobSlots.Slot? {
        (documentCount <= Self.smallDocumentCountMax ? small : large).take(for: database)
    }
}

/// Runs `VectorIndexMaintenance` and `InvalidVectorCount`.
final class VectorIndexJob: Job {
    let priority = JobPriority.bulk
    private let index: VectorIndex
    private let collection: Collection
    private let host: JobHost
    private let maintenance: VectorIndexMaintenance
    private let invalid: InvalidVectorCount
    private let trainings: TrainingSlots
    private var slot: JobSlots.Slot?
    /// The last step found no free slot.
    private var isQueued = false
    /// The last sample of the collection's size. `at` is in `MonotonicClock`.
    private var growth: (count: Int, at: UInt64, isFast: Bool)?
    /// The last `IndexHeader.wakeCount`, and since when there has been neither a write nor work.
    private var quiet: (wakeCount: Int, since: UInt64) = (-1, 0)

    init(_ index: VectorIndex, of collection: Collection, _ host: JobHost, _ trainings: TrainingSlots) {
        self.index = index
        self.collection = collection
        self.host = host
        self.trainings = trainings
        maintenance = VectorIndexMaintenance(host.store, collection, index)
        invalid = InvalidVectorCount(host.store, collection, index)
    }

    var progress: JobProgress? {
        func progress(_ kind: String, _ count: Int, isRoutine: Bool = false) -> JobProgress {
            JobProgress(kind, of: collection, documentCount: count, memory: maintenance.memory, isRoutine: isRoutine)
        }
        return switch maintenance.activity {
        case .none: isQueued ? progress("vector training", 0) : nil
        case .training(let count): progress("vector training", count)
        case .building(let count): progress("vector index build", count)
        case .measuring(let count): progress("vector recall check", count, isRoutine: true)
        case .folding: progress("vector index merge", 0, isRoutine: true)
        }
    }

    func step() throws(DocumentError) -> JobStep {
        if invalid.isDue, let result = try invalid.step(), let id = result.firstID {
            host.logger.warning(
                "a vector index omits documents with invalid vectors",
                metadata: [
                    "database": "\(collection.database)", "collection": "\(collection.name)", "index": "\(index.name)",
                    "documents": "\(result.count)", "first_id": "\(id)",
                ])
        }
        let (before, recall, isGrowing) = (index.current?.id, index.recall, sampleGrowth())
        isQueued = false
        let isIdle = try maintenance.step { documentCount in
            // A collection that is being filled is trained when the centroids will last.
            guard !isGrowing || index.header.waiterCount.load(ordering: .relaxed) > 0 else { return false }
            slot = slot ?? trainings.take(documentCount: documentCount, for: collection.database)
            isQueued = slot == nil
            return !isQueued
        }
        if !maintenance.isTraining { slot = nil }
        let builtCount = if case .building(let count) = maintenance.activity { count } else { 0 }
        index.header.builtCount.store(builtCount, ordering: .relaxed)
        if let current = index.current, current.id != before {
            host.logger.notice(
                "vector index built",
                metadata: [
                    "index": "\(index.name)", "clusters": "\(current.partitionCount)", "vectors": "\(current.vectorCount)",
                ])
        } else if let measured = index.recall, measured != recall {
            host.logger.log(
                level: measured.isLow ? .warning : .info,
                measured.isLow ? "a vector index has low recall" : "vector recall measured",
                metadata: [
                    "database": "\(collection.database)", "collection": "\(collection.name)", "index": "\(index.name)",
                    "recall": "\(measured.value)", "retraining": "\(index.hasLostRecall)",
                ])
        }
        let (wakeCount, now) = (index.header.wakeCount.load(ordering: .acquiring), MonotonicClock.nanoseconds())
        if wakeCount != quiet.wakeCount || !isIdle || isQueued || isGrowing { quiet = (wakeCount, now) }
        if invalid.isDue { return .worked }
        return maintenance.memory.isWaiting ? .waitingForMemory : isIdle ? rest(after: now - quiet.since) : .worked
    }

    /// Rebuilds, measurements and recounts fall due at various times after the last write. Backing
    /// off exponentially finds each at most a quarter late, and costs an idle index next to nothing.
    private func rest(after quietNanoseconds: UInt64) -> JobStep {
        let isSmall: Bool = growth.map { $0.count < host.store.vectorOptions.vectorCountMin } ?? false
        if isSmall, quietNanoseconds >= 500_000_000, index.current == nil, index.invalidCount == 0 { return .sleepUntilWoken }
        return quietNanoseconds < 2_000_000_000 ? .idle : .sleep(nanoseconds: quietNanoseconds / 4)
    }

    /// Whether the collection grew by more than 2 % in the last half second or so.
    private func sampleGrowth() -> Bool {
        let (engine, now) = (host.store.engine, MonotonicClock.nanoseconds())
        if let growth, now - growth.at < 400_000_000 { return growth.isFast }
        let count = engine.entryCount(under: collection.id, at: engine.appliedLSN)?.count ?? 0
        let isFast = growth.map { count - $0.count > $0.count / 50 } ?? false
        growth = (count, now, isFast)
        return isFast
    }
}

/// Builds and evicts what `VectorCache` holds.
final class VectorCacheJob: Job {
    let priority = JobPriority.bulk
    private(set) var progress: JobProgress?
    private let cache: VectorCache
    private var sweptAt: UInt64 = 0

    init(_ cache: VectorCache) { self.cache = cache }

    func step() throws(DocumentError) -> JobStep {
        let now = MonotonicClock.nanoseconds()
        if now &- sweptAt >= 1_000_000_000 {
            sweptAt = now
            cache.sweep(now: now)
        }
        let isIdle = try cache.step()
        progress = isIdle ? nil : JobProgress("vector filter cache", isRoutine: true)
        return isIdle ? .idle : .worked
    }
}
