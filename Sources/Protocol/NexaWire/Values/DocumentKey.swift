/// The key under which a document is stored: its `_id` as bytes that sort as the values do.
///
///     integer    00, 89 + n, the n significant bytes, big-endian
///     below 0    00, 88 - n, the last n bytes of the two's complement; the others are FF
///     string     its UTF-8
///     UUID       F8, 16 bytes
///     ObjectId   F9, 12 bytes
///
/// No UTF-8 begins like one of the other forms, so strings need no tag and are borrowed as they are.
/// The price: nothing sorts below "\0", so a string that begins with it may precede the integers.
///
/// The static functions work on borrowed bytes and do not allocate. An instance owns its bytes.
package struct DocumentKey: Hashable, Sendable {
    /// The longest key that is not a string.
    package static let scratchByteCount: Int = 17
    /// For error messages.
    package static let types: String = "a string, an integer, a UUID or an ObjectId"

    /// Inclusive lower and exclusive upper bound of the keys of integers.
    package static let integerBounds: (lower: [UInt8], upper: [UInt8]) = ([0, 0x80], [0, 0xBF])
    /// The inclusive lower bound of the keys of UUIDs and ObjectIds.
    package static let extensionBound: [UInt8] = [uuidTag]

    private static var uuidTag: UInt8 { 0xF8 }
    package static var objectIDTag: UInt8 { 0xF9 }
    private static var zeroTag: UInt8 { 0x89 }

    package let bytes: [UInt8]

    package init(bytes: some Sequence<UInt8>) { self.bytes = Array(bytes) }

    /// Nil if the MessagePack value `id` has another type.
    package init?(id: UnsafeRawBufferPointer) {
        guard let bytes: [UInt8] = Self.withKey(of: id, { $0.map(Array.init) }) else { return nil }
        self.bytes = bytes
    }

    package init?(_ id: MessagePackValue) {
        guard let key: DocumentKey = id.encoded().withUnsafeBytes(DocumentKey.init(id:)) else { return nil }
        self = key
    }

    /// The id.
    package var value: MessagePackValue { bytes.withUnsafeBytes(MessagePackValue.init(key:)) }

    /// The filter for the ids of all types on one side of this one. `bound` is an operator such as `$gt`.
    package func filter(_ bound: String) -> MessagePackValue {
        let comparison: MessagePackValue = .map([.init(bound, ["$_id", ["$literal": value]])])
        guard bound == "$gt", bytes.first == 0, bytes.withUnsafeBytes(Self.isTyped) else { return ["$expr": comparison] }
        // These strings are greater than an integer, but a scan in key order has passed them.
        return ["$expr": comparison, "_id": ["$not": ["$lt": "\0\u{80}"]]]
    }

    // MARK: From an id

    /// The key of the MessagePack value `id`, in its bytes or in `scratch`; nil if it has another type.
    /// A double or decimal that equals an integer has the key of that integer.
    @inline(__always)
    package static func key(of id: UnsafeRawBufferPointer, scratch: UnsafeMutableRawPointer) -> UnsafeRawBufferPointer? {
        var reader = MessagePackReader(id)
        if reader.nextKind == .string { return try? reader.readStringBytes() }
        return encode(id, to: scratch).map { UnsafeRawBufferPointer(start: scratch, count: $0) }
    }

    @inline(__always)
    package static func withKey<Result, Failure: Error>(
        of id: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer?) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        var scratch: (UInt64, UInt64, UInt64) = (0, 0, 0)
        return try withUnsafeMutablePointer(to: &scratch) { scratch throws(Failure) in try body(key(of: id, scratch: scratch)) }
    }

    /// Whether `key` is that of the MessagePack value `id`.
    package static func isKey(_ key: UnsafeRawBufferPointer, of id: UnsafeRawBufferPointer) -> Bool {
        withKey(of: id) { $0?.elementsEqual(key) ?? false }
    }

    @inline(never)
    private static func encode(_ id: UnsafeRawBufferPointer, to target: UnsafeMutableRawPointer) -> Int? {
        var reader = MessagePackReader(id)
        switch reader.nextKind {
        case .int where id[0] == 0xCF: return (try? reader.readUInt64()).flatMap { encode(Int128($0), to: target) }
        case .int: return (try? reader.readInt64()).flatMap { encode(Int128($0), to: target) }
        case .float: return (try? reader.readDouble()).flatMap { Int128(exactly: $0) }.flatMap { encode($0, to: target) }
        case .ext:
            guard let (type, body) = try? reader.readExt() else { return nil }
            switch (type, body.count) {
            case (ExtensionType.uuid, 16): target.storeBytes(of: uuidTag, as: UInt8.self)
            case (ExtensionType.objectID, 12): target.storeBytes(of: objectIDTag, as: UInt8.self)
            case (ExtensionType.decimal, _): return Decimal128(body: body).flatMap(integer).flatMap { encode($0, to: target) }
            default: return nil
            }
            (target + 1).copyMemory(from: body.baseAddress!, byteCount: body.count)
            return 1 + body.count
        default: return nil
        }
    }

    private static func encode(_ number: Int128, to target: UnsafeMutableRawPointer) -> Int? {
        guard (Int128(Int64.min)...Int128(UInt64.max)).contains(number) else { return nil }
        let bits = UInt64(truncatingIfNeeded: number)
        let count: Int = 8 - (number < 0 ? ~bits : bits).leadingZeroBitCount / 8
        target.storeBytes(of: 0, as: UInt8.self)
        target.storeBytes(of: number < 0 ? zeroTag - 1 - UInt8(count) : zeroTag + UInt8(count), toByteOffset: 1, as: UInt8.self)
        target.storeBytes(of: (bits << (64 - 8 * count)).bigEndian, toByteOffset: 2, as: UInt64.self)
        return 2 + count
    }

    /// Nil if the decimal has a fraction or is far beyond 64 bits.
    private static func integer(_ decimal: Decimal128) -> Int128? {
        if decimal.isZero { return 0 }
        guard decimal.isFinite else { return nil }
        var (digits, exponent): (Int128, Int) = (Int128(decimal.coefficient), decimal.exponent)
        while exponent < 0, digits % 10 == 0 { (digits, exponent) = (digits / 10, exponent + 1) }
        while exponent > 0, digits <= UInt64.max { (digits, exponent) = (digits * 10, exponent - 1) }
        return exponent != 0 ? nil : decimal.isNegative ? -digits : digits
    }

    // MARK: To an id

    /// Whether `key` is not that of a string. One comparison decides for nearly all keys.
    @inline(__always)
    package static func isTyped(_ key: UnsafeRawBufferPointer) -> Bool {
        key.count > 1 && key[0] &+ 8 <= 8 && (key[0] != 0 || key[1] & 0xC0 == 0x80)
    }

    /// The most bytes of an id that is not a string, as MessagePack.
    package static var typedIDByteCountMax: Int { 18 }

    /// Writes the id of a typed key as MessagePack in its shortest form, and returns its length. Bytes
    /// that are the key of no id, such as the bound of a range, give nil.
    @inline(never)
    package static func writeTypedID(_ key: UnsafeRawBufferPointer, to target: UnsafeMutableRawPointer) -> Int {
        func write(_ header: UInt32, _ headerCount: Int, _ body: UnsafeRawPointer, _ count: Int) -> Int {
            for index in 0..<headerCount {
                let byte = UInt8(truncatingIfNeeded: header >> (8 * (headerCount - 1 - index)))
                target.storeBytes(of: byte, toByteOffset: index, as: UInt8.self)
            }
            (target + headerCount).copyMemory(from: body, byteCount: count)
            return headerCount + count
        }
        let base: UnsafeRawPointer = key.baseAddress!
        if key[0] == uuidTag, key.count == 17 { return write(0xD800 | UInt32(ExtensionType.uuid), 2, base + 1, 16) }
        if key[0] == objectIDTag, key.count == 13 { return write(0xC70C00 | UInt32(ExtensionType.objectID), 3, base + 1, 12) }
        let isNegative: Bool = key[1] < zeroTag
        let count: Int = isNegative ? Int(zeroTag - 1) - Int(key[1]) : Int(key[1] - zeroTag)
        guard key[0] == 0, count <= 8, key.count == 2 + count else { return write(0xC0, 1, base, 0) }
        let bits: UInt64 = key[2...].reduce(isNegative ? UInt64.max : 0) { $0 << 8 | UInt64($1) }
        if isNegative ? ~bits < 32 : bits < 128 { return write(UInt32(bits & 0xFF), 1, base, 0) }
        let bitCount: Int = isNegative ? 65 - (~bits).leadingZeroBitCount : 64 - bits.leadingZeroBitCount
        let scale: Int = bitCount <= 8 ? 0 : bitCount <= 16 ? 1 : bitCount <= 32 ? 2 : 3
        return withUnsafePointer(to: bits.bigEndian) {
            write((isNegative ? 0xD0 : 0xCC) + UInt32(scale), 1, UnsafeRawPointer($0) + 8 - (1 << scale), 1 << scale)
        }
    }
}

