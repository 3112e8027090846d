// MessagePack as JSON text: the HTTP gateway, the shell, logs, exports. A value of a type that JSON lacks is written as a map of
// one key, which `JSONParser` reads back:
//
//     bin               {"$binary": "base64"}
//     timestamp         {"$date": "2026-11-22T14:22:46.595872Z"}
//     `TypedValue`      {"$oid": "..."} and the other forms of MongoDB's Extended JSON
//     subtyped binary   {"$binary": {"base64": "...", "subType": "03"}}
//     other ext         {"$ext": {"type": 13, "data": "base64"}}
//     NaN, infinities   {"$double": "NaN" | "Infinity" | "-Infinity"}
//
// `Style.forms` chooses other forms for some of them.
//
// Integers are exact to 64 bits; floats take the shortest text that reads back as the same value, always with a point or
// exponent.

/// Renders MessagePack as JSON.
package enum JSONText {
    /// How the types that JSON lacks are written.
    package enum Forms: Sendable {
        /// As above.
        case named
        /// All types as `mongoexport` writes them: relaxed Extended JSON, version 2.
        case mongoDB
        /// A `TypedValue` or a timestamp is a call such as `ObjectId("...")`, which is not JSON, but
        /// which the shell reads back.
        case constructors
    }

    package struct Style: Sendable {
        package var forms: Forms
        /// Spaces per level; nil: all on one line.
        package var indent: Int?
        /// What is read back equals what was written: a float32 is written as the double that equals it (0.10000000149011612, not
        /// 0.1), and a timestamp of a year that has more than four digits as an ext. When false, the text is made for people to
        /// read.
        package var isExact: Bool
        /// No blanks between the parts of a line.
        package var isCompact: Bool
        /// Integers that a double does not hold exactly (beyond 2^53) as strings: for readers whose only number is a double.
        package var writesLargeIntegersAsStrings: Bool
        /// A map whose first key is the name of a type (`MongoTypes`), such as `{"$date": ...}`, gets that key with `\u0024` in
        /// place of the dollar: the same key for every reader of JSON, and no type for `JSONParser`.
        package var marksPlainMaps: Bool

        package init(
            indent: Int? = nil, isExact: Bool = false, isCompact: Bool = false, writesLargeIntegersAsStrings: Bool = false,
            marksPlainMaps: Bool = false
        ) {
            forms = .named
            self.indent = indent
            self.isExact = isExact
            self.isCompact = isCompact
            self.writesLargeIntegersAsStrings = writesLargeIntegersAsStrings
            self.marksPlainMaps = marksPlainMaps
        }

        /// For programs: exact, without blanks.
        package static let compact = Style(isExact: true, isCompact: true, marksPlainMaps: true)

        /// For values that may be pasted into a statement or a request.
        package static func exact(_ forms: Forms) -> Style {
            var style = file
            style.forms = forms
            return style
        }

        /// For files: what an import makes of it equals what was written.
        package static let file = Style(isExact: true, marksPlainMaps: true)
    }

    /// Appends the JSON text, in UTF-8, of the one value in `value`; on failure `output` is as before.
    package static func write(
        _ value: UnsafeRawBufferPointer, into output: OutputBytes, style: Style = Style()
    ) throws(MessagePackError) {
        let start = output.byteCount
        var reader = MessagePackReader(value)
        do throws(MessagePackError) {
            try Writer(output: output, style: style).write(&reader, depth: 0)
            guard reader.isAtEnd else { throw MessagePackError(.wrongType, at: reader.position) }
        } catch {
            output.truncate(to: start)
            throw error
        }
    }

    /// Appends an object of the next `count` entries of `reader`, which has read the map's header. On failure `output` holds a
    /// part of it.
    package static func writeEntries(
        _ count: Int, of reader: inout MessagePackReader, into output: OutputBytes, style: Style
    ) throws(MessagePackError) {
        try Writer(output: output, style: style).writeEntries(count, of: &reader, depth: 0)
    }

    /// Appends `text` in quotes, escaped.
    package static func writeString(_ text: UnsafeRawBufferPointer, into output: OutputBytes) {
        Writer(output: output, style: .compact).writeString(text)
    }

    /// The JSON text, in UTF-8, of the one value in `value`. `indent` spaces per level, or on one line when nil.
    package static func write(_ value: UnsafeRawBufferPointer, indent: Int? = nil) throws(MessagePackError) -> [UInt8] {
        let output = OutputBytes(capacity: value.count * 2)
        try write(value, into: output, style: Style(indent: indent))
        return output.withUnsafeBytes { [UInt8]($0) }
    }

    /// The JSON text of `value`.
    package static func write(_ value: MessagePackValue, indent: Int? = nil) -> String {
        write(value, style: Style(indent: indent))
    }

    package static func write(_ value: MessagePackValue, style: Style) -> String {
        let output = OutputBytes()
        value.encoded().withUnsafeBytes { try? write($0, into: output, style: style) }
        return output.withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
    }
}

