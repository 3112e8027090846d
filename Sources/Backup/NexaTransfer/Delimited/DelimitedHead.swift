import NexaWire

/// Determines from the first rows of a delimited file how to read it, and where its data begins.
struct DelimitedHead {
    /// Number of bytes that are examined, unless the header row is after them. Always the same bytes, so that a later run comes
    /// to the same result.
    private static let sampleByteCount = 64 << 10

    /// The given plan, completed with what was detected.
    private(set) var plan: InputPlan
    private(set) var columns: [String]
    private(set) var byteCount = 0
    /// Number of rows before the data, including blank ones.
    private(set) var rowCount = 0
    /// Remarks for the user about unusual properties of the file.
    private(set) var remarks: [String] = []
    /// Lines that may not be data, with the reason.
    private(set) var suspects: [UInt64: String] = [:]
    private(set) var numericColumns = NumericColumns()
    /// The given form, with the line ends that the rows show.
    private(set) var form: TextForm

    init(_ input: InputPlan, _ form: TextForm, _ window: InputWindow) throws(TransferError) {
        plan = input
        columns = input.columns
        self.form = form
        var limit = Self.sampleByteCount
        while true {
            try window.fill(to: limit)
            let isWhole = window.isAtEnd && window.bytes.count <= limit
            let text = UnsafeRawBufferPointer(rebasing: window.bytes.prefix(limit))
            let data: [RowSample.Row]?
            do throws(RecordProblem) { data = try read(text, isWhole: isWhole) } catch { throw .unusable(error.reason) }
            if let data {
                try resolveTypes()
                findForms(data)
                numericColumns = NumericColumns(plan, columns: columns, rows: data)
                break
            }
            guard !isWhole && limit <= BatchSource.recordByteCountMax else {
                throw .unusable("there is no header row with the names of the columns; --fields gives them")
            }
            limit *= 2
        }
        if plan.mustHaveColumns && columns.count < 2 {
            throw .unusable("\(window.name) does not look like a table: specify --format")
        }
        if !plan.cells.hasLiteralNames { try findPaths() }
    }

    /// Reads the header row, and returns the rows after it. Nil if `text` does not contain all of it.
    private mutating func read(_ text: UnsafeRawBufferPointer, isWhole: Bool) throws(RecordProblem) -> [RowSample.Row]? {
        remarks = []
        let (start, startLine) = skipPreamble(text)
        try findDelimiter(UnsafeRawBufferPointer(rebasing: text[start...]), isWhole: isWhole)
        func sample(_ form: TextForm) -> RowSample {
            RowSample(
                text, from: start, firstLine: startLine, isWhole: isWhole, plan, form, leavingOut: plan.leftOut ?? LineNumbers())
        }
        let first = sample(form)
        var rows = first.rows
        if plan.columns.isEmpty, Self.haveSpaces(rows, plan.delimiter) {
            plan.skipsSpaces = true
            rows = sample(form).rows
        }
        if form.lineEnd == 0x0A, plan.kind != .xlsx, rows.contains(where: \.hasUnquotedReturn) {
            let mixed = TextForm(encoding: form.encoding, lineEnd: 0x0D)
            // The carriage returns are data, unless every row that they would end is complete.
            if case let others = sample(mixed).rows, case let counts = Set(others.filter { !$0.isBlank }.map(\.fields.count)),
                counts.count == 1, counts != [1]
            {
                (form, rows) = (mixed, others)
                remarks.append(InputText.returnRemark)
            }
        }
        byteCount = start
        rowCount = startLine - 1
        var data = rows[...]
        switch try findHeader(rows, isWhole: isWhole) {
        case .further:
            let rest = UnsafeRawBufferPointer(rebasing: text[first.end...])
            try HeaderRow.checkSize(rest, fieldCount: RowSample.fields(rest, plan, OutputBytes()).count)
            return nil
        case .absent: break
        case .at(let place):
            data = rows[(place + 1)...]
            if let rule = data.first, rule.isRule { data = data.dropFirst() }
            let header = try HeaderRow(rows[place], plan, followedBy: Array(data))
            columns = header.columns
            let fieldCount = rows[place].fields.count
            plan.naming = (fieldCount, HeaderRow.renaming(rows[place], columns, width: fieldCount))
            if let remark = header.remark { remarks.append(remark) }
            let last = rows[data.startIndex - 1]
            byteCount = last.end
            rowCount = last.number
            if !plan.columns.isEmpty && plan.headerLine == nil {
                remarks.append("without line \(last.line), which repeats --fields")
            }
            if columns != rows[place].fields.map(\.text) { plan.foundNames = columns.joined(separator: ",") }
        }
        return Array(data)
    }

