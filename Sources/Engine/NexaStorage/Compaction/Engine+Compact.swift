// Manual compaction: flushes, then rewrites a range of keys into the last level with the strong
// compression. Every step is an ordinary compaction, so a crash or a cancellation loses only that step.

import Glibc
import NexaSystem
import NexaTable
import Synchronization

extension Engine {
    /// A compaction of `lower..<upper` (nil: no bound) that has not begun. Tables are rewritten
    /// whole, so it may reach beyond the range.
    package func makeCompaction(from lower: [UInt8]? = nil, below upper: [UInt8]? = nil) -> ManualCompaction {
        ManualCompaction(engine: self, bounds: [(lower ?? [], upper)])
    }

    /// A compaction of the keys that begin with one of `ids` (big-endian). A table of the last level
    /// that several of them share is rewritten once.
    package func makeCompaction(under ids: [UInt32]) -> ManualCompaction {
        func prefix(_ id: UInt32) -> [UInt8] { withUnsafeBytes(of: id.bigEndian) { Array($0) } }
        return ManualCompaction(engine: self, bounds: ids.sorted().map { (prefix($0), $0 == .max ? nil : prefix($0 + 1)) })
    }
}

/// One manual compaction. `run` and `step` block; `cancel` and `progress` do not, and are for any thread.
package final class ManualCompaction: Sendable {
    private let engine: Engine
    private let bounds: [(lower: [UInt8], upper: [UInt8]?)]
    private let cancelled: Atomic<Bool> = Atomic(false)
    private let done: Atomic<UInt64> = Atomic(0)
    private let total: Atomic<UInt64> = Atomic(0)
    /// What is left to do; nil before the flush. Guarded by `BackgroundWorkers.whileOpen`.
    nonisolated(unsafe) private var ranges: ArraySlice<RangeCompaction>?
    nonisolated(unsafe) private var isSecondPass: Bool = false
    /// Since when every step has failed for lack of space.
    nonisolated(unsafe) private var stallTime: UInt64?

    /// How long it waits for a flush that the flush ceiling holds back, before it goes on without.
    private static let flushWaitNanoseconds: UInt64 = 10_000_000_000
    /// How long it waits on a full disk for the readers of obsolete tables.
    private static let readerWaitNanoseconds: UInt64 = 10_000_000_000

    fileprivate init(engine: Engine, bounds: [(lower: [UInt8], upper: [UInt8]?)]) {
        self.engine = engine
        self.bounds = bounds
    }

    /// Bytes of the tables that held the range after the flush, and how many of them are compacted.
    /// Both are 0 before the first step, and neither ever falls.
    package var progress: (doneByteCount: UInt64, totalByteCount: UInt64) {
        (done.load(ordering: .acquiring), total.load(ordering: .acquiring))
    }

    package var isCancelled: Bool { cancelled.load(ordering: .relaxed) }

    /// The running step ends within about a mebibyte and leaves no file behind.
    package func cancel() { cancelled.store(true, ordering: .relaxed) }

    /// Returns when the range is compacted or the job is cancelled.
    package func run() throws(StorageError) {
        engine.background.manualCompactionCount.add(1, ordering: .relaxed)
        defer { engine.background.manualCompactionCount.subtract(1, ordering: .relaxed) }
        while try step() {}
    }

    /// Does the flush or one compaction. False when nothing is left or the job is cancelled. Throws
    /// `ENOSPC` before it would take the space that a restart needs, and `closed`.
    package func step() throws(StorageError) -> Bool {
        do throws(StorageError) {
            return try engine.background.whileOpen { () throws(StorageError) -> Bool in
                guard !isCancelled else { return false }
                guard ranges != nil else {
                    try begin()
                    return true
                }
                while let range = ranges?.first {
                    if try compactOrWait(range) { return true }
                    ranges?.removeFirst()
                    if ranges?.isEmpty == true, !isSecondPass { (ranges, isSecondPass) = (weaklyCompressed()[...], true) }
                }
                done.store(total.load(ordering: .relaxed), ordering: .releasing)
                return false
            }
        } catch {
            if error == .closed && isCancelled { return false }
            throw error
        }
    }

    private func begin() throws(StorageError) {
        let lsn: LSN = engine.appliedLSN
        let deadline: UInt64 = MonotonicClock.nanoseconds() + Self.flushWaitNanoseconds
        while try !engine.requestFlush(through: lsn), !engine.background.isManual, MonotonicClock.nanoseconds() < deadline {
            if isCancelled || engine.background.mustStop { throw .closed }
            if let failure = engine.background.lastFlushFailure { throw failure }
            usleep(5000)
        }
        let fileNumber: UInt64 = engine.tableStore.nextFileNumber
        ranges =
            bounds.map { RangeCompaction(smallestKey: $0.lower, largestKey: $0.upper, lsn: lsn, fileNumber: fileNumber) }[...]
        total.store(pendingByteCount(), ordering: .releasing)
    }

    /// The inputs of earlier steps keep their space until their last reader ends, so a step that
    /// finds no space while there are such tables is retried.
    private func compactOrWait(_ range: RangeCompaction) throws(StorageError) -> Bool {
        var hasObsoleteTables: Bool { engine.tableStore.obsoleteByteCount.load(ordering: .relaxed) > 0 }
        let hadObsoleteTables = hasObsoleteTables
        do throws(StorageError) {
            let didCompact = try compact(range)
            stallTime = nil
            return didCompact
        } catch {
            let now = MonotonicClock.nanoseconds()
            let since = stallTime ?? now
            guard error.isOutOfSpace, hadObsoleteTables || hasObsoleteTables, now - since < Self.readerWaitNanoseconds else {
                throw error
            }
            stallTime = since
            usleep(50_000)
            return true
        }
    }

    private func compact(_ range: RangeCompaction) throws(StorageError) -> Bool {
        // This job keeps the background thread from its work.
        while engine.pressureGauge.delays, try engine.compactOnce() {}
        let before: UInt64 = done.load(ordering: .relaxed)
        let total: UInt64 = total.load(ordering: .relaxed)
        // Steps also read tables that `total` does not count, so only the end reports the last percent.
        let doneMax: UInt64 = total - total / 100
        let didCompact: Bool = try engine.compactStep(range, effort: .strong) { (finished: UInt64) throws(StorageError) in
            if isCancelled { throw .closed }
            done.store(min(before + finished, doneMax), ordering: .releasing)
        }
        if didCompact { done.max(min(total - min(pendingByteCount(), total), doneMax), ordering: .releasing) }
        return didCompact
    }

    /// The tables that ordinary compactions have written into the last level meanwhile.
    private func weaklyCompressed() -> [RangeCompaction] {
        let levels: [[TableFile]] = engine.views.load().view.version.files
        let fileNumber: UInt64 = engine.tableStore.nextFileNumber
        return bounds.flatMap { levels.tables(inLevel: levels.count - 1, $0.lower, $0.upper) }
            .filter(engine.tableStore.options.wantsRewrite)
            .map { RangeCompaction(smallestKey: $0.smallestKey, largestKey: $0.largestKey, lsn: 0, fileNumber: fileNumber) }
    }

    private func pendingByteCount() -> UInt64 {
        let levels: [[TableFile]] = engine.views.load().view.version.files
        var numbers: Set<UInt64> = []
        return (ranges ?? []).flatMap { $0.pending(in: levels).joined() }.filter { numbers.insert($0.number).inserted }.byteCount
    }
}
