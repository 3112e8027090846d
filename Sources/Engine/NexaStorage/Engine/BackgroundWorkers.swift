// The threads behind the writers: log, flush, compaction. Each sleeps until it is woken, works until there is nothing left, and
// after a failure waits before it tries again. With manual background work there are none, and the caller does their work
// (Engine+Steps.swift).
//
// The log thread is asleep while nothing is written. The first commit wakes it. From then on it checks every few milliseconds for
// records that no event loop has flushed and that were committed before its last check. (Newer ones belong to a group that is
// still being made, which would need a second sync if a part of it were taken now.) It also syncs what durability `os` left
// unsynced, writes the MARK when nothing was written between two checks, and goes back to sleep. So event loops that flush inline
// never pay for a wake-up.
//
// While it is awake clients write, and flushes and compactions that are not urgent wait until it sleeps: they would take
// processor time and disk from those clients, and they cost less in all when they take more at once. When no client writes any
// more but some go on reading, this work also waits until they pause, for two seconds at most.

import NexaSystem
import Synchronization

/// Threads and their wake-ups.
final class BackgroundWorkers: Sendable {
    /// After how many checks without a commit (`EngineOptions.logTickMilliseconds`) the log thread goes to sleep.
    static let idleTicks = 10
    /// How often a log thread without commits checks whether clients still read, and after how many checks the deferred work
    /// begins although they do.
    static let readerLookNanoseconds: UInt64 = 50_000_000
    static let readerLookCountMax = 40
    /// How long after the last commit a memtable with range deletes is flushed although it is not full: the deleted data stays on
    /// disk until then.
    static let rangeDeleteNanoseconds: UInt64 = 2_000_000_000

    let isManual: Bool
    /// Manual compactions that are running. Settling would do their work a second time.
    let manualCompactionCount: Atomic<Int> = Atomic(0)
    /// Set by `Maintenance` from the start of a bulk load without readers until it has settled.
    let isBulkLoading = Atomic(false)
    /// The levels are still behind from a bulk load, as is assumed of a backlog at the start.
    /// Written under `Engine.editing`.
    let hasBulkBacklog = Atomic(true)
    private let logBell = NexaCondition()
    private let flushBell = Bell()
    private let compactionBell = Bell()
    private let memoryBell = Bell()
    /// The memory thread is to call `populateAhead`.
    private let needsMemory: Atomic<Bool> = Atomic(false)
    private let isLogAsleep = Atomic<Bool>(true)
    /// A flush or a compaction waits for the log thread to fall asleep.
    private let hasDeferred = Atomic<Bool>(false)
    /// Clients have read since the last check.
    private let hasReaders = Atomic<Bool>(false)
    /// The same for `takeReads`.
    private let hasReadersForPacer: Atomic<Bool> = Atomic(false)
    /// Reads since `takeSteadyReads`, up to `readCountMax`.
    private let readCount = Atomic(0)
    private static var readCountMax: Int { 1024 }
    /// Memtables with batches up to here are flushed at once.
    private let flushRequest: Atomic<LSN> = Atomic(0)
    /// Held by background work on other threads than these.
    private let foreignWork = NexaLock()
    /// No client writes, but deferred work still waits for readers to pause.
    private let waitsForReaders = Atomic<Bool>(false)
    private let isStopping = Atomic<Bool>(false)
    /// The flush thread is to take the active memtable, too.
    private let takesActive = Atomic<Bool>(false)
    nonisolated(unsafe) private var logIsCalled = false
    /// How many checks deferred work has waited for readers since it was last begun. Writes in between do not reset it.
    nonisolated(unsafe) private var readerLookCount = 0
    /// Written by `start`, taken by `stop`.
    private let threadsLock = NexaLock()
    nonisolated(unsafe) private var threads: [NexaThread] = []
    private let flushFailure = LastFailure()
    private let compactionFailure = LastFailure()

    init(manual: Bool) { isManual = manual }

    /// The engine is closing: work has to end soon.
    var mustStop: Bool { isStopping.load(ordering: .relaxed) }

    /// Why the last flush failed; nil after one that succeeded. While it is set no memtable becomes free.
    var lastFlushFailure: StorageError? { flushFailure.value }

