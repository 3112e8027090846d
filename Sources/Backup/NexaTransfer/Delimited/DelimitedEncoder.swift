import NexaWire

/// Converts a row of a delimited file to a MessagePack map of its columns. Used by one thread.
struct DelimitedEncoder {
    private struct Column {
        let name: String
        let type: ColumnType
        /// The encoded name. It is the same in all documents, and names are a large part of each.
        let key: [UInt8]
        /// Whether it is read as numbers although the user has not asked for that type.
        let isGuessedNumber: Bool

        init(_ name: String, _ type: ColumnType, isGuessed: Bool) {
            self.name = name
            self.type = type
            key = MessagePackValue.string(name).encoded()
            isGuessedNumber = isGuessed && (type == .int || type == .double)
        }
    }

    /// What `encode` found in the last row.
    private final class Row {
        /// For each column, where its value is in `flat`; empty if it has none. Only for nesting.
        var ranges: [Range<Int>] = []
        var kinds: [(column: Int, kind: CellCensus.Kind)] = []
        let flat = OutputBytes()
    }

    private let delimiter: UInt8
    private let skipsSpaces: Bool
    private let skipsEmpty: Bool
    /// In a table that shows its types, an empty cell without quotes is a missing field.
    private let skipsBareEmpty: Bool
    private let isFenced: Bool
    private let forms: ValueForms
    private let naming: (fieldCount: Int, options: String)
    private let columns: [Column]
    private let hasRawCells: Bool
    /// The columns whose cells bring their own types, as JSON.
    private let isSelfTyped: [Bool]
    /// Nil if the documents are flat.
    private let layout: ColumnLayout?
    private let field = OutputBytes()
    private let row = Row()

    init(_ input: InputPlan, columns: [String], isSheet: Bool = false) {
        isSelfTyped = columns.map { isSheet && input.types[$0] == nil }
        delimiter = input.delimiter
        skipsSpaces = input.skipsSpaces
        skipsEmpty = input.skipsEmpty
        skipsBareEmpty = input.types.values.contains(.exported)
        isFenced = input.isFenced
        forms = input.forms
        naming = input.naming
        self.columns = columns.map { name in
            Column(name, input.type(of: name), isGuessed: input.cells.guessedColumns.contains(name))
        }
        hasRawCells = input.cells.hasRawCells
        layout = input.cells.hasPaths && !input.cells.isUpsert ? ColumnLayout(columns) : nil
        row.ranges = Array(repeating: 0..<0, count: columns.count)
    }

    /// Whether a row is to be skipped: it has no text, or it closes the fenced block of a Markdown table. In a file with one
    /// column an empty line is a row with an empty field.
    @inline(__always)
    func isBlank(_ record: UnsafeRawBufferPointer) -> Bool {
        guard columns.count > 1 || isFenced else { return false }
        guard let first = record.first else { return columns.count > 1 }
        return first <= 0x20 || first == delimiter || first == UInt8(ascii: "`") ? isWithoutText(record) : false
    }

    private func isWithoutText(_ record: UnsafeRawBufferPointer) -> Bool {
        if isFenced && record.trimmed.elementsEqual("```".utf8) { return true }
        return columns.count > 1 && record.allSatisfy { $0 == 0x20 || $0 == 0x09 || $0 == delimiter }
    }

    /// Appends the map for a row.
    func encode(_ record: UnsafeRawBufferPointer, into output: OutputBytes) throws(RecordProblem) {
        row.kinds.removeAll(keepingCapacity: true)
        guard let layout else { return try encodeFlat(record, into: output) }
        row.flat.removeAll()
        for column in row.ranges.indices { row.ranges[column] = 0..<0 }
        try encodeFlat(record, into: row.flat)
        layout.write(
            { row.ranges[$0].isEmpty ? nil : UnsafeRawBufferPointer(rebasing: row.flat.bytes[row.ranges[$0]]) }, into: output)
    }

    /// What is wrong with the quotes of a row; nil if nothing is.
    func quoteFault(in record: UnsafeRawBufferPointer) -> RecordProblem? {
        var fields = DelimitedFields(record, delimiter: delimiter, skipsSpaces: skipsSpaces, scratch: field)
        do throws(RecordProblem) {
            while try fields.next() != nil {}
            return nil
        } catch {
            return error
        }
    }

