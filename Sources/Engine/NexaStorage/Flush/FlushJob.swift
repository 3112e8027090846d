// Turns closed memtables into tables of L0: one, unless `SplitPoints` separates large collections and indexes.
//
//     closed memtables ── wait: applied and on disk ──► table ── edit: table, flushedLSN, walLow ──► view ──► old segments go
//
// Invariants: a table never holds what the log could still lose, so everything in it is durable before it is written; a log
// segment is retired only after the edit that makes it superfluous is durable.

import Glibc
import NexaSystem
import NexaTable
import Synchronization

extension Engine {
    /// Writes the closed memtables as tables; those beyond the flush ceiling only when `isForced` or when memory is short.
    /// False when there was none. One flush at a time.
    func flushClosedMemTables(isForced: Bool = false) throws(StorageError) -> Bool {
        try flushing.withLock { () throws(StorageError) -> Bool in
            let slots = flushableMemTables(isForced: isForced)
            guard let newest = slots.first else { return false }
            let flushedLSN = newest.lastLSN.load(ordering: .acquiring)
            try waitUntilFlushable(flushedLSN)
            // That wait lasts as long as a stall of the disk, in which the node may have lost the leadership.
            if !isForced, holdsStrictly, flushedLSN > flushCeiling.load(ordering: .acquiring) { return true }
            try replace(slots, flushedLSN: flushedLSN)
            pipeline.releaseMemTables(slots.count)
            return true
        }
    }

    /// The oldest of the closed memtables, newest first.
    private func flushableMemTables(isForced: Bool) -> [MemTableSlot] {
        let closed = Array(views.load().view.memTables.dropFirst())
        if closed.isEmpty || isForced { return closed }
        let isNeeded = pipeline.needsFlush.load(ordering: .relaxed)
        let isRequested: Bool = closed[closed.count - 1].firstLSN <= background.requestedFlushLSN
        if !isNeeded && !isRequested && closed.count <= plan.deferredMemTableCountMax && background.mayDefer() { return [] }
        let ceiling = flushCeiling.load(ordering: .acquiring)
        let below = Array(closed.drop { $0.lastLSN.load(ordering: .acquiring) > ceiling })
        // The ceiling does not hold if writers would have to wait with one more memtable, nor on a
        // full disk, where a drop frees space only once it is flushed.
        let isShort = isNeeded || closed.count + 2 >= plan.memTableCountMax || isLowOnSpace
        return below.isEmpty && isShort && !holdsStrictly ? closed : below
    }

    private var holdsStrictly: Bool { isFlushCeilingStrict.load(ordering: .relaxed) && !hasWaitingWriters }

    /// Asks the flush thread for the memtables with batches up to `lsn`, within the flush ceiling.
    /// True when tables hold them; until then the caller repeats the request.
    func requestFlush(through lsn: LSN) throws(StorageError) -> Bool {
        func isFlushed() -> Bool { views.load().view.memTables.allSatisfy { $0.firstLSN > lsn } }
        if isFlushed() { return true }
        background.requestFlush(through: lsn)
        if background.isManual {
            while try flushClosedMemTables() {}
            try closeRequestedMemTable()
            while try flushClosedMemTables() {}
        }
        return isFlushed()
    }

    /// Closes the active memtable if `requestFlush` has asked for it and another one has room.
    func closeRequestedMemTable() throws(StorageError) {
        try pipeline.gate.withLock { () throws(StorageError) in
            guard pipeline.state.pointee.active.firstLSN <= background.requestedFlushLSN,
                pipeline.state.pointee.memTableCount < plan.memTableCountMax,
                pipeline.state.pointee.memTableCount == 1 || pipeline.memTablePool.hasRoom(for: plan.memTableByteCount)
            else { return }
            try pipeline.rotateMemTable(capacityAtLeast: 0)
        }
    }

