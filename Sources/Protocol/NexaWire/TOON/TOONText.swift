// MessagePack as TOON text (Token-Oriented Object Notation, specification 4.4): it takes fewer tokens of a language model than
// JSON.
//
//     name: Ada                    a map's fields, one a line; maps in maps are indented by two blanks
//     tags[2]: a,b                 a list of plain values
//     users[2]{id,name}:           a list of maps with the same keys: a table
//       1,Ada
//       2,"x: y"
//     homes[2:]{city}:             a map of such maps: a table whose rows have keys
//       ada: Oslo
//       bob: Rome
//     mixed[2]:                    any other list
//       - 1
//       - id: 2
//
// Values of types that JSON lacks are written as `JSONText` writes them, such as {"$binary": ...}. A whole double is written
// without a point and so comes back as an integer, a float32 as the double that equals it.

package enum TOONText {
    /// The text of `value`; nil when it has more than about `byteCountMax` bytes. (Blanks in front of deep lines may be most of
    /// it.)
    package static func write(_ value: MessagePackValue, byteCountMax: Int = .max) -> String? {
        var writer = Writer(byteCountMax: byteCountMax)
        do throws(TooLong) { try writer.document(value.isJSON ? value : value.asJSON) } catch { return nil }
        return String(decoding: writer.output.bytes, as: UTF8.self)
    }
}

private struct TooLong: Error {}

private struct Writer {
    let output = OutputBytes()
    let byteCountMax: Int
    /// The next line is the first of a list's element, whose hyphen stands at this depth.
    private var hyphenDepth: Int?

    init(byteCountMax: Int) { self.byteCountMax = byteCountMax }

    mutating func document(_ value: MessagePackValue) throws(TooLong) {
        switch value {
        case .map(let entries):
            if let table = keyedTable(entries) {
                try beginLine(0)
                try write(entries, table, 0)
            } else {
                try fields(entries, 0)
            }
        case .array(let elements):
            try beginLine(0)
            if elements.isEmpty { append("[]") } else { try list(elements, 0) }
        default:
            try beginLine(0)
            plain(value)
        }
    }

    // MARK: Lines

    private mutating func beginLine(_ depth: Int) throws(TooLong) {
        guard output.byteCount <= byteCountMax else { throw TooLong() }
        if output.byteCount > 0 { output.appendU8(UInt8(ascii: "\n")) }
        for _ in 0..<(hyphenDepth ?? depth) { append("  ") }
        if hyphenDepth != nil { append("- ") }
        hyphenDepth = nil
    }

    private mutating func fields(_ entries: [MessagePackValue.Entry], _ depth: Int) throws(TooLong) {
        for entry in entries {
            try beginLine(depth)
            key(entry.key)
            switch entry.value {
            case .map(let inner):
                if let table = keyedTable(inner) {
                    try write(inner, table, depth)
                } else {
                    append(":")
                    try fields(inner, depth + 1)
                }
            case .array(let elements):
                if elements.isEmpty { append(": []") } else { try list(elements, depth) }
            default:
                append(": ")
                plain(entry.value)
            }
        }
    }

    /// A list behind its key, if it has one. What is itself the element of a list is never a table.
    private mutating func list(_ elements: [MessagePackValue], _ depth: Int, isElement: Bool = false) throws(TooLong) {
        append("[\(elements.count)]")
        if elements.allSatisfy(\.isPlain) {
            append(": ")
            for (index, element) in elements.enumerated() {
                if index > 0 { append(",") }
                plain(element)
            }
        } else if !isElement, let table = TOONTable(elements) {
            columns(table.columns)
            append(":")
            for row in elements.indices {
                try beginLine(depth + 1)
                cells(table, row)
            }
        } else {
            append(":")
            for element in elements { try self.element(element, depth + 1) }
        }
    }

    private mutating func element(_ value: MessagePackValue, _ depth: Int) throws(TooLong) {
        if case .map(let entries) = value, !entries.isEmpty {
            hyphenDepth = depth
            return try fields(entries, depth + 1)
        }
        try beginLine(depth)
        switch value {
        case .map: append("-")
        case .array(let elements) where elements.isEmpty: append("- [0]:")
        case .array(let elements):
            append("- ")
            try list(elements, depth, isElement: true)
        default:
            append("- ")
            plain(value)
        }
    }

