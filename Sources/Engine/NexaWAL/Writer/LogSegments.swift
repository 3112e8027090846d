import NexaSystem
import Synchronization

/// The files that hold the log now: shared by the log thread, which adds to them, by readers behind it (`LogTail`), and by the
/// thread that gives up old ones.
///
/// Segment ids grow, and their LSN ranges are consecutive. `@unchecked Sendable`: one lock guards the list.
package final class LogSegments: @unchecked Sendable {
    package struct Segment: Equatable, Sendable {
        package var id: UInt64
        package var firstLSN: LSN
        /// The chain in front of its first record.
        package var startChain: UInt64
        /// Where its records end; nil while it is written.
        package var end: LogEnd?
        /// The length of its file.
        package var byteCount: UInt64
    }

    package let directory: String
    package let fileSystem: any FileSystem
    /// The writer's completed syncs. One group of records can take many, if it starts new segments.
    package let syncCount = Atomic<UInt64>(0)
    private let lock = NexaLock()
    private var segments: [Segment]
    private var marks = LogMarks()
    private var durable = LogEnd.empty
    private var written = LogEnd.empty
    private let segmentByteCountMax: UInt64
    package let preparer: LogSegmentPreparer

    package init(
        directory: String, fileSystem: any FileSystem, options: LogOptions, segments: [Segment] = [], marks: [LogMark] = []
    ) {
        self.directory = directory
        self.fileSystem = fileSystem
        self.segments = segments
        segmentByteCountMax = UInt64(options.segmentByteCount)
        for mark in marks { self.marks.append(mark) }
        preparer = LogSegmentPreparer(directory: directory, fileSystem: fileSystem, options: options)
    }

    package func path(of id: UInt64) -> String { Path.join(directory, LogFileName.segment(id)) }

    package var all: [Segment] { lock.withLock { segments } }

    /// The first LSN that can still be read; nil when the log holds no segment.
    package var oldestLSN: LSN? { lock.withLock { segments.first?.firstLSN } }

    /// The segment in which this LSN lies, or will lie; nil when it is gone.
    package func segment(holding lsn: LSN) -> Segment? {
        lock.withLock { segments.last { $0.firstLSN <= lsn } }
    }

    package func segment(id: UInt64) -> Segment? {
        lock.withLock { segments.first { $0.id == id } }
    }

    /// Gives up the segments below this one, which the manifest does not name any more: their files are reused or removed. The
    /// one being written always stays. This need not be durable: what is left after a crash is given up again.
    package func retire(below id: UInt64) throws(StorageError) {
        let ids = lock.withLock {
            let count = segments.prefix { $0.id < id && $0.end != nil }.count
            defer { segments.removeFirst(count) }
            return segments[..<count].map(\.id)
        }
        try retire(ids)
    }

    /// Gives up files that recovery found below the manifest's lowest segment.
    package func retire(_ ids: [UInt64]) throws(StorageError) {
        for id in ids { try preparer.offer(path(of: id)) }
    }

    /// The segment from which on everything at or above `lsn` can be read, or else the oldest one; further down by the
    /// bytes of `count` segments of the full size, when they are there. Nil when the log holds no segment.
    package func lowID(needed lsn: LSN, keepingBefore count: Int = 0) -> UInt64? {
        lock.withLock {
            guard !segments.isEmpty else { return nil }
            var index: Int = segments.lastIndex { $0.firstLSN <= lsn } ?? 0
            var keptByteCount: UInt64 = 0
            while index > 0, keptByteCount / segmentByteCountMax < UInt64(count) {
                index -= 1
                keptByteCount += retentionCost(of: segments[index])
            }
            return segments[index].id
        }
    }

    /// A segment that a restart left mostly empty counts as one of the full size, so that restarts
    /// do not fill the disk with them. The minimum bounds the number of files.
    private func retentionCost(of segment: Segment) -> UInt64 {
        let isMostlyEmpty: Bool = (segment.end?.offset ?? 0) < segment.byteCount / 2
        return max(segment.byteCount, isMostlyEmpty ? segmentByteCountMax : segmentByteCountMax / 16)
    }

    /// Bytes of the files of the segments below this one.
    package func fileByteCount(below id: UInt64 = .max) -> UInt64 {
        lock.withLock { segments.reduce(0) { $0 + ($1.id < id ? $1.byteCount : 0) } }
    }

    /// The oldest segment from which on the files take at most `byteCount`; nil if the last is larger.
    package func oldest(within byteCount: UInt64) -> Segment? {
        lock.withLock {
            var total: UInt64 = 0
            return segments.reversed().prefix {
                total += $0.byteCount
                return total <= byteCount
            }.last
        }
    }

    /// Preallocated bytes behind the last record.
    package var unusedByteCount: UInt64 {
        lock.withLock {
            guard let last = segments.last, last.end == nil else { return 0 }
            return last.byteCount - (written.segmentID == last.id ? written.offset : 0)
        }
    }

    /// Truncates a segment behind its END, a mebibyte at a time as in `removeLarge`. The header of the
    /// next segment must be durable, and no thread may retire segments meanwhile. Need not be
    /// durable: recovery reads no further than that header says.
    package func truncateBehindEnd(_ id: UInt64) throws(StorageError) {
        guard let segment = segment(id: id), let end = segment.end?.offset else { return }
        let file: any File = try fileSystem.open(path(of: id), .readWrite)
        defer { file.closeOrLog() }
        var byteCount: UInt64 = segment.byteCount
        while byteCount > end {
            byteCount -= min(byteCount - end, 1 << 20)
            try file.truncate(to: byteCount)
        }
        byteCount = try file.byteCount()
        lock.withLock { if let index = segments.firstIndex(where: { $0.id == id }) { segments[index].byteCount = byteCount } }
    }

    /// Truncates the segments that a restart has left mostly empty, under the same conditions.
    package func truncateEnded() throws(StorageError) {
        for segment in all.dropLast() {
            if let end = segment.end, end.offset < segment.byteCount / 2 { try truncateBehindEnd(segment.id) }
        }
    }

    /// Bytes of log from the segment that holds `lsn`, or else the oldest one, up to what is durable.
    package func byteCount(from lsn: LSN) -> UInt64 {
        lock.withLock {
            let index = segments.lastIndex { $0.firstLSN <= lsn } ?? 0
            return segments.dropFirst(index).reduce(0) { total, segment in
                total + (segment.end?.offset ?? (durable.segmentID == segment.id ? durable.offset : 0))
            }
        }
    }

    /// The last record that is on disk, and where it ends.
    package var durableEnd: LogEnd { lock.withLock { durable } }

    /// Where the records end that readers may have: what is durable, or is being synced.
    var writtenEnd: LogEnd { lock.withLock { written } }

    func noteWritten(_ end: LogEnd) { lock.withLock { written = end } }

    func noteDurable(_ end: LogEnd) {
        lock.withLock {
            durable = end
            written = end
        }
        preparer.noteSync()
    }

    /// Takes a mark in; marks come in LSN order.
    func note(_ mark: LogMark) { lock.withLock { marks.append(mark) } }

    /// A record behind `end` is gone, and so are its marks.
    func restartMarks(at end: LogEnd) {
        lock.withLock {
            marks.removeAll(above: end.lsn)
            durable = end
            written = end
        }
    }

    /// The last mark in a segment at or before `lsn`.
    func mark(upTo lsn: LSN, inSegment id: UInt64) -> LogMark? {
        lock.withLock { marks.last(upTo: lsn) }.flatMap { $0.segmentID == id ? $0 : nil }
    }

    /// The chain at `lsn` where it is known without reading.
    package func knownChain(at lsn: LSN) -> UInt64? {
        lock.withLock {
            if let mark = marks.last(upTo: lsn), mark.lsn == lsn { return mark.chain }
            for segment in segments {
                if segment.firstLSN == lsn + 1 { return segment.startChain }
                if let end = segment.end, end.lsn == lsn { return end.chain }
            }
            return nil
        }
    }

    func begin(_ segment: Segment) {
        lock.withLock {
            invariant(segments.last.map { $0.end != nil && $0.id < segment.id } ?? true, "segments are begun in order")
            segments.append(segment)
        }
    }

    func finish(_ id: UInt64, at end: LogEnd) {
        lock.withLock {
            invariant(segments.last?.id == id, "only the last segment is written")
            segments[segments.count - 1].end = end
        }
    }
}
