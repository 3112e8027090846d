import NexaWire

/// The first complete rows of a delimited file: the header row, and a bounded number of other
/// fields.
struct RowSample {
    struct Field {
        let text: String
        let isQuoted: Bool

        /// The text without spaces at its ends; a quoted text is unchanged.
        var word: String { isQuoted ? text : text.trimmed }
        var isEmpty: Bool { !isQuoted && text.trimmed.isEmpty }
    }

    struct Row {
        /// Number of the line on which the row begins.
        let line: Int
        /// Number of the row, from 1.
        let number: Int
        /// Offset of the next row.
        let end: Int
        let bytes: UnsafeRawBufferPointer
        let fields: [Field]

        var isBlank: Bool { fields.allSatisfy(\.isEmpty) }
        /// Number of fields up to the last one that is not empty.
        var width: Int { (fields.lastIndex { !$0.isEmpty } ?? -1) + 1 }
        var hasUnquotedReturn: Bool { fields.contains { !$0.isQuoted && $0.text.utf8.contains(0x0D) } }
    }

    /// More than the usual sample can hold, and than a header row with one row of data.
    private static let fieldCountMax = 3 * HeaderRow.columnCountMax

    let rows: [Row]
    /// The offset after the last row that was examined.
    let end: Int

    /// The rows are valid as long as `text`, whose first line has the number `firstLine`.
    init(
        _ text: UnsafeRawBufferPointer, from start: Int, firstLine: Int, isWhole: Bool, _ plan: InputPlan, _ form: TextForm,
        leavingOut leftOut: LineNumbers
    ) {
        var cutter = RecordCutter(plan.rowShape, isFirst: true, lineEnd: form.lineEnd ?? 10)
        let scratch = OutputBytes()
        var rows: [Row] = []
        var at = start
        var line = firstLine
        var number = firstLine - 1
        var (fieldCount, hasHeader) = (0, false)
        while !hasHeader || fieldCount < Self.fieldCountMax,
            case .record(let range, let next) = cutter.next(in: text, from: at, isWhole: isWhole)
        {
            let bytes = UnsafeRawBufferPointer(rebasing: text[range])
            let fields = Self.fields(bytes, plan, scratch)
            number += 1
            let row = Row(line: line, number: number, end: next, bytes: bytes, fields: fields)
            let isHeader = plan.headerLine.map { UInt64(line) >= $0 } ?? !row.isBlank
            if !leftOut.contains(UInt64(line)) && (isHeader || fieldCount < Self.fieldCountMax) {
                rows.append(row)
                fieldCount += fields.count
                hasHeader = hasHeader || isHeader
            }
            line += form.lineCount(UnsafeRawBufferPointer(rebasing: text[at..<next]))
            at = next
        }
        self.rows = rows
        end = at
    }

    /// The fields up to the first one with invalid quotes, and at most one more than a header may
    /// have.
    static func fields(_ row: UnsafeRawBufferPointer, _ plan: InputPlan, _ scratch: OutputBytes) -> [Field] {
        var walk = DelimitedFields(row, delimiter: plan.delimiter, skipsSpaces: plan.skipsSpaces, scratch: scratch)
        var fields: [Field] = []
        while fields.count <= HeaderRow.columnCountMax, let field = try? walk.next() {
            fields.append(Field(text: String(decoding: field.bytes, as: UTF8.self), isQuoted: field.isQuoted))
        }
        return fields
    }
}

extension String {
    /// The text without spaces, tabs and no-break spaces at its ends.
    var trimmed: String {
        // Characters are slow, and most texts have nothing to trim.
        if let first = utf8.first, let last = utf8.last, (0x21..<0x80).contains(first), (0x21..<0x80).contains(last) {
            return self
        }
        let isSpace = { (character: Character) in character == " " || character == "\t" || character == "\u{A0}" }
        guard let first = firstIndex(where: { !isSpace($0) }), let last = lastIndex(where: { !isSpace($0) }) else { return "" }
        return String(self[first...last])
    }
}
