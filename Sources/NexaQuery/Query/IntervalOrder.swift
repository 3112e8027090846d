import NexaDocuments
import NexaStorage
import NexaSystem

/// The intervals of a run in the order of its scan.
///
/// A backward scan returns equal values in ascending order of their document keys. It reads a batch
/// in reverse and turns each group of equal values around. A group that continues beyond the batch
/// is read forward, as an interval of its own.
struct IntervalOrder {
    private let run: IndexRun
    /// Forward: the next interval. Backward: the current one; -1: none is left.
    private var place: Int
    /// Backward: the entries from this key on were returned.
    private var end: [UInt8] = []
    /// Backward: an interval that has to be read before the next batch.
    private var rest: IndexRun.Interval?
    private var batchCountMax: Int

    /// `count`: entries that are wanted; nil: all.
    init(_ run: IndexRun, count: Int? = nil) {
        self.run = run
        batchCountMax = max(1, min(count ?? .max, IndexBatch.countMax))
        rest = run.rest
        place = run.isBackward ? run.intervals.count - 1 : 0
        if run.isBackward, place >= 0 { end = run.intervals[place].upper }
    }

    enum Next {
        case interval(IndexRun.Interval)
        /// The batch has the next entries. If it is empty, the caller has to call again.
        case batch
        case end
        /// An entry cannot be decoded.
        case damage
    }

    /// `batch` has to be empty.
    mutating func next(_ reader: Reader, at lsn: LSN, _ batch: inout IndexBatch, _ collection: Collection) throws(StorageError)
        -> Next
    {
        if !run.isBackward {
            guard place < run.intervals.count else { return .end }
            place += 1
            return .interval(run.intervals[place - 1])
        }
        if let rest {
            self.rest = nil
            return .interval(rest)
        }
        guard place >= 0 else { return .end }
        let entries = reader.makeIterator(lowerBound: run.intervals[place].lower, upperBound: end, at: lsn)
        try end.span.withUnsafeBytes { end throws(StorageError) in try entries.seek(below: end) }
        while entries.isValid, batch.count < batchCountMax {
            guard batch.append(entries.key, entries.value, in: collection) else { return .damage }
            try entries.prev()
        }
        batchCountMax = IndexBatch.countMax
        if entries.isValid {
            guard let values = IndexEntry.values(entries.key, entries.value) else { return .damage }
            let group = Array(entries.key[..<(IndexEntry.prefixByteCount + values.count)])
            end = Array(entries.key) + [0]
            if batch.removeLast(withValues: values) { (rest, end) = ((group, KeySpace.upperBound(ofPrefix: group)), group) }
        } else {
            place -= 1
            if place >= 0 { end = run.intervals[place].upper }
        }
        batch.reverseTies()
        return .batch
    }
}
