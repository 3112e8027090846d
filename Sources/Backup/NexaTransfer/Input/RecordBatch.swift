import NexaWire

/// Consecutive records of the input, limited by number and size. They are parsed, sent and acknowledged together.
///
/// Invariant: the reader passes a batch to one sender, and gets it back, so only one thread at a time uses it. Batches are
/// reused, so that a running import allocates no memory.
final class RecordBatch: @unchecked Sendable {
    struct Record {
        /// Offset in the batch's bytes.
        var start: UInt32
        var end: UInt32
    }

    /// What is known about a record before it is parsed.
    enum Note {
        /// The user has excluded it, because it is not data.
        case leftOut
        /// It has to be rejected, with this reason.
        case refused(String)
    }

    private(set) var start = ImportPosition(batch: 0, offset: 0, record: 1)
    /// The start of the next batch.
    private(set) var end = ImportPosition(batch: 1, offset: 0, record: 1)
    private(set) var records: ContiguousArray<Record> = []
    /// Notes by the index of the record; most records have none.
    var notes: [Int: Note] = [:]
    /// The ids of stored documents that records take in place of their own (`IDMatching`), by
    /// index.
    var matchedIDs: [Int: DocumentKey] = [:]
    private let storage = OutputBytes(capacity: 128 << 10)
    private var places = RecordPlaces(.none)
    private var lineEnd: UInt8 = 0x0A
    /// Whether the batch begins at the start of a line.
    var beginsLine = true
    /// An earlier run has committed its valid records before this number, so they are only counted.
    var committedEnd: UInt64 = 0
    /// The results for its records so far.
    var outcome = BatchOutcome()

    /// Number of the batch, from 0 without gaps.
    var number: UInt64 { start.batch }
    /// Number of the first record in the input, from 1. Blank lines count as records.
    var firstRecord: UInt64 { start.record }
    /// The content: text as UTF-8, or MessagePack.
    var bytes: UnsafeRawBufferPointer { storage.bytes }

    func begin(at position: ImportPosition) {
        start = position
        records.removeAll(keepingCapacity: true)
        notes.removeAll()
        matchedIDs.removeAll()
        storage.removeAll(keepingCapacity: storage.capacityByteCount <= 8 << 20)
        committedEnd = 0
        outcome = BatchOutcome()
    }

    func append(_ range: Range<Int>) {
        records.append(Record(start: UInt32(range.lowerBound), end: UInt32(range.upperBound)))
    }

    /// `bytes` contains the records; `end` is its end in the input.
    func fill(_ bytes: UnsafeRawBufferPointer, end: ImportPosition, _ form: TextForm) {
        storage.append(bytes)
        self.end = end
        places = RecordPlaces(form)
        lineEnd = form.lineEnd ?? 0x0A
    }

    /// The bytes of a record, without its line end.
    @inline(__always)
    func record(_ index: Int) -> UnsafeRawBufferPointer {
        let record = records[index]
        return UnsafeRawBufferPointer(rebasing: storage.bytes[Int(record.start)..<Int(record.end)])
    }

    /// The line on which a record begins; nil if it is unknown.
    func line(of index: Int) -> UInt64? {
        let lineCount: Int = places.distance(to: Int(records[index].start), in: bytes).lineCount
        return start.line.map { $0 + UInt64(lineCount) }
    }

    /// The number of lines of a record.
    func lineCount(of index: Int) -> Int { record(index).dropLast().count { $0 == lineEnd } + 1 }

    /// Rejects a record. `fault`: the offset of the wrong byte in it, if that is known.
    func reject(_ index: Int, _ reason: String, at fault: Int? = nil) {
        let (byteCount, lineCount) = places.distance(to: Int(records[index].start), in: bytes)
        outcome.rejects.append(
            Reject(
                record: firstRecord + UInt64(index), line: start.line.map { $0 + UInt64(lineCount) },
                offset: start.offset + UInt64(byteCount), bytes: [UInt8](record(index)),
                reason: reason + (fault.map { " (\(place(of: $0, in: index)))" } ?? "")))
    }

    /// The line and column as an editor shows them. The line is left out if it is the one on which the record begins.
    private func place(of fault: Int, in index: Int) -> String {
        let start = Int(records[index].start)
        let before = UnsafeRawBufferPointer(rebasing: bytes[..<(start + fault)])
        let lineStart = before.lastIndex(of: lineEnd).map { $0 + 1 }
        guard let from = lineStart ?? (beginsLine ? 0 : nil) else {
            return "character \(Self.characterCount(before[start...]) + 1) of the record"
        }
        let column = "column \(Self.characterCount(before[from...]) + 1)"
        guard from > start, let line = self.start.line else { return column }
        return "line \(line + UInt64(before.count { $0 == lineEnd })), \(column)"
    }

    private static func characterCount(_ text: Slice<UnsafeRawBufferPointer>) -> Int { text.count { $0 & 0xC0 != 0x80 } }
}