    // MARK: In front of the rows

    /// Skips lines that are not rows: the opening of a fenced Markdown block, and "sep=;", which Excel uses.
    private mutating func skipPreamble(_ text: UnsafeRawBufferPointer) -> (start: Int, line: Int) {
        var (start, line) = (0, 1)
        var cutter = RecordCutter(.lines, isFirst: true, lineEnd: form.lineEnd ?? 10)
        while case .record(let range, let next) = cutter.next(in: text, from: start, isWhole: true) {
            let words = String(decoding: text[range].prefix(32), as: UTF8.self).trimmed.filter { $0 != "\"" }
            if words.lowercased().hasPrefix("sep="), words.utf8.count <= 5 {
                let mark = words.utf8.dropFirst(4).first ?? UInt8(ascii: "\t")
                if plan.findsDelimiter { (plan.delimiter, plan.findsDelimiter) = (mark, false) }
            } else if line == 1 && words.hasPrefix("```") {
                plan.isFenced = true
            } else {
                break
            }
            (start, line) = (next, line + 1)
        }
        return (start, line)
    }

    private mutating func findDelimiter(_ text: UnsafeRawBufferPointer, isWhole: Bool) throws(RecordProblem) {
        let usual = plan.format.delimiter
        if plan.findsDelimiter {
            let hasHeader = plan.columns.isEmpty || plan.headerLine != nil
            let decision = DelimiterDetection.decide(
                text, isWhole: isWhole, lineEnd: form.lineEnd ?? 10, usual: usual,
                columnCount: hasHeader ? nil : plan.columns.count)
            switch decision {
            case .sure(let delimiter): plan.delimiter = delimiter
            case .column(let other):
                plan.delimiter = usual
                remarks.append("as one column (--delimiter '\(Self.text(other))' if that separates several)")
            case .unclear(let several):
                let flags = several.map { "--delimiter '\(Self.text($0))'" }.joined(separator: " or ")
                throw RecordProblem("its delimiter is ambiguous: pass \(flags)")
            }
        }
        if plan.delimiter != usual { remarks.append("separated by \(Self.name(plan.delimiter))") }
    }

    private static func text(_ delimiter: UInt8) -> String { delimiter == 9 ? "\\t" : String(Unicode.Scalar(delimiter)) }

    private static func name(_ delimiter: UInt8) -> String {
        switch delimiter {
        case UInt8(ascii: ","): "commas"
        case UInt8(ascii: ";"): "semicolons"
        case UInt8(ascii: "\t"): "tabs"
        case UInt8(ascii: "|"): "vertical bars"
        default: "'\(printable(text(delimiter), characterCountMax: 1))'"
        }
    }

    /// Whether a space follows each delimiter, as in "name, city, age": in the header and in most other rows.
    private static func haveSpaces(_ rows: [RowSample.Row], _ delimiter: UInt8) -> Bool {
        let rows = rows.filter { !$0.isBlank }
        func isSpaced(_ row: RowSample.Row) -> Bool {
            let later = row.fields.dropFirst().filter { !$0.isQuoted && !$0.text.isEmpty }
            return !later.isEmpty && later.allSatisfy { $0.text.hasPrefix(" ") }
        }
        guard delimiter != 0x20, let header = rows.first, isSpaced(header) else { return false }
        return rows.count(where: isSpaced) * 2 > rows.count
    }

