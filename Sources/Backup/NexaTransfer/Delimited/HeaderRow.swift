import NexaWire

/// The names of the columns from the header row. Throws if the row cannot be a header, with a suggestion which row may be.
struct HeaderRow {
    static let columnCountMax = 100_000
    static let byteCountMax = 4 << 20
    private static let shownColumnCount = 5
    /// The record separator of ASCII, and Unicode's next line, line separator and paragraph separator.
    private static let otherLineEnds: Set<UInt32> = [0x1E, 0x85, 0x2028, 0x2029]

    /// "" for a column with neither a name nor values.
    private(set) var columns: [String]
    /// Tells the user which names were made up.
    private(set) var remark: String?

    /// Throws if a row, or its beginning, is too large for a header. Every sender keeps several
    /// tables of the columns, so this bounds the memory of an import.
    static func checkSize(_ row: UnsafeRawBufferPointer, fieldCount: Int) throws(RecordProblem) {
        if fieldCount > columnCountMax { throw RecordProblem("the header row has more than \(columnCountMax) columns") }
        if row.count > byteCountMax { throw RecordProblem("the header row does not end within \(byteCountMax >> 20) MiB") }
    }

    /// The names from --fields replace those in the row.
    init(_ header: RowSample.Row, _ plan: InputPlan, followedBy data: [RowSample.Row]) throws(RecordProblem) {
        let (names, isRaw) = (plan.columns, plan.cells.hasRawCells)
        try Self.checkSize(header.bytes, fieldCount: header.fields.count)
        if let complaint = TextCheck.complaint(about: header.bytes, plan.encoding ?? .utf8) {
            throw Self.problem(header, complaint)
        }
        if let complaint = Self.swallowedRows(header, plan, isLast: data.isEmpty) { throw Self.problem(header, complaint) }
        let found = header.fields.prefix(header.width).map { $0.name(isRaw: isRaw) }
        columns = names.isEmpty ? found : names
        let data = data.filter { !$0.isBlank }
        guard !columns.isEmpty else {
            throw RecordProblem("there is no header row with the names of the columns; --fields gives them")
        }
        if let name = found.first(where: \.holdsLoneReturn) {
            let shown = printable(name, characterCountMax: 60)
            throw Self.problem(header, "holds a carriage return, in '\(shown)': lines end with a line feed, alone or behind it")
        }
        // A comment such as "# Exported: 2026-12-23". A column may be called "# items".
        if names.isEmpty, found.count == 1, found[0].hasPrefix("# "), found[0].contains(":") {
            let better = data.first { !($0.fields.first?.word.hasPrefix("#") ?? true) }
            let advice = better.map { "if line \($0.line) names the columns, pass --header-row \($0.line)" }
            throw Self.problem(header, "is a comment; \(advice ?? "--header-row \(header.line) --fields a gives a name")")
        }
        if names.isEmpty { try nameUnnamed(header, plan, data) }
        var seen: Set<String> = []
        if let twice = columns.firstIndex(where: { !$0.isEmpty && !seen.insert($0).inserted }) {
            let name = printable(columns[twice], characterCountMax: 60)
            let other = Self.hasLikelierHeader(data) ? "; or, \(Self.advice(header, data, columns))" : ""
            throw Self.problem(
                header,
                "names a column twice: '\(name)', which is column \(twice + 1) as well; "
                    + "\(Self.renaming(header, columns, width: data.map(\.width).max() ?? 0)) gives them other names\(other)")
        }
        let wider = data.filter { $0.width > columns.count }
        if let row = wider.first, wider.count * 2 > data.count {
            let count = columns.count == 1 ? "one column" : "\(columns.count) columns"
            throw Self.problem(
                header,
                "names \(count), but most rows have more, as line \(row.line) with \(row.width); "
                    + Self.advice(header, data, columns))
        }
    }

    /// Why the lines after the header were read as a part of it, so that they would be lost; nil if
    /// they were not.
    private static func swallowedRows(_ header: RowSample.Row, _ plan: InputPlan, isLast: Bool) -> String? {
        var walk = DelimitedFields(header.bytes, delimiter: plan.delimiter, skipsSpaces: plan.skipsSpaces, scratch: OutputBytes())
        do throws(RecordProblem) {
            while try walk.next() != nil {}
        } catch {
            if header.bytes.contains(0x0A) || header.bytes.contains(0x0D) { return "takes in later lines: \(error.reason)" }
        }
        guard isLast, plan.kind != .xlsx else { return nil }
        let scalars = String(decoding: header.bytes, as: UTF8.self).unicodeScalars
        guard let end = scalars.first(where: { otherLineEnds.contains($0.value) }) else { return nil }
        let code: String = String(end.value, radix: 16, uppercase: true)
        return "is the whole input, and has the character 0x\(code): lines must end with a line feed or a carriage return"
    }

