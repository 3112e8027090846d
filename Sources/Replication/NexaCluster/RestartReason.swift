// Some changes need a closed engine, so the node stops and starts again within its process.

import Logging
import NexaSettings
import NexaStorage
import NexaSystem

package enum RestartReason: Sendable, Equatable, CustomStringConvertible {
    /// Truncate the WAL after `position`, then follow `upstream`.
    case truncate(to: LogPosition, upstream: String?)
    /// A snapshot is ready. The next open installs it.
    case snapshot(upstream: String?)
    /// The disk was full and has free space again.
    case diskSpaceRecovered

    package var description: String {
        switch self {
        case .truncate(let position, _): "truncating the log to \(position)"
        case .snapshot: "a snapshot replaces the data"
        case .diskSpaceRecovered: "the disk was full"
        }
    }

    /// The node to follow after the restart.
    package var upstream: String? {
        switch self {
        case .truncate(_, let upstream), .snapshot(let upstream): upstream
        case .diskSpaceRecovered: nil
        }
    }

    /// Prepares the data directory while the engine is closed. A truncation moves the diverged tail
    /// of the WAL to a rollback file.
    ///
    /// - Returns: Whether the node must request a snapshot, because its tables already hold
    ///   records that should be truncated.
    package func prepareDirectory(
        _ configuration: ServerConfiguration, _ logger: Logger, _ counters: ReplicationCounters,
        fileSystem: any FileSystem = PosixFileSystem()
    ) throws -> Bool {
        let position: LogPosition
        switch self {
        case .truncate(let end, _): position = end
        case .snapshot: return false
        case .diskSpaceRecovered: return configuration.startsWithSnapshot
        }
        do {
            let report = try LogTruncation.truncate(
                directory: configuration.dataDirectory, fileSystem: fileSystem, after: position)
            counters.cut(report.cutRecordCount)
            logger.notice(
                "log truncated: unreplicated records were saved",
                metadata: [
                    "to": "\(position)", "records": "\(report.cutRecordCount)", "kept_in": "\(report.rollbackPath ?? "-")",
                    "look": "nexadb rollback list \(configuration.dataDirectory)",
                ])
            return false
        } catch {
            guard case .needsSnapshot(let lsn) = error else { throw error }
            logger.notice("records to truncate are already flushed: a snapshot is needed", metadata: ["tables_reach": "\(lsn)"])
            return true
        }
    }
}