    // MARK: Rows

    private enum Header {
        case at(Int)
        /// There is no header row; the user has named the columns.
        case absent
        /// The header row comes after the rows that were examined.
        case further
    }

    private func findHeader(_ rows: [RowSample.Row], isWhole: Bool) throws(RecordProblem) -> Header {
        if let line = plan.headerLine {
            if let place = rows.firstIndex(where: { UInt64($0.line) == line }) { return .at(place) }
            guard isWhole || UInt64(rows.last?.line ?? 0) > line else { return .further }
            throw RecordProblem("--header-row: no row begins on line \(line)")
        }
        let first = rows.firstIndex { !$0.isBlank }
        if plan.columns.isEmpty { return first.map { .at($0) } ?? .further }
        // The file may contain a header row although the user has named the columns.
        guard let first else { return .absent }
        let names: [String] = rows[first].fields.map { $0.name(isRaw: plan.cells.hasRawCells).lowercased() }
        return names == plan.columns.map { $0.lowercased() } ? .at(first) : .absent
    }

    private mutating func findForms(_ data: [RowSample.Row]) {
        let given = plan.forms
        let types = columns.map(plan.type)
        plan.forms = given.completed(by: data, types)
        if plan.forms.decimalMark == .comma && given.decimalMark == nil { remarks.append("with decimal commas") }
        if plan.forms.dateOrder == .monthFirst && given.dateOrder == nil { remarks.append("with the month first in dates") }
        if plan.forms.dateOrder == .dayFirst && given.dateOrder == nil { remarks.append("with the day first in dates") }
        guard !plan.takesAllRows, let first = data.first(where: { !$0.isBlank }) else { return }
        if SuspectRow.isUnits(first, above: Array(data.drop { $0.line <= first.line })) {
            suspects[UInt64(first.line)] = SuspectRow.reason(
                "a row of units", line: UInt64(first.line), leftOut: plan.leftOut)
        }
    }

    private mutating func findPaths() throws(TransferError) {
        let layout = ColumnLayout(columns)
        func listed(_ names: [String]) -> String {
            printable(names.map { "'\($0)'" }.joined(separator: ", "), characterCountMax: 200)
        }
        plan.cells.hasPaths = !layout.paths.isEmpty
        if plan.cells.hasPaths {
            remarks.append("with nested fields for \(listed(layout.paths)) (--literal-names keeps the names whole)")
        }
        guard !layout.literalNames.isEmpty else { return }
        guard !(plan.cells.hasPaths && plan.cells.isUpsert) else {
            throw .unusable(
                "--mode upsert cannot set both paths (\(listed(layout.paths))) and fields with a dot in their name "
                    + "(\(listed(layout.literalNames))): rename the columns with --header-row and --fields, or use --literal-names"
            )
        }
        remarks.append(
            "with a dot inside the field name for \(listed(layout.literalNames)), which no filter can address "
                + "(--header-row with --fields renames columns)")
    }

    /// Keys the types by the names that the columns have in the file.
    private mutating func resolveTypes() throws(TransferError) {
        var types: [String: ColumnType] = [:]
        // Each of 100,000 columns may have a type, so a search of the list for each would take long.
        let names: Set<String> = Set(columns)
        for (name, type) in plan.types.sorted(by: { $0.key < $1.key }) {
            var column: String = name
            if !names.contains(name) { column = try columnName(name, among: columns, option: "--types") }
            let shown: String = printable(column, characterCountMax: 60)
            guard names.contains(column) else {
                let known = printable(columns.joined(separator: ", "), characterCountMax: 500)
                throw .unusable("--types: there is no column '\(shown)'; there are \(known)")
            }
            guard types.updateValue(type, forKey: column) == nil else { throw .unusable("--types names '\(shown)' twice") }
        }
        plan.types = types
    }
}
