import NexaStorage
import NexaSystem
import NexaWAL

/// Finds the last record before the first write that is later than a time, within one
/// `ClockPeriod`. It reads O(log n) headers and the segments around that record.
///
/// Steps are not recorded by older versions or without an archive, so the result is checked against
/// what follows it. A record whose date cannot be right makes the time ambiguous.
struct TimeSearch {
    /// A write may be dated this long before it is committed, as in a transaction.
    private static let commitDelayMax: Int64 = 600_000_000
    /// Bounds the cost of `firstSpan` in a dense archive.
    private static let extraSegmentCountMax: Int = 16

    private let reader: LogReader
    private let time: Int64
    private let period: ClockPeriod
    private let decoder = RecordDecoder()
    private let spans: [LogReader.Span]
    /// Where the search ends if no write is later.
    let end: LSN

    /// - Parameter lsn: a position that is known to precede `time`.
    init(for time: Int64, in period: ClockPeriod, after lsn: LSN, _ reader: LogReader) {
        (self.reader, self.time, self.period) = (reader, time, period)
        let all: [LogReader.Span] = reader.spans(after: lsn)
        end = min(all.last?.range.upperBound ?? lsn, period.end.lsn)
        spans = LogReader.clip(all, after: period.start.lsn, through: end)
    }

    /// Nil if no write up to `end` is later.
    func run() throws(BackupError) -> LSN? {
        var first: Int = try firstSpan()
        var stride: Int = 1
        while first < spans.count {
            let scan: Scan = try scan(from: first)
            // Nothing confirms that the skipped segments are earlier, and their archiver's clock
            // may be wrong.
            if !scan.hasEarlier, first > 0 {
                (first, stride) = (max(0, first - stride), 2 * stride)
                continue
            }
            if let doubt = scan.doubt { throw ambiguity(doubt, "--to-lsn \(scan.later.map { $0.lsn - 1 } ?? end)") }
            guard let later = scan.later else { return nil }
            if try isContradicted(later) { throw ambiguity(later, "a later one") }
            return later.lsn - 1
        }
        return nil
    }

    /// A clock that goes back by less than `ClockStep.tolerance` leaves no step, but a segment can
    /// then be dated that much earlier than its records.
    private func firstSpan() throws(BackupError) -> Int {
        let end: Int = try reader.firstSpan(of: spans, after: time - period.slack)
        let start: Int = max(0, end - Self.extraSegmentCountMax)
        return try start + reader.firstSpan(of: Array(spans[start..<end]), after: time - period.slack - ClockStep.tolerance)
    }

    private typealias Dated = (lsn: LSN, time: Int64)

    private struct Scan {
        var hasEarlier: Bool = false
        /// The first record after the last earlier one that is dated later, but not reliably.
        var doubt: Dated?
        var later: Dated?
    }

    private func scan(from first: Int) throws(BackupError) -> Scan {
        var scan = Scan()
        _ = try reader.read(Array(spans[first...])) { record, _, archivedAt in
            guard let date = decoder.date(of: record) else { return true }
            let bound: Int64 = min(archivedAt, 1 << 62) + period.slack
            let isReliable: Bool = date.isExact && date.time <= bound + ClockStep.tolerance
            if date.time <= time {
                scan.hasEarlier = true
                if isReliable { scan.doubt = nil }
            } else if isReliable {
                scan.later = (record.header.lsn, date.time)
            } else if bound > time || date.isExact {
                scan.doubt = scan.doubt ?? (record.header.lsn, date.time)
            }
            return scan.later == nil
        }
        return scan
    }

    /// Whether the clock showed an earlier time after the record was written. Of the segments that
    /// follow, the 1st, 2nd, 4th and so on are asked.
    private func isContradicted(_ record: Dated) throws(BackupError) -> Bool {
        let rest: [LogReader.Span] = LogReader.clip(spans, after: record.lsn, through: end)
        var times: [Int64] = []
        for index in sequence(first: 1, next: { 2 * $0 }).prefix(while: { $0 <= rest.count }) {
            guard let name = rest[index - 1].segment?.name else { continue }
            do throws(BackupError) { times.append(try reader.repository.header(name.key).time) } catch .damaged {}
        }
        if let head = reader.timeline.head, head.name.last >= record.lsn, head.time > 0 { times.append(head.time) }
        if times.contains(where: { $0 + period.slack < record.time - ClockStep.tolerance }) { return true }
        guard rest.first?.segment == nil else { return false }
        return try !reader.read(rest.filter { $0.segment == nil }) { next, _, _ in
            decoder.date(of: next).map { $0.time >= record.time - Self.commitDelayMax } ?? true
        }
    }

    private func ambiguity(_ record: Dated, _ other: String) -> BackupError {
        .conflict(
            "the clock was wrong: the write at LSN \(record.lsn) is dated \(Moment.text(record.time)), but may precede the target. "
                + "Choose --before-lsn \(record.lsn) or \(other); backup log --records lists the writes")
    }
}