    // MARK: Tables

    /// Nil for a map of one entry, which is shorter without a table.
    private func keyedTable(_ entries: [MessagePackValue.Entry]) -> TOONTable? {
        entries.count > 1 ? TOONTable(entries.map(\.value)) : nil
    }

    private mutating func write(_ entries: [MessagePackValue.Entry], _ table: TOONTable, _ depth: Int) throws(TooLong) {
        append("[\(entries.count):]")
        columns(table.columns)
        append(":")
        for (row, entry) in entries.enumerated() {
            try beginLine(depth + 1)
            key(entry.key)
            append(": ")
            cells(table, row)
        }
    }

    private func columns(_ columns: [TOONTable.Column]) {
        append("{")
        for (index, column) in columns.enumerated() {
            if index > 0 { append(",") }
            key(.string(column.name))
            if !column.inner.isEmpty { self.columns(column.inner) }
        }
        append("}")
    }

    private func cells(_ table: TOONTable, _ row: Int) {
        for (index, column) in table.cells.enumerated() {
            if index > 0 { append(",") }
            plain(column[row])
        }
    }

    // MARK: Tokens

    private func key(_ key: MessagePackValue) { string(key.stringValue ?? "", isBare: TOONToken.isBareKey) }

    private func plain(_ value: MessagePackValue) {
        switch value {
        case .null: append("null")
        case .bool(let flag): append(flag ? "true" : "false")
        case .int(let number): append("\(number)")
        case .uint(let number): append("\(number)")
        case .float32(let number): append(TOONToken.text(of: Double(number)))
        case .double(let number): append(TOONToken.text(of: number))
        case .string(let text): string(text, isBare: TOONToken.isBareString)
        case .binary, .ext, .array, .map: preconditionFailure("not a plain value")
        }
    }

    private func string(_ text: String, isBare: (UnsafeRawBufferPointer) -> Bool) {
        var text = text
        text.withUTF8 {
            let bytes = UnsafeRawBufferPointer($0)
            // A reader would remove a byte order mark in front of a text.
            if isBare(bytes) && !(output.byteCount == 0 && bytes.starts(with: [0xEF, 0xBB, 0xBF])) {
                output.append(bytes)
            } else {
                JSONText.writeString(bytes, into: output)
            }
        }
    }

    private func append(_ text: String) {
        var text = text
        text.withUTF8 { output.append(UnsafeRawBufferPointer($0)) }
    }
}

extension MessagePackValue {
    /// Whether JSON has the types of all that it holds.
    fileprivate var isJSON: Bool {
        switch self {
        case .binary, .ext: false
        case .float32(let number): number.isFinite
        case .double(let number): number.isFinite
        case .array(let elements): elements.allSatisfy(\.isJSON)
        case .map(let entries): entries.allSatisfy { $0.key.stringValue != nil && $0.value.isJSON }
        default: true
        }
    }

    /// The same value, with maps in place of the types that JSON lacks.
    fileprivate var asJSON: MessagePackValue {
        switch self {
        case .binary(let bytes): ["$binary": .string(Self.base64(bytes))]
        case .ext(-1, let body):
            body.withUnsafeBytes { Timestamp($0) }.flatMap { $0.hasPlainYear ? ["$date": .string($0.text)] : nil }
                ?? Self.otherExt(-1, body)
        case .ext(let type, let body): Self.otherExt(type, body)
        case .float32(let number) where !number.isFinite: Self.double(number).asJSON
        case .double(let number) where !number.isFinite:
            ["$double": number.isNaN ? "NaN" : number > 0 ? "Infinity" : "-Infinity"]
        case .array(let elements): .array(elements.map(\.asJSON))
        case .map(let entries):
            .map(entries.map { Entry(key: .string($0.key.stringValue ?? JSONText.write($0.key)), value: $0.value.asJSON) })
        default: self
        }
    }

    private static func double(_ number: Float) -> MessagePackValue { .double(Double(number)) }

    private static func otherExt(_ type: Int8, _ body: [UInt8]) -> MessagePackValue {
        ["$ext": ["type": .int(Int64(type)), "data": .string(base64(body))]]
    }

    private static func base64(_ bytes: [UInt8]) -> String {
        String(decoding: bytes.withUnsafeBytes { Base64.encode($0) }, as: UTF8.self)
    }
}
