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

    /// Writes it in a form that vector search reads: float32 as binary, the others as an array of
    /// integers.
    func encode(into output: OutputBytes) {
        switch element {
        case .float32: elements.withUnsafeBytes { output.writeBin($0) }
        case .int8:
            output.writeArrayHeader(elements.count)
            for byte in elements { output.writeInt(Int(Int8(bitPattern: byte))) }
        case .bit:
            let count = 8 * elements.count - paddingBitCount
            output.writeArrayHeader(count)
            for index in 0..<count { output.writeInt(Int(elements[elements.startIndex + index / 8] >> (7 - index % 8) & 1)) }
        }
    }
}
