/// The content of a BSON binary value of subtype 9.
///
///     [1 byte]  27: little-endian float32, 03: int8, 10: bits, the most significant one first
///     [1 byte]  the number of unused bits in the last byte
///     [......]  the elements
struct BSONVector {
    private enum Element: UInt8 {
        case float32 = 0x27
        case int8 = 0x03
        case bit = 0x10
    }

    static let subtype: UInt8 = 9

    private let element: Element
    private let paddingBitCount: Int
    private let elements: ArraySlice<UInt8>

    /// Nil if the value is malformed.
    init?(_ bytes: [UInt8]) {
        guard bytes.count >= 2, let element = Element(rawValue: bytes[0]) else { return nil }
        self.element = element
        paddingBitCount = Int(bytes[1])
        elements = bytes[2...]
        guard paddingBitCount < (element == .bit && !elements.isEmpty ? 8 : 1), element != .float32 || elements.count % 4 == 0
        else { return nil }
    }

    /// In a form that vector search reads: float32 as binary, the others as an array of integers.
    var value: MessagePackValue {
        switch element {
        case .float32: return .binary(Array(elements))
        case .int8: return .array(elements.map { MessagePackValue.int(Int64(Int8(bitPattern: $0))) })
        case .bit:
            return .array(
                (0..<8 * elements.count - paddingBitCount).map { (index: Int) -> MessagePackValue in
                    let byte: UInt8 = elements[elements.startIndex + index / 8]
                    return .int(Int64(byte >> (7 - index % 8) & 1))
                })
        }
    }
}
