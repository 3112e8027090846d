// The storage engine as the modules above use it: ordered bytes with one LSN per atomic batch.
//
//     commit ── log buffer ──► WAL writer: write + fdatasync ──► durable
//        └───── memtable ────► applied ──► (full) flush ──► L0 ──► compaction ──► L1 ... L6
//
// Invariants: `durable <= written`, `visible = acknowledged <= applied` (a follower may show less), all of them only grow;
// what a reader sees by default is never taken back by a crash. A failed log write or sync is never tried again: writes are
// refused with the reason, and reads go on at the acknowledged prefix; writes are taken again when the store is opened anew.

import Glibc
import NexaSystem
import NexaWAL
import Synchronization

/// An open database directory.
package final class Engine: Sendable {
    /// Latches for conditional writes.
    package let latches = KeyLatches()
    /// What the engine was opened with.
    package let options: EngineOptions
    /// Where the files are.
    package let layout: StoreLayout
    /// One line about what recovery found.
    package let recoverySummary: String
    /// The rollback file with the records that only the old store had, if a full copy replaced that when this one was opened;
    /// nil: there are none.
    package let keptTail: String?
    /// Up to here readers may have seen records before the store was opened, as the log itself says; see `show`.
    package let witnessedLSN: LSN
    /// Identity of the store, the same on all its replicas.
    package let storeUUID: StoreUUID

    package let fileSystem: any FileSystem
    let plan: MemoryPlan
    let lock: any FileLock
    let views: ViewStore
    /// What an idle reader holds, so that it keeps no memtable and no table in memory.
    let emptyView = View(memTables: [], version: .empty, floor: 0, counts: EntryCounts([:]))
    let snapshots: SnapshotList
    let skipping: SkippedEntries
    let tableStore: TableStore
    let segments: LogSegments
    let pipeline: CommitPipeline
    let log: GroupCommit
    let counters = EngineCounters()
    let pressureGauge = PressureGauge()
    /// Bit pattern of what the tables contribute to the pressure.
    let versionPressure = Atomic<UInt64>(0)
    let background: BackgroundWorkers
    /// One flush, one compaction, one edit at a time; taken in this order.
    let flushing = NexaLock()
    let compacting = NexaLock()
    let editing = NexaLock()
    /// Guarded by `editing`.
    let manifest: ManifestWriter
    /// The raw value of the highest version that `noteClusterVersion` was given.
    let clusterVersionNumber = Atomic<Int>(0)
    let epochs: EngineEpochs
    /// Held while replicated records are appended, and while the engine changes between leading and following.
    let appending = NexaLock()
    let catalogObservers = LogObservers<UnsafeRawBufferPointer>()
    let retentionFloors: RetentionFloors
    let space: SpaceAccount
    let flushCeiling = Atomic<LSN>(.max)
    let isFlushCeilingStrict = Atomic<Bool>(false)
    /// Guarded by `appending`.
    let replicatedInput = ReplicatedInput()
    private let isClosed = Atomic<Bool>(false)

    init(_ parts: Parts, keptTail: String?) {
        options = parts.options
        layout = parts.layout
        recoverySummary = parts.recoverySummary
        self.keptTail = keptTail
        witnessedLSN = parts.witnessedLSN
        storeUUID = parts.storeUUID
        fileSystem = parts.fileSystem
        plan = parts.plan
        lock = parts.lock
        views = parts.views
        snapshots = SnapshotList(from: parts.views.load().view.floor)
        skipping = SkippedEntries(parts.pipeline, snapshots)
        tableStore = parts.tableStore
        segments = parts.segments
        pipeline = parts.pipeline
        log = parts.log
        manifest = parts.manifest
        epochs = parts.epochs
        retentionFloors = RetentionFloors(parts.options.retention)
        space = parts.space
        background = BackgroundWorkers(manual: parts.options.backgroundWork == .manual)
    }

    /// What `open` puts together.
    struct Parts {
        var options: EngineOptions
        var layout: StoreLayout
        var recoverySummary: String
        var storeUUID: StoreUUID
        var fileSystem: any FileSystem
        var plan: MemoryPlan
        var lock: any FileLock
        var views: ViewStore
        var tableStore: TableStore
        var segments: LogSegments
        var pipeline: CommitPipeline
        var log: GroupCommit
        var manifest: ManifestWriter
        var epochs: EngineEpochs
        var witnessedLSN: LSN
        var space: SpaceAccount
    }

    /// Finishes the log with an END record and stops all work. Later calls do nothing; commits throw `closed`.
    package func close() throws(StorageError) {
        guard !isClosed.exchange(true, ordering: .acquiringAndReleasing) else { return }
        defer { lock.release() }
        background.stop()
        pipeline.gate.withLock {
            if pipeline.state.pointee.refusal == nil { pipeline.state.pointee.refusal = .closed }
            pipeline.gate.broadcast()
        }
        _ = pipeline.ring.wait(for: pipeline.positions.reserved, until: .max)
        try log.close()
        // The manifest records how far the log is durable: without that, damage of the log's last sector would look like a torn
        // tail.
        var edit = VersionEdit()
        edit.durableMark = log.durableMark
        try publish(edit) { $0 }
        tableStore.removeDiscarded()
    }

    // MARK: - Positions

    /// Every batch up to here is in the memtable.
    package var appliedLSN: LSN { pipeline.ring.applied }
    /// The newest batch that was given a position, applied or not.
    package var newestLSN: LSN { pipeline.positions.reserved }
    /// Every batch up to here was handed to the kernel.
    package var writtenLSN: LSN { pipeline.positions.written }
    /// Every batch up to here is on disk.
    package var durableLSN: LSN { pipeline.positions.durable }
    /// Every batch up to here has met the durability it was committed with: their answers may be sent.
    package var acknowledgedLSN: LSN { pipeline.positions.acknowledged }
    /// What readers see by default: what is acknowledged, and so applied, but no more than `show` allows.
    package var visibleLSN: LSN { min(pipeline.positions.acknowledged, pipeline.positions.shown) }
    /// The leadership under which records are written.
    package var epoch: Epoch { pipeline.epoch }
    /// Whether the next small write has to sleep, which an event loop must not.
    package var delaysWrites: Bool { pressureGauge.isOverdrawn }
    /// Whether small commits have lately come between large ones.
    package var hasPointWriters: Bool { pipeline.hasPointWriters }
    /// Whether WAL syncs take so long that waking the log thread costs little beside them. Only
    /// that thread applies the `CommitDelay`.
    package var hasSlowSyncs: Bool { pipeline.syncNanoseconds.load(ordering: .relaxed) > 500_000 }
    /// 0 (idle) ... 1 (writers are about to stand still).
    package var pressure: Double { pressureGauge.value }

    /// Waits until every batch up to `lsn` is in the memtable. Throws `overloaded` at `deadline`,
    /// in `MonotonicClock`.
    package func waitUntilApplied(_ lsn: LSN, deadline: UInt64) throws(StorageError) {
        if pipeline.ring.wait(for: lsn, until: deadline) { return }
        throw .overloaded(reason: "the writes up to LSN \(lsn) were not applied in time (applied: \(appliedLSN))")
    }

    // MARK: - Writes

    /// Applies `batch` in memory and in the log buffer, and returns its LSN. It is acknowledged when `acknowledgedLSN`
    /// reaches that LSN: call `flushLogInline()` after the last commit of a round, or the log thread writes it within
    /// a few milliseconds. An empty batch returns the LSN of the newest one. With `mayBlock` false nothing is applied and
    /// `wouldBlock` is thrown where the batch would have to wait for memory.
    ///
    /// A batch that `changesCatalog` is passed to the catalog observers of every follower.
    package func commit(
        _ batch: WriteBatch, changesCatalog: Bool = false, durability: Durability, mayBlock: Bool = true
    ) throws(StorageError) -> LSN {
        guard batch.count > 0 else { return pipeline.positions.reserved }
        if !space.spend(batch.byteCount) { try admit(batch) }
        let lsn = try pipeline.commit(
            batch, type: changesCatalog ? .ddl : .batch, durability: durability, mayBlock: mayBlock)
        background.noteCommit()
        if pressureGauge.delays { delayWriter(byteCount: batch.byteCount, mayBlock: mayBlock) }
        return lsn
    }

    /// Refuses with `fenced` the batches for whose payload `fence` returns true. It is called under
    /// the commit gate, so a batch that it has not seen has a lower LSN than any later commit.
    package func setFence(_ fence: (@Sendable (UnsafeRawBufferPointer) -> Bool)?) {
        pipeline.gate.lock()
        let old = exchange(&pipeline.state.pointee.fence, with: fence)
        pipeline.gate.unlock()
        withExtendedLifetime(old) {}
    }

    /// If there is no WAL writer, writes and syncs what is pending on this thread, without a thread switch, and returns true.
    /// Otherwise what this thread committed is written as soon as the current writer is done.
    @discardableResult
    package func flushLogInline() -> Bool {
        guard log.hasWork else { return true }
        let holder = log.runInline(as: .committer)
        // Without a call the log thread would leave the records for two of its ticks.
        if holder == .other || (holder == .nobody && log.hasWork) { background.wakeLog() }
        return holder == .nobody
    }

    /// Blocks until everything committed so far is on disk, whatever durability it was committed with.
    package func syncLog() throws(StorageError) { try log.syncAll() }

    /// Wakes the log thread for what is pending; for threads that must not block in `fdatasync`.
    package func wakeLog() { background.wakeLog() }

    /// Blocks until `lsn` is acknowledged. For tests and tools.
    package func waitDurable(_ lsn: LSN) throws(StorageError) {
        while acknowledgedLSN < lsn {
            guard flushLogInline() else {
                log.waitForRole()
                continue
            }
            if acknowledgedLSN < lsn, let refusal = pipeline.gate.withLock({ pipeline.state.pointee.refusal }) { throw refusal }
        }
    }

    /// Calls `body` on the WAL writer, once per group, after `acknowledgedLSN` moved (with that LSN), or
    /// with the error after the log failed. It must not block and must not call the engine's writes.
    package func addDurabilityObserver(_ body: @escaping @Sendable (LSN, StorageError?) -> Void) -> ObserverToken {
        log.observers.add(body)
    }

    /// Ends the calls to an observer; one that is running may finish after this returns.
    package func removeDurabilityObserver(_ token: ObserverToken) { log.observers.remove(token) }

    // MARK: - Reads

    /// Clients have read: background work that can wait is deferred for a while.
    @inline(__always)
    package func noteRead() { background.noteRead() }

    /// A request has read for a time slice off the event loops, so a bulk load is not alone.
    package func noteReadSlice() { background.countRead() }

    /// A reader for the calling thread. With `mayBlock` false all that it reads, by iterators too, throws `wouldBlock` where it
    /// needs the disk.
    package func makeReader(mayBlock: Bool = true) -> Reader { Reader(engine: self, mayBlock: mayBlock) }

    /// A reader for one snapshot, which may be that of a transaction.
    package func makeReader(for snapshot: Snapshot, mayBlock: Bool = true) -> Reader {
        let reader = Reader(engine: self, mayBlock: mayBlock)
        reader.transaction = snapshot.transaction
        return reader
    }

    /// Pins what is visible now, or, where `lsn` is above that, what was applied up to there.
    package func makeSnapshot(atLeast lsn: LSN = 0, microseconds: Int64? = nil) -> Snapshot {
        Snapshot(lsn: snapshots.pin(atLeast: lsn) { visibleLSN }, list: snapshots, microseconds: microseconds)
    }

    /// A reader of the log behind its writer, from `lsn` on: the source of replication. Reads durable records only.
    package func tail(from lsn: LSN) -> LogTail { LogTail(segments: segments, from: lsn) }

    /// The LSN at which a view with this floor answers a read at `lsn`, which lies below: `lsn` itself while a snapshot pins
    /// it; else the floor, which was visible when the caller asked.
    func readable(_ lsn: LSN, floor: LSN) -> LSN { snapshots.isPinned(lsn) ? lsn : floor }
}
