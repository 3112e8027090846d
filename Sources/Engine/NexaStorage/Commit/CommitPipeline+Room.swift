// Waiting for room: in the ring, in the log buffers, in the memtable. Everything is called under the gate and returns under it.
// All three have a fixed size: when there is no room the writer first helps to make some where it can, then waits, and is refused
// with `overloaded` when that takes longer than the options allow. An event loop does not wait for a flush at all, and for the
// log only as long as a group takes: it is refused with `wouldBlock`, and repeats the write on a thread that may wait.

import NexaSystem
import Synchronization

extension CommitPipeline {
    /// Returns when a record (or a run of them) and its entries have room, or throws. With `isPatient` it waits without a time
    /// limit: for work that no client waits for, and for records that cannot be refused.
    func waitForRoom(
        recordByteCount: Int, tableByteCount: Int, rangeDeletes: Int, recordCount: Int = 1, mayBlock: Bool = true,
        isPatient: Bool = false, waitsForReaders: Bool = false
    ) throws(StorageError) {
        var stalledSince: UInt64?
        defer {
            if let start = stalledSince { state.pointee.stallNanoseconds += MonotonicClock.nanoseconds() - start }
        }
        while let missing = try missingRoom(recordByteCount, tableByteCount, rangeDeletes, recordCount, waitsForReaders) {
            let now: UInt64 = MonotonicClock.nanoseconds()
            let start: UInt64 = stalledSince ?? now
            stalledSince = start
            let waited: UInt64 = now - start
            if missing != .memTable, state.pointee.fullSince == nil { state.pointee.fullSince = now }
            if !mayBlock, missing == .memTable || now - min(start, state.pointee.fullSince ?? now) >= Self.inlineWaitNanoseconds {
                throw .wouldBlock
            }
            guard isPatient || waited < UInt64(options.writeStallMilliseconds) * 1_000_000 else {
                throw .overloaded(
                    reason: "write stall: the \(missing.rawValue) was full for \(options.writeStallMilliseconds) ms (memory)")
            }
            try wait(for: missing, mayBlock: mayBlock)
        }
    }

    /// How long event loops wait for the log to take a group, once for all their writes: about one
    /// fast sync. Offloading the writes costs as much.
    static let inlineWaitNanoseconds: UInt64 = 1_000_000

    /// A batch of this size also waits while memtables are at their limit in bytes. With one
    /// memtable left it gets a second, at the latest after `readerWaitNanoseconds`.
    private static let largeBatchByteCount: Int = 128 << 10
    /// Longer than the server's readers keep a stale view.
    private static let readerWaitNanoseconds: UInt64 = 500_000_000

    private func missingRoom(
        _ recordByteCount: Int, _ tableByteCount: Int, _ rangeDeletes: Int, _ recordCount: Int, _ waitsForReaders: Bool
    ) throws(StorageError) -> Room? {
        while true {
            if let refusal = state.pointee.refusal { throw refusal }
            guard ring.hasRoom(for: state.pointee.nextLSN + LSN(recordCount) - 1) else { return .ring }
            guard state.pointee.buffers.prepare(recordByteCount) else { return .logBuffer }
            if Unmanaged.passUnretained(state.pointee.active)._withUnsafeGuaranteedRef({ $0.hasRoom(for: tableByteCount) }),
                state.pointee.activeRangeDeletes + rangeDeletes <= CommitPipeline.rangeDeleteCountMax
            {
                return nil
            }
            guard state.pointee.memTableCount < plan.memTableCountMax else { return .memTable }
            if tableByteCount >= Self.largeBatchByteCount, !memTablePool.hasRoom(for: max(plan.memTableByteCount, tableByteCount))
            {
                if state.pointee.memTableCount > 1 {
                    needsFlush.store(true, ordering: .relaxed)
                    return .memTable
                }
                if waitsForReaders, awaitsReaders() { return .memTable }
            }
            state.pointee.readerWaitStart = nil
            if memTablePool.hasRoom(for: plan.memTableByteCount) { state.pointee.toleratedByteCount = 0 }
            try rotateMemTable(capacityAtLeast: tableByteCount)
        }
    }

    /// Whether to wait for readers to release flushed memtables. What they still hold when the wait
    /// has timed out is not waited for again, up to half of the limit: one long reader delays writes once.
    private func awaitsReaders() -> Bool {
        let pinned: Int = memTablePool.usedByteCount - state.pointee.active.table.capacity
        state.pointee.toleratedByteCount = min(state.pointee.toleratedByteCount, max(0, pinned))
        guard pinned > state.pointee.toleratedByteCount + plan.memTableByteCount / 2, options.backgroundWork == .threads else {
            return false
        }
        let now: UInt64 = MonotonicClock.nanoseconds()
        let start: UInt64 = state.pointee.readerWaitStart ?? now
        state.pointee.readerWaitStart = start
        if now - start < Self.readerWaitNanoseconds { return true }
        state.pointee.toleratedByteCount = min(pinned, plan.memTableByteCountMax / 2)
        return false
    }

    /// Closes the active memtable for writers and opens another one. Under the gate.
    func rotateMemTable(capacityAtLeast byteCount: Int) throws(StorageError) {
        let capacity = max(plan.memTableByteCount, byteCount + Self.tableOverhead)
        let table = try MemTable(
            capacity: capacity, id: state.pointee.nextMemTableID, pool: memTablePool, counting: options.counting)
        state.pointee.nextMemTableID += 1
        let closed = state.pointee.active
        if closed.table.isBulkLoaded {
            table.deferOrder()
            state.pointee.grewAt = MonotonicClock.nanoseconds()
        }
        let slot = MemTableSlot(table: table, firstLSN: state.pointee.nextLSN)
        state.pointee.active = slot
        state.pointee.activeRangeDeletes = 0
        if closed.firstLSN < state.pointee.nextLSN {
            closed.lastLSN.store(state.pointee.nextLSN - 1, ordering: .releasing)
            state.pointee.memTableCount += 1
            if closed.table.defersOrder, options.backgroundWork == .threads { state.pointee.unordered.append(closed.table) }
        }
        hooks.didRotate(closed, slot)
    }

    /// What an empty memtable holds already.
    static let tableOverhead = 4096

    private func wait(for room: Room, mayBlock: Bool) throws(StorageError) {
        state.pointee.waiterCount += 1
        defer { state.pointee.waiterCount -= 1 }
        gate.unlock()
        do {
            let hasMadeRoom = try hooks.makeRoom(room, mayBlock)
            gate.lock()
            if hasMadeRoom { return }
        } catch {
            gate.lock()
            throw error
        }
        _ = gate.wait(nanoseconds: 1_000_000)
    }

    /// A flush has made `count` memtables superfluous. Takes the gate.
    func releaseMemTables(_ count: Int) {
        gate.withLock {
            state.pointee.memTableCount -= count
            state.pointee.unordered.removeAll { !$0.defersOrder }
            needsFlush.store(false, ordering: .relaxed)
            if state.pointee.waiterCount > 0 { gate.broadcast() }
        }
    }
}
