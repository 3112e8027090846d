import Logging
import NexaBackup
import NexaCluster
import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import Synchronization

/// What the threads of the backup service share.
final class SharedState: Sendable {
    struct Values {
        var status: BackupStatus
        /// Nil until the archive has been read.
        var archive: ArchivePosition?
        /// The archive has another store's writes: nothing may be added to the repository.
        var isInConflict: Bool = false
        /// The start of the restorable window, and its last LSN when the repository was last read.
        var window: (start: Int64, end: LSN)?
        /// What the check after this node's last backup found in the archive.
        var archiveDamage: String?
        var lag: ArchiveLag = ArchiveLag()
        var isStopping: Bool = false
        /// The time for the last archive pass is over.
        var isCancelled: Bool = false
        var finishedThreadCount: Int = 0

        /// The archive has continued after a gap that the window does not bridge.
        var hasGapAfterWindow: Bool { archive?.contiguousFrom ?? 0 > (window?.end ?? 0) + 1 }
    }

    struct ArchivePosition {
        var next: LSN
        var contiguousFrom: LSN
        var completeUntil: Int64
    }

    let node: NodeContext
    private let condition: NexaCondition = NexaCondition()
    nonisolated(unsafe) private var guarded: Values

    init(_ node: NodeContext, repository: String) {
        self.node = node
        guarded = Values(status: BackupStatus(repository: repository))
        node.backups.withLock { $0 = BackupStatus(repository: repository) }
    }

    var values: Values { condition.withLock { guarded } }

    /// Changes the values, publishes the status and wakes the other threads.
    func update(_ body: (inout Values) -> Void) {
        condition.withLock {
            body(&guarded)
            guarded.status.archivedLSN = (guarded.archive?.next ?? 1) - 1
            guarded.status.restorable = guarded.window.flatMap { window in
                guard let end = guarded.archive?.completeUntil, window.start <= end, !guarded.hasGapAfterWindow else {
                    return nil
                }
                return window.start...end
            }
            let status: BackupStatus = guarded.status
            node.backups.withLock { $0 = status }
            condition.broadcast()
        }
    }

    /// Returns when `isDone` holds, the time is over, or the service stops.
    func wait(nanoseconds: UInt64, evenIfStopping: Bool = false, until isDone: (Values) -> Bool = { _ in false }) {
        let deadline: UInt64 = MonotonicClock.nanoseconds() + nanoseconds
        condition.withLock {
            while !isDone(guarded), evenIfStopping || !guarded.isStopping, case let now = MonotonicClock.nanoseconds(),
                now < deadline
            {
                _ = condition.wait(nanoseconds: deadline - now)
            }
        }
    }

    // MARK: The node

    var now: Int64 { node.store.clock.microseconds() }
    var history: EpochHistory { EpochHistory(node.engine.epochHistory) ?? EpochHistory() }
    var committed: LSN { node.changes.shownLSN }

    /// Nil on a member that has not yet learned its cluster and the commit point.
    var position: Archiver.Position? {
        let (cluster, committed): (ClusterID, LSN) = (node.replicationState.status?.clusterID ?? .none, committed)
        guard node.replication == nil || (cluster != .none && committed > 0) else { return nil }
        return Archiver.Position(
            origin: Origin(store: node.engine.storeUUID, cluster: cluster), committed: committed, leads: node.isLeader())
    }

    /// How far this node may be behind the leader, in microseconds; nil if it cannot tell.
    var staleness: Int64? { node.isLeader() ? 0 : node.stalenessMilliseconds().map { Int64(min($0, 1 << 40) + 1) * 1_000 } }

    /// Logs a failure when it first appears or changes, and its end.
    func report(_ error: String?, was previous: String?, of job: String) {
        guard error != previous else { return }
        if let error {
            node.logger.error("\(job) failed, and will be retried", metadata: ["reason": "\(error)"])
        } else {
            node.logger.notice("\(job) works again")
        }
    }
}

extension TimeLimit {
    var nanoseconds: UInt64 { UInt64(min(milliseconds, 1 << 42)) * 1_000_000 }
}
