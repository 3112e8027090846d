// From a batch to an acknowledged LSN.
//
//     1  outside any lock   compress, hash the payload
//     2  under the gate     check room in memtable, log buffer and ring; take the LSN and a place in the log buffer
//     3  outside            copy the payload, fill the record header; insert into the memtable; publish in the ring
//     4  the WAL writer     writes and syncs everything that gathered meanwhile (GroupCommit.swift)
//
// Invariants, all under the gate: LSNs are handed out densely, in the order in which their records lie in the log buffers;
// a batch lies in exactly one memtable; a memtable is closed before a higher LSN goes to the next one. A batch that has an
// LSN never fails: everything that can refuse it comes before. `LogPositions`, `LogBuffers`, `MemTableSlot` and
// `View` assert them.

import CSupport
import NexaSystem
import NexaTable
import NexaWAL
import Synchronization

/// The pipeline of one engine.
final class CommitPipeline: Sendable {
    /// Guards what is marked as such; committers sleep on it when they wait for room.
    let gate = NexaCondition()
    let ring: AppliedRing
    let positions: LogPositions
    let plan: MemoryPlan
    let options: EngineOptions
    /// Changed under the gate only.
    let currentEpoch: Atomic<Epoch>
    /// Memory of flushed memtables, for the next ones.
    let memTablePool: MemTablePool
    /// A large batch waits for the closed memtables to be flushed, however few they are.
    let needsFlush = Atomic<Bool>(false)
    /// See `CommitDelay.syncNanoseconds`. Written by the WAL writer.
    let syncNanoseconds: Atomic<UInt64> = Atomic(0)
    /// Until when large records yield to point writes, in `MonotonicClock`. Written under the gate.
    let yieldsUntil: Atomic<UInt64> = Atomic(0)
    /// See `watch`.
    let watches = LogObservers<UnsafeRawBufferPointer>()
    let prefixWatches = PrefixWatches()

    /// Guarded by `gate`. Behind a pointer, so that Swift does not check each access for exclusivity at run time.
    nonisolated(unsafe) let state: UnsafeMutablePointer<State>

    struct State {
        var nextLSN: LSN
        var buffers: LogBuffers
        var active: MemTableSlot
        /// Range deletes of the active memtable, in flight included.
        var activeRangeDeletes = 0
        /// Memtables that exist: the active one and those that wait for their flush.
        var memTableCount: Int
        var nextMemTableID: UInt64
        /// Why no batch is taken; nil while they are.
        var refusal: StorageError?
        /// Records come from a leader; commits are refused.
        var isFollowing: Bool
        /// See `Engine.setFence`.
        var fence: (@Sendable (UnsafeRawBufferPointer) -> Bool)?
        var waiterCount = 0
        var delay = CommitDelay()
        /// When a committer first found the log buffers or the ring full; each group resets it.
        var fullSince: UInt64?
        /// A small commit has come since the last large record (`+Turns`).
        var hasPointWrite: Bool = false
        /// The newest large record.
        var largeLSN: LSN = 0
        /// The next large record waits until this is acknowledged.
        var turnLSN: LSN = 0
        var watchCount: Int = 0
        /// The prefixes that concern `watches` or `prefixWatches`.
        var watched: PrefixMask = []
        var batchCount: UInt64 = 0
        var operationCount: UInt64 = 0
        var batchByteCount: UInt64 = 0
        var stallNanoseconds: UInt64 = 0
        /// See `awaitsReaders`.
        var readerWaitStart: UInt64?
        var toleratedByteCount: Int = 0
        /// Closed memtables that the memory thread is to order.
        var unordered: [MemTable] = []
        /// When the log thread last saw the active memtable grow quickly, while that defers its order.
        var grewAt: UInt64 = 0
        /// Calls of `needsMemory` since then.
        var quietCheckCount = 0
    }

    /// The functions of the engine that the pipeline calls.
    struct Hooks: Sendable {
        /// A memtable was closed; `active` is the new one. Called under the gate.
        var didRotate: @Sendable (_ closed: MemTableSlot, _ active: MemTableSlot) -> Void
        /// A committer needs room. True when the calling thread has made some; false to sleep until another thread does. Called
        /// without the gate.
        var makeRoom: @Sendable (Room, _ mayBlock: Bool) throws(StorageError) -> Bool
        /// A large record can be written and synced while its entries go into the memtable.
        var wakeLog: @Sendable () -> Void
    }

    /// What a committer waits for.
    enum Room: String, Sendable {
        case memTable = "memtable"
        case logBuffer = "log buffer"
        case ring = "commit ring"
    }

