import NexaWire

/// Writes MessagePack documents in the format of a file, without intermediate values. Used by one thread.
struct DocumentWriter {
    private let format: TransferFormat
    private let delimiter: UInt8
    let columns: [ColumnPath]
    /// Nil if the documents arrive as they are to be written, or become rows.
    private let selection: FieldSelection?
    private let hasByteOrderMark: Bool
    private let hasRawCells: Bool
    private let showsTypes: Bool
    private let style: JSONText.Style = .exact(.mongoDB)
    private var count = 0
    /// Number of fields of a delimited file that need a formula escape.
    private(set) var formulaCount: UInt64 = 0
    /// The requested fields that no document has had so far.
    private(set) var missingFields: [ColumnPath]
    private(set) var census: ExportCensus
    /// With `showsTypes`, the columns that have had each loss.
    private(set) var losses: [ExportedCell.Loss: Set<Int>] = [:]
    private let scratch = OutputBytes()
    private let selected = OutputBytes()

    /// `foundFields`: the columns of a delimited file for which the plan has none. `showsTypes`: its
    /// cells are those of `ExportedCell`.
    init(_ plan: ExportPlan, foundFields: [String]? = nil, showsTypes: Bool = false) {
        self.showsTypes = showsTypes
        format = plan.format
        delimiter = plan.delimiter
        hasByteOrderMark = plan.hasByteOrderMark
        hasRawCells = plan.hasRawCells
        missingFields = plan.fields.map { ColumnPath($0) }
        columns = foundFields?.map(ColumnPath.init(literal:)) ?? missingFields
        census = ExportCensus(columnCount: columns.count)
        selection = plan.selectsFields && !plan.format.isDelimited ? FieldSelection(columns) : nil
    }

    /// Writes the text before the first document.
    mutating func begin(_ output: OutputBytes) {
        if format == .json { output.appendU8(UInt8(ascii: "[")) }
        guard format.isDelimited else { return }
        if hasByteOrderMark { output.append([0xEF, 0xBB, 0xBF]) }
        for (index, column) in columns.enumerated() {
            if index > 0 { output.appendU8(delimiter) }
            Array(column.name.utf8).withUnsafeBytes { name in
                guard showsTypes else { return writeString(name, into: output) }
                ExportedCell.write(text: name, delimiter: delimiter, into: output)
            }
        }
        output.appendU8(UInt8(ascii: "\n"))
    }

    mutating func write(_ received: UnsafeRawBufferPointer, into output: OutputBytes) throws(MessagePackError) {
        selected.removeAll()
        try selection?.write(received, into: selected)
        let document: UnsafeRawBufferPointer = selection == nil ? received : selected.bytes
        if !missingFields.isEmpty { missingFields.removeAll { $0.exists(in: document) } }
        if format == .json || format == .jsonl { try census.add(json: document) }
        switch format {
        case .msgpack: output.writeRaw(document)
        case .jsonl:
            try JSONText.write(document, into: output, style: style)
            output.appendU8(UInt8(ascii: "\n"))
        case .json:
            if count > 0 { output.appendU8(UInt8(ascii: ",")) }
            output.appendU8(UInt8(ascii: "\n"))
            try JSONText.write(document, into: output, style: style)
        case .csv, .tsv:
            for (index, column) in columns.enumerated() {
                if index > 0 { output.appendU8(delimiter) }
                let value = column.value(in: document) ?? array(at: column, in: document)
                try census.add(cell: value, column: index)
                guard let value else { continue }
                if !showsTypes {
                    try writeField(value, into: output)
                } else if let loss = try ExportedCell.write(value, delimiter: delimiter, scratch: scratch, into: output) {
                    losses[loss, default: []].insert(index)
                }
            }
            output.appendU8(UInt8(ascii: "\n"))
        default: preconditionFailure("the other formats are only read")
        }
        count += 1
    }

    /// Writes the text after the last document.
    func end(_ output: OutputBytes) {
        guard format == .json else { return }
        if count > 0 { output.appendU8(UInt8(ascii: "\n")) }
        output.appendU8(UInt8(ascii: "]"))
        output.appendU8(UInt8(ascii: "\n"))
    }

    // MARK: Fields

    /// The values of a path through the maps of an array, as one array; nil if there are none.
    private func array(at column: ColumnPath, in document: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard column.segments.count > 1 else { return nil }
        selected.removeAll()
        let start: Int = selected.writeOpenArrayHeader()
        var count: Int = 0
        column.forEachValue(in: document) { value in
            selected.writeRaw(value)
            count += 1
        }
        selected.patchArrayHeader(at: start, count: count)
        return count == 0 ? nil : selected.bytes
    }

    /// Writes strings, numbers, times and typed values as text, bytes as Base64, maps and arrays as JSON.
    private mutating func writeField(_ value: UnsafeRawBufferPointer, into output: OutputBytes) throws(MessagePackError) {
        var reader = MessagePackReader(value)
        switch reader.nextKind {
        case .null: break
        case .string: writeString(try reader.readStringBytes(), into: output)
        case .binary:
            // Base64 may begin with a plus sign.
            let text: [UInt8] = Base64.encode(try reader.readBinBytes())
            text.withUnsafeBytes { writeString($0, into: output) }
        case .float:
            let number = try reader.readDouble()
            writeText(
                number.isNaN ? "NaN" : number.isInfinite ? (number > 0 ? "Infinity" : "-Infinity") : number.description,
                into: output)
        case .ext:
            if case (let type, let body) = try reader.readExt(), type == -1, let timestamp = Timestamp(body) {
                writeText(timestamp.text, into: output)
            } else if let typed = TypedValue(value) {
                guard case .regex = typed else { return writeText(typed.text, into: output) }
                Array(typed.text.utf8).withUnsafeBytes { writeString($0, into: output) }
            } else {
                try writeJSON(value, into: output)
            }
        default: try writeJSON(value, into: output)
        }
    }

    private mutating func writeString(_ text: UnsafeRawBufferPointer, into output: OutputBytes) {
        if DelimitedText.write(text: text, delimiter: delimiter, isRaw: hasRawCells, into: output) { formulaCount += 1 }
    }

    private func writeText(_ text: String, into output: OutputBytes) {
        DelimitedText.write(text.utf8, delimiter: delimiter, isQuoted: false, into: output)
    }

    private func writeJSON(_ value: UnsafeRawBufferPointer, into output: OutputBytes) throws(MessagePackError) {
        scratch.removeAll()
        try JSONText.write(value, into: scratch, style: style)
        DelimitedText.write(scratch.bytes, delimiter: delimiter, isQuoted: false, into: output)
    }
}
