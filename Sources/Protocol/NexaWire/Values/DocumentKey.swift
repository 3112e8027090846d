import CWire

/// The key under which a document is stored: its `_id` as bytes that sort as the values do. That of
/// a string is its UTF-8; `nexa_id.h` has the other types.
///
/// No UTF-8 begins like one of the other forms, so strings need no tag and are borrowed as they are.
/// The price: nothing sorts below "\0", so a string that begins with it may precede the numbers.
///
/// The static functions work on borrowed bytes and do not allocate. An instance owns its bytes.
@usableFromInline
package struct DocumentKey: Hashable, Sendable {
    /// The longest key.
    @usableFromInline package static var scratchByteCount: Int { Int(NEXA_ID_KEY_BYTES_MAX) }

    /// Inclusive lower and exclusive upper bound of the keys of numbers.
    package static let numberBounds: (lower: [UInt8], upper: [UInt8]) = ([0, 0x80], [0, 0xBF])
    /// The inclusive lower bound of the keys of objects, binary data, Booleans and timestamps. Each
    /// of them continues with the value's encoding in an index.
    package static let valueBound: [UInt8] = [UInt8(NEXA_ID_VALUE_TAG)]
    /// The inclusive lower bound of the keys of UUIDs and ObjectIds.
    package static let extensionBound: [UInt8] = [UInt8(NEXA_ID_UUID_TAG)]

    package static var objectIDTag: UInt8 { UInt8(NEXA_ID_OBJECT_ID_TAG) }

    package let bytes: [UInt8]

    package init(bytes: some Sequence<UInt8>) { self.bytes = Array(bytes) }

    /// Nil if the MessagePack value cannot be an id.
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
        // These strings are greater than a number, but a scan in key order has passed them.
        return ["$expr": comparison, "_id": ["$not": ["$lt": "\0\u{80}"]]]
    }

    // MARK: From an id

    /// The key of the MessagePack value `id`, in its bytes or in `scratch`; nil if it cannot be an
    /// id. Equal numbers have the same key, whatever their types.
    @inline(__always)
    @usableFromInline
    package static func key(of id: UnsafeRawBufferPointer, scratch: UnsafeMutableRawPointer) -> UnsafeRawBufferPointer? {
        var reader = MessagePackReader(id)
        if reader.nextKind == .string { return try? reader.readStringBytes() }
        let count: Int = nexa_id_to_key(id.baseAddress, id.count, scratch.assumingMemoryBound(to: UInt8.self))
        return count == 0 ? nil : UnsafeRawBufferPointer(start: scratch, count: count)
    }

    @inlinable @inline(__always)
    package static func withKey<Result, Failure: Error>(
        of id: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer?) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        try withUnsafeTemporaryAllocation(byteCount: scratchByteCount, alignment: 8) { scratch throws(Failure) in
            try body(key(of: id, scratch: scratch.baseAddress!))
        }
    }

    /// Whether `key` is that of the MessagePack value `id`.
    package static func isKey(_ key: UnsafeRawBufferPointer, of id: UnsafeRawBufferPointer) -> Bool {
        withKey(of: id) { $0?.elementsEqual(key) ?? false }
    }

    /// For error messages: what an id must be, and why this MessagePack value is none.
    package static func types(unlike id: UnsafeRawBufferPointer) -> String {
        func operatorName(in value: MessagePackValue) -> String? {
            let names: [String] = value.mapValue?.compactMap(\.key.stringValue) ?? []
            return names.first { $0.hasPrefix("$") && !["$ref", "$id", "$db"].contains($0) }
                ?? (value.mapValue?.map(\.value) ?? value.arrayValue ?? []).lazy.compactMap(operatorName).first
        }
        let tooLarge: String = "one of more than 1,024 bytes or 32 levels"
        // A larger value is not decoded, and has no key in any case.
        let value: MessagePackValue? = id.count <= 16 * scratchByteCount ? try? MessagePackValue(decoding: id) : nil
        let found: String =
            switch (MessagePackReader(id).nextKind, value) {
            case (nil, _), (.null, _): "null"
            case (.array, _): "an array"
            case (.float, _), (_, .ext(ExtensionType.decimal, _)): "NaN"
            case (_, .ext(ExtensionType.regex, _)): "a regular expression"
            case (_, .ext(let type, let body)) where body.count < scratchByteCount: "an extension of type \(type)"
            default: value.flatMap(operatorName).map { "an object with the field '\($0.prefix(60))'" } ?? tooLarge
            }
        return "a string, a number, an object, binary data, a Boolean, a date, a UUID or an ObjectId, not \(found)"
    }

    // MARK: To an id

    /// Whether `key` is not that of a string. One comparison decides for nearly all keys.
    @inline(__always)
    package static func isTyped(_ key: UnsafeRawBufferPointer) -> Bool {
        key.count > 1 && key[0] &+ 11 <= 11 && (key[0] != 0 || key[1] & 0xC0 == 0x80)
    }

    /// Whether a typed key is of format 2: not that of an integer, a UUID or an ObjectId.
    @inline(__always)
    package static func hasFormat2(typed key: UnsafeRawBufferPointer) -> Bool {
        guard key[0] == 0 else { return key[0] == UInt8(NEXA_ID_VALUE_TAG) || key[0] == UInt8(NEXA_ID_SUBTYPE_TAG) }
        let tag = Int(key[1]) - Int(NEXA_ID_ZERO_TAG)
        let count: Int = tag < 0 ? ~tag : tag
        return key.count != 2 + count || count > 8 || (tag == -9 && key[2] < 0x80)
    }

    /// Whether the id is of a type that release 1.0 refuses. No id of these types is converted to
    /// text or matched with it.
    package var hasFormat2: Bool { bytes.withUnsafeBytes { Self.isTyped($0) && Self.hasFormat2(typed: $0) } }

    /// The room that `writeTypedID` needs.
    @inline(__always)
    package static func typedIDByteCountMax(_ key: UnsafeRawBufferPointer) -> Int { nexa_id_bytes_max(key.count) }

    /// Writes the id of a typed key as MessagePack in its shortest form, and returns its length. It
    /// may overwrite 8 bytes more. Bytes that are the key of no id, such as the bound of a range, give nil.
    @inline(__always)
    package static func writeTypedID(_ key: UnsafeRawBufferPointer, to target: UnsafeMutableRawPointer) -> Int {
        nexa_id_from_key(
            key.baseAddress?.assumingMemoryBound(to: UInt8.self), key.count, target.assumingMemoryBound(to: UInt8.self))
    }
}

