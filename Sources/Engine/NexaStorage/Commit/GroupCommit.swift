// Group commit. One thread at a time holds the role of WAL writer: it takes every record that
// committers have reserved, writes them, syncs once if any of them requires it, advances the log
// positions and notifies the observers. An event loop can take the role itself (`runInline`), which
// saves two context switches; the log thread writes whatever no event loop has taken.
//
// Invariants: only the holder of the role accesses `confined`. A failed write or sync poisons the
// WAL: nothing more is written and no position advances until the store is reopened.

import Glibc
import NexaSystem
import NexaWAL
import Synchronization

/// Writes commit groups to the WAL.
final class GroupCommit: Sendable {
    enum Holder: UInt8, AtomicRepresentable {
        case nobody
        /// A thread in `Engine.flushLogInline`, which checks for newer records afterwards.
        case committer
        /// The log thread, or a thread that needs the role for other work. It does not check.
        case other
    }

    private let pipeline: CommitPipeline
    private let holder = Atomic<Holder>(.nobody)
    private let isPoisoned = Atomic<Bool>(false)
    /// See `Engine.isDiskFull`.
    let isDiskFull = Atomic<Bool>(false)
    /// See `Engine.requestSync`.
    let wantedLSN = Atomic<LSN>(0)
    let observers = LogObservers<StorageError?>()
    /// Called before a sync begins.
    let syncObservers = LogObservers<Void>()

    /// Accessed only by the WAL writer. Behind a pointer to avoid Swift's run-time exclusivity
    /// checks.
    nonisolated(unsafe) private let confined: UnsafeMutablePointer<Confined>
    /// Signalled when the role is released.
    private let groupBell = NexaCondition()
    private let waiterCount = Atomic<Int>(0)

    struct Confined {
        var writer: LogWriter
        /// The end of the last record known to be durable.
        var durableEnd: LogEnd
        var taken: [LogBuffer] = []
        /// The write time of the oldest unsynced record; nil if everything is synced.
        var unsyncedSince: UInt64?
        /// A sync has happened since the last MARK.
        var needsMark = false
    }

    /// Counters, written by the holder.
    let groupCount = Atomic<UInt64>(0)
    let syncCount = Atomic<UInt64>(0)
    let byteCount = Atomic<UInt64>(0)
    let nanoseconds = Atomic<UInt64>(0)
    /// See `Engine.logOperationCount`.
    let operationCount = Atomic<UInt64>(0)

    init(pipeline: CommitPipeline, writer: LogWriter) {
        self.pipeline = pipeline
        confined = .allocate(capacity: 1)
        confined.initialize(to: Confined(writer: writer, durableEnd: writer.end))
    }

    deinit {
        confined.deinitialize(count: 1)
        confined.deallocate()
    }

    /// Whether reserved records remain to be written and the WAL has not failed.
    var hasWork: Bool { !isPoisoned.load(ordering: .acquiring) && pipeline.positions.hasPending }

    /// Writes one group on this thread if the role is free. Returns the previous holder, so
    /// `nobody` means that the group was written.
    func runInline(as caller: Holder) -> Holder {
        let found = tryTake(as: caller)
        guard found == .nobody else { return found }
        runGroup(synced: false)
        release()
        return .nobody
    }

    /// Writes and syncs all pending records, whatever their durability. Waits for the role.
    func syncAll() throws(StorageError) {
        take()
        syncPending()
        let failed = isPoisoned.load(ordering: .acquiring)
        release()
        if failed { throw refusal }
    }

    /// Syncs all pending records, then runs `body` with the writer, to rotate the segment. Waits
    /// for the role. An error poisons the WAL.
    func withSyncedWriter(_ body: (LogWriter) throws(StorageError) -> Void) throws(StorageError) {
        take()
        defer { release() }
        syncPending()
        confined.pointee.writer.witnessMax = pipeline.positions.shown
        guard !isPoisoned.load(ordering: .acquiring), attempt(body) else { throw refusal }
        let end: LogEnd = confined.pointee.writer.end
        // The header of a new segment is durable; a MARK in the old one may not be.
        if end.segmentID != confined.pointee.durableEnd.segmentID { confined.pointee.durableEnd = end }
    }

