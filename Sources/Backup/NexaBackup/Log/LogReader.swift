import NexaObjectStore
import NexaStorage
import NexaSystem
import NexaWAL

/// The WAL of one timeline, from the archive and, where that has none, from a node's own files.
package struct LogReader: Sendable {
    /// Consecutive records from one source.
    struct Span: Sendable {
        var range: ClosedRange<LSN>
        /// Nil: the local log.
        var segment: StoredSegment?
    }

    /// A record with the hash chain before it, and a time that it does not exceed.
    typealias Visitor = (ReplicatedRecord, _ chain: UInt64, _ timeBound: Int64) throws(BackupError) -> Bool

    /// Segments that are fetched and checked ahead. Each takes up to 32 MiB.
    private static let prefetchCount: Int = 4

    let repository: BackupRepository
    package let timeline: Timeline
    let local: LocalLog?

    package init(_ repository: BackupRepository, _ timeline: Timeline, local: LocalLog?) {
        self.repository = repository
        self.timeline = timeline
        self.local = local
    }

    /// Throws unless the local log has the repository's hash chain at the newest backup that it reaches.
    package func checkLocalLog() throws(BackupError) {
        guard let local, local.first <= local.last,
            let backup = timeline.backups.last(where: { (local.first...local.last).contains($0.lsn) })
        else { return }
        var chain: UInt64 = 0
        _ = try local.read(backup.lsn...backup.lsn) { record, previous in
            chain = LogChain.advanced(previous, by: record.header.recordHash)
            return false
        }
        guard chain == backup.checkpoint.point.chain else {
            throw .refused("the WAL in \(local.directory) is of another store or timeline than backup \(backup.name)")
        }
    }

    /// The last LSN that is known to exist.
    var end: LSN { max(timeline.end, local?.last ?? 0) }

    /// The first LSN after `lsn` that can be read.
    func start(after lsn: LSN) -> LSN? {
        var ranges: [ClosedRange<LSN>] = timeline.extents.map(\.range)
        if let local, local.first <= local.last { ranges.append(local.first...local.last) }
        return ranges.filter { $0.upperBound > lsn }.map { max($0.lowerBound, lsn + 1) }.min()
    }

    /// What follows `lsn` without a gap.
    func spans(after lsn: LSN) -> [Span] {
        var spans: [Span] = []
        while true {
            spans += timeline.run(after: spans.last?.range.upperBound ?? lsn).map { Span(range: $0.range, segment: $0.segment) }
            let next: LSN = (spans.last?.range.upperBound ?? lsn) + 1
            guard let local, local.first <= next, next <= local.last else { return spans }
            let archived: LSN? = timeline.extents.first { $0.range.lowerBound > next }?.range.lowerBound
            spans.append(Span(range: next...min(local.last, (archived ?? .max) - 1)))
        }
    }

    static func clip(_ spans: [Span], after first: LSN, through last: LSN) -> [Span] {
        guard first < last else { return [] }
        return spans.filter { $0.range.overlaps(first + 1...last) }.map {
            Span(range: $0.range.clamped(to: first + 1...last), segment: $0.segment)
        }
    }

    /// Why nothing can be read after `lsn`; nil if the log ends there.
    func gap(after lsn: LSN) -> String? {
        if let local, lsn == local.last, lsn >= timeline.end { return local.damage }
        if let local, local.first > lsn + 1 {
            return "the WAL in \(local.directory) starts at LSN \(local.first), and neither it nor the archive has LSN \(lsn + 1)"
        }
        return timeline.gap(after: lsn, in: repository)
    }

    /// The index of the first span that may have a record later than `time`, by binary search on
    /// the segments' headers; `spans.count` if there is none.
    func firstSpan(of spans: [Span], after time: Int64) throws(BackupError) -> Int {
        var (low, high): (Int, Int) = (0, spans.firstIndex { $0.segment == nil } ?? spans.count)
        while low < high {
            let middle: Int = (low + high) / 2
            do throws(BackupError) {
                if try repository.header(spans[middle].segment!.name.key).time <= time { low = middle + 1 } else { high = middle }
            } catch .damaged {
                high = middle
            }
        }
        return low
    }

    /// Passes records to `visit` until it returns false, and returns whether it wants more.
    /// - Parameter poll: called between records and while waiting; may throw to end the reading.
    func read(_ spans: [Span], poll: () throws(BackupError) -> Void = {}, _ visit: Visitor) throws(BackupError) -> Bool {
        let names: [SegmentName] = spans.compactMap { $0.segment?.name }
        let segments: Prefetcher<ArchivedSegment> = Prefetcher(
            count: names.count, threadCount: Self.prefetchCount, window: Self.prefetchCount
        ) { [repository] index throws(BackupError) in try ArchivedSegment(names[index], in: repository) }
        defer { segments.stop() }
        for span in spans {
            if span.segment != nil {
                guard try segments.next(poll: poll).read(span.range, visit) else { return false }
            } else if let local {
                let wantsMore: Bool = try local.read(span.range) { record, chain throws(BackupError) in
                    if record.header.lsn % 256 == 0 { try poll() }
                    return try visit(record, chain, .max)
                }
                guard wantsMore else { return false }
            }
        }
        return true
    }
}
