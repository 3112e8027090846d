import Logging
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem

/// Makes, starts and stops the background jobs of a node. A handler is given the job that it
/// drives, and never this.
package final class BackgroundJobs: Sendable {
    package let scheduler: JobScheduler
    package let scrubber: Scrubber
    package let indexes: IndexLauncher
    let consumers: ConsumerRetention
    let space: SpaceJob
    let memoryAdvisor: MemoryAdvisor
    let compactor: Compactor
    let moves: MoveKeeper
    let storage: StorageMeters
    let leases: SnapshotLeases
    let leaseExpiry: JobScheduler.Handle
    let snapshots: SnapshotReclaimer

    init(
        _ configuration: ServerConfiguration, _ store: DocumentStore, _ replicationState: ReplicationState, log: ChangeLog,
        checkpoints: HeldCheckpoints, running: RunningOperations, logger: Logger
    ) {
        let parallelism = HelperPool.parallelism(workerCount: configuration.workerCount)
        let host = JobHost(store, logger: logger, parallelism: parallelism, isLeader: { replicationState.leads })
        scheduler = JobScheduler(store.memory, running: running, logger: logger)
        scrubber = Scrubber(store, configuration, logger: logger)
        indexes = IndexLauncher(host, scheduler)
        consumers = ConsumerRetention(store, byteCountMax: configuration.consumerLogByteCountMax.value)
        space = SpaceJob(store, checkpoints: checkpoints, logger: logger)
        memoryAdvisor = MemoryAdvisor(store.engine, limit: configuration.memoryLimit)
        compactor = Compactor(store, space, running: running, logger: logger)
        moves = MoveKeeper(host, log, ReleaseCourier(configuration, logger: logger))
        storage = StorageMeters(store, scheduler)
        leases = SnapshotLeases(store, running: running)
        leaseExpiry = JobScheduler.Handle(leases)
        snapshots = SnapshotReclaimer(store.engine, running: running, logger: logger)
        store.memory.temporarySpace.whenRevoked { [weak running] context in running?.all.first { $0.context === context }?.kill?()
        }
    }

    package func start() {
        scheduler.add(ClusterVersionJob(indexes.host))
        indexes.start()
        scheduler.add(consumers)
        scheduler.add(moves)
        scheduler.add(space)
        scheduler.add(snapshots)
        scheduler.add(storage)
        scheduler.add(memoryAdvisor)
    }

    package func stop() {
        scheduler.stop()
        leases.expire(at: .max)
        indexes.stop()
        storage.stop()
        scrubber.report()
        compactor.stop()
    }
}
