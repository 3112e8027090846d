// Admission by disk space: what the engine asks `DiskBudget` before it takes a write, and what the
// modules above ask before they use the volume. `Engine+Yield` frees the space.
//
// If the WAL runs out of space all the same, as under a quota, it fails like after any other error.
// The store can then be reopened without an operator.

import NexaSystem
import Synchronization

/// The disk budget as operators see it.
package struct SpaceStatus: Sendable {
    package var reserveByteCount: UInt64
    package var ballastByteCount: UInt64
    /// How often each holder has yielded since the store was opened.
    package var yieldCounts: [SpaceHolder: UInt64]
}

extension Engine {
    /// Whether writes that add data are refused for lack of space. Takes no lock and does no I/O.
    package var isLowOnSpace: Bool { space.isLow || isDiskFull }

    /// Why the budget refuses writes that add data; nil while it admits them.
    package var spaceProblem: String? {
        guard space.isLow, let reserve = space.budget?.reserveByteCount else { return nil }
        return Self.shortage(available: space.availableByteCount, required: reserve + reserve / 8)
            + "; deletes, drops and compactions still run"
    }

    /// Why writes that add data are refused, because of this volume or of a follower's.
    package var growthProblem: String? { spaceProblem ?? space.shortageElsewhere }

    package var spaceStatus: SpaceStatus {
        SpaceStatus(
            reserveByteCount: space.budget?.reserveByteCount ?? 0, ballastByteCount: space.ballast.byteCount,
            yieldCounts: space.yieldCounts)
    }

    private static func shortage(available: UInt64, required: UInt64) -> String {
        "the disk is full: \(available >> 20) MiB of space are available and \((required >> 20) + 1) MiB are needed (disk-reserve)"
    }

    // MARK: - Admission

    var memTableByteCount: UInt64 { views.load().view.memTables.reduce(0) { $0 + UInt64($1.table.byteCount) } }

    /// Measures the volume, and has the flush thread free space if a holder has to yield. A
    /// volume can stay below a watermark, so that takes a further loss since the last pass.
    func measureSpace(_ budget: DiskBudget) -> UInt64 {
        let available = space.measure()
        if available < budget.watermark(of: .spareSegments),
            available + budget.reserveByteCount / 32 < space.availableAfterYield.load(ordering: .relaxed),
            !space.needsYield.exchange(true, ordering: .relaxed)
        {
            background.wakeFlush()
        }
        return available
    }

    /// Refuses writes that add data as if this volume were low on space, until `reason` is nil.
    package func refuseGrowth(because reason: String?) { space.noteShortage(elsewhere: reason) }

    /// For a commit that has spent the credit.
    @inline(never)
    func admit(_ batch: WriteBatch) throws(StorageError) {
        guard let budget = space.budget else { return }
        let (available, byteCount) = (measureSpace(budget), UInt64(batch.byteCount))
        let problem = growthProblem
        if problem == nil, available >= budget.required(for: .grows, byteCount: byteCount, memTableByteCount: 0) { return }
        let effect: SpaceEffect = options.addsData(batch.bytes) ? .grows : batch.rangeDeleteCount > 0 ? .drops : .deletes
        if effect == .grows, let problem { throw .writesRefused(reason: problem) }
        let required = budget.required(for: effect, byteCount: byteCount, memTableByteCount: memTableByteCount)
        guard available < required else { return }
        space.measure(afterRefusal: true)
        throw .writesRefused(reason: Self.shortage(available: available, required: required))
    }

    /// Whether a follower can append `byteCount` bytes after the `queuedByteCount` that it has
    /// accepted. It cannot skip a record, so it uses its reserve down to the restart floor.
    package func admitsReplicated(byteCount: Int, queuedByteCount: Int) -> Bool {
        guard !space.spend(byteCount), let budget = space.budget else { return true }
        let floor = budget.restartByteCount(memTableByteCount: memTableByteCount)
        return measureSpace(budget) >= floor + UInt64(2 * byteCount + queuedByteCount)
    }

    /// Throws unless a snapshot of this size fits beside the store, whose WAL would yield to it.
    package func admitSnapshot(byteCount: UInt64) throws(StorageError) {
        guard let budget = space.budget else { return }
        let required = byteCount + budget.restartByteCount(memTableByteCount: memTableByteCount)
        let (available, usage) = (measureSpace(budget), diskUsage)
        guard available < required, available + usage.logByteCount + usage.spareLogByteCount < required else { return }
        throw .writesRefused(reason: Self.shortage(available: available, required: required))
    }

    /// Whether a holder whose files the engine does not manage has to give them up, or, with
    /// temporary files, may not write `byteCount` more. A true result is counted as a yield.
    package func mustYield(_ holder: SpaceHolder, byteCount: UInt64) -> Bool {
        guard let budget = space.budget,
            budget.allowance(of: holder, heldByteCount: byteCount, available: measureSpace(budget)) < byteCount
        else { return false }
        space.noteYield(of: holder)
        return true
    }

    /// Runs a small write that the node cannot do without, and once more with the space of the
    /// ballast if it finds none.
    package func usingReserve<Failure: Error>(_ write: () throws(Failure) -> Void) throws(Failure) {
        try space.ballast.backing(write)
    }

    // MARK: - After a failure

    /// Whether a write to the WAL, or to another file that the node depends on, ran out of space.
    package var isDiskFull: Bool { log.isDiskFull.load(ordering: .relaxed) }

    /// The error of the last flush, if it failed. Writes are refused with it once the memtables are
    /// full.
    package var flushFailure: StorageError? { background.lastFlushFailure }

    /// Sets `isDiskFull` on an out-of-space error. For files that the engine does not write itself.
    package func noteFailure(_ error: any Error) {
        if (error as? StorageError)?.isOutOfSpace == true { log.isDiskFull.store(true, ordering: .relaxed) }
    }

    /// The bytes that a restart may write before it serves requests.
    package var startByteCount: UInt64 {
        (space.budget ?? DiskBudget(reserveByteCount: .max)).restartByteCount(memTableByteCount: memTableByteCount)
    }

    /// Whether a restart can write `byteCount` bytes. Preallocates a temporary file for what the
    /// ballast lacks, because the free space that the file system reports ignores quotas.
    package func canAllocate(_ byteCount: UInt64) -> Bool {
        let missing = byteCount - min(byteCount, space.ballast.byteCount)
        guard missing > 0 else { return true }
        let path = layout.spaceProbePath
        do throws(StorageError) {
            guard try fileSystem.freeByteCount(layout.directory) >= missing else { return false }
            fileSystem.removeOrLog(path)
            defer { fileSystem.removeOrLog(path) }
            let file = try fileSystem.open(path, .createNew)
            defer { file.closeOrLog() }
            try file.preallocate(missing)
            return true
        } catch {
            if !error.isOutOfSpace { IOErrorLog.report("measuring disk space", error) }
            return false
        }
    }
}