    /// Why the last flush, or else the last compaction, failed.
    var lastFailure: StorageError? { flushFailure.value ?? compactionFailure.value }

    /// Starts the threads for an engine; they end with `stop`.
    func start(_ engine: Engine) {
        guard !isManual else { return }
        threadsLock.withLock {
            threads = [
                NexaThread(name: "nexa-log") { self.runLog(engine) },
                NexaThread(name: "nexa-flush") { self.runFlush(engine) },
                NexaThread(name: "nexa-compact") { self.runCompaction(engine) },
                NexaThread(name: "nexa-memory") { self.runMemory(engine) },
            ]
        }
    }

    /// Ends the threads after their current piece of work.
    func stop() {
        isStopping.store(true, ordering: .sequentiallyConsistent)
        logBell.withLock { logBell.broadcast() }
        flushBell.ring()
        compactionBell.ring()
        memoryBell.ring()
        let joined = threadsLock.withLock { () -> [NexaThread] in
            defer { threads = [] }
            return threads
        }
        for thread in joined { thread.join() }
        foreignWork.withLock {}
    }

    /// Runs background work on the calling thread, one piece at a time; `stop` waits for it.
    func whileOpen<Result>(_ work: () throws(StorageError) -> Result) throws(StorageError) -> Result {
        try foreignWork.withLock { () throws(StorageError) -> Result in
            if mustStop { throw .closed }
            return try work()
        }
    }

    // MARK: - Calls

    /// After each commit: a relaxed load while the log thread is awake.
    @inline(__always)
    func noteCommit() {
        if isLogAsleep.load(ordering: .sequentiallyConsistent) { wakeSleepingLog() }
    }

    private func wakeSleepingLog() {
        guard !isManual else { return }
        logBell.withLock {
            if isLogAsleep.exchange(false, ordering: .sequentiallyConsistent) { logBell.signal() }
        }
    }

    /// After reads: a relaxed load, most of the time.
    @inline(__always)
    func noteRead() {
        if !hasReaders.load(ordering: .relaxed) { hasReaders.store(true, ordering: .relaxed) }
        if !hasReadersForPacer.load(ordering: .relaxed) { hasReadersForPacer.store(true, ordering: .relaxed) }
        countRead()
    }

    @inline(__always)
    func countRead() { if readCount.load(ordering: .relaxed) < Self.readCountMax { readCount.add(1, ordering: .relaxed) } }

    /// Whether clients have read more than heartbeats and monitoring do, 16 times a second, in the
    /// time since the last call.
    func takeSteadyReads(nanoseconds: UInt64) -> Bool {
        readCount.exchange(0, ordering: .relaxed) >= min(16 * max(Int(nanoseconds / 1_000_000_000), 1), Self.readCountMax)
    }

    /// Whether clients have read since the last call.
    func takeReads() -> Bool { hasReadersForPacer.exchange(false, ordering: .relaxed) }

    /// Has the log thread write now what is pending.
    func wakeLog() {
        guard !isManual else { return }
        logBell.withLock {
            logIsCalled = true
            isLogAsleep.store(false, ordering: .sequentiallyConsistent)
            logBell.signal()
        }
    }

    /// A memtable was closed.
    func wakeFlush() { flushBell.ring() }

    /// The active memtable has a backlog.
    func wakeMemory() { memoryBell.ring() }

    var requestedFlushLSN: LSN { flushRequest.load(ordering: .acquiring) }

    func requestFlush(through lsn: LSN) {
        flushRequest.max(lsn, ordering: .releasing)
        wakeFlush()
    }

    /// The set of tables changed, or the last reader of a removed table has ended. The end of a snapshot does not call this:
    /// the compaction thread looks once a second for what it held back.
    func wakeCompaction() { compactionBell.ring() }

    /// Clients write now, and threads do the work behind them.
    var isBusy: Bool { !isManual && !isLogAsleep.load(ordering: .sequentiallyConsistent) }

    /// True while clients are served: the caller leaves its work for later, and its thread is called again when they pause.
    func mayDefer() -> Bool {
        guard servesClients else { return false }
        hasDeferred.store(true, ordering: .sequentiallyConsistent)
        // If the log thread fell asleep meanwhile, it may have missed this store.
        return servesClients
    }

