// Prepares memory for the next writes. The first access to a page waits until the system has found and zeroed it; in a commit,
// all connections of that event loop would wait as well, once every 2 MiB. So while much is written, a thread of its own prepares
// some memory ahead: the log thread must not wait for it either, and the flush thread is busy just when the next memtables are
// needed.
//
// This stays within the memory plan: an arena is made ahead only where one more memtable may exist, and its pages are those that
// writes would take.
//
// The same thread sorts the memtables of a bulk load (`MemTable.deferOrder`) when they are closed or
// the load pauses, so that readers seldom have to. It also links new entries into the memtable's
// leaves while an event loop waits for its sync, which takes that work out of the commits.

import NexaSystem

extension CommitPipeline {
    /// How much is kept ready behind the newest entry: writers need about 40 ms to fill it, and the log thread checks every 5 ms.
    private static let aheadByteCountMax = 8 << 20
    /// A memtable with less in it gets its memory when that is first written: a node that writes little must not hold what it may
    /// never need.
    private static let usedByteCountMin = 4 << 20
    /// The same for one that grows by less than this between two checks.
    private static let writtenByteCountMin = 64 << 10

    /// A bulk load has paused after this time. It is shorter than the time after which the log thread sleeps.
    private static let pauseNanoseconds: UInt64 = 40_000_000
    /// It also takes this many checks by the log thread, so that a slow sync is no pause.
    private static let pauseCheckCount = 8

    /// `populateAhead` has something to do. `seen` is the size of the active memtable at the caller's last call.
    func needsMemory(since seen: inout Int) -> Bool {
        gate.withLock {
            let table = state.pointee.active.table
            let byteCount = table.byteCount
            let written = byteCount - seen
            seen = byteCount
            state.pointee.quietCheckCount += 1
            if table.defersOrder, abs(written) >= Self.writtenByteCountMin {
                (state.pointee.grewAt, state.pointee.quietCheckCount) = (MonotonicClock.nanoseconds(), 0)
            }
            if !state.pointee.unordered.isEmpty || hasPaused { return true }
            return byteCount >= Self.usedByteCountMin && written >= Self.writtenByteCountMin
                && (table.populatedByteCount < Self.aheadByteCount(byteCount) / 2 || needsNextArena(table))
        }
    }

    /// Has memory ready for the active memtable, and for the one behind it when that is near. On one thread.
    func populateAhead() {
        let (table, needsNext) = gate.withLock {
            (state.pointee.active.table, needsNextArena(state.pointee.active.table))
        }
        table.populate(ahead: Self.aheadByteCount(table.byteCount))
        if needsNext { memTablePool.prepare(populating: Self.aheadByteCountMax) }
        gate.withLock { state.pointee.unordered.popLast() ?? (hasPaused ? state.pointee.active.table : nil) }?.order()
    }

    /// The active memtable defers its order for a load that has paused. Under the gate.
    private var hasPaused: Bool {
        state.pointee.active.table.defersOrder && state.pointee.quietCheckCount >= Self.pauseCheckCount
            && MonotonicClock.nanoseconds() - state.pointee.grewAt >= Self.pauseNanoseconds
    }

    /// Never more than the memtable has in use.
    private static func aheadByteCount(_ used: Int) -> Int { min(used, aheadByteCountMax) }

    /// Under the gate.
    private func needsNextArena(_ table: MemTable) -> Bool {
        table.byteCount > table.capacity / 2 && memTablePool.spareCount == 0
            && state.pointee.memTableCount < plan.memTableCountMax && memTablePool.hasRoom(for: plan.memTableByteCount)
    }
}

extension Engine {
    /// For a thread that is about to wait for a sync, and so leaves a processor idle.
    package func linkBacklogMeanwhile() {
        if pipeline.gate.withLock({ pipeline.state.pointee.active.table.hasBacklog }) { background.wakeMemory() }
    }

    /// Memtables whose first walk will have to sort them.
    package var unorderedMemTableCount: Int { views.load().view.memTables.count(where: \.table.defersOrder) }
}
