/// One thread for the background work on vector indexes: training, building and folding
/// (`VectorIndexUpkeep`), and on the cache of their searches (`VectorCache`).
///
/// The first writes, so only a standalone node and a leader do it. What is interrupted, by a
/// restart or a new leader, goes on from what is in the store. It has a thread of its own, because
/// the building of large indexes takes minutes.

import Glibc
import Logging
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaVectorIndex

final class VectorKeeper: Sendable {
    /// How often it looks for work without being woken.
    private static let restNanoseconds: UInt64 = 500_000_000
    /// An index has one turn of this length before the next one has its turn.
    private static let turnNanoseconds: UInt64 = 50_000_000
    private static let waiterCountMax = 10_000

    private struct Waiter {
        let index: VectorIndex
        let collection: Collection
        /// In `MonotonicClock`.
        let deadline: UInt64
        let tell: @Sendable () -> Void
    }

    /// The work on one index. Confined to the keeper's thread.
    private final class Jobs {
        let upkeep: VectorIndexUpkeep
        let count: InvalidVectorCount
        var listed: ListedJob?

        init(_ store: DocumentStore, _ collection: Collection, _ index: VectorIndex) {
            upkeep = VectorIndexUpkeep(store, collection, index)
            count = InvalidVectorCount(store, collection, index)
        }
    }

    let cache: VectorCache
    private let store: DocumentStore
    private let replicationState: ReplicationState
    private let logger: Logger
    private let running: RunningOperations
    private let condition = NexaCondition()
    // Guarded by `condition`.
    nonisolated(unsafe) private var isStopping = false
    /// Ids of the indexes that were created or awaited since the last round.
    nonisolated(unsafe) private var woken: Set<UInt32> = []
    nonisolated(unsafe) private var thread: NexaThread?
    nonisolated(unsafe) private var waiters: [Waiter] = []
    /// Documents that the build of an index has passed.
    nonisolated(unsafe) private var progress: [UInt32: Int] = [:]

    init(_ store: DocumentStore, replicationState: ReplicationState, logger: Logger, running: RunningOperations) {
        self.running = running
        self.store = store
        cache = VectorCache(store.engine)
        self.replicationState = replicationState
        self.logger = logger
    }

    func start() {
        let thread = NexaThread(name: "nexa-vectors") { [self] in
            NexaThread.lowerPriority(to: .bulk)
            run()
        }
        condition.withLock { self.thread = thread }
    }

    /// Ends the thread behind the piece of work that it is at.
    func stop() {
        let thread = condition.withLock {
            isStopping = true
            condition.broadcast()
            return self.thread.take()
        }
        thread?.join()
        condition.withLock { waiters = [] }
    }

    func wake(for index: VectorIndex) {
        condition.withLock {
            woken.insert(index.id)
            condition.signal()
        }
    }

    func documentsDone(by index: UInt32) -> Int { condition.withLock { progress[index] ?? 0 } }

    /// Whether searches will use partitions of the index soon and do not have them yet.
    func isBuilding(_ index: VectorIndex, of collection: Collection) -> Bool {
        index.current == nil && (index.next != nil || index.wantsPartitions(store, collection))
    }

    /// Calls `tell` once, on any thread, when the invalid vectors are counted and searches have
    /// partitions or will get none, or at `deadline`. False: too many wait already.
    func tellWhenBuilt(
        _ index: VectorIndex, of collection: Collection, deadline: UInt64, _ tell: @escaping @Sendable () -> Void
    ) -> Bool {
        condition.withLock {
            guard waiters.count < Self.waiterCountMax else { return false }
            waiters.append(Waiter(index: index, collection: collection, deadline: deadline, tell: tell))
            woken.insert(index.id)
            condition.signal()
            return true
        }
    }

    private func tellWaiters() {
        let all = condition.withLock { waiters }
        if all.isEmpty { return }
        let now = MonotonicClock.nanoseconds()
        // Asks the engine, so not under the lock.
        let due = all.map { waiter in
            waiter.deadline <= now || waiter.collection.isDropped
                || !(isBuilding(waiter.index, of: waiter.collection)
                    || (replicationState.leads && waiter.index.invalidCount == nil))
                || !waiter.collection.vectorIndexes.contains { $0 === waiter.index }
        }
        condition.withLock { waiters = zip(all, due).filter { !$0.1 }.map(\.0) + waiters[all.count...] }
        for (waiter, isDue) in zip(all, due) where isDue { waiter.tell() }
    }

