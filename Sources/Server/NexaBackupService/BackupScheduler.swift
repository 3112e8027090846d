import Logging
import NexaBackup
import NexaCluster
import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaObjectStore
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaWire

/// Takes a backup when the newest scheduled one is older than `backup-interval`, or when none
/// connects to the end of the archive. Then it applies `backup-retention`.
///
/// Every member runs this. The repository's lock lets one of them take the backup, and the leader
/// waits a little, so that it is usually a follower.
struct BackupScheduler {
    /// The repository is read at least this often, to notice what others have changed.
    private static let surveyNanoseconds: UInt64 = 600_000_000_000
    private static let retryNanoseconds: ClosedRange<UInt64> = 1_000_000_000...600_000_000_000
    private static let leaderDelayNanoseconds: UInt64 = 5_000_000_000
    private static let stalenessMicrosecondsMax: Int64 = 5_000_000

    private let state: SharedState
    private var repository: NodeRepository
    private let configuration: ServerConfiguration
    /// Doubles with each attempt that finds the repository locked or fails.
    private var retry: UInt64 = retryNanoseconds.lowerBound

    init(_ state: SharedState, store: any ObjectStore) {
        self.state = state
        repository = NodeRepository(store)
        configuration = state.node.configuration
    }

    mutating func run() {
        var isWaiting: Bool = true
        while !state.values.isStopping {
            // The archive starts first, so that it continues every backup.
            let values: SharedState.Values = state.values
            guard state.position != nil, !configuration.archives || (values.archive != nil && !values.isInConflict) else {
                let obstacle: String =
                    state.position == nil
                    ? "the node has not joined its cluster" : values.status.archiveError ?? "the archive has not been read yet"
                if obstacle != values.backupObstacle { wait(for: obstacle) }
                isWaiting = true
                state.wait(nanoseconds: 100_000_000)
                continue
            }
            // A quick round must not hide the reason that the last one has found.
            if exchange(&isWaiting, with: false) || values.overdueError == nil { wait(for: "the repository is slow or hangs") }
            var (pause, failure): (UInt64?, String?)
            do throws(BackupError) { pause = try round() } catch { failure = error.description }
            guard !state.values.isStopping else { break }
            state.report(failure, was: values.backupFailure, of: "the scheduled backup")
            state.update {
                $0.backupFailure = failure
                $0.status.backupFailureCount += failure == nil ? 0 : 1
            }
            let hadGap: Bool = state.values.hasGapAfterWindow
            state.wait(nanoseconds: min(pause ?? retry, Self.surveyNanoseconds)) { $0.hasGapAfterWindow && !hadGap }
            // Another member's backup must be noticed well before it would be overdue.
            let longest: UInt64 = configuration.backupInterval.nanoseconds / (failure == nil ? 16 : 1)
            let limit: UInt64 = min(Self.retryNanoseconds.upperBound, max(longest, Self.retryNanoseconds.lowerBound))
            retry = pause == nil ? min(2 * retry, limit) : Self.retryNanoseconds.lowerBound
        }
        state.update { $0.finishedThreadCount += 1 }
    }

    /// Returns the time until the next backup is due; nil if one is due and another member takes it.
    private mutating func round() throws(BackupError) -> UInt64? {
        let opened: BackupRepository = try repository.open()
        if case let pause = try survey(opened), pause > 0 { return pause }
        if state.node.replication != nil, state.node.isLeader() {
            state.wait(nanoseconds: min(Self.leaderDelayNanoseconds, configuration.backupInterval.nanoseconds / 4))
        }
        if let obstacle {
            wait(for: obstacle)
            return nil
        }
        let lock: any FileLock
        do throws(BackupError) { lock = try opened.lock() } catch .conflict(let reason) {
            wait(for: reason)
            return nil
        }
        defer { lock.release() }
        wait(for: "it is still being taken")
        if case let pause = try survey(opened), pause > 0 { return pause }
        guard try backUp(opened) else { return nil }
        let pause: UInt64 = try survey(opened)
        return pause > 0 ? pause : nil
    }

    /// Why this member must not take a backup.
    private var obstacle: String? {
        if state.values.isStopping { return "the node is stopping" }
        if state.node.isDamaged() { return "this node's data is damaged" }
        if state.staleness ?? .max > Self.stalenessMicrosecondsMax { return "this node is not up to date with a leader" }
        return state.hasAgreedClock ? nil : "this node's clock differs from the other members'"
    }