    /// Adds the row that was encoded last, record `index` of `batch`, to the batch's census.
    func count(_ index: Int, of batch: RecordBatch) {
        var texts: [String] = []
        var line: UInt64?
        for (column, kind) in row.kinds {
            // Only the first cell of a kind in a batch becomes an example.
            guard batch.outcome.cells.add(kind, column: column) else { continue }
            if texts.isEmpty {
                var fields = DelimitedFields(batch.record(index), delimiter: delimiter, skipsSpaces: skipsSpaces, scratch: field)
                while let next = try? fields.next() { texts.append(String(decoding: next.bytes.prefix(256), as: UTF8.self)) }
                line = batch.line(of: index)
            }
            let example = CellCensus.Example(record: batch.firstRecord + UInt64(index), line: line, text: texts[column])
            batch.outcome.cells.setFirst(example, kind, column: column)
        }
    }

    private func encodeFlat(_ record: UnsafeRawBufferPointer, into output: OutputBytes) throws(RecordProblem) {
        let start = output.byteCount
        var fields = DelimitedFields(record, delimiter: delimiter, skipsSpaces: skipsSpaces, scratch: field)
        output.writeMapHeader(columns.count)
        var count = 0
        var written = 0
        while let field = try fields.next() {
            let place = count
            count += 1
            guard place < columns.count, !columns[place].name.isEmpty else {
                // An empty field needs no name: some files have a delimiter at the end of each row,
                // or columns that were cleared.
                if field.bytes.trimmed.isEmpty { continue }
                throw unnamedValue(at: place)
            }
            if field.bytes.isEmpty, skipsEmpty || (skipsBareEmpty && !field.isQuoted) { continue }
            output.append(columns[place].key)
            written += 1
            let valueStart: Int = output.byteCount
            try write(field, column: place, into: output)
            if layout != nil { row.ranges[place] = valueStart..<output.byteCount }
        }
        guard count >= columns.count else {
            let found = count == 1 ? "is one field" : "are \(count) fields"
            throw RecordProblem("there \(found) instead of \(columns.count); --skip-rows skips lines that are not data")
        }
        if written != columns.count { MapHeader.replace(at: start, newCount: written, in: output) }
    }

    private func unnamedValue(at place: Int) -> RecordProblem {
        if place < max(naming.fieldCount, columns.count) {
            let advice = naming.options.isEmpty ? "" : "; \(naming.options) names it"
            return RecordProblem("column \(place + 1) has a value here, and no name\(advice)")
        }
        return RecordProblem(
            columns.count == 1
                ? "there are more fields than the one column: if they are one text, name another separator with --delimiter"
                : "there are more fields than the \(columns.count) columns")
    }

    /// Refuses a cell that would have kept its column text if it had been among the first rows.
    @inline(never)
    private func checkIsNoCode(_ text: UnsafeRawBufferPointer, column: Int) throws(RecordProblem) {
        guard NumberText.hasCodePrefix(text) || NumberText.mayBeCode(text) else { return }
        let name: String = printable(columns[column].name, characterCountMax: 60)
        let shown: String = printable(String(decoding: text, as: UTF8.self), characterCountMax: 60)
        throw RecordProblem("column '\(name)': '\(shown)' may be a code, but the first rows have numbers; choose its type")
    }

    @inline(__always)
    private func write(_ cell: DelimitedFields.Field, column: Int, into output: OutputBytes) throws(RecordProblem) {
        var cell: DelimitedFields.Field = cell
        if !hasRawCells, let text = FormulaEscape.unescaped(cell.bytes) {
            // Like a quoted field, an escaped one is never inferred to be a number.
            cell = DelimitedFields.Field(bytes: text, isQuoted: true)
        }
        let type: ColumnType = columns[column].type
        if type == .string { return output.writeString(bytes: cell.bytes) }
        let start: Int = output.byteCount
        try type.write(cell, column: columns[column].name, forms, into: output)
        if columns[column].isGuessedNumber { try checkIsNoCode(cell.bytes.trimmed, column: column) }
        guard type == .auto || type == .double || isSelfTyped[column] else { return }
        var value = MessagePackReader(output.bytes, position: start)
        switch value.nextKind {
        case .bool: row.kinds.append((column, .boolean))
        case .string where !cell.bytes.isEmpty && output.byteCount > start + 1: row.kinds.append((column, .string))
        case .int: row.kinds.append((column, .number))
        case .float where isSelfTyped[column]: row.kinds.append((column, .number))
        case .float:
            row.kinds.append((column, .number))
            if type == .auto && NumberText.mayBeCode(cell.bytes.trimmed) { row.kinds.append((column, .exponent)) }
            if let number = try? value.readDouble(), NumberText.isRounded(cell.bytes, to: number) {
                row.kinds.append((column, .rounded))
            }
        default: break
        }
    }
}