    private var servesClients: Bool { isBusy || waitsForReaders.load(ordering: .sequentiallyConsistent) }

    /// Under the lock of `logBell`, with the log thread asleep: waits while clients read and there is deferred work.
    private func waitForReaders() {
        waitsForReaders.store(true, ordering: .sequentiallyConsistent)
        while isLogAsleep.load(ordering: .relaxed) && !logIsCalled && !mustStop && readerLookCount < Self.readerLookCountMax
            && hasDeferred.load(ordering: .relaxed) && hasReaders.exchange(false, ordering: .relaxed)
        {
            _ = logBell.wait(nanoseconds: Self.readerLookNanoseconds)
            readerLookCount += 1
        }
        waitsForReaders.store(false, ordering: .sequentiallyConsistent)
    }

    /// The log thread is asleep.
    private func callDeferred() {
        guard hasDeferred.exchange(false, ordering: .sequentiallyConsistent) else { return }
        readerLookCount = 0
        flushBell.ring()
        compactionBell.ring()
    }

    // MARK: - Threads

    private func runLog(_ engine: Engine) {
        let unsyncedLimit = UInt64(engine.options.unsyncedMilliseconds) * 1_000_000
        var quietTicks = 0
        /// The newest LSN at the last check.
        var seen: LSN = 0
        /// What was written at the last check that found nothing to write.
        var seenWritten: LSN = 0
        var seenByteCount = 0
        while true {
            let holdsRangeDeletes = quietTicks > Self.idleTicks && engine.holdsRangeDeletes
            var isLongQuiet = false
            let wasCalled = logBell.withLock { () -> Bool in
                if quietTicks > Self.idleTicks {
                    isLogAsleep.store(true, ordering: .sequentiallyConsistent)
                    // A commit that came before this store did not wake this thread: check once more.
                    if engine.log.hasWork {
                        isLogAsleep.store(false, ordering: .sequentiallyConsistent)
                    } else {
                        waitForReaders()
                        if isLogAsleep.load(ordering: .relaxed) { callDeferred() }
                    }
                    while isLogAsleep.load(ordering: .relaxed) && !logIsCalled && !mustStop && !isLongQuiet {
                        if holdsRangeDeletes {
                            isLongQuiet = !logBell.wait(nanoseconds: Self.rangeDeleteNanoseconds)
                        } else {
                            logBell.wait()
                        }
                    }
                    isLogAsleep.store(false, ordering: .sequentiallyConsistent)
                    quietTicks = 0
                } else if !logIsCalled && !mustStop {
                    _ = logBell.wait(nanoseconds: UInt64(engine.options.logTickMilliseconds) * 1_000_000)
                }
                defer { logIsCalled = false }
                return logIsCalled
            }
            if mustStop { return }
            if engine.pipeline.needsMemory(since: &seenByteCount) {
                needsMemory.store(true, ordering: .relaxed)
                memoryBell.ring()
            }
            if isLongQuiet {
                takesActive.store(true, ordering: .relaxed)
                wakeFlush()
            }
            let positions = engine.pipeline.positions
            if engine.log.wantedLSN.load(ordering: .acquiring) > positions.durable {
                engine.log.syncIfDue(now: MonotonicClock.nanoseconds(), unsyncedLimit: 0)
            }
            if engine.log.hasWork {
                quietTicks = 0
                if wasCalled { delayCommit(engine.log) }
                let end = wasCalled ? positions.reserved : seen
                seen = positions.reserved
                while positions.written < end && engine.log.hasWork && engine.log.runInline(as: .other) == .nobody {
                    engine.log.syncIfDue(now: MonotonicClock.nanoseconds(), unsyncedLimit: unsyncedLimit)
                }
            } else if !wasCalled, positions.written != seenWritten {
                // Between two groups of a busy log. A MARK would make the next sync write a second page.
                quietTicks = 0
                seenWritten = positions.written
                if positions.durable < seenWritten {
                    engine.log.syncIfDue(now: MonotonicClock.nanoseconds(), unsyncedLimit: unsyncedLimit)
                }
            } else if !wasCalled {
                let isBusy = engine.log.runIdle(now: MonotonicClock.nanoseconds(), unsyncedLimit: unsyncedLimit)
                quietTicks = isBusy ? 0 : quietTicks + 1
            }
        }
    }