extension DocumentKey: ExpressibleByStringLiteral, CustomStringConvertible {
    package init(stringLiteral text: String) { self.init(bytes: text.utf8) }

    /// The id without its type, for messages.
    package var description: String { bytes.withUnsafeBytes(\.idText) }
}

extension OutputBytes {
    /// Writes the id that a key stands for.
    @inline(__always)
    package func writeID(key: UnsafeRawBufferPointer) {
        guard DocumentKey.isTyped(key) else { return writeString(bytes: key) }
        append(atMost: DocumentKey.typedIDByteCountMax) { $0 + DocumentKey.writeTypedID(key, to: $0) }
    }
}

extension MessagePackValue {
    /// The id that a key stands for.
    package init(key: UnsafeRawBufferPointer) {
        guard DocumentKey.isTyped(key) else {
            self = .string(String(decoding: key, as: UTF8.self))
            return
        }
        let output = OutputBytes(capacity: DocumentKey.typedIDByteCountMax)
        output.writeID(key: key)
        self = output.withUnsafeBytes { try? MessagePackValue(decoding: $0) } ?? .null
    }
}

extension UnsafeRawBufferPointer {
    /// The id that this key stands for, without its type, for messages.
    package var idText: String {
        switch MessagePackValue(key: self) {
        case .string(let text): text
        case .int(let number): String(number)
        case .uint(let number): String(number)
        case let id: id.encoded().withUnsafeBytes { TypedValue($0)?.text } ?? "?"
        }
    }
}

extension MessagePackReader {
    /// Reads an id.
    package mutating func readKey() throws(MessagePackError) -> DocumentKey {
        let start: Int = position
        guard let key = DocumentKey(id: try readRawValue()) else { throw MessagePackError(.wrongType, at: start) }
        return key
    }
}
