import NexaWire

/// The non-ASCII characters of an encoding with one byte for each character.
struct CodePage: Sendable {
    static let cp1252 = CodePage(.cp1252)
    static let cp1250 = CodePage(.cp1250)

    /// The characters of the bytes from 0x80 on; nil for bytes without one.
    private let characters: [Unicode.Scalar?]

    init(_ encoding: TextEncoding) {
        let decoder = TextDecoder(encoding)
        characters = (0x80...0xFF).map { (byte: UInt8) -> Unicode.Scalar? in
            let text = OutputBytes()
            _ = withUnsafeBytes(of: byte) { decoder?.decode($0, isWhole: true, into: text) }
            return String(validating: text.bytes, as: UTF8.self)?.unicodeScalars.first
        }
    }

    /// `byte` must not be ASCII.
    subscript(byte: UInt8) -> Unicode.Scalar? { characters[Int(byte) - 0x80] }

    func isLetter(_ byte: UInt8) -> Bool { self[byte]?.properties.isAlphabetic ?? false }
}
