import CSupport
import NexaDocumentModel
import NexaWire

/// A value as an index stores it (`nexa_order_encode`).
package struct EncodedValue {
    package let bytes: [UInt8]
    let isCut: Bool

    /// Encodes a value, which has to be whole and valid MessagePack.
    package init(_ value: UnsafeRawBufferPointer, isDescending: Bool = false, _ collation: Collation) {
        var isCut = false
        bytes = withUnsafeTemporaryAllocation(of: UInt8.self, capacity: Int(NEXA_ORDER_BYTES_MAX)) { room in
            let count = nexa_order_collate(value.baseAddress, value.count, isDescending, collation.code, room.baseAddress, &isCut)
            return Array(room[..<count])
        }
        self.isCut = isCut
    }

    /// The range of all texts that begin with `prefix`.
    static func texts(beginningWith prefix: [UInt8]) -> ValueRange {
        let text = OutputBytes(capacity: prefix.count + 8)
        prefix.withUnsafeBytes { text.writeString(bytes: $0) }
        let value = withExtendedLifetime(text) { EncodedValue(text.bytes, .binary) }
        return ValueRange(beginningWith: value.isCut ? value.kept : value.bytes.dropLast())
    }

    /// The bytes of the value itself: of a cut value, those without its hash.
    private var kept: [UInt8] { isCut ? Array(bytes.prefix(Int(NEXA_ORDER_BYTES_KEPT))) : bytes }

    /// The values that satisfy a comparison with this one: those of its class, and no others.
    func range(_ op: nexa_filter_op) -> ValueRange {
        if op == NEXA_FILTER_EQ { return ValueRange(value: bytes) }
        let nothing = ValueRange(ValueCut(before: bytes), ValueCut(before: bytes))
        let equal = ValueRange(value: bytes)
        let (first, last): (nexa_order_kind, nexa_order_kind)
        switch nexa_order_kind(UInt32(bytes[0])) {
        case NEXA_ORDER_NULL, NEXA_ORDER_NAN: return op == NEXA_FILTER_GT || op == NEXA_FILTER_LT ? nothing : equal
        case NEXA_ORDER_NEGATIVE, NEXA_ORDER_ZERO, NEXA_ORDER_POSITIVE: (first, last) = (NEXA_ORDER_NEGATIVE, NEXA_ORDER_POSITIVE)
        case NEXA_ORDER_FALSE, NEXA_ORDER_TRUE: (first, last) = (NEXA_ORDER_FALSE, NEXA_ORDER_TRUE)
        case let kind: (first, last) = (kind, kind)
        }
        var all = ValueRange(first, through: last)
        if first == NEXA_ORDER_EXT, [ExtensionType.uuid, ExtensionType.objectID].contains(Int8(bitPattern: bytes[1] ^ 0x80)) {
            all = ValueRange(beginningWith: Array(bytes[..<2]))
        }
        switch op {
        // Other values that were cut to the same bytes may be above or below this one, so the range includes them.
        case NEXA_FILTER_GT: return ValueRange(isCut ? ValueCut(before: kept) : equal.upper, all.upper)
        case NEXA_FILTER_GTE: return ValueRange(ValueCut(before: kept), all.upper)
        case NEXA_FILTER_LT: return ValueRange(all.lower, isCut ? ValueCut(behind: kept) : equal.lower)
        default: return ValueRange(all.lower, ValueCut(behind: kept))
        }
    }
}