    /// Idle work: syncs records of durability `os`, then writes a MARK that records the durable
    /// LSN. Returns false if nothing will be due before the next commit.
    func runIdle(now: UInt64, unsyncedLimit: UInt64) -> Bool {
        guard tryTake() else { return true }
        defer { release() }
        guard !isPoisoned.load(ordering: .acquiring) else { return false }
        if confined.pointee.unsyncedSince != nil {
            runDueSync(now: now, unsyncedLimit: unsyncedLimit)
            return true
        }
        if confined.pointee.needsMark {
            attempt { writer throws(StorageError) in
                writer.witnessMax = pipeline.positions.shown
                try writer.writeMark(durable: pipeline.positions.durable)
            }
            confined.pointee.needsMark = false
        }
        return false
    }

    /// The periodic sync of records of durability `os` while clients are committing.
    func syncIfDue(now: UInt64, unsyncedLimit: UInt64) {
        guard tryTake() else { return }
        defer { release() }
        if !isPoisoned.load(ordering: .acquiring) { runDueSync(now: now, unsyncedLimit: unsyncedLimit) }
    }

    /// The caller holds the role.
    private func runDueSync(now: UInt64, unsyncedLimit: UInt64) {
        if let since = confined.pointee.unsyncedSince, now &- since >= unsyncedLimit { runGroup(synced: true) }
    }

    /// Syncs the remaining records and ends the WAL with END. No commit may follow.
    func close() throws(StorageError) {
        take()
        defer { release() }
        guard !isPoisoned.load(ordering: .acquiring) else { return confined.pointee.writer.segments.preparer.stop() }
        syncPending()
        guard !isPoisoned.load(ordering: .acquiring) else { throw refusal }
        // On a follower `shown` may have advanced since the last record; END gets the newer value.
        confined.pointee.writer.witnessMax = pipeline.positions.shown
        try confined.pointee.writer.close()
    }

    /// The durable end of the WAL, for the manifest to record.
    var durableMark: DurableMark {
        take()
        defer { release() }
        return confined.pointee.durableEnd.durableMark
    }

    // MARK: - Taking the role

    private func tryTake() -> Bool { tryTake(as: .other) == .nobody }

    /// Returns the previous holder.
    private func tryTake(as caller: Holder) -> Holder {
        holder.compareExchange(expected: .nobody, desired: caller, ordering: .sequentiallyConsistent).original
    }

    /// Blocks until the role is free, which may take as long as a sync. Only for the few callers
    /// that cannot proceed without it.
    private func take() {
        while !tryTake() { waitForRole() }
    }

    /// Sequentially consistent, like `tryTake`, to prevent a lost wake-up: if a committer finds the
    /// role taken by another committer, the holder sees its record in the check that follows the
    /// release.
    private func release() {
        holder.store(.nobody, ordering: .sequentiallyConsistent)
        if waiterCount.load(ordering: .sequentiallyConsistent) > 0 { groupBell.withLock { groupBell.broadcast() } }
    }

    /// Sleeps while another thread holds the role, for at most a millisecond.
    func waitForRole() {
        waiterCount.add(1, ordering: .sequentiallyConsistent)
        groupBell.withLock {
            if holder.load(ordering: .sequentiallyConsistent) != .nobody { _ = groupBell.wait(nanoseconds: 1_000_000) }
        }
        waiterCount.subtract(1, ordering: .sequentiallyConsistent)
    }

    // MARK: - One group

    private var refusal: StorageError {
        pipeline.gate.withLock { pipeline.state.pointee.refusal } ?? .closed
    }

    /// Writes and syncs everything reserved so far. This can take two groups: while both buffers
    /// are in use, a group takes only the sealed one.
    private func syncPending() {
        let end: LSN = pipeline.positions.reserved
        runGroup(synced: true)
        if pipeline.positions.written < end { runGroup(synced: true) }
    }

    private func runGroup(synced: Bool) {
        invariant(holder.load(ordering: .relaxed) != .nobody, "only the holder of the role writes the WAL")
        guard !isPoisoned.load(ordering: .acquiring) else { return }
        pipeline.gate.withLock { pipeline.state.pointee.buffers.take(into: &confined.pointee.taken) }
        guard !confined.pointee.taken.isEmpty || (synced && confined.pointee.unsyncedSince != nil) else { return }
        // Wait for all buffers first: a failed write frees them, and no committer may still be
        // copying into one by then.
        for buffer in confined.pointee.taken { buffer.waitUntilFilled() }
        let start = MonotonicClock.nanoseconds()
        let succeeded = attempt { writer throws(StorageError) in try writeTaken(writer, synced: synced, now: start) }
        nanoseconds.add(MonotonicClock.nanoseconds() &- start, ordering: .relaxed)
        if succeeded {
            pipeline.gate.withLock {
                for buffer in confined.pointee.taken { pipeline.state.pointee.buffers.recycle(buffer) }
                pipeline.state.pointee.fullSince = nil
                pipeline.passTurn()
                if pipeline.state.pointee.waiterCount > 0 { pipeline.gate.broadcast() }
            }
            observers.notify(pipeline.positions.acknowledged, nil)
        }
        confined.pointee.taken.removeAll(keepingCapacity: true)
    }