    /// Asks flushes to leave records above `lsn` in the memtables and the WAL, where they can be
    /// truncated, as long as memory allows; `.max`, the default, lifts it. A strict ceiling, for a
    /// node that appends nothing, holds even when all memtables are full.
    package func setFlushCeiling(_ lsn: LSN, isStrict: Bool = false) {
        let isRaised = flushCeiling.exchange(lsn, ordering: .acquiringAndReleasing) < lsn
        let isRelaxed = isFlushCeilingStrict.exchange(isStrict, ordering: .relaxed) && !isStrict
        // After a failure the flush thread keeps its own pace.
        if isRaised || isRelaxed, views.load().view.memTables.count > 1, flushFailure == nil { background.wakeFlush() }
    }

    /// Everything in `slots` becomes tables of L0, durably, which take their place in the view.
    private func replace(_ slots: [MemTableSlot], flushedLSN: LSN) throws(StorageError) {
        let boundaries = snapshots.boundaries { visibleLSN }
        let tables = try space.ballast.backing { () throws(StorageError) in try writeTables(of: slots, boundaries: boundaries) }
        for table in tables { table.openAhead() }
        var edit = VersionEdit()
        edit.added = tables.map(\.file)
        edit.flushedLSN = flushedLSN
        // Under the lock `flushing`, so no other thread changes them.
        var counts = views.load().view.counts
        for slot in slots.reversed() {
            if let changed = counts.take(slot.table.tally) { edit.counts = (edit.counts ?? [:]).merging(changed) { $1 } }
        }
        edit.walLow = logLow(flushedLSN: flushedLSN)
        edit.durableMark = log.durableMark
        let flushed = Set(slots.map { ObjectIdentifier($0) })
        try publish(edit) { view in
            View(
                memTables: view.memTables.filter { !flushed.contains(ObjectIdentifier($0)) },
                version: view.version.applying(added: tables.map { (level: 0, table: $0) }, removed: []),
                floor: max(view.floor, boundaries.visible), counts: counts)
        }
        counters.flushCount.add(1, ordering: .relaxed)
        counters.flushByteCount.add(tables.reduce(0) { $0 + $1.file.byteCount }, ordering: .relaxed)
        // The tables are in the view: what fails now must not keep their memtables from being released. `releaseLog` tries again.
        IOErrorLog.attempt("retiring WAL segments") { () throws(StorageError) in try retireSegments() }
    }

    private func writeTables(
        of slots: [MemTableSlot], boundaries: RetentionBoundaries
    ) throws(StorageError) -> [TableHandle] {
        // These are the oldest memtables, so all that their deletions can hide is in this version.
        let version: Version = views.load().view.version
        // The flush limits the rate of a bulk load: it then neither rests nor fills the cache, which
        // takes a third of its time.
        let isBulkLoad: Bool = slots.count > 1 && background.isBusy && unorderedMemTableCount > 0
        let plan = MergePlan(
            outputLevel: 0, boundaries: boundaries,
            tombstones: slots.flatMap { $0.table.rangeTombstones.tombstones },
            below: version.levels[0].map { [$0] } + version.levels.dropFirst(), alignment: [], tableByteCount: .max / 64,
            splitPoints: SplitPoints(version, memTables: slots.map(\.table), tableByteCount: UInt64(options.tableByteCount)),
            fillsCache: !isBulkLoad)
        let children = slots.map { $0.table.makeIterator() }
        let source = children.count == 1 ? children[0] : MergingIterator(children)
        var pacer = Pacer()
        let files = try MergeJob.run(source, store: tableStore, plan: plan) { if !isBulkLoad { pacer.rest(self) } }
        return files.map { TableHandle($0, store: tableStore) }
    }

    /// Everything up to `lsn` is in the memtables and on disk when this returns.
    private func waitUntilFlushable(_ lsn: LSN) throws(StorageError) {
        _ = pipeline.ring.wait(for: lsn, until: .max)
        if pipeline.positions.durable < lsn { try log.syncAll() }
    }
}
