/// One thread for the background work on indexes: it builds indexes over documents that exist already, and removes expired
/// documents. `VectorKeeper` and `TextKeeper` do the same for vector and text indexes.
///
/// It writes, so it works on a standalone node and on a leader. A build that is interrupted, by a restart or a new leader, goes
/// on from the progress that it wrote to the log.

import Glibc
import Logging
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaVectorIndex

package final class IndexKeeper: Sendable {
    /// How often it looks for work without being woken: after a change of leaders, the old leader's builds go on here.
    private static let restNanosecondsMax: UInt64 = 500_000_000

    /// A pause behind each step that removed documents: at most 20,000 go in a second, so that clients hardly feel it.
    private static let sweepRestMicroseconds = UInt32(TTLSweep.documentCountMax * 50)

    private let store: DocumentStore
    private let replicationState: ReplicationState
    private let logger: Logger
    private let running: RunningOperations
    private let vectors: VectorKeeper
    var vectorCache: VectorCache { vectors.cache }
    private let text: TextKeeper
    private let parallelism: Parallelism?
    private let condition = NexaCondition()
    // Guarded by `condition`.
    nonisolated(unsafe) private var isStopping = false
    nonisolated(unsafe) private var hasNews = false
    nonisolated(unsafe) private var thread: NexaThread?
    nonisolated(unsafe) private var waiters: [Waiter] = []
    /// The index that is built now, and the documents that it has passed.
    nonisolated(unsafe) private var progress: (index: UInt32, documentCount: Int)?

    /// A request that waits for the end of a build.
    private struct Waiter {
        let index: Index
        let collection: Collection
        /// In `MonotonicClock`.
        let deadline: UInt64
        let tell: @Sendable () -> Void
    }

    private static let waiterCountMax = 10_000

    init(
        _ store: DocumentStore, replicationState: ReplicationState, logger: Logger, running: RunningOperations,
        workerCount: Int = 0
    ) {
        parallelism = HelperPool.parallelism(workerCount: workerCount)
        self.store = store
        self.replicationState = replicationState
        self.logger = logger
        self.running = running
        text = TextKeeper(store, replicationState: replicationState, logger: logger, running: running)
        vectors = VectorKeeper(store, replicationState: replicationState, logger: logger, running: running)
    }

    package func start() {
        vectors.start()
        text.start()
        let thread = NexaThread(name: "nexa-index") { [self] in
            NexaThread.lowerPriority(to: .bulk)
            run()
        }
        condition.withLock { self.thread = thread }
    }

    /// Ends the thread, within a few milliseconds: a build stops behind the documents that it is at.
    package func stop() {
        let thread = condition.withLock {
            isStopping = true
            condition.broadcast()
            return self.thread.take()
        }
        thread?.join()
        condition.withLock { waiters = [] }
        vectors.stop()
        text.stop()
    }

    /// There is an index to build.
    package func wake() {
        condition.withLock {
            hasNews = true
            condition.signal()
        }
    }

    /// A vector index was created.
    func wake(for index: VectorIndex) { vectors.wake(for: index) }

    /// A text index was created.
    func wake(for index: TextIndex) { text.wake() }

    /// Calls `tell` once, on any thread, when the index is built, has failed or is gone, or at `deadline`. False: too many wait already.
    package func tellWhenBuilt(_ id: UInt32, deadline: UInt64, _ tell: @escaping @Sendable () -> Void) -> Bool {
        if let (collection, index) = store.catalog.view.vectorIndex(id: id) {
            return vectors.tellWhenBuilt(index, of: collection, deadline: deadline, tell)
        }
        if store.catalog.view.textIndex(id: id) != nil { return text.tellWhenBuilt(id, deadline: deadline, tell) }
        guard let (collection, index) = store.catalog.view.index(id: id), index.state == .building else {
            tell()
            return true
        }
        return condition.withLock {
            guard waiters.count < Self.waiterCountMax else { return false }
            waiters.append(Waiter(index: index, collection: collection, deadline: deadline, tell: tell))
            // The build may have ended before the waiter was in the list: check once more.
            hasNews = true
            condition.signal()
            return true
        }
    }

    /// Documents that the build of an index has passed on this node.
    func documentsDone(by index: Index) -> Int {
        condition.withLock { progress?.index == index.id ? progress?.documentCount ?? 0 : 0 }
    }

    /// As above, for a vector index.
    func documentsDone(by index: VectorIndex) -> Int { vectors.documentsDone(by: index.id) }

    /// As above, for a text index.
    func documentsDone(by index: TextIndex) -> Int { text.figures(of: index)?.documentCount ?? 0 }

    /// The stored segments of a text index; nil on a follower.
    func segmentCount(of index: TextIndex) -> Int? { text.figures(of: index)?.segmentCount }

    /// Whether searches will use clusters of a vector index soon and do not have them yet.
    func isBuilding(_ index: VectorIndex, of collection: Collection) -> Bool { vectors.isBuilding(index, of: collection) }

    private func tellWaiters() {
        let due = condition.withLock { () -> [Waiter] in
            guard !waiters.isEmpty else { return [] }
            let now = MonotonicClock.nanoseconds()
            func isDue(_ waiter: Waiter) -> Bool {
                waiter.deadline <= now || waiter.index.state != .building || waiter.collection.isDropped
                    || !waiter.collection.indexes.contains { $0 === waiter.index }
            }
            // One pass: a waiter that becomes due meanwhile must not be removed without being told.
            let first: Int = waiters.partition(by: isDue)
            defer { waiters.removeSubrange(first...) }
            return Array(waiters[first...])
        }
        for waiter in due { waiter.tell() }
    }

    private var mustStop: Bool { condition.withLock { isStopping } }

    private func run() {
        let worker = store.makeWorker()
        var sweptAt: UInt64 = 0
        while true {
            let goesOn = condition.withLock {
                if !isStopping && !hasNews { _ = condition.wait(nanoseconds: restNanoseconds) }
                hasNews = false
                return !isStopping
            }
            guard goesOn else { return }
            if replicationState.leads, store.engine.growthProblem == nil {
                for index in store.catalog.buildingIndexes().sorted(by: { $0.createdAt < $1.createdAt }) where !mustStop {
                    build(index)
                    tellWaiters()
                }
            }
            tellWaiters()
            let now = MonotonicClock.nanoseconds()
            guard replicationState.leads, now &- sweptAt >= Self.restNanosecondsMax else { continue }
            sweptAt = now
            for (collection, index) in store.catalog.ttlIndexes() where !mustStop { sweep(worker, collection, index) }
            worker.release()
        }
    }

    private func sweep(_ worker: DocumentWorker, _ collection: Collection, _ index: Index) {
        guard let sweep = TTLSweep(worker, collection, index) else { return }
        do throws(DocumentError) {
            var removedCount = 0
            while try !sweep.step(), !mustStop {
                if sweep.removedCount > removedCount { usleep(Self.sweepRestMicroseconds) }
                removedCount = sweep.removedCount
            }
        } catch {
            logger.warning(
                "TTL purge postponed",
                metadata: ["index": "\(index.definition.name)", "reason": "\(error.message)"])
        }
    }

    /// Until the next look, or the first deadline; under `condition`.
    private var restNanoseconds: UInt64 {
        guard let deadline = waiters.map(\.deadline).min() else { return Self.restNanosecondsMax }
        let now = MonotonicClock.nanoseconds()
        return min(Self.restNanosecondsMax, deadline > now ? deadline - now : 0)
    }

    private func build(_ index: Index) {
        let name = Logger.MetadataValue.string(index.definition.name)
        guard let collection: Collection = store.catalog.view.index(id: index.id)?.collection else { return }
        do throws(DocumentError) {
            let build = try IndexBuild(store, index, parallelism: parallelism)
            let job = ListedJob("index build", of: collection, build.memory, in: running)
            var begin = MonotonicClock.nanoseconds()
            defer { condition.withLock { progress = nil } }
            while try !build.step() {
                condition.withLock { progress = (index.id, build.documentCount) }
                tellWaiters()
                job.report(documentCount: build.documentCount, build.memory)
                if mustStop { return }
                if build.memory.isWaiting { usleep(UInt32(ListedJob.pollNanoseconds / 1_000)) }
                let now = MonotonicClock.nanoseconds()
                // Flushes and compactions come first: when they fall behind, all writes have to wait.
                if store.engine.pressure > 0.5 { usleep(2_000) }
                if now &- begin > 10_000_000_000 {
                    begin = now
                    logger.info("building an index", metadata: ["index": name, "documents": "\(build.documentCount)"])
                }
            }
            switch index.state {
            case .ready: logger.notice("index built", metadata: ["index": name, "documents": "\(build.documentCount)"])
            case .failed(let reason): logger.warning("index build failed", metadata: ["index": name, "reason": "\(reason)"])
            case .building: break
            }
        } catch {
            // The node leads no longer, for example, or its disk is full. The build goes on at the next look.
            logger.warning("index build postponed", metadata: ["index": name, "reason": "\(error.message)"])
        }
    }
}
