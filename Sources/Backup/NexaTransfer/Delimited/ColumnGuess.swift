import NexaWire

/// One type for a whole column, chosen from the first rows of a table. A column is text unless every
/// sampled cell converts without loss, so 007, 12E3, 1,234 and a quoted "5" stay as they are.
package struct ColumnGuess: Sendable {
    private static let rowCountMax: Int = 1_000
    /// Less than `DelimitedHead` examines, so that the import finds the same decimal mark.
    private static let formsByteCount: Int = 48 << 10

    package let name: String
    package let type: ColumnType
    /// Why a column that may have another type stays text.
    package let warning: String?

    init(_ name: String, _ type: ColumnType, warning: String? = nil) {
        self.name = name
        self.type = type
        self.warning = warning
    }

    /// A guess for each column of a source that has not been read yet. A given type is kept.
    /// `mayBeExported`: the file begins like one of `FileEncoder`.
    static func all(in source: BatchSource, mayBeExported: Bool) -> [ColumnGuess] {
        let rows: [RowSample.Row] = dataRows(of: source)
        let columns: [[Cell]] = source.columns.indices.map { (place: Int) -> [Cell] in
            rows.map { Cell($0.fields[place], line: $0.line) }.filter { !$0.text.isEmpty }
        }
        let numeric: [ColumnType] = columns.map { (cells: [Cell]) -> ColumnType in
            cells.allSatisfy { LocalNumber($0.text, mark: nil) != .none } ? .double : .string
        }
        let rules = Rules(
            delimiter: source.plan.delimiter,
            forms: source.plan.forms.completed(by: rows.filter { $0.end <= formsByteCount }, numeric))
        let isExported: Bool = mayBeExported && columns.allSatisfy { rules.fits(.exported, $0) }
        return zip(source.columns, columns).map { (name: String, cells: [Cell]) -> ColumnGuess in
            if let given = source.plan.types[name] { return ColumnGuess(name, given) }
            if name.isEmpty { return ColumnGuess(name, .string) }
            if isExported { return ColumnGuess(name, rules.areDecimals(cells) ? .decimal : .exported) }
            return cells.isEmpty ? ColumnGuess(name, .string) : rules.guess(name, cells)
        }
    }

    /// The first complete rows, without those that the import would reject as units or totals.
    private static func dataRows(of source: BatchSource) -> [RowSample.Row] {
        let (text, isWhole) = source.unread
        var rows: [RowSample.Row] = []
        var start: Int = 0
        var line = Int(source.position.line ?? 1)
        while rows.count < rowCountMax {
            let sample = RowSample(
                text, from: start, firstLine: line, isWhole: isWhole, source.plan, source.form, leavingOut: LineNumbers())
            guard sample.end > start else { break }
            rows += sample.rows.filter { !$0.isBlank && $0.fields.count >= source.columns.count }
            line += source.form.lineCount(UnsafeRawBufferPointer(rebasing: text[start..<sample.end]))
            start = sample.end
        }
        if isWhole, let last = rows.last, SuspectRow.isTotals(last.fields) { rows.removeLast() }
        if let first = rows.first, SuspectRow.isUnits(first, above: Array(rows.dropFirst())) { rows.removeFirst() }
        return Array(rows.prefix(rowCountMax))
    }
}

private struct Cell {
    /// Without spaces at its ends.
    let text: String
    let isQuoted: Bool
    let line: Int

    init(_ field: RowSample.Field, line: Int) {
        text = field.text.trimmed
        isQuoted = field.isQuoted
        self.line = line
    }

    /// Whether it begins like 2026-12-31.
    var isLikeISODate: Bool { text.utf8.dropFirst(4).first == 0x2D && text.utf8.dropFirst(7).first == 0x2D }
}

/// What the whole table shows about the meaning of its cells.
private struct Rules {
    private enum Number { case integer, largeInteger, fraction }

    let delimiter: UInt8
    let forms: ValueForms

    /// Whether the cells of an exported column are all decimals, which one of them has to show.
    func areDecimals(_ cells: [Cell]) -> Bool {
        cells.allSatisfy { !$0.isQuoted && Decimal128(text: $0.text) != nil && TypedValue(objectID: $0.text) == nil }
            && cells.contains { ExportedCell.isOnlyDecimal($0.text) }
    }

