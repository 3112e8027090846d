/// What all event loops and pool threads of a node share: the store, the configuration, the pool, and a few flags.
///
/// Immutable after start except for the atomics; nothing here is locked on a request's path.

import Logging
import NIOCore
import NexaAccess
import NexaCluster
import NexaDirectory
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaResources
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTLS
import NexaTelemetry
import NexaTransactions
import Synchronization

package final class NodeContext: Sendable {
    package let configuration: ServerConfiguration
    /// That of `configuration`, which a request would copy to read it.
    let workerCount: Int
    /// The settings that every request reads: a getter of `configuration` may copy all of it.
    package let durability: Durability
    package let requestLimit: TimeLimit
    let writeConcern: DefaultWriteConcern
    package let tlsLogin: Bool
    package let store: DocumentStore
    package let engine: Engine
    package let logger: Logger
    package let identity: NodeIdentity
    /// Whether writes are taken; always open on a standalone node.
    package let replicationState: ReplicationState
    /// Nil: the port speaks plaintext.
    package let tls: ServerTLS?
    /// Nil: traces are off.
    package let tracer: Tracer?
    /// Nil without `audit-log`.
    package let audit: AuditLog?
    /// Checks log-ins.
    package let authenticator: Authenticator
    /// Nil on a standalone node.
    package let replication: ReplicationService?
    /// Checkpoints that followers and backups fetch from this node.
    package let checkpoints: HeldCheckpoints
    package let jobs: JobScheduler
    package let scrubber: Scrubber
    let space: SpaceJob
    let memoryAdvisor: MemoryAdvisor
    let compactor: Compactor
    package let indexes: IndexLauncher
    let moves: MoveKeeper
    /// Nil without `directory`.
    package let directory: DirectoryAgent?
    let usage = TenantUsage()
    let storage: StorageMeters
    let indexAdvisor: IndexAdvisor
    package let limits: ConnectionLimits
    package let changes: ChangeFeed
    package let consumers: ConsumerRetention
    package let buffers: BufferBudget
    package let running = RunningOperations()
    package let transactions: TransactionManager
    let leases: SnapshotLeases
    let leaseExpiry: JobScheduler.Handle
    package let profiler: Profiler
    let load: CollectionLoad
    package let http = HTTPCounters()
    /// Nil without `backup-repository`.
    package let backups: Mutex<BackupStatus?> = Mutex(nil)
    package let startedAt: TimeOfDay
    package let startedNanoseconds: UInt64

    /// Connections open now, over all loops.
    package let connectionCount = Atomic<Int>(0)
    /// Streams open now.
    package let streamCount = Atomic<Int>(0)
    /// No new requests are taken.
    private let draining = Atomic<Bool>(false)
    /// The log failed: responses that wait for it must not be sent.
    private let failed = Atomic<Bool>(false)

    private let metricsLock = NexaLock()
    nonisolated(unsafe) private var metricsOfLoops: [LoopMetrics] = []  // guarded by `metricsLock`

    package init(
        configuration: ServerConfiguration, store: DocumentStore, logger: Logger, identity: NodeIdentity,
        replicationState: ReplicationState,
        replication: ReplicationService?, checkpoints: HeldCheckpoints, tls: ServerTLS?, tracer: Tracer?, audit: AuditLog?,
        lastLogins: LastLogins, directory: DirectoryAgent?
    ) {
        self.directory = directory
        self.configuration = configuration
        workerCount = configuration.workerCount
        durability = configuration.durability
        requestLimit = configuration.requestLimit
        tlsLogin = configuration.tlsLogin
        writeConcern = configuration.defaultWriteConcern
        self.store = store
        self.engine = store.engine
        self.logger = logger
        self.identity = identity
        self.replicationState = replicationState
        replicationState.storedFormats = { [weak store] in
            StoredFormats(
                indexes2: store?.catalog.hasFormat2Indexes ?? false, keys2: store?.catalog.keyFormat.isFormat2 ?? false,
                wideTypes: store?.catalog.hasIndexesWithWideTypes ?? false)
        }
        store.catalog.keyFormat.checkCluster = { format throws(DocumentError) in
            if format == 2 {
                try replicationState.requireValueIDs()
            } else if replicationState.hasOlderNode {
                try replicationState.requireCurrentFormats(for: "An id that is not a string")
            }
        }
        self.tls = tls
        self.tracer = tracer
        self.audit = audit
        authenticator = Authenticator(
            mode: configuration.authentication, catalog: store.catalog, clusterUsers: replication?.users,
            hasDirectory: directory != nil, lastLogins: lastLogins,
            logger: logger,
            // Each hash takes 19 MiB.
            threadCount: max(1, min(UsableCores.count / 2, configuration.memory.value / (256 << 20))))
        self.replication = replication
        self.checkpoints = checkpoints
        scrubber = Scrubber(store, configuration, logger: logger)
        memoryAdvisor = MemoryAdvisor(store.engine, limit: configuration.memoryLimit)
        space = SpaceJob(store, checkpoints: checkpoints, logger: logger)
        compactor = Compactor(store, space, running: running, logger: logger)
        jobs = JobScheduler(store.memory, running: running, logger: logger)
        let parallelism = HelperPool.parallelism(workerCount: configuration.workerCount)
        let host = JobHost(
            store, logger: logger, parallelism: parallelism, isLeader: { replicationState.leads },
            allowsWideTypes: { replicationState.allowsWideTypes })
        indexes = IndexLauncher(host, jobs)
        storage = StorageMeters(store, jobs)
        indexAdvisor = IndexAdvisor(logger: logger)
        transactions = TransactionManager(configuration)
        leases = SnapshotLeases(store, running: running)
        leaseExpiry = JobScheduler.Handle(leases)
        profiler = Profiler(configuration, tracer: tracer, logger: logger)
        load = CollectionLoad { [catalog = store.catalog] in catalog.view.collection(id: $0) != nil }
        limits = ConnectionLimits(configuration)
        buffers = BufferBudget(capacity: configuration.bufferByteCountMax.value, logger: logger) { [engine = store.engine] in
            engine.lendCache($0)
        }
        changes = ChangeFeed(
            store, replicationState: replicationState, isClustered: replication != nil,
            memoryByteCount: configuration.memory.value, logger: logger)
        moves = MoveKeeper(indexes.host, changes.log, ReleaseCourier(configuration, logger: logger))
        consumers = ConsumerRetention(store, byteCountMax: configuration.consumerLogByteCountMax.value)
        startedAt = .now()
        startedNanoseconds = MonotonicClock.nanoseconds()
    }

    package func startJobs() {
        indexes.start()
        jobs.add(consumers)
        jobs.add(moves)
        jobs.add(space)
        jobs.add(storage)
        jobs.add(memoryAdvisor)
    }

    package func stopJobs() {
        directory?.stop()
        jobs.stop()
        leases.expire(at: .max)
        indexes.stop()
        storage.stop()
        scrubber.report()
        compactor.stop()
    }

    /// `single` on a standalone node.
    package var roleInCluster: String {
        replication == nil ? "single" : replicationState.status?.role ?? NodeRole.follower.rawValue
    }

    package var isDraining: Bool { draining.load(ordering: .acquiring) }
    package func beginDraining() {
        draining.store(true, ordering: .releasing)
        scrubber.stop()
    }

    package var logHasFailed: Bool { failed.load(ordering: .acquiring) }
    package func noteLog(failed isFailed: Bool) { failed.store(isFailed, ordering: .releasing) }

    /// A new set of counters that `/metrics` sums up with the others.
    package func makeMetrics() -> LoopMetrics {
        let metrics = LoopMetrics()
        metricsLock.withLock { metricsOfLoops.append(metrics) }
        return metrics
    }

    package func metricsSnapshot() -> MetricsSnapshot {
        MetricsSnapshot(summing: metricsLock.withLock { metricsOfLoops })
    }

    package var uptimeSeconds: Double {
        Double(MonotonicClock.nanoseconds() &- startedNanoseconds) / 1e9
    }
}
