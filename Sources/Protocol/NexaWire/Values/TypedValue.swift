/// The MessagePack extension types that have a meaning, besides timestamps.
///
///     96  UUID                 16 bytes, in the order of its text
///     97  ObjectId             12 bytes
///     98  decimal              "d128", then the 16 bytes of `Decimal128`
///     99  regular expression   the pattern in UTF-8, 00, the letters of the options in order
///    100  binary               a BSON subtype in one byte, then the data. Opaque, but it may be an id
///
/// With any other body they are opaque, as all other extensions are. Only decimals have index keys
/// of their own: the marker keeps what an application stored as type 98 from becoming a number.
package enum ExtensionType {
    package static let uuid: Int8 = 96
    package static let objectID: Int8 = 97
    package static let decimal: Int8 = 98
    package static let regex: Int8 = 99
    package static let binary: Int8 = 100
}

/// A value of one of the types in `ExtensionType`, decoded. Not for the hot path: it allocates.
package enum TypedValue: Sendable {
    case uuid([UInt8])
    case objectID([UInt8])
    case decimal(Decimal128)
    case regex(pattern: String, options: String)

    package init?(type: Int8, body: UnsafeRawBufferPointer) {
        switch type {
        case ExtensionType.uuid where body.count == 16: self = .uuid(Array(body))
        case ExtensionType.objectID where body.count == 12: self = .objectID(Array(body))
        case ExtensionType.decimal:
            guard let number = Decimal128(body: body) else { return nil }
            self = .decimal(number)
        case ExtensionType.regex:
            guard let end = body.lastIndex(of: 0), let pattern = String(validating: body[..<end], as: UTF8.self),
                body[(end + 1)...].allSatisfy(Self.isOption)
            else { return nil }
            self = .regex(pattern: pattern, options: String(decoding: body[(end + 1)...], as: UTF8.self))
        default: return nil
        }
    }

    /// From a MessagePack value; nil if it has another type.
    package init?(_ value: UnsafeRawBufferPointer) {
        var reader = MessagePackReader(value)
        guard reader.nextKind == .ext, let (type, body) = try? reader.readExt() else { return nil }
        self.init(type: type, body: body)
    }

    /// From 32 hexadecimal digits, with or without hyphens.
    package init?(uuid text: String) {
        guard let bytes = Self.bytes(hexadecimal: text.utf8.filter { $0 != UInt8(ascii: "-") }, count: 16) else { return nil }
        self = .uuid(bytes)
    }

    /// From 24 hexadecimal digits.
    package init?(objectID text: String) {
        guard let bytes = Self.bytes(hexadecimal: Array(text.utf8), count: 12) else { return nil }
        self = .objectID(bytes)
    }

    /// Nil unless the options are lower-case letters.
    package init?(pattern: String, options: String) {
        guard options.utf8.allSatisfy(Self.isOption) else { return nil }
        self = .regex(pattern: pattern, options: String(options.sorted()))
    }

    package var value: MessagePackValue {
        switch self {
        case .uuid(let bytes): .ext(ExtensionType.uuid, bytes)
        case .objectID(let bytes): .ext(ExtensionType.objectID, bytes)
        case .decimal(let number): .ext(ExtensionType.decimal, number.body)
        case .regex(let pattern, let options): .ext(ExtensionType.regex, Array(pattern.utf8) + [0] + Array(options.utf8))
        }
    }

    /// The name that `$type` has for it. As in MongoDB, a UUID is binary data.
    package var typeName: StaticString {
        switch self {
        case .uuid: "binData"
        case .objectID: "objectId"
        case .decimal: "decimal"
        case .regex: "regex"
        }
    }

    /// The usual text of the value, without its type.
    package var text: String {
        switch self {
        case .uuid(let bytes): Self.hexadecimal(bytes, isGrouped: true)
        case .objectID(let bytes): Self.hexadecimal(bytes, isGrouped: false)
        case .decimal(let number): number.text
        case .regex(let pattern, let options): "/\(pattern)/\(options)"
        }
    }

    /// Whether its text is read back as `body`, which it was decoded from. That fails for a NaN with a
    /// payload, and for options that are not in order.
    func textKeeps(_ body: UnsafeRawBufferPointer) -> Bool {
        switch self {
        case .uuid, .objectID: true
        case .decimal(let number): Decimal128(text: number.text)?.body.elementsEqual(body) == true
        case .regex(_, let options): options.utf8.elementsEqual(options.utf8.sorted())
        }
    }

    /// The map that stands for it in MongoDB's Extended JSON.
    var extendedJSON: MessagePackValue {
        switch self {
        case .uuid: ["$uuid": .string(text)]
        case .objectID: ["$oid": .string(text)]
        case .decimal: ["$numberDecimal": .string(text)]
        case .regex(let pattern, let options):
            ["$regularExpression": ["pattern": .string(pattern), "options": .string(options)]]
        }
    }

    /// The expression of the shell that makes it.
    var constructor: String {
        switch self {
        case .uuid: "UUID(\"\(text)\")"
        case .objectID: "ObjectId(\"\(text)\")"
        case .decimal: "NumberDecimal(\"\(text)\")"
        case .regex(let pattern, let options): "RegExp(\(JSONText.write(.string(pattern))), \"\(options)\")"
        }
    }

    private static func isOption(_ byte: UInt8) -> Bool { (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte) }

    /// `isGrouped`: with the hyphens of a UUID.
    private static func hexadecimal(_ bytes: [UInt8], isGrouped: Bool) -> String {
        let digits: StaticString = "0123456789abcdef"
        return String(unsafeUninitializedCapacity: 2 * bytes.count + 4) { text in
            var count = 0
            for (index, byte) in bytes.enumerated() {
                if isGrouped, (4...10).contains(index), index % 2 == 0 {
                    text[count] = UInt8(ascii: "-")
                    count += 1
                }
                (text[count], text[count + 1]) = (digits.utf8Start[Int(byte >> 4)], digits.utf8Start[Int(byte & 15)])
                count += 2
            }
            return count
        }
    }

    private static func bytes(hexadecimal text: [UInt8], count: Int) -> [UInt8]? {
        func digit(_ byte: UInt8) -> UInt8? {
            byte &- 0x30 < 10 ? byte &- 0x30 : (byte | 0x20) &- 0x61 < 6 ? (byte | 0x20) &- 0x57 : nil
        }
        guard text.count == 2 * count else { return nil }
        var bytes = [UInt8](repeating: 0, count: count)
        for index in bytes.indices {
            guard let high = digit(text[2 * index]), let low = digit(text[2 * index + 1]) else { return nil }
            bytes[index] = high << 4 | low
        }
        return bytes
    }
}