    func guess(_ name: String, _ cells: [Cell]) -> ColumnGuess {
        if cells.allSatisfy({ $0.text.hasPrefix("[") || $0.text.hasPrefix("{") }), fits(.json, cells) {
            return ColumnGuess(name, .json)
        }
        // Quotes mark text, unless the cell needs them.
        let quoted: Cell? = cells.first { $0.isQuoted && !$0.text.utf8.contains(delimiter) }
        let shown: String = printable(name, characterCountMax: 60)
        // Such text may have been a value of that type, which only the user knows.
        if let type = lookalike(cells) ?? (name == "_id" ? numberType(cells) : nil) {
            return ColumnGuess(name, .string, warning: "\(shown) stays text unless you choose the type \(type.rawValue).")
        }
        if name == "_id" { return ColumnGuess(name, .string) }
        if quoted == nil {
            if cells.allSatisfy({ ["true", "false"].contains($0.text.lowercased()) }) { return ColumnGuess(name, .bool) }
            if let type = numberType(cells) { return ColumnGuess(name, type) }
        }
        guard cells.count(where: { LocalNumber($0.text, mark: nil) != .none }) * 2 > cells.count else {
            return ColumnGuess(name, .string)
        }
        let odd: Cell = cells.first { number($0) == nil } ?? quoted ?? cells[0]
        let cause: String = "\(odd.isQuoted ? "the quoted " : "")'\(printable(odd.text, characterCountMax: 40))'"
        return ColumnGuess(name, .string, warning: "\(shown) stays text because of \(cause) on line \(odd.line).")
    }

    private func lookalike(_ cells: [Cell]) -> ColumnType? {
        if cells.allSatisfy(\.isLikeISODate), fits(.date, cells) { return .date }
        return fits(.objectID, cells) ? .objectID : fits(.uuid, cells) ? .uuid : nil
    }

    func fits(_ type: ColumnType, _ cells: [Cell]) -> Bool {
        let output = OutputBytes()
        return cells.allSatisfy { (cell: Cell) -> Bool in
            output.removeAll()
            return Array(cell.text.utf8).withUnsafeBytes { (bytes: UnsafeRawBufferPointer) -> Bool in
                let field = DelimitedFields.Field(bytes: bytes, isQuoted: cell.isQuoted)
                return (try? type.write(field, column: "", forms, into: output)) != nil
            }
        }
    }

    // MARK: Numbers

    private func numberType(_ cells: [Cell]) -> ColumnType? {
        var kinds: Set<Number> = []
        for cell in cells {
            guard let kind = number(cell) else { return nil }
            kinds.insert(kind)
        }
        if !kinds.contains(.fraction) { return .int }
        // `auto` keeps the integers among fractions, but reads neither quotes nor grouped digits.
        if kinds.count > 1, cells.allSatisfy({ !$0.isQuoted && plainText($0) == $0.text }) { return .auto }
        return kinds.contains(.largeInteger) ? nil : .double
    }

    /// Nil unless a 64-bit integer or a double keeps the digits of the cell.
    private func number(_ cell: Cell) -> Number? {
        guard let text = plainText(cell) else { return nil }
        let digits: Substring = text.dropFirst(text.hasPrefix("-") ? 1 : 0)
        guard !digits.hasPrefix("0") || digits == "0" || digits.hasPrefix("0.") else { return nil }
        if digits.allSatisfy(\.isNumber) {
            guard let magnitude: UInt64 = Int64(text)?.magnitude ?? UInt64(text) else { return nil }
            return magnitude <= 1 << 53 ? .integer : .largeInteger
        }
        guard let value = Double(text), value.isFinite else { return nil }
        let isLossy: Bool = Array(text.utf8).withUnsafeBytes { NumberText.mayBeCode($0) || NumberText.isRounded($0, to: value) }
        return isLossy ? nil : .fraction
    }

    /// The cell in the notation of JSON. Nil if it is no number, has two meanings, or may be a
    /// telephone number or an address.
    private func plainText(_ cell: Cell) -> String? {
        let text: String = cell.text
        guard !text.hasPrefix("+"), !LocalNumber.isAddress(text.utf8), text.contains(",") || !text.contains(where: \.isWhitespace)
        else { return nil }
        // Semicolons suggest a decimal comma, with which 1.234 is a thousand.
        let assumesPoint: Bool = delimiter != UInt8(ascii: ";") && !text.contains(",")
        guard case .number(let plain) = LocalNumber(text, mark: forms.decimalMark ?? (assumesPoint ? .point : nil)) else {
            return nil
        }
        return plain
    }
}
