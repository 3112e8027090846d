import NexaBlockingClient
import NexaWire

/// The source of the records, and how to read them.
package struct InputPlan: Sendable {
    /// A file, or "-" for standard input.
    package var path: String
    package let kind: ImportFormat
    package var format: TransferFormat { kind.base }
    /// The name or number of a workbook's sheet; nil: the first visible one.
    package var sheet: String?
    /// The encoding of the text; nil: that of its byte order mark, or else UTF-8.
    package var encoding: TextEncoding?
    /// The delimiter between the fields of a delimited file.
    package var delimiter: UInt8
    /// Whether to detect the delimiter, because the user has not given it.
    package var findsDelimiter: Bool
    /// Whether to refuse a file whose rows have only one field, because its name says only that it is text.
    package var mustHaveColumns = false
    /// Whether the table is in a fenced Markdown block, whose last line is not a row.
    var isFenced = false
    /// Whether to ignore spaces before a field.
    package var skipsSpaces = false
    /// The names of the columns, if they differ from the content of the header row.
    var foundNames = ""
    /// The number of fields in the header row, and the options that give a name to each.
    var naming: (fieldCount: Int, options: String) = (0, "")
    /// Names of the columns of a delimited file without a header row, or replacements for those in it.
    package var columns: [String] = []
    /// The line with the names of the columns; nil: the first row, unless `columns` is given.
    package var headerLine: UInt64?
    /// Lines of a delimited file that are not data. Other rows that look so are refused, with advice, unless the list is empty.
    package var leftOut: LineNumbers?
    package var types: [String: ColumnType] = [:]
    /// The type of columns that are not in `types`.
    package var defaultType = ColumnType.string
    /// The form of numbers and dates.
    package var forms = ValueForms()
    /// JSON: the path to the documents, within a file that is one map or within each record. Empty: each map is a document,
    /// even if the file looks different. Nil: not given.
    package var records: [String]?
    /// The part of `records` that has to be followed within each record.
    var documentPath: [String] = []
    /// Whether to leave out empty fields of a delimited file.
    package var skipsEmpty = false
    /// Whether an id that is an integer, a UUID or an ObjectId is stored as its text.
    package var hasTextIDs: Bool = false
    package var cells = CellOptions()
    /// A file of vectors: the field for them, and the ids of the documents; nil: the numbers of the rows.
    package var vectorField = "vector"
    package var ids: RowIDs?
    /// What the file's beginning says about its vectors.
    package internal(set) var vectorRows: VectorRows?

    package init(path: String, format: ImportFormat) {
        self.path = path
        kind = format
        delimiter = format.base.delimiter
        findsDelimiter = format != .xlsx
    }

    /// Whether rows are data even if they look like units or totals.
    var takesAllRows: Bool { leftOut?.isEmpty ?? false }

    /// The form of the rows of a delimited file.
    var rowShape: RecordCutter.Shape { .delimited(by: delimiter, skipsSpaces: skipsSpaces) }

    func type(of column: String) -> ColumnType { types[column] ?? defaultType }
}

/// How documents are written.
package enum ImportMode: String, CaseIterable, Sendable {
    /// Creates documents; one whose id exists is rejected.
    case insert
    /// Creates documents, or replaces single fields of the existing ones.
    case upsert
    /// Creates documents, or replaces the existing ones as a whole.
    case replace

    /// The limit for the nesting of a document: that of a payload, minus the levels that the request adds.
    var documentDepthMax: Int { nestingDepthMax - (self == .insert ? 2 : 3) }
}

package struct ImportPlan: Sendable {
    package enum OnError: String, CaseIterable, Sendable { case stop, `continue` }

    package var input: InputPlan
    package var database = "default"
    package var collection: String
    package var mode = ImportMode.insert
    /// The field whose value becomes the document's `_id`.
    package var idField: String?
    /// Whether an id never stands for the same id in another type (`IDMatching`).
    package var hasExactIDs = false
    package var durability: String?
    package var writeConcern: WriteConcern?
    package var limits = BatchLimits()
    package var connections = 4
    package var onError = OnError.stop
    /// The file for rejected records.
    package var rejectsPath: String?
    /// The file for the position; nil: none, and the import cannot be resumed.
    package var statePath: String?
    /// Whether to ignore the position of an earlier run.
    package var startsAgain = false
    /// Whether to resume although the collection lacks documents of the earlier run.
    package var forcesResume: Bool = false
    /// Whether the documents take the place of the collection: see `Replacement`.
    package var dropsCollection = false
    /// How long to try again while a node is unavailable or too busy.
    package var retrySeconds: Double = 60

    package enum WriteConcern: Sendable, Equatable {
        case nodes(Int)
        case majority

        /// The field `w` of a request.
        var value: MessagePackValue { if case .nodes(let count) = self { .int(Int64(count)) } else { "majority" } }
    }

    package init(input: InputPlan, collection: String) {
        self.input = input
        self.collection = collection
    }

    /// The fields of each request about the import's channels.
    var writeFields: [MessagePackValue.Entry] {
        var fields: [MessagePackValue.Entry] = [.init("database", .string(database)), .init("collection", .string(collection))]
        if let durability { fields.append(.init("durability", .string(durability))) }
        if let writeConcern { fields.append(.init("w", writeConcern.value)) }
        return fields
    }

    /// Settings that may be added when an import is resumed. Without them, values that need them are refused, so no earlier
    /// record was read differently.
    static let settingsThatMayCome: Set<String> = ["--date-order"]
    /// May change for lines that were not read yet.
    static let skippedRows = "--skip-rows"

    /// The settings that must be the same when an import is resumed, because they determine the content of the batches.
    var fixedSettings: [(name: String, value: String)] {
        [
            ("--database", database), ("the collection", collection), ("--format", input.kind.rawValue),
            ("--sheet", input.sheet ?? ""),
            ("--mode", mode.rawValue), ("--id-field", idField ?? ""), ("--fields", input.columns.joined(separator: ",")),
            ("--delimiter", String(input.delimiter)),
            ("--types", input.types.map { "\($0.key)=\($0.value.rawValue)" }.sorted().joined(separator: ",")),
            ("--infer-types", input.defaultType.rawValue), ("--skip-empty", String(input.skipsEmpty)),
            ("--encoding", (input.encoding ?? .utf8) == .utf8 ? "" : input.encoding?.name ?? ""),
            ("--header-row", input.headerLine.map { "\($0)" } ?? ""), ("the header row", input.foundNames),
            ("--decimal", input.forms.decimalMark == .comma ? "," : ""),
            ("--date-order", input.forms.dateOrder?.rawValue ?? ""),
            (Self.skippedRows, input.leftOut?.text ?? ""),
            ("--literal-names", input.cells.hasPaths ? "false" : ""), ("--raw-cells", input.cells.hasRawCells ? "true" : ""),
            ("--batch-size", String(limits.records)), ("--batch-bytes", String(limits.bytes)),
            ("--field", input.vectorField == "vector" ? "" : input.vectorField), ("--ids", input.ids?.hash ?? ""),
            ("--types _id=string", String(input.hasTextIDs)), ("--exact-ids", hasExactIDs ? "true" : ""),
            ("--drop-collection", dropsCollection ? "true" : ""),
            ("--records", input.records.map { $0.isEmpty ? "." : $0.joined(separator: ".") } ?? ""),
        ]
    }
}
