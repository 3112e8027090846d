import CSupport
import NexaDocumentModel

/// Splits the encoded values of an entry (`nexa_order.h`) into fields. The index must have no cut
/// values, and no spherical field up to the one asked for.
extension PlannedIndex {
    /// The length of the first `fieldCount` values.
    func byteCount(of fieldCount: Int, in values: UnsafeRawBufferPointer) -> Int {
        if fieldCount == keys.count { return values.count }
        return (0..<fieldCount).reduce(0) { end(of: $1, from: $0, in: values) }
    }

    func value(of field: Int, in values: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        let start = byteCount(of: field, in: values)
        return UnsafeRawBufferPointer(rebasing: values[start..<end(of: field, from: start, in: values)])
    }

    /// The end of the field's value, which begins at `start`.
    func end(of field: Int, from start: Int, in values: UnsafeRawBufferPointer) -> Int {
        if field == keys.count - 1 { return values.count }
        let mask: UInt8 = keys[field].isDescending ? 0xFF : 0
        var position = start
        skipValue(values, mask, &position)
        return min(position, values.count)
    }

    /// The `nexa_order_kind` of a field's value.
    func kind(of field: Int, in values: UnsafeRawBufferPointer) -> nexa_order_kind {
        let byte = value(of: field, in: values).first ?? 0
        return nexa_order_kind(UInt32(keys[field].isDescending ? ~byte : byte))
    }
}

/// Recurses as deep as the value nests, which documents bound. Damaged bytes end at or past the
/// end.
private func skipValue(_ bytes: UnsafeRawBufferPointer, _ mask: UInt8, _ position: inout Int) {
    func next() -> UInt8? {
        defer { position += 1 }
        return position < bytes.count ? bytes[position] ^ mask : nil
    }
    func skipString() { while next() ?? 0 != 0 {} }
    switch nexa_order_kind(UInt32(next() ?? 0)) {
    case NEXA_ORDER_POSITIVE: while (next() ?? 0) & 1 == 1 {}
    case NEXA_ORDER_NEGATIVE: while (next() ?? 1) & 1 == 0 {}
    case NEXA_ORDER_STRING, NEXA_ORDER_BIN: skipString()
    case NEXA_ORDER_TIMESTAMP: position += 12
    case NEXA_ORDER_EXT:
        position += 1
        skipString()
    case NEXA_ORDER_ARRAY:
        while position < bytes.count, bytes[position] != mask { skipValue(bytes, mask, &position) }
        position += 1
    case NEXA_ORDER_MAP:
        while next() ?? 0 != 0 {
            skipString()
            skipValue(bytes, mask, &position)
        }
    default: break
    }
}