extension DocumentKey: ExpressibleByStringLiteral, CustomStringConvertible {
    @usableFromInline package init(stringLiteral text: String) { self.init(bytes: text.utf8) }

    /// See `idText`.
    @usableFromInline package var description: String { bytes.withUnsafeBytes(\.idText) }
}

extension OutputBytes {
    /// Writes the id that a key stands for.
    @inline(__always)
    package func writeID(key: UnsafeRawBufferPointer) {
        guard DocumentKey.isTyped(key) else { return writeString(bytes: key) }
        append(atMost: DocumentKey.typedIDByteCountMax(key)) { $0 + DocumentKey.writeTypedID(key, to: $0) }
    }
}

extension MessagePackValue {
    /// The id that a key stands for.
    package init(key: UnsafeRawBufferPointer) {
        guard DocumentKey.isTyped(key) else {
            self = .string(String(decoding: key, as: UTF8.self))
            return
        }
        let output = OutputBytes(capacity: DocumentKey.typedIDByteCountMax(key))
        output.writeID(key: key)
        self = output.withUnsafeBytes { try? MessagePackValue(decoding: $0) } ?? .null
    }
}

extension MessagePackValue {
    /// Whether this projection names a path within `_id`, so that its results do not tell their keys.
    package var projectsPartOfID: Bool {
        let names: [MessagePackValue] = mapValue?.map(\.key) ?? arrayValue ?? [self]
        return self["_id"]?.mapValue != nil || names.contains { $0.stringValue?.hasPrefix("_id.") == true }
    }
}

extension UnsafeRawBufferPointer {
    private static var idStyle: JSONText.Style {
        var style = JSONText.Style.exact(.named)
        style.isCompact = true
        return style
    }

    /// The id that this key stands for, for messages and URLs: without its type, or in JSON if the key
    /// is of format 2.
    package var idText: String {
        switch MessagePackValue(key: self) {
        case .string(let text): text
        case .int(let number): String(number)
        case .uint(let number): String(number)
        case let id where DocumentKey.hasFormat2(typed: self): JSONText.write(id, style: Self.idStyle)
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
