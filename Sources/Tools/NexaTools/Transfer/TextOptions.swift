import ArgumentParser
import NexaTransfer

/// The options for text files in `nexadb import`. The layout of a table is detected where they omit it.
struct TextOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Encoding of the text, such as utf-16le or cp1252. (default: by byte order mark, else utf-8)", valueName: "name"))
    var encoding: String?
    @Option(help: "CSV and TSV: the field delimiter.") var delimiter: String?
    @Option(help: ArgumentHelp("CSV and TSV: names of the columns of a file without a header row.", valueName: "a,b,..."))
    var fields: String?
    @Option(
        help: ArgumentHelp(
            "CSV and TSV: line number of the header row; --fields replaces its names.",
            valueName: "line"))
    var headerRow: UInt64?
    @Option(
        help: ArgumentHelp(
            "CSV and TSV: line numbers to skip, such as 2,104 or 1-3. none: import every row, even totals.",
            valueName: "lines"))
    var skipRows: String?
    @Option(
        help: ArgumentHelp(
            "CSV and TSV: column types: string (default), int, double, decimal, bool, date, binary, uuid, objectId, regex, json, "
                + "auto or exported. In other formats and with --id-field, _id=string stores ids as text. May be repeated.",
            valueName: "column=type,..."))
    var types: [String] = []
    @Flag(help: "CSV and TSV: convert unquoted numbers, true, false and empty cells to numbers, booleans and null.")
    var inferTypes =
        false
    @Option(help: "CSV and TSV: the decimal separator, . or ,") var decimal: DecimalMark?
    @Option(help: "CSV and TSV: dmy or mdy, for dates such as 01/02/2026.") var dateOrder: DateOrder?
    @Flag(help: "CSV and TSV: omit empty fields.") var skipEmpty = false
    @Flag(help: "CSV and TSV: a column a.b becomes one field of that name, not a nested field.") var literalNames: Bool = false
    @Flag(help: "CSV and TSV: keep the apostrophe and space that an export puts before a formula.") var rawCells: Bool = false
    @Option(help: ArgumentHelp("xlsx: the sheet, by name or number. (default: the first visible one)", valueName: "name"))
    var sheet: String?

    func apply(to input: inout InputPlan, idField: String?) throws {
        input.types = try columnTypes()
        // Unless `_id` is a column, its type asks for a conversion.
        if input.types["_id"] == .string, !input.format.isVectors, !input.format.isDelimited || (idField ?? "_id") != "_id" {
            input.types["_id"] = nil
            input.hasTextIDs = true
        }
        try checkFormat(input.kind, hasColumnTypes: !input.types.isEmpty)
        try checkForms(Set(input.types.values))
        input.sheet = sheet
        if let encoding { input.encoding = try Self.encoding(encoding) }
        if let fields { input.columns = fields.split(separator: ",", omittingEmptySubsequences: false).map(String.init) }
        if input.columns.contains("") || Set(input.columns).count != input.columns.count {
            throw ValidationError("--fields has a name twice, or an empty one")
        }
        if headerRow == 0 { throw ValidationError("--header-row counts lines from 1") }
        input.headerLine = headerRow
        if let skipRows {
            guard let lines = skipRows == "none" ? LineNumbers() : LineNumbers(skipRows) else {
                throw ValidationError("--skip-rows takes numbers of lines, such as 2,104 or 1-3, or none")
            }
            input.leftOut = lines
        }
        input.defaultType = inferTypes ? .auto : .string
        input.forms = ValueForms(decimalMark: input.kind == .xlsx ? .point : decimal, dateOrder: dateOrder)
        input.skipsEmpty = skipEmpty
        input.cells.hasLiteralNames = literalNames
        input.cells.hasRawCells = rawCells || input.kind == .xlsx
        if let delimiter {
            input.delimiter = try Self.delimiterByte(delimiter, input.format)
            input.findsDelimiter = false
        }
    }

    /// The options with which rejected rows of a sheet, which are CSV, get the types of their cells.
    func csvOptions(dateColumns: [String]) -> String {
        let list: String = (dateColumns.map { "\($0)=date" } + types).joined(separator: ",")
        func quoted(_ text: String) -> String { "'" + text.map { $0 == "'" ? "'\\''" : String($0) }.joined() + "'" }
        var options: [String] = ["--format csv --infer-types --decimal . --raw-cells"]
        if !list.isEmpty { options.append("--types \(quoted(list))") }
        if let fields, headerRow == nil { options.append("--fields \(quoted(fields))") }
        if let dateOrder { options.append("--date-order \(dateOrder.rawValue)") }
        if skipEmpty { options.append("--skip-empty") }
        if literalNames { options.append("--literal-names") }
        return options.joined(separator: " ")
    }

    /// Only a column with a type is read as numbers or dates.
    private func checkForms(_ types: Set<ColumnType>) throws {
        if decimal != nil && !inferTypes && types.isDisjoint(with: [.int, .double, .decimal, .auto]) {
            throw ValidationError("--decimal needs a column of numbers: pass --types or --infer-types")
        }
        if dateOrder != nil && !types.contains(.date) { throw ValidationError("--date-order needs --types COLUMN=date") }
    }

    private func checkFormat(_ kind: ImportFormat, hasColumnTypes: Bool) throws {
        if kind != .xlsx && sheet != nil { throw ValidationError("--sheet is for xlsx") }
        if kind == .xlsx && (encoding != nil || delimiter != nil || decimal != nil || inferTypes) {
            throw ValidationError("--encoding, --delimiter, --decimal and --infer-types are not for xlsx, whose cells have types")
        }
        let format = kind.base
        if !format.isText && encoding != nil { throw ValidationError("--encoding is for text formats, not \(kind.rawValue)") }
        if (literalNames || rawCells) && !format.isDelimited {
            throw ValidationError("--literal-names and --raw-cells are for csv and tsv")
        }
        let isForRows =
            fields != nil || headerRow != nil || skipRows != nil || hasColumnTypes || inferTypes || skipEmpty || delimiter != nil
            || decimal != nil || dateOrder != nil
        if isForRows && !format.isDelimited {
            throw ValidationError(
                "--fields, --header-row, --skip-rows, --types, --infer-types, --decimal, --date-order, --skip-empty and --delimiter "
                    + "are for csv and tsv")
        }
    }

    private static func encoding(_ name: String) throws -> TextEncoding {
        guard let encoding = TextEncoding(name: name) else {
            throw ValidationError(
                "--encoding: '\(name)' is not supported; convert the file first: iconv -f \(name) -t UTF-8 FILE")
        }
        return encoding
    }

    static func delimiterByte(_ text: String, _ format: TransferFormat) throws -> UInt8 {
        guard format.isDelimited else { throw ValidationError("--delimiter is for csv and tsv") }
        if text == "\\t" { return UInt8(ascii: "\t") }
        guard text.utf8.count == 1, let byte = text.utf8.first, byte != 0x22, byte != 0x0A, byte != 0x0D else {
            throw ValidationError("--delimiter is one ASCII character, no quote and no line break")
        }
        return byte
    }

    private func columnTypes() throws -> [String: ColumnType] {
        var result: [String: ColumnType] = [:]
        for part in types.flatMap({ $0.split(separator: ",") }) {
            guard let equals = part.lastIndex(of: "="),
                let type = ColumnType(rawValue: String(part[part.index(after: equals)...]))
            else {
                throw ValidationError(
                    "--types: '\(part)' is not COLUMN=TYPE with a type of \(ColumnType.allCases.map(\.rawValue))")
            }
            guard result.updateValue(type, forKey: String(part[..<equals])) == nil else {
                throw ValidationError("--types names '\(part[..<equals])' twice")
            }
        }
        return result
    }
}

extension DecimalMark: ExpressibleByArgument {}
extension DateOrder: ExpressibleByArgument {}
