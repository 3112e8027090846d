// Returns the disk space that no compaction frees: obsolete tables, spare log segments, the
// preallocated end of an idle log, and log that only an idle memtable keeps. One thread at a time.
//
// Retention floors and `retainedSegmentCount` hold here; only `enforceDiskBudget` overrides them.

import NexaSystem
import NexaWAL
import Synchronization

/// The files of a store, by what they are for.
package struct DiskUsage: Equatable, Sendable {
    /// Tables in use.
    package var tableByteCount: UInt64 = 0
    /// Replaced tables that a reader still uses, or that are about to be removed.
    package var obsoleteTableByteCount: UInt64 = 0
    /// Log segments in use, with their preallocated ends.
    package var logByteCount: UInt64 = 0
    /// Log segments that wait for their use.
    package var spareLogByteCount: UInt64 = 0

    package init() {}

    package var byteCount: UInt64 { tableByteCount + obsoleteTableByteCount + logByteCount + spareLogByteCount }
}

extension Engine {
    /// Does no I/O.
    package var diskUsage: DiskUsage {
        var usage = DiskUsage()
        usage.tableByteCount = views.load().view.version.levels.joined().reduce(0) { $0 + $1.file.byteCount }
        usage.obsoleteTableByteCount = tableStore.obsoleteByteCount.load(ordering: .relaxed)
        usage.logByteCount = segments.fileByteCount()
        usage.spareLogByteCount = segments.preparer.spareByteCount
        return usage
    }

    /// To be called once a second: the calls are the clock of `LogDemand`. An engine on which it is
    /// never called keeps its log ready for the highest write rate.
    package func reclaimSpace() throws(StorageError) {
        // The compaction thread does this too, but only between two compactions.
        removeObsoleteTables()
        try enforceDiskBudget()
        guard let target = segments.preparer.sampleDemand() else { return }
        try shrinkLog(to: target, isForced: false)
    }

    /// Shrinks the log to what an idle engine keeps, whatever the write rate is.
    package func shrinkLog() throws(StorageError) { try shrinkLog(to: segments.preparer.smallestTarget, isForced: true) }

    /// Removes the replaced tables whose last reader has ended.
    package func removeObsoleteTables() { tableStore.removeDiscarded() }

    private func shrinkLog(to target: LogDemand.Target, isForced: Bool) throws(StorageError) {
        let preparer: LogSegmentPreparer = segments.preparer
        preparer.removeSpares(beyond: target)
        guard pipeline.gate.withLock({ pipeline.state.pointee.refusal == nil }) else { return }
        // A new file gets a second to be filled with zeros before the log takes it.
        if preparer.replacePrepared(largerThan: target), !isForced { return }
        if segments.unusedByteCount > 2 * target.segmentByteCount { try endSegment(isForced: isForced) }
        guard target.segmentByteCount == preparer.smallestTarget.segmentByteCount else { return }
        shrinkBallast()
        if logByteCountKeptByMemTables >= 4 * target.segmentByteCount, flushIsHarmless { try flush() }
        guard isForced else { return }
        try releaseLog()
        preparer.removeSpares(beyond: target)
    }

    /// Continues the log in the next segment and truncates the present one behind its records.
    private func endSegment(isForced: Bool) throws(StorageError) {
        // Segments are retired under `flushing`, so the file cannot be reused while it is truncated.
        try flushing.withLock { () throws(StorageError) in
            var ended: UInt64?
            try log.withSyncedWriter { writer throws(StorageError) in
                if isForced || !writer.requestNextSegment() { ended = try writer.rotateEarly() }
            }
            if let ended { try segments.truncateBehindEnd(ended) }
        }
        // The old segment may hold only flushed records.
        try releaseLog()
    }

    /// What a flush of all memtables would let the log retire.
    private var logByteCountKeptByMemTables: UInt64 {
        let flushedLSN: LSN = editing.withLock { manifest.state.flushedLSN }
        guard let low = logLow(flushedLSN: flushedLSN), let next = logLow(flushedLSN: newestLSN) else { return 0 }
        let kept: UInt64 = segments.fileByteCount(below: next)
        return kept - min(kept, segments.fileByteCount(below: low))
    }

    /// Records in tables cannot be rolled back, so those that a failover might remove stay in memory.
    private var flushIsHarmless: Bool {
        let newest: LSN = newestLSN
        return visibleLSN >= newest && (retentionFloors.lowest ?? .max) >= newest
    }
}
