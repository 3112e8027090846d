import Logging
import NexaBackup
import NexaCommands
import NexaSettings
import NexaStorage
import NexaSystem

/// Retains the WAL that is not yet archived, up to `archive-lag-bytes` and as far as the disk budget
/// allows. Beyond that it gives all of it up, like PostgreSQL's `max_slot_wal_keep_size`: one gap in
/// the archive is better than a database that stops.
struct ArchiveMonitor {
    private static let tickNanoseconds: UInt64 = 250_000_000
    private static let graceNanosecondsMin: UInt64 = 10_000_000_000

    private let state: SharedState
    /// The WAL before this LSN is not retained, archived or not.
    private var released: LSN = 1

    init(_ state: SharedState) { self.state = state }

    mutating func run() {
        while !state.values.isStopping {
            if state.node.configuration.archives {
                state.observeClock()
                tick()
            }
            if !state.node.configuration.backupInterval.isOff { checkSchedule() }
            state.wait(nanoseconds: Self.tickNanoseconds)
        }
        state.update { $0.finishedThreadCount += 1 }
    }

    /// A backup may take half an interval. After that it is overdue, whatever the scheduler is
    /// doing.
    private func checkSchedule() {
        let grace: UInt64 = max(state.node.configuration.backupInterval.nanoseconds / 2, Self.graceNanosecondsMin)
        let (values, now): (SharedState.Values, UInt64) = (state.values, MonotonicClock.nanoseconds())
        let late: UInt64 = now - min(now, values.backupDueAt)
        let seconds: Double = late > grace ? Double(late / 1_000_000_000) : 0
        guard seconds != values.status.backupOverdueSeconds else { return }
        if values.status.backupOverdueSeconds == 0 {
            state.node.logger.error(
                "a backup is overdue", metadata: ["reason": "\(values.backupFailure ?? values.backupObstacle)"])
        }
        state.update { $0.status.backupOverdueSeconds = seconds }
    }

    private mutating func tick() {
        let (node, committed, now): (NodeContext, LSN, UInt64) = (state.node, state.committed, MonotonicClock.nanoseconds())
        let engine: Engine = node.engine
        let next: LSN = state.values.archive?.next ?? 1
        let floor: LSN = max(next, released)
        let byteCount: UInt64 = floor > committed ? 0 : engine.logByteCount(from: floor)
        if let limit = exceededLimit(byteCount, from: floor) {
            node.logger.error(
                "the archive is too far behind: releasing WAL that is not archived, which leaves a gap",
                metadata: ["from_lsn": "\(floor)", "to_lsn": "\(committed)", "bytes": "\(byteCount)", "limit": "\(limit)"])
            released = committed + 1
        }
        engine.setRetention(RetentionNames.archive, oldestNeededLSN: max(floor, released))
        state.update { values in
            values.lag.observe(committed: committed, at: now)
            values.lag.advance(to: next)
            values.status.archiveLagSeconds = Double(values.lag.nanoseconds(of: next, now: now) / 1_000_000) / 1e3
            values.status.archiveLagByteCount = byteCount
        }
    }

    /// The name of the limit that this much WAL, retained from `floor` on, exceeds.
    private func exceededLimit(_ byteCount: UInt64, from floor: LSN) -> String? {
        if let released = state.node.engine.takeReleasedLSN(RetentionNames.archive), released > floor { return "free disk space" }
        return byteCount > UInt64(state.node.configuration.archiveLagByteCountMax.value) ? "archive-lag-bytes" : nil
    }
}
