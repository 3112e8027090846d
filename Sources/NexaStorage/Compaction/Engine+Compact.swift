// Manual compaction: flushes, then rewrites a range of keys into the last level with the strong
// compression. Every step is an ordinary compaction, so a crash or a cancellation loses only that step.

import Glibc
import Synchronization

extension Engine {
    /// A compaction of `lower..<upper` (nil: no bound) that has not begun. Tables are rewritten
    /// whole, so it may reach beyond the range.
    package func makeCompaction(from lower: [UInt8]? = nil, below upper: [UInt8]? = nil) -> ManualCompaction {
        ManualCompaction(engine: self, lower: lower ?? [], upper: upper)
    }
}

/// One manual compaction. `run` and `step` block; `cancel` and `progress` do not, and are for any thread.
package final class ManualCompaction: Sendable {
    private let engine: Engine
    private let lower: [UInt8]
    private let upper: [UInt8]?
    private let cancelled: Atomic<Bool> = Atomic(false)
    private let done: Atomic<UInt64> = Atomic(0)
    private let total: Atomic<UInt64> = Atomic(0)
    /// Nil before the flush. Guarded by `BackgroundWorkers.whileOpen`.
    nonisolated(unsafe) private var range: RangeCompaction?

    /// How long it waits for a flush that the flush ceiling holds back, before it goes on without.
    private static let flushWaitNanoseconds: UInt64 = 10_000_000_000

    fileprivate init(engine: Engine, lower: [UInt8], upper: [UInt8]?) {
        self.engine = engine
        self.lower = lower
        self.upper = upper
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
        while try step() {}
    }

    /// Does the flush or one compaction. False when nothing is left or the job is cancelled. Throws
    /// `ENOSPC` before it would take the room that the log needs, and `closed`.
    package func step() throws(StorageError) -> Bool {
        do throws(StorageError) {
            return try engine.background.whileOpen { () throws(StorageError) -> Bool in
                guard !isCancelled else { return false }
                guard let range else {
                    try begin()
                    return true
                }
                return try compact(range)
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
        let range = RangeCompaction(
            smallestKey: lower, largestKey: upper, lsn: lsn, fileNumber: engine.tableStore.nextFileNumber)
        total.store(pendingByteCount(range), ordering: .releasing)
        self.range = range
    }

    private func compact(_ range: RangeCompaction) throws(StorageError) -> Bool {
        // This job keeps the background thread from its work.
        while engine.pressureGauge.delays, try engine.compactOnce() {}
        let before: UInt64 = done.load(ordering: .relaxed)
        let total: UInt64 = total.load(ordering: .relaxed)
        let didCompact: Bool = try engine.compactStep(range, effort: .strong) { (finished: UInt64) throws(StorageError) in
            if isCancelled { throw .closed }
            try engine.checkRoomForLog()
            done.store(min(before + finished, total), ordering: .releasing)
        }
        done.max(total - min(pendingByteCount(range), total), ordering: .releasing)
        return didCompact
    }

    private func pendingByteCount(_ range: RangeCompaction) -> UInt64 {
        range.pending(in: engine.views.load().view.version.files).reduce(0) { $0 + $1.byteCount }
    }
}