    /// Set once, by `connect`, before the first commit.
    nonisolated(unsafe) private(set) var hooks: Hooks!

    init(
        options: EngineOptions, plan: MemoryPlan, lastLSN: LSN, epoch: Epoch, active: MemTableSlot, memTableCount: Int,
        nextMemTableID: UInt64
    ) {
        self.options = options
        self.plan = plan
        currentEpoch = Atomic(epoch)
        memTablePool = MemTablePool(capacity: plan.memTableByteCount, spareCountMax: plan.memTableCountMax / 2)
        memTablePool.limit(to: plan.memTableByteCountMax)
        ring = AppliedRing(applied: lastLSN)
        positions = LogPositions(lastLSN)
        state = .allocate(capacity: 1)
        state.initialize(
            to: State(
                nextLSN: lastLSN + 1, buffers: LogBuffers(byteCount: plan.logBufferByteCount), active: active,
                activeRangeDeletes: active.table.rangeTombstones.tombstones.count, memTableCount: memTableCount,
                nextMemTableID: nextMemTableID, isFollowing: options.follows))
    }

    deinit {
        state.deinitialize(count: 1)
        state.deallocate()
    }

    /// The leadership that the next record belongs to.
    var epoch: Epoch { currentEpoch.load(ordering: .acquiring) }

    /// Sets the functions of the engine that the pipeline calls.
    func connect(_ hooks: Hooks) { self.hooks = hooks }

    /// Steps 1 to 3. Returns the LSN of the batch. With `mayBlock` false, throws `wouldBlock` where it would have to wait for a
    /// flush.
    func commit(
        _ batch: WriteBatch, type: RecordType, durability: Durability, mayBlock: Bool
    ) throws(StorageError) -> LSN {
        guard batch.byteCount <= options.batchByteCountMax else {
            throw .tooLarge(what: "batch", byteCount: batch.byteCount, limit: options.batchByteCountMax)
        }
        guard batch.rangeDeleteCount <= CommitPipeline.rangeDeleteCountMax else {
            throw .tooLarge(
                what: "number of range deletes in a batch", byteCount: batch.rangeDeleteCount,
                limit: CommitPipeline.rangeDeleteCountMax)
        }
        let record = RecordPayload(batch, compresses: options.compressesLog)
        let recordByteCount = RecordHeader.recordByteCount(storedByteCount: record.stored.count)
        let tableByteCount = Self.arenaByteCountMax(payloadByteCount: batch.byteCount, operationCount: batch.count)

        let isLarge: Bool = batch.byteCount >= Self.largeRecordByteCount && options.backgroundWork == .threads
        gate.lock()
        if isLarge, mayBlock { awaitTurn() }
        do throws(StorageError) {
            try waitForRoom(
                recordByteCount: recordByteCount, tableByteCount: tableByteCount, rangeDeletes: batch.rangeDeleteCount,
                mayBlock: mayBlock, waitsForReaders: batch.waitsForReaders)
            if state.pointee.isFollowing { throw StorageError.following }
            try batch.validation?.finish(mayBlock: mayBlock) { () throws(StorageError) in
                try waitForRoom(
                    recordByteCount: recordByteCount, tableByteCount: tableByteCount, rangeDeletes: batch.rangeDeleteCount,
                    waitsForReaders: batch.waitsForReaders)
                if state.pointee.isFollowing { throw StorageError.following }
            }
            // Last, because the waits above release the gate.
            if let fence = state.pointee.fence, !batch.passesFence, fence(batch.bytes) { throw StorageError.fenced }
        } catch {
            gate.unlock()
            throw error
        }
        let lsn = state.pointee.nextLSN
        let epoch = epoch
        let watched = state.pointee.watched
        state.pointee.nextLSN = lsn + 1
        state.pointee.delay.noteAssigned(lsn, at: MonotonicClock.nanoseconds())
        if isLarge {
            noteLargeRecord(lsn)
        } else if durability == .disk, batch.byteCount < LogOptions.bulkByteCount {
            state.pointee.hasPointWrite = true
        }
        state.pointee.activeRangeDeletes += batch.rangeDeleteCount
        state.pointee.batchCount += 1
        state.pointee.operationCount += UInt64(batch.count)
        state.pointee.batchByteCount += UInt64(batch.byteCount)
        // No references are counted: a memtable stays until its batches are applied, a log buffer until its records are filled.
        let slot = Unmanaged.passUnretained(state.pointee.active)
        slot._withUnsafeGuaranteedRef { $0.promise(tableByteCount, for: lsn) }
        let (buffer, place) = state.pointee.buffers.reserve(recordByteCount, lsn: lsn, needsSync: durability == .disk)
        positions.noteReserved(lsn)
        gate.unlock()

        (place + RecordHeader.byteCount).copyMemory(from: record.stored.baseAddress!, byteCount: record.stored.count)
        RecordHeader.fill(
            place, type: type, codec: record.codec, lsn: lsn, epoch: epoch, operationCount: UInt32(batch.count),
            storedByteCount: record.stored.count, rawByteCount: batch.byteCount, payloadHash: record.hash)
        buffer._withUnsafeGuaranteedRef { $0.markFilled(recordByteCount) }
        if durability == .disk, batch.count >= Self.overlappedOperationCountMin { hooks.wakeLog() }
        let written = slot._withUnsafeGuaranteedRef { slot in
            defer { slot.settle(tableByteCount) }
            return Self.apply(batch.bytes, to: slot.table, lsn: lsn)
        }
        if !written.isDisjoint(with: watched) { notifyWatches(lsn, batch.bytes) }
        ring.publish(lsn)
        return lsn
    }