    /// Every committer calls the log thread after its round, so this sees the awaited record at
    /// once.
    private func delayCommit(_ log: GroupCommit) {
        while !mustStop, let nanoseconds = log.delayNanoseconds {
            logBell.withLock {
                if !logIsCalled { _ = logBell.wait(nanoseconds: nanoseconds) }
                logIsCalled = false
            }
        }
    }

    private func runFlush(_ engine: Engine) {
        run("flush", flushBell, flushFailure) { () throws(StorageError) in
            if self.takesActive.exchange(false, ordering: .relaxed) { try engine.closeActiveMemTable() }
            try engine.closeRequestedMemTable()
            // Before the flush, which may need the space, and runs even if this fails.
            if engine.space.needsYield.exchange(false, ordering: .relaxed) {
                IOErrorLog.attempt("freeing disk space") { () throws(StorageError) in try engine.enforceDiskBudget() }
            }
            let didFlush = try engine.flushClosedMemTables()
            if didFlush { self.wakeCompaction() }
            try engine.releaseLog()
            if !self.mayDefer() { engine.pipeline.memTablePool.trim() }
            return didFlush
        }
    }

    private func runCompaction(_ engine: Engine) {
        NexaThread.lowerPriority(to: .maintenance)
        let maintenance = Maintenance(engine, now: MonotonicClock.nanoseconds())
        run("compaction", compactionBell, compactionFailure, every: Maintenance.tickNanoseconds) { () throws(StorageError) in
            // First, because it pauses after a failure: the others may fail each time.
            let didMaintain: Bool = try maintenance.step(now: MonotonicClock.nanoseconds())
            if try engine.compactOnce() { return true }
            return try engine.countTables() || didMaintain
        }
    }

    private func runMemory(_ engine: Engine) {
        while !mustStop {
            memoryBell.wait(nanosecondsMax: nil, unless: { mustStop })
            guard !mustStop else { return }
            engine.pipeline.gate.withLock { engine.pipeline.state.pointee.active.table }.linkBacklog()
            if needsMemory.exchange(false, ordering: .relaxed) { engine.pipeline.populateAhead() }
        }
    }

    /// Sleeps until called or until `period` is over, then works until `work` says that nothing is left.
    private func run(
        _ activity: StaticString, _ bell: Bell, _ failure: LastFailure, every period: UInt64? = nil,
        _ work: () throws(StorageError) -> Bool
    ) {
        var hasFailed = false
        while true {
            // After a failure it tries again by itself: the disk may have room by then.
            bell.wait(nanosecondsMax: hasFailed ? 1_000_000_000 : period, unless: { mustStop })
            if mustStop { return }
            do throws(StorageError) {
                while !mustStop, try work() {}
                hasFailed = false
                failure.value = nil
            } catch {
                hasFailed = true
                if !mustStop { failure.value = error }
                // `failure` lasts only until a retry succeeds.
                if case .io = error { IOErrorLog.report(activity, error) }
            }
        }
    }
}

/// Why a thread's last piece of work failed.
private final class LastFailure: Sendable {
    private let lock = NexaLock()
    nonisolated(unsafe) private var failure: StorageError?

    var value: StorageError? {
        get { lock.withLock { failure } }
        set { lock.withLock { failure = newValue } }
    }
}

/// What one thread sleeps on: a call that comes while it works is not lost.
private final class Bell: Sendable {
    private let condition = NexaCondition()
    /// Guarded by `condition`.
    nonisolated(unsafe) private var isCalled = false

    func ring() {
        condition.withLock {
            isCalled = true
            condition.signal()
        }
    }

    /// Returns when it was called, `isDone` says so, or the time is over.
    func wait(nanosecondsMax: UInt64?, unless isDone: () -> Bool) {
        condition.withLock {
            while !isCalled && !isDone() {
                guard let nanosecondsMax else {
                    condition.wait()
                    continue
                }
                if !condition.wait(nanoseconds: nanosecondsMax) { break }
            }
            isCalled = false
        }
    }
}
