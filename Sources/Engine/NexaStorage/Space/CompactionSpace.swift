// Keeps one compaction within the disk budget, from its pick to its last table.

import Glibc
import NexaSystem
import Synchronization

struct CompactionSpace {
    /// The step towards the wanted compaction for which there is space.
    let pick: CompactionPick
    private let engine: Engine
    /// It counts on space above the watermarks, which writes may take meanwhile.
    private let isLarge: Bool

    init(_ wanted: CompactionPick, levels: [[TableFile]], engine: Engine) {
        self.engine = engine
        guard let budget = engine.space.budget else {
            (pick, isLarge) = (wanted, false)
            return
        }
        let room = budget.compactionByteCountMax(available: engine.measureSpace(budget))
        pick = wanted.fitted(to: room, levels: levels)
        isLarge = pick.byteCount > budget.reserveByteCount / 4 && pick.byteCount <= room
    }

    /// Called about every mebibyte. False: the compaction is to be abandoned for a smaller one.
    /// Throws `ENOSPC` before it would take the space of a restart.
    func mayContinue() throws(StorageError) -> Bool {
        guard let budget = engine.space.budget else { return true }
        let (available, ballast) = (engine.measureSpace(budget), engine.space.ballast)
        if isLarge, available < budget.watermark(of: .slots) { return false }
        let floor = budget.restartByteCount(memTableByteCount: engine.memTableByteCount) / 2
        if available - min(available, ballast.byteCount) >= floor { return true }
        guard mayUseBallast, available >= floor else {
            throw .io(operation: "compact", path: engine.layout.tableDirectory, errno: ENOSPC)
        }
        ballast.release()
        return true
    }

    /// Not only to shape the levels, unless a manual compaction depends on that.
    private var mayUseBallast: Bool {
        (pick.reason != .levelZero && pick.reason != .size)
            || engine.background.manualCompactionCount.load(ordering: .relaxed) > 0
    }
}