private struct Writer {
    let output: OutputBytes
    let style: JSONText.Style

    @inline(__always)
    func write(_ reader: inout MessagePackReader, depth: Int) throws(MessagePackError) {
        guard depth <= nestingDepthMax else { throw MessagePackError(.tooDeep, at: reader.position) }
        if let text = reader.readFixStringIfPresent() { writeString(text) } else { try writeAny(&reader, depth: depth) }
    }

    private func writeAny(_ reader: inout MessagePackReader, depth: Int) throws(MessagePackError) {
        switch reader.nextKind {
        case nil: throw MessagePackError(.truncated, at: reader.position)
        case .reserved: throw MessagePackError(.reservedByte, at: reader.position)
        case .null:
            try reader.readNil()
            append("null")
        case .bool: append(try reader.readBool() ? "true" : "false")
        case .int:
            if reader.bytes[reader.position] == 0xCF {
                writeInteger(try reader.readUInt64(), isNegative: false)
            } else {
                let number = try reader.readInt64()
                writeInteger(number.magnitude, isNegative: number < 0)
            }
        case .float:
            if reader.bytes[reader.position] == 0xCA {
                let number = try reader.readFloat()
                writeFloat(Double(number), text: style.isExact ? Double(number).description : number.description)
            } else {
                let number = try reader.readDouble()
                writeFloat(number, text: number.description)
            }
        case .string: writeString(try reader.readStringBytes())
        case .binary where style.forms == .mongoDB: try writeBinary(try reader.readBinBytes(), subtype: "00")
        case .binary:
            openSingle("$binary")
            append("\"")
            Base64.encode(try reader.readBinBytes(), into: output)
            append("\"}")
        case .ext: try writeExt(&reader)
        case .array: try writeArray(&reader, depth: depth)
        case .map: try writeEntries(try reader.readMapHeader(), of: &reader, depth: depth)
        }
    }

    private func writeArray(_ reader: inout MessagePackReader, depth: Int) throws(MessagePackError) {
        let count = try reader.readArrayHeader()
        output.appendU8(UInt8(ascii: "["))
        for index in 0..<count {
            separate(index, depth: depth)
            try write(&reader, depth: depth + 1)
        }
        if count > 0 { newLine(depth: depth) }
        output.appendU8(UInt8(ascii: "]"))
    }

    func writeEntries(_ count: Int, of reader: inout MessagePackReader, depth: Int) throws(MessagePackError) {
        output.appendU8(UInt8(ascii: "{"))
        for index in 0..<count {
            separate(index, depth: depth)
            if index > 0 || !style.marksPlainMaps || !writeMarkedKey(&reader, entryCount: count) {
                if let key = reader.readFixStringIfPresent() { writeString(key) } else { try writeKey(&reader) }
            }
            writeColon()
            try write(&reader, depth: depth + 1)
        }
        if count > 0 { newLine(depth: depth) }
        output.appendU8(UInt8(ascii: "}"))
    }

