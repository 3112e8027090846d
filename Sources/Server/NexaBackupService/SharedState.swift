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
        /// Why the last scheduled backup failed.
        var backupFailure: String?
        /// When the next backup is or was due, in `MonotonicClock`, and what it waits for.
        var backupDueAt: UInt64 = MonotonicClock.nanoseconds()
        var backupObstacle: String = "the repository has not been read yet"
        /// Watches the clock while this node leads, and so dates the writes.
        var clock = ClockWatch()
        /// The first reading of this leadership, until it is compared with the archive.
        var firstReading: (reading: ClockStep.Reading, bootTime: UInt64, epoch: Epoch)?
        /// Steps that are not archived yet.
        var steps: [ClockStep] = []
        var lag = ArchiveLag()
        var isStopping: Bool = false
        /// The time for the last archive pass is over.
        var isCancelled: Bool = false
        var finishedThreadCount: Int = 0

        var overdueError: String? {
            status.backupOverdueSeconds > 0 ? "a backup is overdue: \(backupObstacle)" : nil
        }

        /// The archive has continued after a gap that the window does not bridge.
        var hasGapAfterWindow: Bool { archive?.contiguousFrom ?? 0 > (window?.end ?? 0) + 1 }
    }

    struct ArchivePosition {
        var next: LSN
        var contiguousFrom: LSN
        var completeUntil: Int64
    }

    let node: NodeContext
    private let condition = NexaCondition()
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
            guarded.status.backupError = guarded.backupFailure ?? guarded.overdueError ?? guarded.archiveDamage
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
    /// Returns `now`. A step before it is in `steps` by then.
    @discardableResult
    func observeClock() -> Int64 {
        let leads: Bool = node.isLeader()
        return condition.withLock {
            let (before, time, after): (UInt64, Int64, UInt64) = (BootTime.microseconds(), now, BootTime.microseconds())
            guard leads else {
                (guarded.clock, guarded.firstReading) = (ClockWatch(), nil)
                return time
            }
            let reading = ClockStep.Reading(time: time, lsn: node.engine.appliedLSN)
            let epoch: Epoch = history.epoch(at: reading.lsn) ?? 1
            if !guarded.clock.hasReading { guarded.firstReading = (reading, before, epoch) }
            guard let step = guarded.clock.observe(reading, boot: Int64(before)...Int64(after), epoch: epoch) else { return time }
            node.logger.warning("the clock has jumped", metadata: ["step": "\(step.description)"])
            // During an outage of the repository the list is bounded by dropping the oldest.
            guarded.steps = guarded.steps.suffix(999) + [step]
            condition.broadcast()
            return time
        }
    }

    /// Whether this node may date backups and heads. A follower's clock needs the others' consent.
    var hasAgreedClock: Bool {
        guard !node.isLeader(), let status = node.replicationState.status else { return true }
        if status.clockOffsets.isEmpty {
            return MonotonicClock.nanoseconds() - node.telemetry.startedNanoseconds > 10_000_000_000
        }
        return !status.problems.contains { if case .clockSkew = $0 { true } else { false } }
    }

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