    /// A round gives one turn to each index that has work. All indexes are visited only once per
    /// `restNanoseconds`, so the cost of a round does not depend on the number of idle ones.
    private func run() {
        var all: [UInt32: Jobs] = [:]
        var active: Set<UInt32> = []
        var epoch = store.engine.epoch
        var growth = CollectionGrowth(store.engine)
        var sweptAt: UInt64 = 0
        var visitedAt: UInt64 = 0
        var isIdle = true
        while true {
            let goesOn = condition.withLock {
                if !isStopping && woken.isEmpty && isIdle {
                    _ = condition.wait(nanoseconds: min(restNanoseconds, active.isEmpty ? .max : ListedJob.pollNanoseconds))
                }
                active.formUnion(woken)
                woken = []
                return !isStopping
            }
            guard goesOn else { return }
            if MonotonicClock.nanoseconds() &- sweptAt >= 2 * Self.restNanoseconds {
                sweptAt = MonotonicClock.nanoseconds()
                cache.sweep(now: sweptAt)
            }
            isIdle = work(cache)
            if epoch != store.engine.epoch || !replicationState.leads { all.removeAll() }
            epoch = store.engine.epoch
            if !replicationState.leads {
                active = []
            } else if MonotonicClock.nanoseconds() &- visitedAt >= Self.restNanoseconds {
                visitedAt = MonotonicClock.nanoseconds()
                let indexes = store.catalog.vectorIndexes()
                growth.look(at: indexes.map(\.collection))
                active = Set(indexes.map(\.index.id)).union(all.keys)
            }
            // One training at a time: each holds a large grant, and sharing the thread would only
            // make all of them hold it longer.
            var trainedID: UInt32? = active.first { all[$0]?.upkeep.isTraining == true }
            var unfinished: Set<UInt32> = []
            for id in active {
                guard let (collection, index) = store.catalog.view.vectorIndex(id: id) else {
                    all[id] = nil
                    condition.withLock { progress[id] = nil }
                    continue
                }
                let jobs: Jobs = all[id].flatMap { $0.upkeep.index === index ? $0 : nil } ?? Jobs(store, collection, index)
                // A collection that is being filled gets its partitions when it has them to stay.
                let mayTrain: Bool = (trainedID ?? id) == id && (!growth.isFast(collection) || isAwaited(index))
                let results: [Result] = [work(jobs.count, index, collection), work(jobs, collection, mayTrain: mayTrain)]
                all[id] = results.contains(.failed) ? nil : jobs
                if results.contains(.failed) || results == [.idle, .idle] { continue }
                unfinished.insert(id)
                if jobs.upkeep.isTraining { trainedID = id }
                if results.contains(.busy) { isIdle = false }
                tellWaiters()
            }
            active = unfinished
            tellWaiters()
        }
    }

    /// One turn of the cache; true when nothing is left to do.
    private func work(_ cache: VectorCache) -> Bool {
        let begin = MonotonicClock.nanoseconds()
        do throws(DocumentError) {
            while try !cache.step() {
                if MonotonicClock.nanoseconds() &- begin > Self.turnNanoseconds { return false }
            }
        } catch {
            logger.warning("an index was not cached for vector search filters", metadata: ["reason": "\(error.message)"])
        }
        return true
    }

    private enum Result { case idle, busy, waitingForMemory, failed }

