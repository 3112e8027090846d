import Glibc
import NexaWire

/// The values that MongoDB's shell writes as calls, such as `ObjectId("...")`, and `/pattern/i`.
extension RelaxedJSON {
    static let constructors = [
        "BinData", "Date", "Decimal128", "Double", "ISODate", "Int32", "Long", "NumberDecimal", "NumberInt", "NumberLong",
        "ObjectId", "RegExp", "UUID",
    ]

    /// Parses the arguments that follow the name of a constructor, which begins at `start`.
    mutating func construct(_ name: String, at start: Int, depth: Int) throws(TextProblem) -> MessagePackValue {
        try expect("(", "after \(name)")
        var arguments: [MessagePackValue] = []
        while !take(")") {
            arguments.append(try value(depth: depth + 1))
            if take(")") { break }
            try expect(",", "or ')' in the arguments")
        }
        let (value, expected) = Self.construct(name, arguments)
        guard let value, arguments.count <= (name == "RegExp" || name == "BinData" ? 2 : 1) else {
            throw problem("\(name) takes \(expected)", at: start)
        }
        return value
    }

    /// The value, unless the arguments are wrong, and what they have to be.
    private static func construct(_ name: String, _ arguments: [MessagePackValue]) -> (MessagePackValue?, String) {
        let text: String? = arguments.first?.stringValue
        let integer: Int64? = arguments.first?.intValue
        switch name {
        case "Date", "ISODate":
            let milliseconds: Int64? = arguments.isEmpty ? now : integer
            let time: Timestamp? = text.flatMap { Timestamp(text: $0) } ?? milliseconds.map(Timestamp.init(unixMilliseconds:))
            return (time.map { .ext(-1, $0.body) }, "an ISO 8601 string, milliseconds since 1970, or nothing for now")
        case "ObjectId":
            let id: TypedValue? = arguments.isEmpty ? newObjectID() : text.flatMap(TypedValue.init(objectID:))
            return (id?.value, "a string of 24 hexadecimal digits, or nothing for a new one")
        case "UUID":
            let id: TypedValue? = arguments.isEmpty ? newUUID() : text.flatMap(TypedValue.init(uuid:))
            return (id?.value, "a string of 32 hexadecimal digits, or nothing for a new one")
        case "Int32", "NumberInt":
            let number: Int32? = integer.flatMap { Int32(exactly: $0) } ?? text.flatMap { Int32($0) }
            return (number.map { .int(Int64($0)) }, "an integer of 32 bits")
        case "Long", "NumberLong": return ((integer ?? text.flatMap { Int64($0) }).map { .int($0) }, "an integer of 64 bits")
        case "Double": return (arguments.first?.doubleValue.map { .double($0) }, "a number")
        case "BinData":
            let bytes: [UInt8]? = arguments.dropFirst().first?.stringValue.flatMap { Base64.decode($0) }
            let subtype: UInt8? = integer.flatMap { UInt8(exactly: $0) }
            let value: MessagePackValue? = subtype.flatMap { subtype in bytes.map { MongoTypes.binary($0, subtype: subtype) } }
            return (value, "a subtype from 0 to 255, and a base64 string")
        case "RegExp":
            let options: String? = arguments.count > 1 ? arguments[1].stringValue : ""
            return (text.flatMap { text in options.flatMap { TypedValue(pattern: text, options: $0) } }?.value, "two strings")
        default:
            let number: Decimal128? = (text ?? integer.map { String($0) }).flatMap { Decimal128(text: $0) }
            return (number.map { TypedValue.decimal($0).value }, "a number of at most 34 digits in quotes, such as \"9.99\"")
        }
    }

    /// Parses `/pattern/options`. The pattern ends at the first slash that is neither escaped nor in
    /// brackets, on the same line.
    mutating func regularExpression() throws(TextProblem) -> MessagePackValue {
        let start = position
        var isInBrackets = false
        position += 1
        while let byte = next, byte != 10, byte != UInt8(ascii: "/") || isInBrackets {
            if byte == UInt8(ascii: "[") || byte == UInt8(ascii: "]") { isInBrackets = byte == UInt8(ascii: "[") }
            position += byte == UInt8(ascii: "\\") ? 2 : 1
        }
        // JavaScript has no pattern that begins with a star: this is a comment of a kind that the shell lacks.
        guard next == UInt8(ascii: "/"), bytes[start + 1] != UInt8(ascii: "*") else {
            position = start
            throw problem("expected a value; a regular expression is written as /pattern/")
        }
        let pattern = String(decoding: bytes[(start + 1)..<position], as: UTF8.self)
        let options = bytes[(position + 1)...].prefix { (UInt8(ascii: "a")...UInt8(ascii: "z")).contains($0) }
        position = options.endIndex
        return TypedValue.regex(pattern: pattern, options: String(decoding: options.sorted(), as: UTF8.self)).value
    }

    /// Skips a regular expression, whose brackets, quotes and `#` mean nothing outside it. A slash
    /// begins one only where a value may stand; elsewhere it is part of a path, as in `.read a/b`.
    package mutating func skipRegularExpression() -> Bool {
        guard next == UInt8(ascii: "/") else { return false }
        let before: UInt8? = bytes[..<position].last { $0 > 32 }
        return (before.map { ":,([".utf8.contains($0) } ?? true) && (try? regularExpression()) != nil
    }

    /// Milliseconds since 1970.
    private static var now: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return Int64(time.tv_sec) * 1000 + Int64(time.tv_nsec) / 1_000_000
    }

    private static func random(_ count: Int) -> [UInt8] { (0..<count).map { _ in UInt8.random(in: .min ... .max) } }

    private static func newObjectID() -> TypedValue {
        .objectID(ObjectIDSequence.next(at: UInt32(truncatingIfNeeded: now / 1000)))
    }

    /// Version 4 of RFC 9562.
    private static func newUUID() -> TypedValue {
        var bytes = random(16)
        (bytes[6], bytes[8]) = (bytes[6] & 0x0F | 0x40, bytes[8] & 0x3F | 0x80)
        return .uuid(bytes)
    }
}