    @inline(__always)
    private func separate(_ index: Int, depth: Int) {
        if index > 0 {
            output.appendU8(UInt8(ascii: ","))
            if style.indent == nil, !style.isCompact { output.appendU8(UInt8(ascii: " ")) }
        }
        newLine(depth: depth &+ 1)
    }

    @inline(__always)
    private func writeColon() {
        output.appendU8(UInt8(ascii: ":"))
        if !style.isCompact { output.appendU8(UInt8(ascii: " ")) }
    }

    /// The beginning of a map of one key.
    private func openSingle(_ key: StaticString) {
        append("{\"")
        append(key)
        append("\"")
        writeColon()
    }

    private func writeInteger(_ magnitude: UInt64, isNegative: Bool) {
        let isQuoted = magnitude > 1 << 53 && style.writesLargeIntegersAsStrings
        if isQuoted { output.appendU8(UInt8(ascii: "\"")) }
        if isNegative { output.appendU8(UInt8(ascii: "-")) }
        output.appendDecimal(magnitude)
        if isQuoted { output.appendU8(UInt8(ascii: "\"")) }
    }

    @inline(__always)
    private func newLine(depth: Int) {
        if let indent = style.indent { newLine(spaceCount: indent * depth) }
    }

    private func newLine(spaceCount: Int) {
        output.appendU8(UInt8(ascii: "\n"))
        for _ in 0..<spaceCount { output.appendU8(UInt8(ascii: " ")) }
    }

    /// Writes the key with `\u0024` in place of the dollar if it is the name of a type; false: it is not, and nothing was
    /// written.
    private func writeMarkedKey(_ reader: inout MessagePackReader, entryCount: Int) -> Bool {
        var behind = reader
        guard let key = behind.readFixStringIfPresent() ?? (try? behind.readStringBytes()), MongoTypes.isTypeName(key) else {
            return false
        }
        // Alone, this is the operator of filters.
        if entryCount == 1, key.elementsEqual("$type".utf8) { return false }
        append("\"\\u0024")
        output.append(UnsafeRawBufferPointer(rebasing: key.dropFirst()))
        append("\"")
        reader = behind
        return true
    }

    /// Keys that are not strings are never in a document, but tools show foreign data too: a scalar is written as its JSON text,
    /// a container as the base64 of its bytes. (As JSON within JSON its quotes would double with each level of nesting.)
    private func writeKey(_ reader: inout MessagePackReader) throws(MessagePackError) {
        switch reader.nextKind {
        case .string: writeString(try reader.readStringBytes())
        case .array, .map:
            append("\"")
            Base64.encode(try reader.readRawValue(), into: output)
            append("\"")
        default:
            let text = try JSONText.write(try reader.readRawValue())
            text.withUnsafeBytes { writeString($0) }
        }
    }

    private func writeExt(_ reader: inout MessagePackReader) throws(MessagePackError) {
        let (type, body) = try reader.readExt()
        if style.forms == .mongoDB, type == -1, let time = Timestamp(body), time.seconds < 0 || !time.hasPlainYear,
            time.nanoseconds % 1_000_000 == 0,
            let milliseconds = Int64(exactly: Int128(time.seconds) * 1000 + Int128(time.nanoseconds / 1_000_000))
        {
            try writeForm(["$date": ["$numberLong": .string(String(milliseconds))]])
        } else if let typed = TypedValue(type: type, body: body), !style.isExact || typed.textKeeps(body) {
            if style.forms == .mongoDB, case .uuid = typed { return try writeBinary(body, subtype: "04") }
            if style.forms == .constructors { return append(string: typed.constructor) }
            try writeForm(typed.extendedJSON)
        } else if type == ExtensionType.binary, let subtype = body.first,
            MongoTypes.binary(Array(body.dropFirst()), subtype: subtype) == .ext(type, Array(body))
        {
            let digits: String = (subtype < 16 ? "0" : "") + String(subtype, radix: 16)
            try writeBinary(UnsafeRawBufferPointer(rebasing: body.dropFirst()), subtype: digits)
        } else if type == -1, let timestamp = Timestamp(body), !style.isExact || timestamp.hasPlainYear {
            if style.forms == .constructors { return append(string: "ISODate(\"\(timestamp.text)\")") }
            openSingle("$date")
            append("\"")
            timestamp.writeText(into: output)
            append("\"}")
        } else {
            openSingle("$ext")
            openSingle("type")
            writeInteger(UInt64(type.magnitude), isNegative: type < 0)
            append(style.isCompact ? ",\"data\"" : ", \"data\"")
            writeColon()
            append("\"")
            Base64.encode(body, into: output)
            append("\"}}")
        }
    }