    private func writeTaken(_ writer: LogWriter, synced: Bool, now: UInt64) throws(StorageError) {
        let positions = pipeline.positions
        let previous: LSN = positions.written
        var last: LSN = previous
        var needsSync = synced
        var mustBeDurable: LSN = 0
        var groupByteCount: Int = 0
        writer.witnessMax = positions.shown
        for buffer in confined.pointee.taken where !buffer.isEmpty {
            try writer.append(buffer.records, durable: positions.durable)
            byteCount.add(UInt64(buffer.records.count), ordering: .relaxed)
            groupByteCount += buffer.records.count
            last = buffer.lastLSN
            if buffer.needsSync { mustBeDurable = last }
            needsSync = needsSync || buffer.needsSync
        }
        groupCount.add(1, ordering: .relaxed)
        positions.noteWritten(last)
        if needsSync {
            writer.shareWritten()
            positions.noteSyncing(last)
            syncObservers.notify(last, ())
            try writer.sync()
            syncCount.add(1, ordering: .relaxed)
            positions.noteDurable(last)
            confined.pointee.durableEnd = writer.end
            confined.pointee.unsyncedSince = nil
            confined.pointee.needsMark = true
            if pipeline.options.backgroundWork == .threads {
                noteSync(recordCount: last - previous, byteCount: groupByteCount, from: now)
            }
        } else if confined.pointee.unsyncedSince == nil {
            confined.pointee.unsyncedSince = now
        }
        // An acknowledged write must be visible to all readers. Only a large or preempted batch
        // takes longer to apply than its group takes to sync.
        _ = pipeline.ring.wait(for: last, until: .max)
        positions.noteAcknowledged(last, applied: pipeline.ring.applied, mustBeDurable: mustBeDurable)
    }

    private func noteSync(recordCount: LSN, byteCount: Int, from start: UInt64) {
        let end: UInt64 = MonotonicClock.nanoseconds()
        pipeline.gate.withLock {
            // A bulk load that waits for the disk has not paused.
            if byteCount >= LogOptions.bulkByteCount { pipeline.state.pointee.grewAt = end }
            pipeline.state.pointee.delay.noteSync(
                recordCount: recordCount, byteCount: byteCount, newest: pipeline.positions.reserved, from: start, to: end)
            pipeline.syncNanoseconds.store(pipeline.state.pointee.delay.syncNanoseconds, ordering: .relaxed)
        }
    }

    /// How much longer the next group should wait for commits (`CommitDelay`); nil: not at all.
    var delayNanoseconds: UInt64? {
        pipeline.gate.withLock {
            guard pipeline.state.pointee.waiterCount == 0 else { return nil }
            return pipeline.state.pointee.delay.remainingNanoseconds(at: MonotonicClock.nanoseconds())
        }
    }

    /// Runs `body`; a failure poisons the WAL.
    @discardableResult
    private func attempt(_ body: (LogWriter) throws(StorageError) -> Void) -> Bool {
        let count = operationCount.load(ordering: .relaxed)
        operationCount.store(count + 1, ordering: .relaxed)
        defer { operationCount.store(count + 2, ordering: .relaxed) }
        do {
            try body(confined.pointee.writer)
            return true
        } catch {
            isPoisoned.store(true, ordering: .releasing)
            let refusal = StorageError.writesRefused(
                reason: error.isOutOfSpace
                    ? "the disk is full (\(error)); they resume when space is freed"
                    : "the log failed (\(error)); they resume after a restart of the node")
            if error.isOutOfSpace { isDiskFull.store(true, ordering: .relaxed) }
            pipeline.gate.withLock {
                pipeline.state.pointee.refusal = refusal
                pipeline.gate.broadcast()
            }
            observers.notify(pipeline.positions.acknowledged, refusal)
            return false
        }
    }
}
