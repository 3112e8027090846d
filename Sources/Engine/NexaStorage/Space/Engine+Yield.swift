// Carries out `DiskBudget` for the WAL and the ballast. The engine raises the retention floor of a
// holder that has to yield, so the space is freed even if the floor's owner is stuck. The owner
// learns of it from `takeReleasedLSN`, and any reader from `LogTail`.

import NexaSystem
import NexaWAL
import Synchronization

extension Engine {
    /// Called by `reclaimSpace`, and by the flush thread after a measurement below a watermark.
    func enforceDiskBudget() throws(StorageError) {
        guard let budget = space.budget else { return }
        defer {
            space.availableAfterYield.store(space.availableByteCount, ordering: .relaxed)
            growBallast()
        }
        guard space.measure() < budget.watermark(of: .spareSegments) else { return }
        defer { space.measure() }
        removeObsoleteTables()
        try releaseLog()
        // Segments are retired under `flushing`, so each is counted either as held or as available.
        try flushing.withLock { () throws(StorageError) in
            if segments.preparer.removeSpares(beyond: segments.preparer.smallestTarget) { space.noteYield(of: .spareSegments) }
            try segments.truncateEnded()
            shortenRetention(budget, available: space.measure())
        }
        try releaseLog()
        segments.preparer.removeSpares(beyond: segments.preparer.smallestTarget)
    }

    private func shortenRetention(_ budget: DiskBudget, available: UInt64) {
        let flushedLSN = editing.withLock { manifest.state.flushedLSN }
        guard let recovery = segments.segment(holding: flushedLSN + 1) else { return }
        let held = segments.fileByteCount()
        /// The oldest segment that the holder may keep. What recovery needs stays in any case.
        func oldest(for holder: SpaceHolder) -> LogSegments.Segment {
            let allowance = budget.allowance(of: holder, heldByteCount: held, available: available)
            return segments.oldest(within: allowance).flatMap { $0.id < recovery.id ? $0 : nil } ?? recovery
        }
        for (name, lsn) in retentionFloors.all {
            guard let holder = RetentionNames.holder(of: name), let low = segments.lowID(needed: lsn) else { continue }
            let allowed = oldest(for: holder)
            if low < allowed.id, retentionFloors.release(name, below: allowed.firstLSN) { space.noteYield(of: holder) }
        }
        let before = logLow(flushedLSN: flushedLSN)
        space.changeLogLow.max(oldest(for: .changeLog).id, ordering: .relaxed)
        if logLow(flushedLSN: flushedLSN) != before { space.noteYield(of: .changeLog) }
    }

    /// By how many bytes the holder can grow before it has to yield; nil without a budget.
    package func headroom(of holder: SpaceHolder) -> UInt64? {
        let available: UInt64 = space.availableByteCount
        return space.budget.map { available - min(available, $0.watermark(of: holder)) }
    }

    private var ballastTarget: UInt64? {
        space.budget?.ballastByteCount(memTableByteCount: memTableByteCount, tableByteCount: diskUsage.tableByteCount)
    }

    /// On a full volume it leaves an eighth of what is available for small files.
    func growBallast() {
        guard let target = ballastTarget else { return }
        let byteCount = min(target, space.availableByteCount / 8 * 7)
        if byteCount > space.ballast.byteCount { space.ballast.resize(to: byteCount) }
    }

    /// Only for an idle store: under load the memtables, and so the target, change all the time.
    func shrinkBallast() {
        if let target = ballastTarget, target < space.ballast.byteCount { space.ballast.resize(to: target) }
    }
}
