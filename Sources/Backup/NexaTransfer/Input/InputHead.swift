import NexaWire

/// Reads what comes before the first record, after a byte order mark.
struct InputHead {
    private(set) var plan: InputPlan
    /// The given form, with the line ends that the rows of a table show.
    private(set) var form: TextForm
    private(set) var byteCount = 0
    private(set) var shape: RecordCutter.Shape
    private(set) var columns: [String] = []
    /// Number of records before the first one with data.
    private(set) var recordCount = 0
    private(set) var remarks: [String] = []
    /// Lines that may not be data, with the reason.
    private(set) var suspects: [UInt64: String] = [:]
    /// A warning if a JSON file may be meant differently than it is read.
    private(set) var note: String?
    private(set) var numericColumns = NumericColumns()

    init(_ input: InputPlan, _ form: TextForm, _ window: InputWindow) throws(TransferError) {
        plan = input
        self.form = form
        switch input.format {
        case .msgpack:
            shape = input.kind == .bson ? .bson : .messagePack
            if input.kind == .bson { try Self.refuseTimeSeries(window) }
        case .npy, .fvecs:
            let head = try VectorHead(input.format, window)
            (shape, byteCount) = (.rows(byteCount: head.rows.rowByteCount), head.byteCount)
            plan.vectorRows = head.rows
            if let ids = input.ids { try head.rows.check(ids, window.name) }
        case .json, .jsonl:
            let head = try JSONHead(input, form, window)
            (shape, byteCount, note) = (head.shape, head.byteCount, head.note)
            plan.documentPath = head.documentPath
        case .csv, .tsv:
            if let sheet = window.sheet, window.bytes.isEmpty, input.columns.isEmpty {
                let name = printable(sheet.name, characterCountMax: 60)
                throw .unusable("the sheet '\(name)' is empty" + (sheet.note.map { " (\($0))" } ?? ""))
            }
            let head = try DelimitedHead(input, form, window)
            plan = head.plan
            byteCount = head.byteCount
            shape = plan.rowShape
            columns = head.columns
            recordCount = head.rowCount
            remarks = head.remarks
            suspects = head.suspects
            numericColumns = head.numericColumns
            self.form = head.form
        }
    }

    private static func refuseTimeSeries(_ window: InputWindow) throws(TransferError) {
        guard let length = BSONRecord.length(window.bytes) else { return }
        try window.fill(to: length)
        guard BSONRecord.isTimeSeriesBucket(UnsafeRawBufferPointer(rebasing: window.bytes.prefix(length))) else { return }
        throw .unusable(
            "\(window.name) is the dump of a time-series collection, which holds buckets instead of measurements: "
                + "export the collection with mongoexport, and import that file")
    }
}