    /// One time slice of the count of an index's invalid vectors.
    private func work(_ count: InvalidVectorCount, _ index: VectorIndex, _ collection: Collection) -> Result {
        let begin: UInt64 = MonotonicClock.nanoseconds()
        let name: Logger.MetadataValue = .string(index.definition.name)
        do throws(DocumentError) {
            while count.isDue {
                if let result: InvalidVectorCount.Result = try count.step(), let id: String = result.firstID {
                    logger.warning(
                        "a vector index omits documents with invalid vectors",
                        metadata: [
                            "database": "\(collection.database)", "collection": "\(collection.name)", "index": name,
                            "documents": "\(result.count)", "first_id": "\(id)",
                        ])
                }
                if MonotonicClock.nanoseconds() &- begin > Self.turnNanoseconds { return .busy }
            }
            return .idle
        } catch {
            logger.warning("vector index maintenance postponed", metadata: ["index": name, "reason": "\(error.message)"])
            return .failed
        }
    }

    /// One turn of an index.
    private func work(_ jobs: Jobs, _ collection: Collection, mayTrain: Bool) -> Result {
        let upkeep: VectorIndexUpkeep = jobs.upkeep
        let name = Logger.MetadataValue.string(upkeep.index.definition.name)
        let begin = MonotonicClock.nanoseconds()
        let before = upkeep.index.current?.id
        defer { note(jobs, collection) }
        do throws(DocumentError) {
            while try !upkeep.step(mayTrain: mayTrain) {
                if upkeep.memory.isWaiting { return .waitingForMemory }
                if let current = upkeep.index.current, current.id != before {
                    logger.notice(
                        "vector index built",
                        metadata: ["index": name, "clusters": "\(current.partitionCount)", "vectors": "\(current.vectorCount)"])
                    return .busy
                }
                // Flushes and compactions come first: when they fall behind, all writes have to
                // wait.
                if store.engine.pressure > 0.5 { usleep(2_000) }
                if MonotonicClock.nanoseconds() &- begin > Self.turnNanoseconds || condition.withLock({ isStopping }) {
                    return .busy
                }
            }
            return .idle
        } catch {
            // The node leads no longer, for example, or its disk is full. The work goes on at the
            // next look.
            logger.warning("vector index maintenance postponed", metadata: ["index": name, "reason": "\(error.message)"])
            return .failed
        }
    }

    private func note(_ jobs: Jobs, _ collection: Collection) {
        func list(_ kind: String, _ documentCount: Int) {
            if jobs.listed?.kind != kind { jobs.listed = ListedJob(kind, of: collection, jobs.upkeep.memory, in: running) }
            jobs.listed?.report(documentCount: documentCount, jobs.upkeep.memory)
        }
        var builtCount: Int?
        switch jobs.upkeep.activity {
        case .training(let documentCount): list("vector training", documentCount)
        case .building(let documentCount):
            list("vector index build", documentCount)
            builtCount = documentCount
        case .none: jobs.listed = nil
        case .folding: break
        }
        condition.withLock { progress[jobs.upkeep.index.id] = builtCount }
    }

    private func isAwaited(_ index: VectorIndex) -> Bool { condition.withLock { waiters.contains { $0.index === index } } }

    /// Until the next look, or the first deadline; under `condition`.
    private var restNanoseconds: UInt64 {
        guard let deadline = waiters.map(\.deadline).min() else { return Self.restNanoseconds }
        let now = MonotonicClock.nanoseconds()
        return min(Self.restNanoseconds, deadline > now ? deadline - now : 0)
    }
}

/// Which collections grow so fast that they will soon have twice the documents.
private struct CollectionGrowth {
    private static let lookNanoseconds: UInt64 = 400_000_000

    private let engine: Engine
    private var counts: [UInt32: Int] = [:]
    private var fast: Set<UInt32> = []
    private var lookedAt: UInt64 = 0

    init(_ engine: Engine) { self.engine = engine }

    mutating func look(at collections: [Collection]) {
        let now = MonotonicClock.nanoseconds()
        guard now &- lookedAt >= Self.lookNanoseconds else { return }
        lookedAt = now
        var found: [UInt32: Int] = [:]
        fast.removeAll()
        for collection in collections {
            let count = engine.entryCount(under: collection.id, at: engine.appliedLSN)?.count ?? 0
            found[collection.id] = count
            if let before = counts[collection.id], count - before > before / 50 { fast.insert(collection.id) }
        }
        counts = found
    }

    func isFast(_ collection: Collection) -> Bool { fast.contains(collection.id) }
}