    /// Sets the reason that is given if the backup becomes overdue.
    private func wait(for obstacle: String) {
        state.update { $0.backupObstacle = obstacle }
    }

    /// Publishes what the repository holds, and returns the time until a backup is due.
    private func survey(_ repository: BackupRepository) throws(BackupError) -> UInt64 {
        let inventory: Inventory = try Inventory(repository)
        let timeline: Timeline = inventory.timeline(state.history, head: nil)
        let window: Timeline.Window? = timeline.windows.last.flatMap { $0.end >= timeline.end ? $0 : nil }
        let now: Int64 = state.now
        // A backup from the future was dated by a clock that was wrong.
        let dated: [BackupManifest] = timeline.backups.filter { $0.takenAt <= now + ClockStep.tolerance }
        state.update { values in
            values.window = window.map { (timeline.start(of: $0, now: now), $0.end) }
            values.status.backupCount = timeline.backups.count
            values.status.lastBackup = dated.last.map { ($0.name.text, $0.takenAt) }
        }
        guard !configuration.backupInterval.isOff else { return window == nil ? 10_000_000_000 : .max }
        var pause: UInt64 = 0
        if window != nil, !state.values.hasGapAfterWindow, let last = dated.last(where: \.name.isScheduled) {
            let interval: UInt64 = configuration.backupInterval.nanoseconds / 1_000
            pause = (interval - min(interval, UInt64(clamping: now - last.takenAt))) * 1_000
        }
        let dueAt: UInt64 = MonotonicClock.nanoseconds() + pause
        state.update { $0.backupDueAt = pause > 0 ? dueAt : min($0.backupDueAt, dueAt) }
        return pause
    }

    private func audit(_ event: String, _ details: [MessagePackValue.Entry]) {
        var record = AuditRecord(event)
        record.details = details
        state.node.telemetry.audit?.write(record)
    }

    /// Under the repository's lock. False if this second's name is taken.
    private func backUp(_ opened: BackupRepository) throws(BackupError) -> Bool {
        let (state, now): (SharedState, Int64) = (state, state.now)
        var options = BackupCreation.Options(
            name: BackupName(scheduledAt: now / 1_000_000), createdAt: now,
            source: configuration.nodeName ?? state.node.membership.identity.id)
        options.verifies = true
        guard try !opened.names().contains(options.name) else { return false }
        try repository.requireSpace()
        let isInterrupted: () -> Bool = { state.values.isStopping }
        var creation = BackupCreation(opened, from: LocalSource(state), options, isInterrupted: isInterrupted)
        let backup: BackupManifest = try creation.runLocked().manifest
        let dueAt: UInt64 = MonotonicClock.nanoseconds() + configuration.backupInterval.nanoseconds
        state.update { $0.backupDueAt = dueAt }
        audit("BACKUP", [.init("name", .string("\(backup.name)")), .init("lsn", .uint(backup.lsn))])
        state.node.logger.notice(
            "backup taken and verified",
            metadata: ["name": "\(backup.name)", "lsn": "\(backup.lsn)", "new_bytes": "\(backup.newByteCount)"])
        let inventory: Inventory = try Inventory(opened)
        let previous: LSN =
            inventory.backups.last { $0.name.isScheduled && $0.name != backup.name && $0.lsn <= backup.lsn }?.lsn ?? 0
        let damage: [String] = try ArchiveCheck(repository: opened, inventory: inventory)
            .run(after: previous, isInterrupted: isInterrupted)
        for line in damage { state.node.logger.error("the archive is damaged", metadata: ["reason": "\(line)"]) }
        state.update {
            $0.archiveDamage = damage.first.map { "the archive is damaged: \($0)" }
            $0.status.backupFailureCount += damage.isEmpty ? 0 : 1
        }
        guard !configuration.backupRetention.isOff else { return true }
        let removal: BackupRemoval.Outcome = try BackupRemoval.expire(
            retention: Int64(configuration.backupRetention.nanoseconds / 1_000),
            interval: Int64(configuration.backupInterval.nanoseconds / 1_000), now: state.node.store.clock.expiryMicroseconds(),
            own: state.history, of: opened)
        if removal.objectCount > 0 {
            if !removal.removed.isEmpty { audit("BACKUP_EXPIRED", [.init("count", .int(Int64(removal.removed.count)))]) }
            state.node.logger.info(
                "backups and WAL expired",
                metadata: [
                    "backups": "\(removal.removed.count)", "files": "\(removal.objectCount)", "bytes": "\(removal.byteCount)",
                ])
        }
        return true
    }
}
