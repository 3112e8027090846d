import Logging
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// Carries out `SnapshotBudget` for the snapshots that clients hold for as long as they like: those of
/// leases, cursors and transactions.
///
/// `@unchecked Sendable`: only `step` uses the variables.
final class SnapshotReclaimer: Job, @unchecked Sendable {
    /// With more room than so many reserves, it does not look at the snapshots.
    private static let watchedReserveCount: UInt64 = 16
    private static let idleNanoseconds: UInt64 = 1_000_000_000
    /// While a volume with little room is written to.
    private static let busyNanoseconds: UInt64 = 100_000_000
    private static let logNanoseconds: UInt64 = 600_000_000_000

    let priority = JobPriority.system
    private let engine: Engine
    private let running: RunningOperations
    private let logger: Logger
    private let ended = Atomic<UInt64>(0)
    private var budget = SnapshotBudget()
    private var lastLSN: LSN = 0
    private var nextLog: UInt64 = 0

    init(_ engine: Engine, running: RunningOperations, logger: Logger) {
        (self.engine, self.running, self.logger) = (engine, running, logger)
    }

    var endedCount: UInt64 { ended.load(ordering: .relaxed) }

    private static var cause: DocumentError {
        DocumentError(
            .snapshotLost,
            "The snapshot was ended because it kept old versions of documents while the disk is low on space (disk-reserve)",
            details: [.init("setting", "disk-reserve")])
    }

    func step() -> JobStep {
        let reserve: UInt64 = engine.spaceStatus.reserveByteCount
        guard let room = engine.headroom(of: .consumers), room / Self.watchedReserveCount <= reserve else {
            budget = SnapshotBudget()
            return .poll(periodNanoseconds: Self.idleNanoseconds)
        }
        let holders: [(operation: RunningOperation, lsn: LSN)] = running.all.compactMap { operation in
            operation.context.isCancelled ? nil : operation.status.snapshotLSN.map { (operation, $0) }
        }
        let disk = SnapshotBudget.Disk(
            tableByteCount: engine.diskUsage.tableByteCount, roomByteCount: room, reserveByteCount: reserve,
            refusesWrites: engine.isLowOnSpace, visibleLSN: engine.visibleLSN)
        let now: UInt64 = MonotonicClock.nanoseconds()
        if let newest = budget.newestToEnd(of: Set(holders.map(\.lsn)), on: disk, now: now) {
            end(holders.filter { $0.lsn <= newest }.map(\.operation), now: now)
        }
        let isBusy: Bool = exchange(&lastLSN, with: disk.visibleLSN) != disk.visibleLSN
        return .poll(periodNanoseconds: isBusy ? Self.busyNanoseconds : Self.idleNanoseconds)
    }

    private func end(_ operations: [RunningOperation], now: UInt64) {
        for operation in operations { operation.revoke(Self.cause) }
        ended.add(UInt64(operations.count), ordering: .relaxed)
        guard now >= nextLog, let first = operations.first else { return }
        nextLog = now + Self.logNanoseconds
        logger.warning(
            "low on disk space: the oldest snapshots of leases, cursors and transactions were ended",
            metadata: [
                "count": "\(operations.count)", "type": "\(first.kind)", "database": "\(first.status.database)",
                "user": "\(first.user ?? "anonymous")",
            ])
    }
}
