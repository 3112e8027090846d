import NexaWire

/// Marks the rows of a batch that are not data, or that do not look like data.
struct RowNotes {
    private let plan: InputPlan
    /// Lines that may not be data, with the reason.
    private let suspects: [UInt64: String]
    private let form: TextForm
    /// The last line that is left out or suspect, apart from the last row of the file; 0: there is none.
    let last: UInt64

    init(_ plan: InputPlan, suspects: [UInt64: String], _ form: TextForm) {
        self.plan = plan
        self.suspects = suspects
        self.form = form
        last = max(plan.leftOut?.last ?? 0, suspects.keys.max() ?? 0)
    }

    /// `bytes`: those of `batch`, which does not contain them yet. `isLast`: the input ends with them.
    func write(_ batch: RecordBatch, _ bytes: UnsafeRawBufferPointer, isLast: Bool) {
        guard plan.format.isDelimited, let line = batch.start.line else { return }
        if line <= last { noteLines(batch, bytes, from: line) }
        if isLast && !plan.takesAllRows { noteTotals(batch, bytes, from: line) }
    }

    private func noteLines(_ batch: RecordBatch, _ bytes: UnsafeRawBufferPointer, from start: UInt64) {
        var line = start
        var at = 0
        for (index, record) in batch.records.enumerated() where line <= last {
            line += UInt64(form.lineCount(UnsafeRawBufferPointer(rebasing: bytes[at..<Int(record.start)])))
            at = Int(record.start)
            if plan.leftOut?.contains(line) ?? false { batch.notes[index] = .leftOut }
            if let reason = suspects[line] { batch.notes[index] = .refused(reason) }
        }
    }

    private func noteTotals(_ batch: RecordBatch, _ bytes: UnsafeRawBufferPointer, from start: UInt64) {
        let scratch = OutputBytes()
        for (index, record) in batch.records.enumerated().reversed() {
            let row = UnsafeRawBufferPointer(rebasing: bytes[Int(record.start)..<Int(record.end)])
            let fields = RowSample.fields(row, plan, scratch)
            if fields.allSatisfy(\.isEmpty) { continue }
            // The rows that the user leaves out are not there.
            if case .leftOut? = batch.notes[index] { continue }
            guard SuspectRow.isTotals(fields) else { return }
            let line = start + UInt64(form.lineCount(UnsafeRawBufferPointer(rebasing: bytes[..<Int(record.start)])))
            batch.notes[index] = .refused(SuspectRow.reason("a row of totals", line: line, leftOut: plan.leftOut))
            return
        }
    }
}
