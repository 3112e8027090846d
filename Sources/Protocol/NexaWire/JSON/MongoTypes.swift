// The maps that stand for the types that JSON lacks: MongoDB's Extended JSON (version 2 in both
// modes, and the older forms of mongoexport and the drivers), and the short forms of `JSONText`.
//
//     $oid, $uuid, $numberDecimal, $regularExpression    `TypedValue`
//     $binary                                            by its subtype: `binary(_:subtype:)`
//     $date                                              timestamp
//     $numberInt, $numberLong                            integer
//     $numberDouble, $double                             double
//     $ext                                               any extension
//     $symbol                                            string
//     $undefined                                         nil
//
// A map that begins with one of these keys and is malformed is a fault: as a map it would be
// stored, and never equal the value that was meant. $timestamp, $regex, $code, $dbPointer, $ref,
// $minKey and $maxKey have no counterpart, and stay maps.

package enum MongoTypes {
    /// Why a map that names a type cannot be read.
    package struct Fault: Error {
        package let reason: String

        init(_ reason: String) { self.reason = reason }
    }

    /// Names that, as the first key of a map, may make it something else than a map.
    package static func isTypeName(_ key: UnsafeRawBufferPointer) -> Bool {
        guard key.first == UInt8(ascii: "$"), key.count <= 18 else { return false }
        let name = String(decoding: key, as: UTF8.self)
        return name == "$type" || expectations[name] != nil
    }

    /// What the value behind each key has to be.
    private static let expectations: [String: String] = [
        "$binary": "a base64 string, or the strings 'base64' and 'subType'",
        "$date": "an ISO 8601 date or time, or milliseconds since 1970",
        "$double": "NaN, Infinity or -Infinity in a string",
        "$ext": "a type from -128 to 127 and base64 data, and nothing else",
        "$numberDecimal": "a string with a number of at most 34 digits",
        "$numberDouble": "a number, NaN, Infinity or -Infinity in a string",
        "$numberInt": "a string with an integer of 64 bits",
        "$numberLong": "a string with an integer of 64 bits",
        "$oid": "a string of 24 hexadecimal digits",
        "$regularExpression": "the string 'pattern' and the letters 'options'",
        "$symbol": "a string",
        "$undefined": "true",
        "$uuid": "a string of 32 hexadecimal digits",
    ]

    /// The value that a MessagePack map stands for; nil if it is an ordinary map. Reads no more of
    /// an ordinary map than two entries, because maps may be nested and large.
    package static func value(of map: UnsafeRawBufferPointer) throws(Fault) -> MessagePackValue? {
        var reader = MessagePackReader(map)
        guard let count = try? reader.readMapHeader(), count > 0, let key = text(&reader) else { return .none }
        if count == 2, key == "$binary" || key == "$type" {
            var whole = MessagePackReader(map)
            if let (base64, digits) = pair("$binary", "$type", &whole) {
                guard let value = binary(base64: base64, digits) else {
                    throw Fault("$binary needs a base64 string, and $type two hexadecimal digits")
                }
                return value
            }
        }
        guard let expected = expectations[key] else { return .none }
        guard count == 1 else { throw Fault("\(key) must be the only key of its object") }
        guard let value = value(key, &reader) else { throw Fault("\(key) needs \(expected)") }
        return value
    }

    /// Nil if the value behind `key` is malformed.
    private static func value(_ key: String, _ reader: inout MessagePackReader) -> MessagePackValue? {
        switch key {
        case "$oid": return text(&reader).flatMap(TypedValue.init(objectID:))?.value
        case "$uuid": return text(&reader).flatMap(TypedValue.init(uuid:))?.value
        case "$numberDecimal": return text(&reader).flatMap { Decimal128(text: $0) }.map { TypedValue.decimal($0).value }
        case "$regularExpression":
            return pair("pattern", "options", &reader).flatMap { TypedValue(pattern: $0, options: $1) }?.value
        case "$numberLong", "$numberInt": return integer(&reader).map { MessagePackValue.int($0) }
        case "$numberDouble": return text(&reader).flatMap(double).map { MessagePackValue.double($0) }
        case "$double": return text(&reader).flatMap { specialDoubles[$0] }.map { MessagePackValue.double($0) }
        case "$date": return date(&reader).map { MessagePackValue.ext(-1, $0.body) }
        case "$binary" where reader.nextKind == .map:
            return pair("base64", "subType", &reader).flatMap { binary(base64: $0, $1) }
        case "$binary": return text(&reader).flatMap { binary(base64: $0, "00") }
        case "$ext": return ext(&reader)
        case "$symbol": return text(&reader).map { MessagePackValue.string($0) }
        default: return (try? reader.readBool()) == true ? .some(.null) : .none
        }
    }

    private static func text(_ reader: inout MessagePackReader) -> String? { try? reader.readString() }

    /// The strings of a map that has these two keys, in either order.
    private static func pair(_ first: String, _ second: String, _ reader: inout MessagePackReader) -> (String, String)? {
        guard (try? reader.readMapHeader()) == 2, let key = text(&reader), let value = text(&reader),
            let otherKey = text(&reader), let otherValue = text(&reader)
        else { return nil }
        return (key, otherKey) == (first, second)
            ? (value, otherValue) : (key, otherKey) == (second, first) ? (otherValue, value) : nil
    }

    // MARK: Numbers and times

    private static func integer(_ reader: inout MessagePackReader) -> Int64? {
        if reader.nextKind == .int { return try? reader.readInt64() }
        return text(&reader).flatMap { $0.hasPrefix("+") ? nil : Int64($0) }
    }

    private static let specialDoubles: [String: Double] = ["NaN": .nan, "Infinity": .infinity, "-Infinity": -.infinity]

    private static func double(_ text: String) -> Double? {
        guard text.utf8.allSatisfy({ (0x30...0x39).contains($0) || "+-.eE".utf8.contains($0) }), let number = Double(text),
            number.isFinite
        else { return specialDoubles[text] }
        return number
    }

    /// ISO 8601, or milliseconds since 1970, also as `{"$numberLong": ...}`.
    private static func date(_ reader: inout MessagePackReader) -> Timestamp? {
        if reader.nextKind == .string { return text(&reader).flatMap { Timestamp(text: $0) } }
        if reader.nextKind == .map {
            guard (try? reader.readMapHeader()) == 1, text(&reader) == "$numberLong" else { return nil }
        }
        return integer(&reader).map { Timestamp(unixMilliseconds: $0) }
    }

    // MARK: Bytes

    /// The value of BSON binary data: bin for subtype 0, a UUID for 4, a searchable vector for 9,
    /// and otherwise `ExtensionType.binary`. That includes the UUIDs of subtype 3, whose byte order
    /// depends on the language that wrote them.
    package static func binary(_ bytes: [UInt8], subtype: UInt8) -> MessagePackValue {
        if subtype == 0 { return .binary(bytes) }
        if subtype == 4, bytes.count == 16 { return TypedValue.uuid(bytes).value }
        if subtype == BSONVector.subtype, let vector = BSONVector(bytes) { return vector.value }
        return .ext(ExtensionType.binary, [subtype] + bytes)
    }

    private static func binary(base64: String, _ digits: String) -> MessagePackValue? {
        guard digits.utf8.count <= 2, let subtype = UInt8(digits, radix: 16), let bytes = Base64.decode(base64) else {
            return .none
        }
        return binary(bytes, subtype: subtype)
    }

    /// `{"type": 5, "data": "base64"}`
    private static func ext(_ reader: inout MessagePackReader) -> MessagePackValue? {
        var type: Int8?
        var bytes: [UInt8]?
        guard (try? reader.readMapHeader()) == 2 else { return .none }
        for _ in 0..<2 {
            switch text(&reader) {
            case "type": type = (try? reader.readInt64()).flatMap(Int8.init(exactly:))
            case "data": bytes = text(&reader).flatMap { Base64.decode($0) }
            default: return .none
            }
        }
        guard let type, let bytes else { return .none }
        return .ext(type, bytes)
    }
}