    private func writeBinary(_ bytes: UnsafeRawBufferPointer, subtype: String) throws(MessagePackError) {
        let text = String(decoding: Base64.encode(bytes), as: UTF8.self)
        try writeForm(["$binary": ["base64": .string(text), "subType": .string(subtype)]])
    }

    /// Writes the map that stands for a value: on one line, and without a mark.
    private func writeForm(_ map: MessagePackValue) throws(MessagePackError) {
        let bytes = OutputBytes(capacity: 64)
        map.encode(into: bytes)
        defer { withExtendedLifetime(bytes) {} }
        try JSONText.write(bytes.bytes, into: output, style: JSONText.Style(isCompact: style.isCompact))
    }

    private func writeFloat(_ number: Double, text: @autoclosure () -> String) {
        if number.isFinite {
            append(string: text())
        } else {
            openSingle(style.forms == .mongoDB ? "$numberDouble" : "$double")
            append(number.isNaN ? "\"NaN\"}" : number > 0 ? "\"Infinity\"}" : "\"-Infinity\"}")
        }
    }

    func writeString(_ bytes: UnsafeRawBufferPointer) {
        var isPlain: Bool = false
        output.append(atMost: bytes.count &+ 2) { start in
            isPlain = JSONBytes.copyIfPlain(bytes, to: start + 1)
            guard isPlain else { return start }
            start.storeBytes(of: UInt8(ascii: "\""), as: UInt8.self)
            start.storeBytes(of: UInt8(ascii: "\""), toByteOffset: bytes.count &+ 1, as: UInt8.self)
            return start + bytes.count + 2
        }
        if !isPlain { writeEscaped(bytes) }
    }

    @inline(never)
    private func writeEscaped(_ bytes: UnsafeRawBufferPointer) {
        output.appendU8(UInt8(ascii: "\""))
        var start = 0
        while true {
            let end = JSONBytes.firstSpecial(bytes, from: start, andDelete: true)
            if end > start { output.append(UnsafeRawBufferPointer(rebasing: bytes[start..<end])) }
            if end == bytes.count { break }
            writeEscape(bytes[end])
            start = end + 1
        }
        output.appendU8(UInt8(ascii: "\""))
    }

    private func writeEscape(_ byte: UInt8) {
        let hex: StaticString = "0123456789abcdef"
        output.appendU8(UInt8(ascii: "\\"))
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"): output.appendU8(byte)
        case 0x0A: output.appendU8(UInt8(ascii: "n"))
        case 0x0D: output.appendU8(UInt8(ascii: "r"))
        case 0x09: output.appendU8(UInt8(ascii: "t"))
        default:
            append("u00")
            output.appendU8(hex.utf8Start[Int(byte >> 4)])
            output.appendU8(hex.utf8Start[Int(byte & 15)])
        }
    }

    private func append(_ text: StaticString) {
        output.append(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
    }

    private func append(string text: String) {
        var text = text
        text.withUTF8 { output.append(UnsafeRawBufferPointer($0)) }
    }
}
