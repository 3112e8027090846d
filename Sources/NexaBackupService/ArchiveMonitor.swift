import Logging
import NexaBackup
import NexaCluster
import NexaCommands
import NexaSettings
import NexaStorage
import NexaSystem

/// Retains the WAL that is not yet archived, up to `archive-lag-bytes` and to as much as the disk has
/// free. Beyond that it gives the WAL up, like PostgreSQL's `max_slot_wal_keep_size`: a gap in the
/// archive is better than a database that stops.
struct ArchiveMonitor {
    private static let tickNanoseconds: UInt64 = 250_000_000

    private let state: SharedState
    /// The WAL before this LSN is not retained, archived or not.
    private var released: LSN = 1

    init(_ state: SharedState) { self.state = state }

    mutating func run() {
        while state.node.configuration.archives, !state.values.isStopping {
            tick()
            state.wait(nanoseconds: Self.tickNanoseconds)
        }
        state.update { $0.finishedThreadCount += 1 }
    }

    private mutating func tick() {
        let (node, committed, now): (NodeContext, LSN, UInt64) = (state.node, state.committed, MonotonicClock.nanoseconds())
        let engine: Engine = node.engine
        let next: LSN = state.values.archive?.next ?? 1
        let floor: LSN = max(next, released)
        let byteCount: UInt64 = floor > committed ? 0 : engine.logByteCount(from: floor)
        if let limit = exceededLimit(byteCount) {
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

    /// The name of the limit that this much retained WAL exceeds.
    private func exceededLimit(_ byteCount: UInt64) -> String? {
        let (engine, configuration): (Engine, ServerConfiguration) = (state.node.engine, state.node.configuration)
        if byteCount > UInt64(configuration.archiveLagByteCountMax.value) { return "archive-lag-bytes" }
        // The count starts at the beginning of a WAL segment, so less than two may be no lag at all.
        guard byteCount > 2 * UInt64(engine.options.segmentByteCount) else { return nil }
        return (1..<byteCount).contains(engine.fileSystem.freeByteCount(configuration.dataDirectory)) ? "free disk space" : nil
    }
}
