import Glibc
import NexaWire

/// Divides the input into batches. They are always the same, whether reading begins at the start or at the end of an earlier
/// batch. Used by one thread.
final class BatchSource {
    /// Limit of a record. A longer one is probably caused by a missing quote or bracket.
    static let recordByteCountMax = 64 << 20
    private static let endlessRecord = "the record does not end within 64 MiB"
    private static let endlessValue = "the value does not end within 64 MiB, or is not MessagePack"

    private let window: InputWindow
    private var cutter: RecordCutter
    private let limits: BatchLimits
    let form: TextForm
    private let rowNotes: RowNotes
    /// The start of the next batch.
    private(set) var position: ImportPosition
    /// Columns of a delimited file.
    let columns: [String]
    /// The given plan, completed with what was detected in the input.
    let plan: InputPlan
    /// A warning for the user about a JSON file or a workbook, shown before the import.
    let note: String?
    let identity: InputIdentity
    /// Remarks for the user about unusual properties of the input.
    let remarks: [String]
    let numericColumns: NumericColumns
    var file: InputFile { window.input }
    var isCompressed: Bool { window.isCompressed }
    /// The size of the content; nil if only reading it can tell.
    var byteCount: UInt64? { window.file.map { UInt64($0.st_size) } }

    /// Reads what comes before the first record: a byte order mark, the header row, the bracket of an
    /// array.
    init(_ file: InputFile, _ input: InputPlan, limits: BatchLimits) throws(TransferError) {
        window = try InputWindow(file, input)
        self.limits = limits
        try window.fill(to: InputIdentity.prefixByteCountMax)
        identity = InputIdentity(file.status, beginning: window.bytes)
        let text = try InputText(input, window)
        let head = try InputHead(text.plan, text.form, window)
        let lineCount = head.form.lineCount(UnsafeRawBufferPointer(rebasing: window.bytes[..<head.byteCount]))
        window.consume(head.byteCount)
        plan = head.plan
        form = head.form
        rowNotes = RowNotes(head.plan, suspects: head.suspects, head.form)
        remarks = text.remarks + head.remarks
        columns = head.columns
        numericColumns = head.numericColumns
        note = head.note ?? window.sheet?.note
        cutter = RecordCutter(head.shape, isFirst: true, lineEnd: head.form.lineEnd ?? 10)
        position = ImportPosition(
            batch: 0, offset: window.offset, record: UInt64(head.recordCount) + 1,
            line: form.lineEnd == nil ? nil : UInt64(lineCount) + 1)
    }

    /// The first invalid byte of the text that is in memory, which is all that a pipe shows in advance.
    var textFault: String? {
        var check = TextCheck(form, line: position.line ?? 1)
        _ = check.scan(window.bytes, isLast: window.isAtEnd)
        return check.fault
    }

    /// The text after the last batch that is in memory, and whether the input ends with it.
    var unread: (bytes: UnsafeRawBufferPointer, isWhole: Bool) { (window.bytes, window.isAtEnd) }

    /// Continues at the position of an earlier run.
    func resume(at position: ImportPosition) throws(TransferError) {
        guard position.batch > 0 else { return }
        try window.skip(to: position.offset)
        cutter.isFirst = false
        self.position = position
    }

    /// Fills `batch` with the next records; false if there are none. While no input arrives, `goesOn` is called from time to
    /// time.
    func next(_ batch: RecordBatch, while goesOn: () -> Bool) throws(TransferError) -> Bool {
        batch.begin(at: position)
        var at = 0
        var isEnd = false
        while !isEnd && batch.records.count < limits.records && at < limits.bytes {
            var fault: String?
            switch cutter.next(in: window.bytes, from: at, isWhole: window.isAtEnd) {
            case .record(let range, let next):
                batch.append(range)
                at = next
            case .needsMore where window.bytes.count - at <= Self.recordByteCountMax: try window.fill(while: goesOn)
            case .needsMore: fault = cutter.shape == .messagePack ? Self.endlessValue : Self.endlessRecord
            case .end:
                isEnd = true
                fault = shortage(behind: batch.records.count)
            case .broken(let reason): fault = reason
            }
            guard let fault else { continue }
            // The records before the fault are sent first.
            if batch.records.isEmpty { throw broken(fault, at) }
            isEnd = true
        }
        guard !batch.records.isEmpty else { return false }
        if !isEnd && at == window.bytes.count && window.isFile { try window.fill() }
        let bytes = UnsafeRawBufferPointer(rebasing: window.bytes[..<at])
        rowNotes.write(batch, bytes, isLast: window.isAtEnd && at == window.bytes.count)
        let end = ImportPosition(
            batch: position.batch + 1, offset: window.offset + UInt64(window.inputByteCount(at)),
            record: position.record + UInt64(batch.records.count), line: position.line.map { $0 + UInt64(form.lineCount(bytes)) })
        batch.fill(bytes, end: end, form)
        batch.beginsLine = cutter.shape == .lines || position.offset == 0
        window.consume(at, inputByteCount: end.offset - window.offset)
        position = end
        return true
    }

    /// Why the input must not end behind this number of records of the next batch: its header promised more. Only a pipe can get so
    /// far, because the size of a file was checked.
    private func shortage(behind recordCount: Int) -> String? {
        let count = position.record - 1 + UInt64(recordCount)
        guard let expected = plan.vectorRows?.count, count != expected else { return nil }
        return "the input ends with \(count) rows, and its header says \(expected)"
    }

    private func broken(_ reason: String, _ at: Int) -> TransferError {
        let line = position.line.map { $0 + UInt64(form.lineCount(UnsafeRawBufferPointer(rebasing: window.bytes[..<at]))) }
        let offset = window.offset + UInt64(window.inputByteCount(at))
        return .unusable("\(Reject.place(record: position.record, line: line, offset: offset)): \(reason)")
    }
}

/// The limits of a batch. They determine the batches, so the state file contains them.
package struct BatchLimits: Equatable, Sendable {
    package var records = 500
    /// A batch ends with the record that reaches this size.
    package var bytes = 1 << 20

    package init() {}
}
