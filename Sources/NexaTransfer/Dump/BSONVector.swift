import NexaWire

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
    init?(base64: UnsafeRawBufferPointer) {
        guard let bytes = Base64.decode(base64), bytes.count >= 2, let element = Element(rawValue: bytes[0]) else { return nil }
        self.element = element
        paddingBitCount = Int(bytes[1])
        elements = bytes[2...]
        guard paddingBitCount < (element == .bit && !elements.isEmpty ? 8 : 1), element != .float32 || elements.count % 4 == 0
        else { return nil }
    }

    /// Writes it in a form that vector search reads: float32 as binary, the others as an array of
    /// integers.
    func writeJSON(into output: OutputBytes) {
        guard element != .float32 else {
            output.append(Array(#"{"$binary":""#.utf8))
            elements.withUnsafeBytes { Base64.encode($0, into: output) }
            return output.append(Array(#""}"#.utf8))
        }
        output.appendU8(UInt8(ascii: "["))
        for index in 0..<(element == .bit ? 8 * elements.count - paddingBitCount : elements.count) {
            if index > 0 { output.appendU8(UInt8(ascii: ",")) }
            let byte = elements[elements.startIndex + (element == .bit ? index / 8 : index)]
            var text = String(Int8(bitPattern: element == .bit ? byte >> (7 - index % 8) & 1 : byte))
            text.withUTF8 { output.append(UnsafeRawBufferPointer($0)) }
        }
        output.appendU8(UInt8(ascii: "]"))
    }
}
