import Glibc
import Logging
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText
import NexaTextIndex

/// One thread for the background work on text indexes: builds, folds and merges on a standalone
/// node or a leader (`TextIndexUpkeep`), and the trimming of search caches on every node.
///
/// It has a thread of its own, because writers wait when the folds fall behind.
final class TextKeeper: Sendable {
    /// How often it looks for work without being woken.
    private static let restNanoseconds: UInt64 = 100_000_000
    /// An index works for this long before the next one has its turn.
    private static let turnNanoseconds: UInt64 = 50_000_000
    /// An index is idle once it has had no write for this long.
    private static let idleNanoseconds: UInt64 = 1_000_000_000
    /// The pause of an index after an error.
    private static let retryNanoseconds: UInt64 = 2_000_000_000
    private static let waiterCountMax: Int = 10_000

    private struct Waiter {
        let id: UInt32
        /// In `MonotonicClock`.
        let deadline: UInt64
        let tell: @Sendable () -> Void
    }

    /// The work on one index. Confined to the keeper's thread; times are in `MonotonicClock`.
    private final class Job {
        let upkeep: TextIndexUpkeep
        let collection: Collection
        var listed: ListedJob?
        var writtenByteCount: Int = 0
        var writtenAt: UInt64 = 0
        var retryAt: UInt64 = 0
        /// Nothing is left to do until the next write.
        var isSettled: Bool = false

        init(_ store: DocumentStore, _ collection: Collection, _ index: TextIndex) {
            upkeep = TextIndexUpkeep(store, collection, index)
            self.collection = collection
        }
    }

    private let store: DocumentStore
    private let replicationState: ReplicationState
    private let logger: Logger
    private let running: RunningOperations
    private let condition = NexaCondition()
    // Guarded by `condition`.
    nonisolated(unsafe) private var isStopping: Bool = false
    nonisolated(unsafe) private var hasNews: Bool = false
    nonisolated(unsafe) private var thread: NexaThread?
    nonisolated(unsafe) private var waiters: [Waiter] = []
    nonisolated(unsafe) private var figures: [UInt32: (documentCount: Int, segmentCount: Int)] = [:]

    init(_ store: DocumentStore, replicationState: ReplicationState, logger: Logger, running: RunningOperations) {
        self.store = store
        self.replicationState = replicationState
        self.logger = logger
        self.running = running
    }

    func start() {
        let thread = NexaThread(name: "nexa-text") { [self] in
            NexaThread.lowerPriority(to: .bulk)
            run()
        }
        condition.withLock { self.thread = thread }
    }

    /// Ends the thread after its current turn.
    func stop() {
        let thread: NexaThread? = condition.withLock {
            isStopping = true
            condition.broadcast()
            return self.thread.take()
        }
        thread?.join()
        condition.withLock { waiters = [] }
    }

    func wake() {
        condition.withLock {
            hasNews = true
            condition.signal()
        }
    }

    /// The documents that the build has read, and the stored segments. Nil on a follower.
    func figures(of index: TextIndex) -> (documentCount: Int, segmentCount: Int)? { condition.withLock { figures[index.id] } }

    /// Calls `tell` once, on any thread, when the index is built, has failed or is gone, or at
    /// `deadline`. Returns false if too many wait already.
    func tellWhenBuilt(_ id: UInt32, deadline: UInt64, _ tell: @escaping @Sendable () -> Void) -> Bool {
        defer { wake() }
        return condition.withLock {
            guard waiters.count < Self.waiterCountMax else { return false }
            waiters.append(Waiter(id: id, deadline: deadline, tell: tell))
            return true
        }
    }

    private func tellWaiters() {
        let (now, view) = (MonotonicClock.nanoseconds(), store.catalog.view)
        let due: [Waiter] = condition.withLock {
            // An index that is newer than `view` is not gone.
            guard view === store.catalog.view else { return [] }
            let first: Int = waiters.partition { $0.deadline <= now || view.textIndex(id: $0.id)?.index.state != .building }
            defer { waiters.removeSubrange(first...) }
            return Array(waiters[first...])
        }
        for waiter: Waiter in due { waiter.tell() }
    }