    /// Inserts every operation into reserved space, and returns the prefixes that were written.
    @discardableResult
    static func apply(_ payload: UnsafeRawBufferPointer, to table: MemTable, lsn: LSN) -> PrefixMask {
        if payload.count >= runPayloadByteCountMin { return applyInRuns(payload, to: table, lsn: lsn) }
        // All writers share its reference count.
        let tally = table.borrowedTally
        var counter = BatchCounter()
        var cursor = BatchCursor(payload)
        var written: PrefixMask = []
        while let operation = try! cursor.next() {
            written.formUnion(PrefixMask(operation))
            let inserted =
                operation.kind == .rangeDelete
                ? table.insertRangeTombstone(start: operation.key, end: operation.value, lsn: lsn)
                : table.insert(kind: operation.kind, key: operation.key, value: operation.value, lsn: lsn)
            invariant(inserted, "a memtable accepts an entry whose space was reserved")
            tally?._withUnsafeGuaranteedRef { counter.take(operation, $0) }
        }
        tally?._withUnsafeGuaranteedRef { counter.finish(lsn, $0) }
        return written
    }

    /// Inserting so many entries takes longer than waking the log thread.
    private static let overlappedOperationCountMin: Int = 512

    /// A smaller payload has few operations.
    private static let runPayloadByteCountMin: Int = 2 << 10

    @inline(never)
    private static func applyInRuns(_ payload: UnsafeRawBufferPointer, to table: MemTable, lsn: LSN) -> PrefixMask {
        withUnsafeTemporaryAllocation(of: nexa_entry.self, capacity: MemTable.runCountMax) { run in
            let tally = table.borrowedTally
            var counter = BatchCounter()
            var cursor = BatchCursor(payload)
            var count: Int = 0
            var written: PrefixMask = []
            while let operation: BatchOperation = try! cursor.next() {
                written.formUnion(PrefixMask(operation))
                var inserted: Bool = true
                if operation.kind == .rangeDelete {
                    inserted = table.insertRangeTombstone(start: operation.key, end: operation.value, lsn: lsn)
                } else {
                    let entry: nexa_entry = nexa_entry(
                        key: operation.key.bytePointer, value: operation.value.bytePointer, key_len: UInt32(operation.key.count),
                        value_len: UInt32(operation.value.count), lsn: lsn, kind: operation.kind.rawValue, valid: true)
                    run.initializeElement(at: count, to: entry)
                    count += 1
                }
                if inserted, count == MemTable.runCountMax || (count > 0 && cursor.isAtEnd) {
                    inserted = table.insert(run: UnsafeBufferPointer(rebasing: run[..<count]))
                    count = 0
                }
                invariant(inserted, "a memtable accepts an entry whose space was reserved")
                tally?._withUnsafeGuaranteedRef { counter.take(operation, $0) }
            }
            if let tally = table.tally { counter.finish(lsn, tally) }
            return written
        }
    }

    /// Range deletes of one memtable, at most: after each new one a reader cuts all of them into fragments.
    static let rangeDeleteCountMax = 4096

    /// Upper bound of what a batch takes in a memtable.
    static func arenaByteCountMax(payloadByteCount: Int, operationCount: Int) -> Int {
        payloadByteCount + operationCount * entryOverheadMax
    }

    /// What an entry takes at most beside its key and value.
    private static let entryOverheadMax = MemTable.insertByteCountMax(keyByteCount: 0, valueByteCount: 0) + 8
}
