import NexaWire

/// Converts a row of `SheetReader` to a document. It rewrites the row with each cell as JSON, or as its text in a column that
/// the user gave a type, and leaves names, types and empty fields to `DelimitedEncoder`. Used by one thread.
final class SheetEncoder {
    /// The fields for cells whose value cannot be imported, beside the errors of formulas.
    static let uncalculated = "#UNCALCULATED"
    static let invalidDate = "#INVALID_DATE"

    private static let comma = UInt8(ascii: ",")

    private let columns: [String]
    /// The types from --types, by column.
    private let types: [ColumnType?]
    private let delimited: DelimitedEncoder
    private let scratch = OutputBytes()
    private let text = OutputBytes()
    private let json = OutputBytes()
    private let row = OutputBytes()
    /// For each column, whether it had a date cell.
    private var hasDates: [Bool]

    var dateColumns: Set<Int> { Set(hasDates.indices.filter { hasDates[$0] }) }

    init(_ input: InputPlan, columns: [String]) {
        var plan = input
        plan.defaultType = .json
        plan.skipsSpaces = false
        self.columns = columns
        hasDates = Array(repeating: false, count: columns.count)
        types = columns.map { input.types[$0] }
        delimited = DelimitedEncoder(plan, columns: columns, isSheet: true)
    }

    func encode(_ record: UnsafeRawBufferPointer, into output: OutputBytes) throws(RecordProblem) {
        var fields = DelimitedFields(record, delimiter: Self.comma, scratch: scratch)
        var count = 0
        // The cells after a faulty one still count for `hasDates`.
        var problem: RecordProblem?
        row.removeAll()
        while let field = try fields.next() {
            if count > 0 { row.appendU8(Self.comma) }
            count += 1
            if field.bytes.isEmpty { continue }
            guard count <= columns.count else { throw problem ?? RecordProblem("column \(count) has a value here, and no name") }
            do throws(RecordProblem) { try append(field, column: count - 1) } catch { problem = problem ?? error }
        }
        if let problem { throw problem }
        for _ in count..<max(count, columns.count) { row.appendU8(Self.comma) }
        try delimited.encode(row.bytes, into: output)
    }

    /// Adds the row that was encoded last to the census of its batch.
    func count(_ index: Int, of batch: RecordBatch) { delimited.count(index, of: batch) }

    /// The commas that give a row a field for each column.
    static func padding(of row: [UInt8], columnCount: Int) -> [UInt8] {
        var (isQuoted, count) = (false, 1)
        for byte in row {
            if byte == UInt8(ascii: "\"") { isQuoted.toggle() }
            if byte == comma && !isQuoted { count += 1 }
        }
        return [UInt8](repeating: comma, count: max(0, columnCount - count))
    }

    private func append(_ field: DelimitedFields.Field, column: Int) throws(RecordProblem) {
        text.removeAll()
        for byte in field.bytes { text.appendU8(SheetText.restored(byte)) }
        if !field.isQuoted && field.bytes[0] == UInt8(ascii: "#") { try checkError(column) }
        json.removeAll()
        if types[column] != nil {
            json.append(text.bytes)
        } else if field.isQuoted {
            JSONText.writeString(text.bytes, into: json)
        } else if field.bytes.last == UInt8(ascii: "Z") {
            hasDates[column] = true
            json.append(Self.dateStart)
            json.append(text.bytes)
            json.append(Self.dateEnd)
        } else {
            json.append(text.bytes)
        }
        DelimitedText.write(json.bytes, delimiter: Self.comma, isQuoted: field.isQuoted, into: row)
    }

    private static let dateStart = Array("{\"$date\":\"".utf8)
    private static let dateEnd = Array("\"}".utf8)

    /// Throws for the error in `text`, unless it is that of a formula and the column is imported as text.
    private func checkError(_ column: Int) throws(RecordProblem) {
        let name = printable(columns[column], characterCountMax: 60)
        switch String(decoding: text.bytes, as: UTF8.self) {
        case Self.uncalculated:
            throw RecordProblem("column '\(name)': the formula has no stored result; open the file in a spreadsheet and save it")
        case Self.invalidDate: throw RecordProblem("column '\(name)': the cell has a date format, but its number is not a date")
        case _ where types[column] == .string: break
        case let error:
            let shown = printable(error, characterCountMax: 60)
            throw RecordProblem("column '\(name)': the cell has the error \(shown); --types '\(name)=string' imports it as text")
        }
    }
}