    private func run() {
        var jobs: [UInt32: Job] = [:]
        var epoch: Epoch = store.engine.epoch
        var caches = TextCacheUpkeep()
        var trimmedAt: UInt64 = 0
        var rest: UInt64 = 0
        while true {
            let goesOn: Bool = condition.withLock {
                if !isStopping, !hasNews, rest > 0 { _ = condition.wait(nanoseconds: rest) }
                hasNews = false
                return !isStopping
            }
            guard goesOn else { return }
            let now: UInt64 = MonotonicClock.nanoseconds()
            if now &- trimmedAt >= Self.idleNanoseconds {
                caches.run(store, now: now)
                trimmedAt = now
            }
            if epoch != store.engine.epoch { (jobs, epoch) = ([:], store.engine.epoch) }
            let indexes: [(collection: Collection, index: TextIndex)] = store.catalog.textIndexes()
            rest = indexes.isEmpty ? Self.idleNanoseconds : Self.restNanoseconds
            var kept: [UInt32: Job] = [:]
            for (collection, index) in indexes where !condition.withLock({ isStopping }) {
                guard replicationState.leads, index.isKept else {
                    index.noteFolded(.max, upTo: index.writtenByteCount)
                    continue
                }
                let job: Job = jobs[index.id].flatMap { $0.collection === collection ? $0 : nil } ?? Job(store, collection, index)
                if jobs[index.id] == nil { noteOlderAnalyzer(of: index, collection) }
                kept[index.id] = job
                rest = min(rest, work(job))
            }
            jobs = kept
            condition.withLock { figures = kept.mapValues { ($0.upkeep.documentCount, $0.upkeep.segmentCount) } }
            tellWaiters()
        }
    }

    private func noteOlderAnalyzer(of index: TextIndex, _ collection: Collection) {
        guard index.definition.schema.analyzer.version != .latest else { return }
        logger.notice(
            "a text index does not split words at full stops; recreate it once all nodes are upgraded",
            metadata: [
                "database": "\(collection.database)", "collection": "\(collection.name)", "index": "\(index.definition.name)",
            ])
    }

    /// One turn of an index. Returns how long the thread may rest.
    private func work(_ job: Job) -> UInt64 {
        let (upkeep, index, begin) = (job.upkeep, job.upkeep.index, MonotonicClock.nanoseconds())
        if index.writtenByteCount != job.writtenByteCount {
            (job.writtenByteCount, job.writtenAt, job.isSettled) = (index.writtenByteCount, begin, false)
        }
        guard !job.isSettled, begin >= job.retryAt else { return .max }
        let isIdle: Bool = begin &- job.writtenAt >= Self.idleNanoseconds
        defer { report(job) }
        do throws(DocumentError) {
            repeat {
                switch try upkeep.step(isIdle: isIdle) {
                case .worked: if store.engine.pressure > 0.5 { usleep(2_000) }  // flushes and compactions come first
                case .waitingForMemory: return ListedJob.pollNanoseconds
                case .settled:
                    job.isSettled = isIdle
                    return job.writtenAt == begin ? ListedJob.pollNanoseconds : .max
                }
                report(job)
            } while MonotonicClock.nanoseconds() &- begin < Self.turnNanoseconds
            return 0
        } catch {
            // The node no longer leads, for example, or its disk is full.
            logger.warning(
                "text index maintenance postponed", metadata: ["index": "\(index.definition.name)", "reason": "\(error.message)"])
            job.retryAt = begin + Self.retryNanoseconds
            return .max
        }
    }

    /// Lists a build among the running operations, and logs its start and its end.
    private func report(_ job: Job) {
        let (upkeep, state) = (job.upkeep, job.upkeep.index.state)
        if (state == .building) != (job.listed != nil) {
            var metadata: Logger.Metadata = [
                "database": "\(job.collection.database)", "collection": "\(job.collection.name)",
                "index": "\(upkeep.index.definition.name)",
            ]
            switch state {
            case .building: logger.info("building a text index", metadata: metadata)
            case .ready:
                metadata["documents"] = "\(upkeep.documentCount)"
                logger.notice("text index built", metadata: metadata)
            case .failed(let reason):
                metadata["reason"] = "\(reason)"
                logger.warning("text index build failed", metadata: metadata)
            }
            job.listed = state == .building ? ListedJob("text index build", of: job.collection, upkeep.memory, in: running) : nil
        }
        job.listed?.report(documentCount: upkeep.documentCount, upkeep.memory)
    }
}
