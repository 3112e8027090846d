// The disk space policy, as pure functions of the available bytes: the volume's free bytes plus the
// ballast. Every threshold is a multiple of one number, the reserve.
//
//     available below       what happens
//     2 reserves            spare WAL segments are removed, then the change log is shortened
//     1.875                 the WAL of named consumers is released
//     1.75                  temporary files stop growing
//     1.5                   checkpoints, the startup hold and replication slots are released
//     1.25                  WAL that is not archived is released
//     1                     writes that add data are refused
//     the restart floor     deletes are refused, and a follower stops appending
//
// A holder yields only as much as restores its watermark, so the next one in the order loses
// nothing while an earlier one has something to give. Drops are never refused.

/// What keeps disk space that the data itself does not need, in the order in which it yields.
package enum SpaceHolder: String, CaseIterable, Sendable {
    case spareSegments = "spare_segments"
    case changeLog = "change_log"
    case consumers
    case temporaryFiles = "temporary_files"
    case checkpoints
    case startupHold = "startup_hold"
    case slots
    case archive
}

/// What a batch does to the size of the store.
package enum SpaceEffect: Sendable {
    case grows
    /// Tombstones and small catalog changes: they take space until a compaction.
    case deletes
    /// Range tombstones, which free whole tables.
    case drops
}

package struct DiskBudget: Equatable, Sendable {
    private static let mebibyte: UInt64 = 1 << 20
    fileprivate static let reserveByteCountMax: UInt64 = 1 << 30

    package let reserveByteCount: UInt64

    package init(reserveByteCount: UInt64) { self.reserveByteCount = reserveByteCount }

    /// A tenth of the volume, from 16 MiB to 1 GiB. The cap keeps a large volume usable when a few
    /// percent of it are free.
    package init(volumeByteCount: UInt64) {
        let smallest = min(16 * Self.mebibyte, volumeByteCount / 4)
        reserveByteCount = min(max(volumeByteCount / 10, smallest), Self.reserveByteCountMax)
    }

    // MARK: - Holders

    /// The holder yields while fewer bytes than this are available.
    package func watermark(of holder: SpaceHolder) -> UInt64 {
        switch holder {
        case .spareSegments, .changeLog: reserveByteCount / 4 * 8
        case .consumers: reserveByteCount / 8 * 15
        case .temporaryFiles: reserveByteCount / 4 * 7
        case .checkpoints, .startupHold, .slots: reserveByteCount / 4 * 6
        case .archive: reserveByteCount / 4 * 5
        }
    }

    /// How many of `heldByteCount` bytes the holder may keep.
    package func allowance(of holder: SpaceHolder, heldByteCount: UInt64, available: UInt64) -> UInt64 {
        let shortfall = watermark(of: holder) - min(watermark(of: holder), available)
        let kept = max(heldByteCount - min(heldByteCount, shortfall), minimum(of: holder, available: available))
        return min(kept, heldByteCount)
    }

    /// A reader that is only a little behind keeps its place: releasing it would free little and
    /// cost a snapshot or a gap.
    private func minimum(of holder: SpaceHolder, available: UInt64) -> UInt64 {
        switch holder {
        case .spareSegments, .temporaryFiles: 0
        case .changeLog, .consumers: available < reserveByteCount ? 0 : reserveByteCount / 8
        case .checkpoints, .startupHold, .slots, .archive: reserveByteCount / 2
        }
    }

    // MARK: - Writes

    /// Whether writes that add data are refused. They resume an eighth above the reserve, so that
    /// the state does not change with every flush.
    package func isLow(available: UInt64, wasLow: Bool) -> Bool {
        available < reserveByteCount + (wasLow ? reserveByteCount / 8 : 0)
    }

    /// What a restart writes: a manifest, a WAL segment, and tables for the memtables.
    package func restartByteCount(memTableByteCount: UInt64) -> UInt64 {
        min(reserveByteCount / 4, 8 * Self.mebibyte + memTableByteCount)
    }

    /// The available bytes that a batch needs. It is written twice: to the WAL and to a table.
    /// Deletes stop above the restart floor, so that followers with equal disks can append them.
    package func required(for effect: SpaceEffect, byteCount: UInt64, memTableByteCount: UInt64) -> UInt64 {
        switch effect {
        case .grows: reserveByteCount + 2 * byteCount
        case .deletes: restartByteCount(memTableByteCount: memTableByteCount) + sampleByteCount + 2 * byteCount
        case .drops: 0
        }
    }

    /// The output of one compaction: half of what costs no slot, or else a part of what is left.
    package func compactionByteCountMax(available: UInt64) -> UInt64 {
        max((available - min(available, watermark(of: .slots))) / 2, min(reserveByteCount / 4, available / 2))
    }

    /// Bytes of batches between two measurements of the volume.
    package var sampleByteCount: UInt64 { min(reserveByteCount / 16, Self.mebibyte) }

    /// Enough to restart, delete and compact. It grows with the store, so an empty one is cheap.
    package func ballastByteCount(memTableByteCount: UInt64, tableByteCount: UInt64) -> UInt64 {
        let step = 8 * Self.mebibyte
        return min(reserveByteCount / 2, 2 * step + (memTableByteCount + tableByteCount / 8) / step * step)
    }
}

extension EngineOptions {
    /// Scales the files down on a small volume, so that a flush, a WAL segment and a compaction
    /// step fit in its default reserve. The largest reserve fits the default sizes.
    package func fitted(toVolumeOf volumeByteCount: UInt64) -> EngineOptions {
        let reserve = Int(DiskBudget(volumeByteCount: volumeByteCount).reserveByteCount)
        guard reserve < DiskBudget.reserveByteCountMax else { return self }
        func fit(_ byteCount: Int, _ divisor: Int) -> Int { min(byteCount, max((reserve / divisor) & ~0xFFFF, 256 << 10)) }
        let plan = MemoryPlan(self)
        var options = self
        options.segmentByteCount = fit(segmentByteCount, 16)
        options.memTableByteCount = fit(plan.memTableByteCount, 16)
        options.baseLevelByteCount = fit(Int(plan.baseLevelByteCount), 4)
        options.tableByteCount = fit(tableByteCount, 64)
        options.manifestByteCount = fit(manifestByteCount, 64)
        options.retainedSegmentCount = retainedSegmentCount * segmentByteCount / options.segmentByteCount
        return options
    }
}
