// The compactions that the sizes of the levels do not call for. One range at a time, in this order:
//
//     skipped entries   readers have spent as much time on a range as its flush or compaction costs
//     garbage           a sample shows that a fifth of what a compaction rewrites is dead; idle, an eighth
//     settling          idle: a quarter of it is above the last level or lacks the strong compression
//
// Each rule compares gain with cost, so a trickle of writes or reads never rewrites a large table
// again and again.
//
// A bulk load without readers defers the compactions of the levels. Settling then merges and
// compresses its tables in one pass.

import Glibc
import NexaSystem
import NexaTable
import NexaWAL
import Synchronization

/// Decides and does this work. Confined to one thread: the compaction thread, or a test with manual background work.
package final class Maintenance {
    private enum Reason {
        case skippedEntries
        case garbage(share: Double)
        case settling(CompressionEffort)
        /// A large merge with the strong compression, which readers would have to wait for.
        case settlingBulkLoad
    }

    private struct Job {
        let reason: Reason
        var range: RangeCompaction
        var needsFlush: Bool
        let start: UInt64
    }

    /// How often `step` has to be called while there is no work.
    static let tickNanoseconds: UInt64 = 1_000_000_000
    /// Below this many bytes of batches a second, the engine is idle.
    private static let idleByteRate: UInt64 = 64 << 10
    private static let idleNanosecondsMin: UInt64 = 2 * tickNanoseconds
    private static let idleNanosecondsMax: UInt64 = 600 * tickNanoseconds
    /// A bulk load is over after this time without writes or settling.
    private static let bulkNanoseconds: UInt64 = 3 * tickNanoseconds
    private static let surveyNanoseconds: UInt64 = 5 * tickNanoseconds
    /// How long a job waits for a flush, and the pause after a failure.
    private static let flushWaitNanoseconds: UInt64 = 10 * tickNanoseconds
    private static let failureNanoseconds: UInt64 = 30 * tickNanoseconds
    /// In the time that it takes to skip an entry: the syncs of a flush, and the rewrite of one entry.
    private static let flushCost: Int = 1 << 19
    private static let entryCost: Int = 8

    private let engine: Engine
    private let policy: CompactionPolicy
    private var job: Job?
    private var now: UInt64
    private var lastTick: (time: UInt64, batchByteCount: UInt64, lsn: LSN)
    private var lastBusy: UInt64
    /// Doubles each time that writes interrupt the settling.
    private var idleNanoseconds: UInt64 = Maintenance.idleNanosecondsMin
    private var resumeTime: UInt64 = 0
    private var surveyTime: UInt64
    /// What the last survey saw: without a change there is no other one.
    private var surveyed: (horizon: LSN, generation: UInt64, isIdle: Bool)?
    private var drawCount: UInt64 = 0
    /// Tables in which the last survey found garbage, the best last.
    private var suspects: [TableFile] = []
    /// The view that has nothing to settle.
    private var settledGeneration: UInt64 = 0

    /// `now`, here and in `step`, is in nanoseconds of a monotonic clock.
    package init(_ engine: Engine, now: UInt64) {
        self.engine = engine
        policy = CompactionPolicy(engine.options, engine.plan)
        self.now = now
        lastTick = (now, engine.batchByteCount, engine.newestLSN)
        lastBusy = now
        surveyTime = now + Self.surveyNanoseconds
    }

    private var isBulkLoading: Bool {
        get { engine.background.isBulkLoading.load(ordering: .relaxed) }
        set { engine.background.isBulkLoading.store(newValue, ordering: .relaxed) }
    }

    private var isIdle: Bool { lastTick.time - lastBusy >= idleNanoseconds / (isBulkLoading ? 2 : 1) }
    private var maySettle: Bool { isIdle && engine.background.manualCompactionCount.load(ordering: .relaxed) == 0 }
    private var horizon: LSN { min(engine.snapshots.oldest ?? .max, engine.visibleLSN) }

    /// Does one bounded piece of work. False when there is none at the moment.
    package func step(now: UInt64) throws(StorageError) -> Bool {
        self.now = now
        if now - lastTick.time >= Self.tickNanoseconds { tick() }
        if try work() { return true }
        if now - lastBusy >= Self.bulkNanoseconds, job?.needsFlush != true, !engine.pressureGauge.delays {
            isBulkLoading = false
        }
        return false
    }

    private func work() throws(StorageError) -> Bool {
        // The levels come first.
        guard now >= resumeTime, !engine.pressureGauge.delays else { return false }
        do throws(StorageError) {
            if let job { return try advance(job) }
            job = findSkippedEntries()
            if job == nil, now >= surveyTime, suspects.isEmpty { survey() }
            if job == nil, let suspect = suspects.popLast() {
                job = confirmGarbage(around: suspect)
                return true
            }
            if job == nil, maySettle { job = findUnsettled() }
            return job != nil
        } catch {
            (job, surveyed) = (nil, nil)
            resumeTime = now + Self.failureNanoseconds
            throw error
        }
    }

    private func tick() {
        let (total, lsn) = (engine.batchByteCount, engine.newestLSN)
        let (byteCount, batchCount) = (total - lastTick.batchByteCount, lsn - min(lsn, lastTick.lsn))
        let isBusy = byteCount > Self.idleByteCount(now - lastTick.time)
        if isBusy { lastBusy = now }
        if engine.background.takeSteadyReads(nanoseconds: now - lastTick.time) || engine.isLowOnSpace {
            isBulkLoading = false
        } else if isBusy {
            isBulkLoading = byteCount / max(batchCount, 1) >= LogOptions.bulkByteCount
        }
        lastTick = (now, total, lsn)
        // Reads have a better use for that memory.
        if isIdle, engine.tableStore.cache.isFull { engine.pipeline.memTablePool.trim(keeping: 0) }
        engine.skipping.emptyRanges.expire()
    }

    private static func idleByteCount(_ nanoseconds: UInt64) -> UInt64 { nanoseconds / 1_000_000 * idleByteRate / 1000 }

    // MARK: - Jobs

    private func advance(_ current: Job) throws(StorageError) -> Bool {
        if current.needsFlush {
            guard try engine.requestFlush(through: current.range.lsn) else {
                if now - current.start > Self.flushWaitNanoseconds { (job, surveyed) = (nil, nil) }
                return false
            }
            job?.needsFlush = false
            return true
        }
        if case .settling(let effort) = current.reason { return try settle(current.range, effort: effort) }
        if case .settlingBulkLoad = current.reason { return try settle(current.range, effort: .strong, endsWithReads: true) }
        if try engine.compactStep(current.range, effort: .fast, check: { _ in }) { return true }
        job = nil
        guard case .garbage(let share) = current.reason else { return true }
        // Under load, garbage that is less than the live data gets a fifth of the time.
        if !isIdle && share < 0.5 { resumeTime = now + min(4 * (now - current.start), Self.failureNanoseconds) }
        return true
    }

    private func settle(_ range: RangeCompaction, effort: CompressionEffort, endsWithReads: Bool = false) throws(StorageError)
        -> Bool
    {
        guard maySettle, isBulkLoading || !endsWithReads else {
            job = nil
            return false
        }
        let (start, byteCount): (UInt64, UInt64) = (MonotonicClock.nanoseconds(), engine.batchByteCount)
        var lastLook = start
        do throws(StorageError) {
            let continues: Bool = try engine.compactStep(range, effort: effort) { (_: UInt64) throws(StorageError) in
                let allowed: UInt64 = Self.idleByteCount(MonotonicClock.nanoseconds() - start + 4 * Self.tickNanoseconds)
                if engine.batchByteCount - byteCount > allowed || engine.isLowOnSpace { throw .wouldBlock }
                guard endsWithReads, MonotonicClock.nanoseconds() - lastLook >= Self.tickNanoseconds / 2 else { return }
                lastLook = MonotonicClock.nanoseconds()
                guard engine.background.takeSteadyReads(nanoseconds: Self.tickNanoseconds / 2) else { return }
                isBulkLoading = false
                throw .wouldBlock
            }
            if continues { idleNanoseconds = Self.idleNanosecondsMin } else { job = nil }
            return true
        } catch {
            guard error == .wouldBlock || error.isOutOfSpace else { throw error }
            job = nil
            idleNanoseconds = min(2 * idleNanoseconds, Self.idleNanosecondsMax)
            lastBusy = lastTick.time
            return false
        }
    }

    private func makeRange(from smallest: [UInt8], through largest: [UInt8]) -> RangeCompaction {
        RangeCompaction(smallestKey: smallest, largestKey: largest, lsn: horizon, fileNumber: engine.tableStore.nextFileNumber)
    }

    /// The tables that a job would rewrite; nil if one of them is known to be damaged.
    private func rewritten(by range: RangeCompaction, in levels: [[TableFile]]) -> [TableFile]? {
        let tables: [TableFile] = range.rewritten(in: levels, policy: policy)
        let damaged: Set<UInt64> = Set(engine.tableStore.damaged.all.map(\.number))
        return tables.contains { damaged.contains($0.number) } ? nil : tables
    }

    // MARK: - Skipped entries

    private func findSkippedEntries() -> Job? {
        let view: View = engine.views.load().view
        for account in engine.skipping.all where account.count >= Self.flushCost {
            var range: RangeCompaction = makeRange(from: account.smallestKey, through: account.largestKey)
            let (total, inRange): (Int, Int) = view.memTables.reduce((0, 0)) { sums, slot in
                let count: Int = account.smallestKey.withUnsafeBytes { lower in
                    (account.largestKey + [0]).withUnsafeBytes { slot.table.estimatedCount(lower, $0) }
                }
                return (sums.0 + slot.table.entryCount, sums.1 + count)
            }
            // Where the memtables can explain what was skipped, their flush is tried alone.
            let flushesOnly: Bool = inRange * 2 >= account.lastCount
            let needsFlush: Bool = inRange * 8 >= account.lastCount
            var cost: Int = Self.flushCost + (needsFlush ? total * Self.entryCost : 0)
            if !flushesOnly {
                guard let tables = rewritten(by: range, in: view.version.files) else { continue }
                for table in tables { cost += Int(max(table.entryCount, table.byteCount / 128)) * Self.entryCost }
            }
            guard account.count >= cost else { continue }
            engine.skipping.close(account)
            if flushesOnly { range = .flushOnly(through: range.lsn) }
            return Job(reason: .skippedEntries, range: range, needsFlush: needsFlush, start: now)
        }
        return nil
    }

    // MARK: - Garbage

    private func draw(from tables: [TableFile], of view: View) -> [GarbageSampler.Sample] {
        drawCount += 1
        var sampler = GarbageSampler(view: view, horizon: horizon, seed: drawCount << 32)
        sampler.readsMemTables = isIdle || !isBulkLoading
        let start: UInt64 = MonotonicClock.nanoseconds()
        let samples: [GarbageSampler.Sample] = sampler.draw(from: tables) { engine.background.mustStop }
        // On a slow disk, sampling gets a fiftieth of the time.
        if !engine.background.isManual {
            surveyTime = min(surveyTime + 50 * (MonotonicClock.nanoseconds() - start), now + Self.failureNanoseconds)
        }
        return samples
    }

    private func survey() {
        let (view, generation) = engine.views.load()
        let state = (horizon: horizon, generation: generation, isIdle: isIdle)
        if let surveyed, surveyed == state { return }
        surveyed = state
        surveyTime = now + Self.surveyNanoseconds
        let tables: [TableFile] = Array(view.version.files.joined())
        guard tables.byteCount >= garbageByteCountMin else { return }
        let found = Dictionary(grouping: draw(from: tables, of: view).filter(\.isGarbage), by: \.table.number)
        // A table is suspect unless it has enough samples to show that it is not.
        let byteCountPerSample = Double(tables.byteCount) / Double(GarbageSampler.sampleCount)
        let groups: [[GarbageSampler.Sample]] = found.values.filter { (samples: [GarbageSampler.Sample]) -> Bool in
            let byteCount = Double(samples.count) * byteCountPerSample
            return 2 * byteCount >= Double(samples[0].table.byteCount) * garbageShareMin
        }
        suspects = groups.sorted { ($0.count, $0[0].table.number) < ($1.count, $1[0].table.number) }.map { $0[0].table }
    }

    private var garbageShareMin: Double { isIdle ? 0.125 : 0.2 }
    private var garbageByteCountMin: UInt64 { policy.tableByteCount / (isIdle ? 512 : 32) }

    private func confirmGarbage(around suspect: TableFile) -> Job? {
        let view: View = engine.views.load().view
        // An earlier job may have rewritten it.
        guard view.version.levels.joined().contains(where: { $0.file.number == suspect.number }) else { return nil }
        let range: RangeCompaction = makeRange(from: suspect.smallestKey, through: suspect.largestKey)
        guard let tables = rewritten(by: range, in: view.version.files) else { return nil }
        let garbage: [GarbageSampler.Sample] = draw(from: tables, of: view).filter(\.isGarbage)
        let share = Double(garbage.count) / Double(GarbageSampler.sampleCount)
        guard share >= garbageShareMin, Double(tables.byteCount) * share >= Double(garbageByteCountMin) else {
            // Under load, the next survey is soon enough for those that looked better.
            if !isIdle { suspects.removeAll() }
            return nil
        }
        // More may be found where this was.
        surveyTime = now
        let needsFlush: Bool = garbage.count(where: \.needsFlush) * 4 >= garbage.count
        return Job(reason: .garbage(share: share), range: range, needsFlush: needsFlush, start: now)
    }

    // MARK: - Settling

    private func findUnsettled() -> Job? {
        let (view, generation) = engine.views.load()
        guard generation != settledGeneration else { return nil }
        let levels: [[TableFile]] = view.version.files
        let weak = view.version.levels[levels.count - 1].filter { engine.tableStore.options.wantsRewrite($0.file) }
        let rewritable = Set(weak.filter { !$0.isIncompressible }.map(\.file.number))
        func isUnsettled(_ table: TableFile) -> Bool {
            table.level < levels.count - 1 || rewritable.contains(table.number)
        }
        let unsettled: [TableFile] = levels.joined().filter(isUnsettled)
        // What a bulk load left in the memtables joins the rest now, instead of rewriting it later.
        let memTableByteCount: Int = view.memTables.reduce(0) { $0 + $1.table.byteCount }
        if memTableByteCount >= policy.smallTableByteCount, unsettled.byteCount >= 2 * engine.plan.memTableByteCount,
            view.memTables[view.memTables.count - 1].firstLSN <= horizon
        {
            return Job(reason: .settling(.fast), range: .flushOnly(through: horizon), needsFlush: true, start: now)
        }
        for table in unsettled {
            var range: RangeCompaction = makeRange(from: table.smallestKey, through: table.largestKey)
            if table.level == levels.count - 1 {
                // What lies above it was not worth a rewrite.
                range.lsn = 0
            } else {
                guard table.largestLSN <= range.lsn else { continue }
                range.fileNumber = 0
            }
            guard let tables = rewritten(by: range, in: levels) else { continue }
            let gain: UInt64 = tables.filter(isUnsettled).byteCount
            if gain * 4 >= tables.byteCount, gain >= policy.tableByteCount / 128 || table.level == levels.count - 1 {
                // Except after a bulk load, a large merge is done fast and its outputs are then
                // compressed one by one, so that clients interrupt at most one table's work.
                let isLarge: Bool = table.level < levels.count - 1 && tables.byteCount > policy.tableByteCount
                let reason: Reason = !isLarge ? .settling(.strong) : isBulkLoading ? .settlingBulkLoad : .settling(.fast)
                return Job(reason: reason, range: range, needsFlush: false, start: now)
            }
        }
        if levels.joined().allSatisfy({ $0.largestLSN <= horizon }) { settledGeneration = generation }
        if isBulkLoading { engine.shrinkBallast() }
        return nil
    }
}

extension RangeCompaction {
    /// Takes no table.
    fileprivate static func flushOnly(through lsn: LSN) -> RangeCompaction {
        RangeCompaction(smallestKey: [], largestKey: [], lsn: lsn, fileNumber: 0)
    }
}

extension Engine {
    /// Bytes of all batches since the engine was opened.
    fileprivate var batchByteCount: UInt64 { pipeline.gate.withLock { pipeline.state.pointee.batchByteCount } }
}

extension TableHandle {
    /// Its values are too large to gain from a dictionary, and LZ4 gained nothing: images,
    /// ciphertext and the like. False for an unreadable table, whose compaction then reports the error.
    fileprivate var isIncompressible: Bool {
        guard file.byteCount >= file.entryCount * 8192, let info = try? reader(mayBlock: true).info else { return false }
        return file.byteCount >= info.rawValueByteCount
    }
}

extension TableOptions {
    /// Whether `file` should be rewritten with `CompressionEffort.strong`: it would become smaller.
    /// False for every table that was written so.
    package func wantsRewrite(_ file: TableFile) -> Bool {
        // A smaller table is mostly the sample from which its dictionary is taken.
        compresses && file.formatVersion == 1 && file.byteCount >= UInt64(16 * dictionaryByteCount)
    }
}
