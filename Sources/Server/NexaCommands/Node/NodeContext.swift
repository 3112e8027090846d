/// The composition root of a node: it makes the components that all event loops and pool threads
/// share. Listeners, services and the reports on the whole node hold it; a handler gets only the
/// components that it uses (`Dispatch.swift`).
///
/// Immutable after start except for the atomics; nothing here is locked on a request's path.

import Logging
import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaResources
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTLS
import NexaTransactions
import Synchronization

package final class NodeContext: Sendable {
    package let configuration: ServerConfiguration
    package let logger: Logger

    // MARK: Components

    package let store: DocumentStore
    package let membership: Membership
    package let policy: RequestPolicy
    package let authenticator: Authenticator
    let accountCourier: AccountCourier
    package let tenants: TenantLimiter
    package let transactions: TransactionManager
    package let changes: ChangeFeed
    package let running: RunningOperations
    package let jobs: BackgroundJobs
    package let telemetry: NodeTelemetry
    /// Checkpoints that followers and backups fetch from this node.
    package let checkpoints: HeldCheckpoints
    /// Nil without `backup-repository`.
    package let backups: Mutex<BackupStatus?> = Mutex(nil)

    // MARK: Connections

    /// Nil: the port speaks plaintext.
    package let tls: ServerTLS?
    package let tlsLogin: Bool
    package let limits: ConnectionLimits
    package let buffers: BufferBudget
    /// Connections open now, over all loops.
    package let connectionCount = Atomic<Int>(0)
    /// Streams open now.
    package let streamCount = Atomic<Int>(0)
    /// The log failed: responses that wait for it must not be sent.
    private let failed = Atomic<Bool>(false)
    /// Those of `store` and `membership`, which a connection reads for each response.
    package let engine: Engine
    package let replicationState: ReplicationState
    package let replication: ReplicationService?

    package init(
        configuration: ServerConfiguration, store: DocumentStore, membership: Membership, telemetry: NodeTelemetry,
        checkpoints: HeldCheckpoints, tls: ServerTLS?, lastLogins: LastLogins, logger: Logger
    ) {
        self.configuration = configuration
        self.logger = logger
        self.store = store
        self.membership = membership
        self.telemetry = telemetry
        self.checkpoints = checkpoints
        self.tls = tls
        engine = store.engine
        replicationState = membership.replicationState
        replication = membership.replication
        membership.replicationState.govern(store.catalog.clusterVersion, upTo: configuration.clusterVersionMax)
        policy = RequestPolicy(configuration, membership)
        authenticator = Authenticator(
            configuration, catalog: store.catalog, clusterUsers: membership.replication?.users,
            hasDirectory: membership.directory != nil, lastLogins: lastLogins, logger: logger,
            // Each hash takes 19 MiB.
            threadCount: max(1, min(UsableCores.count / 2, configuration.memory.value / (256 << 20))))
        accountCourier = AccountCourier(configuration)
        transactions = TransactionManager(configuration)
        changes = ChangeFeed(
            store, replicationState: membership.replicationState, isClustered: membership.replication != nil,
            memoryByteCount: configuration.memory.value, logger: logger)
        running = RunningOperations()
        jobs = BackgroundJobs(
            configuration, store, membership.replicationState, log: changes.log, checkpoints: checkpoints, running: running,
            logger: logger)
        tenants = TenantLimiter(store, membership.replicationState, jobs)
        tlsLogin = configuration.tlsLogin
        limits = ConnectionLimits(configuration)
        buffers = BufferBudget(capacity: configuration.bufferByteCountMax.value, logger: logger) { [engine = store.engine] in
            engine.lendCache($0)
        }
    }

    package var isDraining: Bool { membership.isDraining }

    package func beginDraining() {
        membership.beginDraining()
        jobs.scrubber.stop()
    }

    package var logHasFailed: Bool { failed.load(ordering: .acquiring) }
    package func noteLog(failed isFailed: Bool) { failed.store(isFailed, ordering: .releasing) }
}
