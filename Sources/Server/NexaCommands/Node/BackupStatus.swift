import NexaSettings
import NexaSystem
import NexaWire

/// Scheduled backups and the WAL archive as this node last saw them, for STATUS and `/metrics`.
/// Times are microseconds since 1970.
package struct BackupStatus: Sendable {
    package var repository: String
    /// The newest unbroken range of moments that can be restored.
    package var restorable: ClosedRange<Int64>?
    package var backupCount: Int = 0
    package var lastBackup: (name: String, time: Int64)?
    package var backupError: String?
    /// For how long a backup has been due, once that is an error; else 0.
    package var backupOverdueSeconds: Double = 0
    package var backupFailureCount: UInt64 = 0
    package var archivedLSN: UInt64 = 0
    package var archiveLagByteCount: UInt64 = 0
    /// The age of the oldest committed record that is not known to be archived.
    package var archiveLagSeconds: Double = 0
    /// Bytes that this process has written to the archive.
    package var archivedByteCount: UInt64 = 0
    package var archiveError: String?
    package var archiveFailureCount: UInt64 = 0
    /// How often this process has lost WAL that was not known to be archived.
    package var gapCount: UInt64 = 0

    package init(repository: String) { self.repository = repository }

    var value: MessagePackValue {
        func time(_ microseconds: Int64?) -> MessagePackValue {
            guard let time = microseconds.map({ Int($0) }) else { return .null }
            return .string(TimeOfDay(seconds: time / 1_000_000, nanoseconds: time % 1_000_000 * 1_000).text)
        }
        func text(_ value: String?) -> MessagePackValue { value.map { .string($0) } ?? .null }
        return .map([
            .init("repository", .string(repository)), .init("restorable_from", time(restorable?.lowerBound)),
            .init("restorable_to", time(restorable?.upperBound)), .init("backups", .int(Int64(backupCount))),
            .init("last_backup", text(lastBackup?.name)), .init("last_backup_time", time(lastBackup?.time)),
            .init("backup_error", text(backupError)), .init("archived_lsn", .uint(archivedLSN)),
            .init("archive_lag_bytes", .uint(archiveLagByteCount)), .init("archive_lag_seconds", .double(archiveLagSeconds)),
            .init("archive_gaps", .uint(gapCount)), .init("archive_error", text(archiveError)),
        ])
    }

    func write(_ text: inout PrometheusText, _ configuration: ServerConfiguration) {
        func time(_ name: String, _ help: String, _ microseconds: Int64?) {
            text.gauge("nexadb_\(name)_timestamp_seconds", "\(help), as Unix time; 0: none.", Double(microseconds ?? 0) / 1e6)
        }
        func setting(_ name: String, _ limit: TimeLimit) {
            let seconds = Double(limit.milliseconds) / 1e3
            text.gauge("nexadb_\(name)_interval_seconds", "The setting \(name)-interval; 0: off.", seconds)
        }
        time("restorable_from", "Start of the newest restorable window", restorable?.lowerBound)
        time("restorable_to", "End of the newest restorable window", restorable?.upperBound)
        time("backup_last", "The newest backup in the repository", lastBackup?.time)
        setting("backup", configuration.backupInterval)
        setting("archive", configuration.archiveInterval)
        text.counter("nexadb_backup_failures_total", "Failed scheduled backups and retention runs.", backupFailureCount)
        text.gauge(
            "nexadb_backup_overdue_seconds", "For how long an overdue backup has been due; 0: none is.", backupOverdueSeconds)
        text.counter("nexadb_archive_failures_total", "Failed attempts to read or extend the archive.", archiveFailureCount)
        text.counter("nexadb_archive_gaps_total", "Times that WAL was lost before it was archived.", gapCount)
        text.counter("nexadb_archive_written_bytes_total", "Bytes that this node wrote to the archive.", archivedByteCount)
        text.gauge("nexadb_archive_lag_seconds", "Age of the oldest committed record not yet archived.", archiveLagSeconds)
        text.gauge("nexadb_archive_lag_bytes", "WAL retained for the archive.", Double(archiveLagByteCount))
        text.gauge(
            "nexadb_archive_lag_limit_bytes", "The setting archive-lag-bytes.", configuration.archiveLagByteCountMax.value)
    }
}
