import Glibc
import NexaWire

/// Finds the values of Extended JSON in a record that `JSONParser` converts to another type.
///
/// It examines only the surroundings of dollar signs, so a record without one costs a `memchr`. In
/// valid JSON, `{"$` can only begin a map: a quote inside a string is preceded by a backslash. The
/// text need not be valid. Used by one thread.
final class TypeScan {
    /// A position in JSON text. White space before a token is skipped.
    private struct Cursor {
        let text: UnsafeRawBufferPointer
        var at: Int

        mutating func take(_ mark: Unicode.Scalar) -> Bool {
            while at < text.count && text[at] <= 0x20 { at += 1 }
            guard at < text.count, text[at] == UInt8(ascii: mark) else { return false }
            at += 1
            return true
        }

        /// Takes the token that ends before the position.
        mutating func takeBack(_ token: StaticString) -> Bool {
            while at > 0 && text[at - 1] <= 0x20 { at -= 1 }
            let start = at - token.utf8CodeUnitCount
            guard start >= 0, UnsafeRawBufferPointer(rebasing: text[start..<at]).spells(token) else { return false }
            at = start
            return true
        }

        /// The bytes between the quotes, with their escapes.
        mutating func string() -> UnsafeRawBufferPointer? {
            guard take("\"") else { return nil }
            let start = at
            while true {
                at = JSONBytes.firstSpecial(text, from: at)
                guard at < text.count else { return nil }
                if text[at] == UInt8(ascii: "\"") { break }
                at = min(at + 2, text.count)
            }
            at += 1
            return UnsafeRawBufferPointer(rebasing: text[start..<at - 1])
        }

        /// A key and its value, if that is a string.
        mutating func member() -> (key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer)? {
            guard let key = string(), take(":"), let value = string() else { return nil }
            return (key, value)
        }
    }

    /// The conversions of the last record.
    var conversions: [Conversions.Kind] = []
    /// Whether the last record has an ObjectId or a UUID under the key `_id`.
    private(set) var hasTypedID = false
    private let keepsTypes: Bool
    /// The record up to the offset `rewrittenEnd`, with its BSON vectors replaced.
    private let rewritten = OutputBytes()
    private var rewrittenEnd = 0

    init(keepsTypes: Bool) { self.keepsTypes = keepsTypes }

    @inline(__always)
    func beginRecord() {
        if !conversions.isEmpty { conversions.removeAll(keepingCapacity: true) }
        hasTypedID = false
    }

    /// If types are kept and the record has BSON vectors, returns the text to parse in its place,
    /// which is valid until the next call.
    func scan(_ text: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard let base = text.baseAddress, var found = memchr(base, 0x24, text.count) else { return nil }
        rewritten.removeAll()
        rewrittenEnd = 0
        while true {
            let dollar = UnsafeRawPointer(found) - base
            var cursor = Cursor(text: text, at: dollar)
            if cursor.takeBack("\""), cursor.takeBack("{") { examine(mapAt: cursor) }
            guard let next = memchr(base + dollar + 1, 0x24, text.count - dollar - 1) else { break }
            found = next
        }
        guard rewrittenEnd > 0 else { return nil }
        rewritten.append(UnsafeRawBufferPointer(rebasing: text[rewrittenEnd...]))
        return rewritten.bytes
    }

    private func examine(mapAt start: Cursor) {
        var cursor = start
        guard cursor.take("{"), let key = cursor.string(), cursor.take(":") else { return }
        if key.spells("$oid") {
            if cursor.string()?.count == 24, cursor.take("}") { noteID(.objectID, at: start) }
        } else if key.spells("$uuid") {
            if cursor.string()?.count ?? 0 >= 32, cursor.take("}") { noteID(.uuid, at: start) }
        } else if key.spells("$binary") || key.spells("$type") {
            examine(binaryAt: start, valueAt: cursor)
        } else if let kind = Self.kind(key), !(keepsTypes && kind.isAvoidable) {
            conversions.append(kind)
        }
    }

    private static func kind(_ key: UnsafeRawBufferPointer) -> Conversions.Kind? {
        if key.spells("$numberDecimal") { return .decimal }
        if key.spells("$regularExpression") { return .regex }
        if key.spells("$regex") { return .legacyRegex }
        if key.spells("$symbol") { return .symbol }
        if key.spells("$undefined") { return .undefined }
        if key.spells("$timestamp") { return .timestamp }
        if key.spells("$code") { return .code }
        if key.spells("$dbPointer") { return .dbPointer }
        return key.spells("$minKey") || key.spells("$maxKey") ? .keyBound : nil
    }

    private func noteID(_ kind: Conversions.Kind, at start: Cursor) {
        if !keepsTypes { conversions.append(kind) }
        var before = start
        if before.takeBack(":"), before.takeBack("\"_id\"") { hasTypedID = true }
    }

    /// `{"$binary": {"base64": B, "subType": S}}` or `{"$binary": B, "$type": S}`, in either order.
    private func examine(binaryAt start: Cursor, valueAt value: Cursor) {
        var cursor = value
        let isNested = cursor.take("{")
        if !isNested { cursor.at = start.at + 1 }
        guard let first = cursor.member(), cursor.take(","), let second = cursor.member(), cursor.take("}"),
            !isNested || cursor.take("}")
        else { return }
        let (dataKey, subtypeKey): (StaticString, StaticString) = isNested ? ("base64", "subType") : ("$binary", "$type")
        let (data, subtype) = first.key.spells(dataKey) ? (first, second) : (second, first)
        guard data.key.spells(dataKey), subtype.key.spells(subtypeKey),
            let number = UInt8(String(decoding: subtype.value, as: UTF8.self), radix: 16), number != 0
        else { return }
        // Sixteen bytes in base64 are 22 digits and two of padding.
        if number == 4, data.value.count == 24, data.value[22] == UInt8(ascii: "=") { return noteID(.uuid, at: start) }
        guard number == BSONVector.subtype else { return conversions.append(.binarySubtype) }
        guard keepsTypes else { return conversions.append(.vector) }
        // A digit of base64 becomes at most 12 bytes of text.
        let fits = rewritten.byteCount + 12 * data.value.count <= 4 * BatchSource.recordByteCountMax
        guard fits, start.at >= rewrittenEnd, let vector = BSONVector(base64: data.value) else {
            return conversions.append(.binarySubtype)
        }
        rewritten.append(UnsafeRawBufferPointer(rebasing: start.text[rewrittenEnd..<start.at]))
        vector.writeJSON(into: rewritten)
        rewrittenEnd = cursor.at
    }
}

extension UnsafeRawBufferPointer {
    @inline(__always)
    fileprivate func spells(_ word: StaticString) -> Bool {
        count == word.utf8CodeUnitCount && memcmp(baseAddress!, word.utf8Start, count) == 0
    }
}
