import NexaWire

/// Counts the values whose type an exported file does not show, and names the options that keep it.
/// Its size depends only on the number of columns.
struct ExportCensus {
    private enum Kind: Int, CaseIterable {
        case decimal, uuid, objectID, regex, float32
        case string, integer, double, boolean, date, binary
        /// NaN and the infinities, whose cells are not JSON.
        case nonFinite
        /// Maps, arrays and other extensions.
        case json

        var bit: UInt16 { 1 << rawValue }

        /// The type that reads its cells back.
        var columnType: ColumnType {
            switch self {
            case .decimal: .decimal
            case .uuid: .uuid
            case .objectID: .objectID
            case .regex: .regex
            case .float32, .double, .nonFinite: .double
            case .string: .string
            case .integer: .int
            case .boolean: .bool
            case .date: .date
            case .binary: .binary
            case .json: .json
            }
        }
    }

    private var float32Count: UInt64 = 0
    /// For each column, the bits of the kinds of its cells.
    private var columnKinds: [UInt16]
    private var emptyCellCount: UInt64 = 0

    init(columnCount: Int) { columnKinds = Array(repeating: 0, count: columnCount) }

    /// Counts the float32 values at any depth of a value that is written as JSON.
    mutating func add(json value: UnsafeRawBufferPointer) throws(MessagePackError) {
        var reader = MessagePackReader(value)
        while let next = reader.nextKind {
            switch next {
            case .map: _ = try reader.readMapHeader()
            case .array: _ = try reader.readArrayHeader()
            case .float: if try Self.kind(of: &reader) == .float32 { float32Count += 1 }
            default: try reader.skipValue()
            }
        }
    }

    /// `value`: nil for a missing field.
    mutating func add(cell value: UnsafeRawBufferPointer?, column: Int) throws(MessagePackError) {
        guard let value, MessagePackReader(value).nextKind != .null else {
            emptyCellCount += 1
            return
        }
        var reader = MessagePackReader(value)
        let kind = try Self.kind(of: &reader)
        columnKinds[column] |= kind.bit
        if kind == .float32 || kind == .json { try add(json: value) }
    }

    /// Consumes the value if it is a float or an extension.
    private static func kind(of reader: inout MessagePackReader) throws(MessagePackError) -> Kind {
        switch reader.nextKind {
        case .string: return .string
        case .int: return .integer
        case .bool: return .boolean
        case .binary: return .binary
        case .float:
            let isSingle = reader.bytes[reader.position] == 0xCA
            return try reader.readDouble().isFinite ? (isSingle ? .float32 : .double) : .nonFinite
        case .ext:
            let (type, body) = try reader.readExt()
            switch type {
            case -1 where Timestamp(body) != nil: return .date
            case ExtensionType.uuid where body.count == 16: return .uuid
            case ExtensionType.objectID where body.count == 12: return .objectID
            case ExtensionType.decimal where Decimal128(body: body) != nil: return .decimal
            case ExtensionType.regex where TypedValue(type: type, body: body) != nil: return .regex
            default: return .json
            }
        default: return .json
        }
    }

    // MARK: Messages

    func notes(_ plan: ExportPlan, columns: [String]) -> [String] {
        var notes = plan.format.isDelimited ? tableNotes(plan, columns) : []
        if float32Count > 0 {
            notes.append("wrote \(counted(float32Count, "float32 value")) as double; --format msgpack keeps the type")
        }
        return notes
    }

    private func tableNotes(_ plan: ExportPlan, _ columns: [String]) -> [String] {
        var (typed, lost): ([(name: String, type: ColumnType)], [String]) = ([], [])
        for (name, kinds) in zip(columns, columnKinds) where kinds & ~Kind.string.bit != 0 {
            // --types cannot name a column with a comma, and import renames one without a name.
            if let type = Self.columnType(kinds), !name.isEmpty, !name.contains(",") {
                typed.append((name, type))
            } else {
                lost.append("'\(printable(name, characterCountMax: 60))'")
            }
        }
        var notes: [String] = []
        if !typed.isEmpty {
            notes.append(
                "wrote \(counted(typed.count, "column")) as text without a type; import reads back with \(typesOption(typed))")
        }
        if !lost.isEmpty {
            notes.append(
                "warning: wrote \(counted(lost.count, "column")) as text whose types no --types restores: "
                    + "\(printable(lost.joined(separator: ", "), characterCountMax: 500)); JSON and MessagePack keep them")
        }
        if emptyCellCount > 0 {
            notes.append(
                "wrote \(counted(emptyCellCount, "empty cell")) for null and missing fields; import --skip-empty omits them")
        }
        if plan.fields.isEmpty, case let count = columns.count(where: { $0.contains(".") }), count > 0 {
            notes.append("wrote \(counted(count, "column")) with a dot in the field name; import reads back with --literal-names")
        }
        return notes
    }

    private static func columnType(_ bits: UInt16) -> ColumnType? {
        let types = Set(Kind.allCases.filter { bits & $0.bit != 0 }.map(\.columnType))
        if types.count == 1 { return types.first }
        return types.isSubset(of: [.int, .double, .bool, .json]) && bits & Kind.nonFinite.bit == 0 ? .json : nil
    }
}
