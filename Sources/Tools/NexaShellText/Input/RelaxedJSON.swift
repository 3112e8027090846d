import NexaWire

/// Parses JSON in the form in which users type it: a superset of RFC 8259 with unquoted keys, single quotes, trailing commas,
/// comments, hexadecimal numbers, NaN and Infinity, and with extended JSON as `nexadb import` reads it
/// (`MongoTypes`), constructors such as `ISODate()`, and regular expressions.
///
/// The scanner works on UTF-8 bytes and keeps its position, so that the shell's command parser can use it in the middle of a
/// line. Integers stay integers (up to 2^64 - 1); numbers with a point or exponent become doubles. The depth of nesting is
/// limited.
package struct RelaxedJSON {
    package let bytes: [UInt8]
    package var position: Int
    /// The keys of the maps around the value that is being parsed, for errors.
    private var path: [String] = []
    private static let nestingMax = 100

    package init(_ text: String, position: Int = 0) {
        bytes = Array(text.utf8)
        self.position = position
    }

    /// Parses `text`, which has to be exactly one value.
    package static func parse(_ text: String) throws(TextProblem) -> MessagePackValue {
        var scanner = RelaxedJSON(text)
        let value = try scanner.value()
        scanner.skipSpace()
        guard scanner.isAtEnd else { throw scanner.problem("expected nothing more after the value") }
        return value
    }

    // MARK: Scanning

    package var isAtEnd: Bool { position >= bytes.count }
    package var next: UInt8? { position < bytes.count ? bytes[position] : nil }

    package func problem(_ message: String, at offset: Int? = nil) -> TextProblem {
        let offset = offset ?? position
        let mark = typographicQuote(at: offset)
        return TextProblem(
            message: mark.map { "\($0) is a typographic quote: strings take \" or '" } ?? message, offset: offset)
    }

    /// Skips white space and comments (`//` and `#` to the end of the line).
    package mutating func skipSpace() {
        while let byte = next {
            if byte == 32 || (9...13).contains(byte) {
                position += 1
            } else if case let length = pastedSpaceLength(at: position), length > 0 {
                position += length
            } else if isAtComment {
                while let byte = next, byte != 10 { position += 1 }
            } else {
                return
            }
        }
    }

    package var isAtComment: Bool { next == UInt8(ascii: "#") || (next == UInt8(ascii: "/") && peek(1) == UInt8(ascii: "/")) }

    func peek(_ distance: Int) -> UInt8? { position + distance < bytes.count ? bytes[position + distance] : nil }

    /// Skips white space, and `character` if it follows.
    package mutating func take(_ character: Unicode.Scalar) -> Bool {
        skipSpace()
        guard next == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    package mutating func expect(_ character: Unicode.Scalar, _ what: String) throws(TextProblem) {
        guard take(character) else { throw problem("expected '\(character)' \(what)") }
    }

    /// Reads a name of letters, digits, `_`, `$` and non-ASCII characters; nil if there is none here.
    package mutating func name() -> String? {
        skipSpace()
        let start = position
        while isInName { position += 1 }
        return position > start ? String(decoding: bytes[start..<position], as: UTF8.self) : nil
    }

    /// Whether the next byte belongs to a name, or to a number.
    private var isInName: Bool {
        guard let byte = next, Self.isNameByte(byte) else { return false }
        return byte < 0x80 || (pastedSpaceLength(at: position) == 0 && typographicQuote(at: position) == nil)
    }

    private static func isNameByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
            UInt8(ascii: "_"), UInt8(ascii: "$"), 0x80...:
            true
        default: false
        }
    }

    // MARK: Values

    /// Parses the next value.
    package mutating func value() throws(TextProblem) -> MessagePackValue { try value(depth: 0) }

    mutating func value(depth: Int) throws(TextProblem) -> MessagePackValue {
        skipSpace()
        guard depth <= Self.nestingMax else { throw problem("nested deeper than \(Self.nestingMax)") }
        guard let byte = next else { throw problem("expected a value, found the end") }
        switch byte {
        case UInt8(ascii: "{"): return try map(depth)
        case UInt8(ascii: "["): return try array(depth)
        case UInt8(ascii: "\""), UInt8(ascii: "'"): return .string(try quoted())
        case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "+"), UInt8(ascii: "."): return try number()
        case UInt8(ascii: "/"): return try regularExpression()
        default: return try word(depth)
        }
    }

    private mutating func word(_ depth: Int) throws(TextProblem) -> MessagePackValue {
        let start = position
        switch name() {
        case "true": return true
        case "false": return false
        case "null": return nil
        case "undefined":
            // As null, it would match every document that lacks the field.
            let subject: String = path.isEmpty ? "the value" : "'\(path.joined(separator: "."))'"
            throw problem("\(subject) is undefined: write a value, or null", at: start)
        case "NaN": return .double(.nan)
        case "Infinity": return .double(.infinity)
        case "new":
            guard let type = name(), Self.constructors.contains(type) else {
                throw problem("expected one of \(Self.constructors.joined(separator: ", ")) after new", at: start)
            }
            return try construct(type, at: start, depth: depth)
        case let type? where Self.constructors.contains(type): return try construct(type, at: start, depth: depth)
        case let word?: throw problem("expected a value; a string needs quotes: \"\(word)\"", at: start)
        case nil: throw problem("expected a value")
        }
    }

    private mutating func array(_ depth: Int) throws(TextProblem) -> MessagePackValue {
        try expect("[", "to begin an array")
        var elements: [MessagePackValue] = []
        while !take("]") {
            elements.append(try value(depth: depth + 1))
            if take("]") { break }
            try expect(",", "or ']' in an array")
        }
        return .array(elements)
    }

    private mutating func map(_ depth: Int) throws(TextProblem) -> MessagePackValue {
        let start = position
        try expect("{", "to begin a document")
        var entries: [MessagePackValue.Entry] = []
        var keys: Set<String> = []
        skipSpace()
        // As in JSON, a first key that begins with `\u0024` names no type.
        let isPlain = peek(1) == UInt8(ascii: "\\")
        while !take("}") {
            skipSpace()
            let keyStart = position
            let key = try key()
            guard keys.insert(key).inserted else {
                throw problem("duplicate key \(JSONText.write(.string(key)))", at: keyStart)
            }
            try expect(":", "after the key \(JSONText.write(.string(key)))")
            path.append(key)
            defer { path.removeLast() }
            entries.append(.init(key, try value(depth: depth + 1)))
            if take("}") { break }
            try expect(",", "or '}' in a document")
        }
        return isPlain ? .map(entries) : try extended(entries, at: start) ?? .map(entries)
    }

    private mutating func key() throws(TextProblem) -> String {
        if next == UInt8(ascii: "\"") || next == UInt8(ascii: "'") { return try quoted() }
        guard var key = name() else { throw problem("expected a key or '}'") }
        // A dotted path needs no quotes.
        while next == UInt8(ascii: "."), let byte = peek(1), Self.isNameByte(byte) {
            position += 1
            key += "." + (name() ?? "")
        }
        return key
    }

    /// The value that a map of extended JSON stands for; nil for other maps.
    private func extended(_ entries: [MessagePackValue.Entry], at start: Int) throws(TextProblem) -> MessagePackValue? {
        guard let key = entries.first?.key.stringValue, Array(key.utf8).withUnsafeBytes(MongoTypes.isTypeName) else {
            return .none
        }
        let map: [UInt8] = MessagePackValue.map(entries).encoded()
        do throws(MongoTypes.Fault) {
            return try map.span.withUnsafeBytes { bytes throws(MongoTypes.Fault) in try MongoTypes.value(of: bytes) }
        } catch {
            throw problem(error.reason, at: start)
        }
    }

    private mutating func number() throws(TextProblem) -> MessagePackValue {
        let start = position
        while let byte = next,
            isInName || byte == UInt8(ascii: ".")
                || ((byte == UInt8(ascii: "-") || byte == UInt8(ascii: "+")) && (position == start || isExponentBefore))
        { position += 1 }
        var text = String(decoding: bytes[start..<position], as: UTF8.self)
        if text.hasPrefix("+") { text.removeFirst() }
        if text == "Infinity" { return .double(.infinity) }
        if text == "-Infinity" { return .double(-.infinity) }
        if text.hasPrefix("0x") {
            guard let number = UInt64(text.dropFirst(2), radix: 16) else {
                throw problem("'\(text)' is not a 64-bit integer", at: start)
            }
            return Self.integer(number)
        }
        if let number = Int64(text) { return .int(number) }
        if let number = UInt64(text) { return Self.integer(number) }
        if let number = Double(text), number.isFinite {
            let isWhole = text.utf8.allSatisfy { $0 == UInt8(ascii: "-") || (0x30...0x39).contains($0) }
            guard !isWhole || JSONParser.double(ofWhole: text) != nil else {
                throw problem("'\(text)' is not a 64-bit integer", at: start)
            }
            return .double(number)
        }
        throw problem("'\(text)' is not a number", at: start)
    }

    private var isExponentBefore: Bool { bytes[position - 1] | 0x20 == UInt8(ascii: "e") }

    private static func integer(_ number: UInt64) -> MessagePackValue { Int64(exactly: number).map { .int($0) } ?? .uint(number) }
}
