// The maps by which MongoDB's Extended JSON names a type: version 2 in both modes, and the older forms of mongoexport and the
// drivers. What stands for a value here becomes that value. A map that has other keys, or a value of another kind, is a map.
//
//     $oid                              text of 24 hexadecimal digits, lower case
//     $uuid, $binary of subtype 4       text with hyphens, lower case
//     $binary                           bin; the subtype is not kept
//     $date                             timestamp
//     $numberInt, $numberLong           integer
//     $numberDouble, $numberDecimal     double, if the decimal's digits are those of one
//     $symbol                           text
//     $undefined                        nil
//
// With `JSONExtensions.keptTypes`, $oid, $uuid, $binary of subtype 4, $numberDecimal and $regularExpression become a
// `TypedValue`. $timestamp, $regex, $code, $dbPointer, $ref, $minKey and $maxKey have no counterpart, and stay maps.

package enum MongoTypes {
    /// Why the value in a map that names a type cannot be read or stored.
    struct Fault: Error {
        let reason: String

        init(_ reason: String) { self.reason = reason }
    }

    /// Names that, as the first key of a map, may make it something else than a map.
    package static func isTypeName(_ key: UnsafeRawBufferPointer) -> Bool {
        guard key.first == UInt8(ascii: "$"), key.count <= 18 else { return false }
        return typeNames.contains(String(decoding: key, as: UTF8.self))
    }

    private static let typeNames: Set<String> = [
        "$binary", "$date", "$double", "$ext", "$numberDecimal", "$numberDouble", "$numberInt", "$numberLong", "$oid",
        "$regularExpression", "$symbol", "$type", "$undefined", "$uuid",
    ]

    /// What the map stands for whose first key is `key`; `reader` stands behind that. nil: it is a map.
    static func value(
        _ key: String, _ reader: MessagePackReader, entryCount: Int, keepsTypes: Bool
    ) throws(Fault) -> MessagePackValue? {
        var reader = reader
        if entryCount == 2 || key == "$binary" {
            guard let (base64, subtype) = binary(key, reader, entryCount: entryCount) else { return nil }
            return try bytes(base64, subtype, keepsTypes)
        }
        switch key {
        case "$oid": return text(&reader).flatMap(TypedValue.init(objectID:)).map { .string($0.text) }
        case "$numberLong", "$numberInt": return try integer(&reader)
        case "$numberDouble": return text(&reader).flatMap(double).map { .double($0) }
        case "$numberDecimal": return try text(&reader).flatMap { text throws(Fault) in try decimal(text) }
        case "$uuid": return text(&reader).flatMap(TypedValue.init(uuid:)).map { .string($0.text) }
        case "$symbol": return text(&reader).map { .string($0) }
        case "$undefined": return (try? reader.readBool()) == true ? .null : nil
        default: return nil
        }
    }

    private static func text(_ reader: inout MessagePackReader) -> String? { try? reader.readString() }

    /// What the map of one entry stands for if types are kept. One that names such a type and is
    /// malformed is a fault: as a map it would be stored, and never equal the value that was meant.
    static func typedValue(_ key: String, _ reader: MessagePackReader) throws(Fault) -> TypedValue? {
        var reader = reader
        let (value, expected): (TypedValue?, String)
        switch key {
        case "$oid": (value, expected) = (text(&reader).flatMap(TypedValue.init(objectID:)), "a string of 24 hexadecimal digits")
        case "$uuid": (value, expected) = (text(&reader).flatMap(TypedValue.init(uuid:)), "a string of 32 hexadecimal digits")
        case "$numberDecimal":
            value = text(&reader).flatMap { Decimal128(text: $0) }.map(TypedValue.decimal)
            expected = "a string with a number of at most 34 digits"
        case "$regularExpression":
            value = pair("pattern", "options", &reader).flatMap { TypedValue(pattern: $0, options: $1) }
            expected = "the string 'pattern' and the letters 'options'"
        default: return nil
        }
        guard let value else { throw Fault("\(key) needs \(expected)") }
        return value
    }

    /// The typed value that the map stands for if types are kept; nil if it is malformed.
    static func keptValue(_ key: String, _ reader: MessagePackReader, entryCount: Int) -> TypedValue? {
        if entryCount == 1, let value = try? typedValue(key, reader) { return value }
        guard key == "$binary" || key == "$type",
            case .ext(_, let bytes)? = try? value(key, reader, entryCount: entryCount, keepsTypes: true)
        else { return nil }
        return .uuid(bytes)
    }

    /// Whether the map is a well-formed value of another type if types are kept.
    static func namesType(_ key: String, _ reader: MessagePackReader, entryCount: Int) -> Bool {
        keptValue(key, reader, entryCount: entryCount) != nil
            || (try? value(key, reader, entryCount: entryCount, keepsTypes: true)) != .none
    }

    /// The strings of a map that has these two keys, in either order.
    private static func pair(_ first: String, _ second: String, _ reader: inout MessagePackReader) -> (String, String)? {
        guard (try? reader.readMapHeader()) == 2, let key = text(&reader), let value = text(&reader),
            let otherKey = text(&reader), let otherValue = text(&reader)
        else { return nil }
        return (key, otherKey) == (first, second)
            ? (value, otherValue) : (key, otherKey) == (second, first) ? (otherValue, value) : nil
    }

    // MARK: Numbers

    private static func integer(_ reader: inout MessagePackReader) throws(Fault) -> MessagePackValue? {
        if reader.nextKind == .int { return (try? reader.readInt64()).map { .int($0) } }
        guard let text = text(&reader) else { return nil }
        let digits = text.hasPrefix("-") ? text.dropFirst() : text[...]
        guard !digits.isEmpty, digits.utf8.allSatisfy({ (0x30...0x39).contains($0) }) else { return nil }
        guard let number = Int64(text) else { throw Fault("the integer \(text.prefix(40)) exceeds 64 bits") }
        return .int(number)
    }

    private static func double(_ text: String) -> Double? {
        switch text {
        case "NaN": return .nan
        case "Infinity": return .infinity
        case "-Infinity": return -.infinity
        default: return isDecimal(text) ? Double(text) : nil
        }
    }

    private static func isDecimal(_ text: String) -> Bool {
        !text.isEmpty && text.utf8.allSatisfy { (0x30...0x39).contains($0) || "+-.eE".utf8.contains($0) }
    }

    /// A decimal has up to 34 digits, a double 17 at most: what has more would be stored as another number.
    static func decimal(_ text: String) throws(Fault) -> MessagePackValue? {
        guard let number = double(text) else { return nil }
        guard !number.isFinite || significand(text) == significand(number.description) else { throw lossy(text) }
        guard number.isFinite || !isDecimal(text) else { throw lossy(text) }
        return .double(number)
    }

    private static func lossy(_ text: String) -> Fault {
        Fault(
            "the decimal \(text.prefix(50)) is not exact as a double: write it as a string to keep all digits, or use --keep-types (keep_types)"
        )
    }

    /// The digits from the first that is not zero to the last that is not.
    private static func significand(_ text: String) -> ArraySlice<UInt8> {
        var digits = text.utf8.prefix { $0 | 0x20 != UInt8(ascii: "e") }.filter { (0x30...0x39).contains($0) }.drop { $0 == 0x30 }
        while digits.last == 0x30 { digits.removeLast() }
        return digits
    }

    // MARK: Times

    /// The value of `$date`: ISO 8601, or milliseconds since 1970, also as `{"$numberLong": ...}`.
    static func date(_ reader: inout MessagePackReader) throws(Fault) -> MessagePackValue? {
        if let text = text(&reader) {
            guard let timestamp = Timestamp(text: text) else { throw Fault("$date is not an ISO 8601 date or time") }
            return .ext(-1, timestamp.body)
        }
        if reader.nextKind == .map {
            guard (try? reader.readMapHeader()) == 1, text(&reader) == "$numberLong" else { return nil }
        }
        guard let milliseconds = try integer(&reader)?.intValue else { return nil }
        return .ext(-1, Timestamp(unixMilliseconds: milliseconds).body)
    }

    // MARK: Bytes

    /// `{"$binary": {"base64": "...", "subType": "00"}}` or `{"$binary": "...", "$type": "00"}`, in
    /// either order.
    static func binary(_ key: String, _ reader: MessagePackReader, entryCount: Int) -> (base64: String, subtype: UInt8)? {
        var reader = reader
        var parts: (String, String)?
        if entryCount == 1 {
            if key == "$binary" { parts = pair("base64", "subType", &reader) }
        } else if key == "$binary" || key == "$type", let first = text(&reader), let other = text(&reader),
            let second = text(&reader)
        {
            if (key, other) == ("$binary", "$type") { parts = (first, second) }
            if (key, other) == ("$type", "$binary") { parts = (second, first) }
        }
        guard let (base64, digits) = parts, digits.utf8.count <= 2, let subtype = UInt8(digits, radix: 16) else { return nil }
        return (base64, subtype)
    }

    private static func bytes(_ base64: String, _ subtype: UInt8, _ keepsTypes: Bool) throws(Fault) -> MessagePackValue? {
        guard let bytes = Base64.decode(base64) else { throw Fault("$binary is not base64") }
        // The order of the bytes of subtype 3, which is older, depends on the language that wrote them.
        guard subtype == 4 && bytes.count == 16 else { return .binary(bytes) }
        return keepsTypes ? TypedValue.uuid(bytes).value : .string(TypedValue.uuid(bytes).text)
    }
}