    /// Names the columns that have values and no name, such as the index that pandas and R write
    /// first. Throws if the row looks like a title instead, unless the user has chosen it.
    private mutating func nameUnnamed(_ header: RowSample.Row, _ plan: InputPlan, _ data: [RowSample.Row]) throws(RecordProblem) {
        // Values after the last name form a column only if most rows have them: a few may have been
        // shifted by a stray delimiter. A sheet's rows omit their last empty cells.
        let width = data.map(\.width).max() ?? 0
        let isWider = data.count { $0.width > columns.count } * 2 > data.count
        let count = isWider ? max(columns.count, plan.kind == .xlsx ? width : min(width, header.fields.count)) : columns.count
        var used: Set<Int> = []
        for row in data {
            for (place, field) in zip(0..<count, row.fields) where place >= columns.count || columns[place].isEmpty {
                if !field.text.trimmed.isEmpty { used.insert(place) }
            }
        }
        let unnamed = used.sorted()
        guard let first = unnamed.first else { return }
        let firstNamed = columns.firstIndex { !$0.isEmpty } ?? -1
        let isTitle = unnamed.count { $0 > firstNamed } > columns.count { !$0.isEmpty } || Self.hasLikelierHeader(data)
        if isTitle && plan.headerLine == nil {
            throw Self.problem(
                header,
                "has a column without a name, which is column \(first + 1); \(Self.advice(header, data, columns)); "
                    + "--header-row \(header.line) alone numbers such columns")
        }
        let taken = Set(columns)
        columns += repeatElement("", count: count - columns.count)
        for place in unnamed {
            columns[place] = "column\(place + 1)"
            while taken.contains(columns[place]) { columns[place] += "_" }
        }
        let list = printable(unnamed.map { "'\(columns[$0])'" }.joined(separator: ", "), characterCountMax: 200)
        remark = "with \(counted(unnamed.count, "unnamed column")) as \(list) (--header-row with --fields renames columns)"
    }

    /// Whether one of the first rows looks like names, and most rows do not.
    private static func hasLikelierHeader(_ data: [RowSample.Row]) -> Bool {
        let width = data.map(\.width).max() ?? 0
        return data.count > 1 && data.prefix(shownColumnCount).contains { $0.width == width && $0.looksLikeNames }
            && data.count(where: \.looksLikeNames) * 2 <= data.count
    }

    private static func problem(_ header: RowSample.Row, _ what: String) -> RecordProblem {
        RecordProblem("the header row (line \(header.line)) \(what)")
    }

    /// The options that help: those for a later row that looks like a header, otherwise those that give other names.
    private static func advice(_ header: RowSample.Row, _ data: [RowSample.Row], _ columns: [String]) -> String {
        let width = data.map(\.width).max() ?? 0
        if let better = data.first(where: { $0.width == width && $0.looksLikeNames }) {
            let names = better.fields.prefix(shownColumnCount).map(\.word).joined(separator: ", ")
            let shown = printable(names, characterCountMax: 80) + (better.width > shownColumnCount ? ", ..." : "")
            return "if line \(better.line) names the columns ('\(shown)'), pass --header-row \(better.line)"
        }
        return "\(renaming(header, columns, width: width)) gives them other names"
    }

    /// The options that give each of `width` columns a name of its own.
    static func renaming(_ header: RowSample.Row, _ columns: [String], width: Int) -> String {
        "--header-row \(header.line) --fields '\(proposal(columns, width))'"
    }

    /// The names in the header, with replacements for missing and repeated ones.
    private static func proposal(_ columns: [String], _ width: Int) -> String {
        var names: [String] = []
        // More names than these do not fit in the message.
        for place in 0..<min(max(columns.count, width), 101) {
            let own = columns.indices.contains(place) ? columns[place] : ""
            let isGood = !own.isEmpty && !names.contains(own) && !own.contains(",") && !own.contains("'")
            names.append(isGood ? own : "column\(place + 1)")
        }
        let text = names.joined(separator: ",")
        return text.count <= 200 ? printable(text, characterCountMax: 200) : "a,b,..."
    }
}

extension RowSample.Field {
    /// The field as the name of a column: without its formula escape, unless `isRaw`.
    func name(isRaw: Bool) -> String {
        if isRaw { return word }
        return Array(word.utf8).withUnsafeBytes { String(decoding: FormulaEscape.unescaped($0) ?? $0, as: UTF8.self) }
    }
}

extension RowSample.Row {
    /// Whether each field, from the first one with text on, has text and no text occurs twice.
    fileprivate var looksLikeNames: Bool {
        let words = fields.prefix(width).map(\.word).drop(while: \.isEmpty)
        return Set(words).count == words.count && words.allSatisfy { !$0.isEmpty && !$0.hasDigitFirst }
    }

    /// Whether the row is a rule below the header, as database tools print it: "----  ---".
    var isRule: Bool {
        let words = fields.map(\.word).filter { !$0.isEmpty }
        return words.contains { $0.count > 2 } && words.allSatisfy { $0.count > 1 && $0.allSatisfy { "-=:".contains($0) } }
    }
}

extension String {
    fileprivate var hasDigitFirst: Bool { first.map { $0.isNumber || "-+.".contains($0) } ?? false }

    /// Whether the text has a carriage return without a line feed after it.
    fileprivate var holdsLoneReturn: Bool {
        let bytes = Array(utf8)
        return bytes.indices.contains { bytes[$0] == 13 && (bytes.indices.contains($0 + 1) ? bytes[$0 + 1] != 10 : true) }
    }
}
