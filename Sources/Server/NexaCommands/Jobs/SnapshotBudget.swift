import NexaSystem

/// Decides which readers' snapshots end for lack of disk space.
///
/// A snapshot keeps compactions from dropping the versions that it sees. Nothing counts those, so it
/// is charged with the growth of the tables since it was taken. It ends when that exceeds the room
/// that is left, which leaves the compactions time and space to free it before a write is refused.
/// A snapshot from before a drop or a delete keeps space without any growth, and ends once writes
/// have been refused for some time. One that nothing has passed stays, so a full node can be read.
package struct SnapshotBudget {
    package struct Disk {
        let tableByteCount: UInt64
        /// The available bytes above those at which consumers lose their WAL.
        let roomByteCount: UInt64
        let reserveByteCount: UInt64
        let refusesWrites: Bool
        let visibleLSN: LSN

        package init(
            tableByteCount: UInt64, roomByteCount: UInt64, reserveByteCount: UInt64, refusesWrites: Bool, visibleLSN: LSN
        ) {
            (self.tableByteCount, self.roomByteCount, self.reserveByteCount) = (tableByteCount, roomByteCount, reserveByteCount)
            (self.refusesWrites, self.visibleLSN) = (refusesWrites, visibleLSN)
        }
    }

    private struct Charge {
        /// The least size of the tables since the snapshot. An older one never has a larger base.
        var baseByteCount: UInt64
        /// Since when it has been out of date while writes are refused.
        var blockingSince: UInt64?
    }

    /// With more room than so many reserves, growth is no reason to end a snapshot.
    private static let ampleReserveCount: UInt64 = 4
    private static let graceNanoseconds: UInt64 = 10_000_000_000

    private var charges: [LSN: Charge] = [:]
    /// At the last call. A snapshot that is new was taken since.
    private var lastTableByteCount: UInt64 = .max

    package init() {}

    /// Returns the LSN up to which the snapshots of `held` have to end, if any.
    package mutating func newestToEnd(of held: Set<LSN>, on disk: Disk, now: UInt64) -> LSN? {
        let known: [LSN: Charge] = exchange(&charges, with: [:])
        let allowance: UInt64 =
            disk.roomByteCount / Self.ampleReserveCount > disk.reserveByteCount
            ? .max : max(disk.roomByteCount, disk.reserveByteCount / 8)
        var newest: LSN?
        for lsn in held {
            var charge: Charge = known[lsn] ?? Charge(baseByteCount: lastTableByteCount)
            charge.baseByteCount = min(charge.baseByteCount, disk.tableByteCount)
            let isPassed: Bool = lsn < disk.visibleLSN
            charge.blockingSince = isPassed && disk.refusesWrites ? charge.blockingSince ?? now : nil
            charges[lsn] = charge
            let isCostly: Bool = isPassed && disk.tableByteCount - charge.baseByteCount > allowance
            if isCostly || now - (charge.blockingSince ?? now) >= Self.graceNanoseconds { newest = max(newest ?? 0, lsn) }
        }
        lastTableByteCount = disk.tableByteCount
        return newest
    }
}
