// Backward validation of a transaction: has anything that it read been written since its snapshot?
//
//     snapshot          watch begins              commit takes its LSN
//        │  found in memtables and tables  │  reported by the writers   │
//
// The engine keeps no conflict history, so writers pay only while a commit is being validated. The
// snapshot keeps every newer version and tombstone that hides what it shows from being compacted.

import NexaSystem
import NexaTable
import NexaWorkspace

/// Watches a read set until it is released. A batch that carries it commits only if it has found no
/// conflict up to the LSN before its own.
package final class Validation: Sendable {
    package struct Conflict: Sendable {
        /// The key that was written; for a range delete, the start of what was read.
        package let key: [UInt8]
        /// Whether it was read by key rather than within a range.
        package let isPoint: Bool
    }

    /// Shared with the writers' threads, which may outlive the watch by one call.
    private final class Findings: Sendable {
        let reads: KeyIntervals
        private let lock = NexaLock()
        nonisolated(unsafe) private var first: Conflict?  // guarded by `lock`

        init(_ reads: KeyIntervals) { self.reads = reads }

        var conflict: Conflict? { lock.withLock { first } }

        func add(_ key: some Sequence<UInt8>, in interval: KeyInterval) {
            lock.withLock { first = first ?? Conflict(key: Array(key), isPoint: interval.upper == nil) }
        }

        func check(_ payload: UnsafeRawBufferPointer) {
            var cursor = BatchCursor(payload)
            while let operation = try? cursor.next() {
                if operation.kind == .rangeDelete {
                    if let read = reads.interval(from: operation.key, below: operation.value) { return add(read.lower, in: read) }
                } else if let read = reads.interval(containing: operation.key) {
                    return add(operation.key, in: read)
                }
            }
        }
    }

    /// An event loop leaves a longer validation, or a longer wait, to a pool thread.
    private static let inlineStepCountMax: Int = 2_000
    private static let inlineWaitNanoseconds: UInt64 = 100_000

    private let findings: Findings
    private let pipeline: CommitPipeline
    private let token: ObserverToken

    package var conflict: Conflict? { findings.conflict }

    /// Checks the writes after `lsn` so far. It reads only memtables and tables that have such writes.
    package init(_ engine: Engine, _ reads: KeyIntervals, after lsn: LSN, mayBlock: Bool) throws(StorageError) {
        let findings = Findings(reads)
        (self.findings, pipeline) = (findings, engine.pipeline)
        let watchedAfter: LSN
        (token, watchedAfter) = pipeline.watch { findings.check($1) }
        guard watchedAfter > lsn else { return }
        guard awaitApplied(watchedAfter, nanoseconds: mayBlock ? .max : Self.inlineWaitNanoseconds) else { throw .wouldBlock }
        var stepsLeft: Int = mayBlock ? .max : Self.inlineStepCountMax
        let view: View = engine.views.load().view
        for slot in view.memTables where conflict == nil {
            try search(slot.table, after: lsn, &stepsLeft)
            if slot.firstLSN <= lsn { return }
        }
        for table in view.version.levels.joined() where table.file.largestLSN > lsn && conflict == nil {
            let reader: TableReader = try table.reader(mayBlock: mayBlock)
            let entries: InternalIterator = reader.makeIterator(TableReadOptions(fillCache: true, mayBlock: mayBlock))
            search(reader.rangeTombstones, after: lsn)
            for read in reads.intervals where !isBelow(table.file.largestKey, read.lower) {
                if !table.file.smallestKey.withUnsafeBytes(read.ends) { try search(entries, read, after: lsn, &stepsLeft) }
            }
        }
        withExtendedLifetime(view) {}
    }

    deinit { pipeline.unwatch(token) }

    /// Called, and returns, under the commit gate with all earlier batches applied and checked.
    ///
    /// A writer's watchers may wait for a thread that needs the gate, so the wait under it is bounded.
    /// After that it waits outside and calls `recheck`. The bound grows, so that overlapping large
    /// batches cannot starve a commit.
    func finish(mayBlock: Bool, recheck: () throws(StorageError) -> Void) throws(StorageError) {
        var limit: UInt64 = Self.inlineWaitNanoseconds
        while case let lsn = pipeline.state.pointee.nextLSN - 1, !awaitApplied(lsn, nanoseconds: limit) {
            guard mayBlock else { throw .wouldBlock }
            pipeline.gate.unlock()
            _ = awaitApplied(lsn, nanoseconds: .max)
            pipeline.gate.lock()
            limit *= 4
            try recheck()
        }
        if conflict != nil { throw .conflict }
    }

    private func awaitApplied(_ lsn: LSN, nanoseconds: UInt64) -> Bool {
        pipeline.ring.applied >= lsn
            || pipeline.ring.wait(for: lsn, until: nanoseconds == .max ? .max : MonotonicClock.nanoseconds() + nanoseconds)
    }

    private func search(_ table: MemTable, after lsn: LSN, _ stepsLeft: inout Int) throws(StorageError) {
        search(table.rangeTombstones, after: lsn)
        var entries: InternalIterator?
        for read in findings.reads.intervals {
            if read.upper != nil {
                entries = entries ?? table.makeIterator()
                try search(entries!, read, after: lsn, &stepsLeft)
                continue
            }
            stepsLeft -= 1
            if stepsLeft < 0 { throw .wouldBlock }
            switch read.lower.withUnsafeBytes({ table.get($0, at: .max) }) {
            case .value(_, let written), .deleted(let written): if written > lsn { return findings.add(read.lower, in: read) }
            case .absent: break
            }
        }
    }

    private func search(_ set: RangeTombstoneSet, after lsn: LSN) {
        guard set.lsnMax > lsn else { return }
        for tombstone in set.tombstones where tombstone.lsn > lsn {
            let read: KeyInterval? = tombstone.start.withUnsafeBytes { start in
                tombstone.end.withUnsafeBytes { findings.reads.interval(from: start, below: $0) }
            }
            if let read { return findings.add(read.lower, in: read) }
        }
    }

    private func search(
        _ entries: InternalIterator, _ read: KeyInterval, after lsn: LSN, _ stepsLeft: inout Int
    ) throws(StorageError) {
        try read.lower.withBytes { (lower) throws(StorageError) in try entries.seek(lower, .max) }
        while entries.isValid, !read.ends(before: entries.key) {
            if entries.lsn > lsn { return findings.add(entries.key, in: read) }
            // A key's newest version comes first.
            if read.upper == nil { return }
            stepsLeft -= 1
            if stepsLeft < 0 { throw .wouldBlock }
            try entries.next()
        }
    }
}
