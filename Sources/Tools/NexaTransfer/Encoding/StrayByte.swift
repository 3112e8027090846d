import NexaWire

/// Describes the first byte of a text that is not UTF-8, with the word that it would be in another encoding.
enum StrayByte {
    private static let nearbyByteCount = 12

    /// Nil if all of `text` is UTF-8.
    static func reason(_ text: UnsafeRawBufferPointer, _ encoding: TextEncoding = .utf8) -> String? {
        guard let place = firstPlace(text) else { return nil }
        if encoding != .utf8 {
            return "its character \(characterCount(text, before: place) + 1) is not valid in \(encoding.name)"
        }
        let byte = "byte \(place + 1) of it, 0x\(String(text[place], radix: 16, uppercase: true)),"
        if text[place] == 0xFF { return "\(byte) is not UTF-8" }
        let front = text[..<place].suffix(nearbyByteCount).reversed().prefix { $0 > 0x20 && $0 < 0x7F && $0 != UInt8(ascii: ",") }
        let back = text[place...].dropFirst().prefix(nearbyByteCount).prefix { $0 > 0x20 && $0 < 0x7F && $0 != UInt8(ascii: ",") }
        let word = front.reversed() + [text[place]] + back
        let reading = OutputBytes()
        word.withUnsafeBytes { _ = TextDecoder(.cp1252)?.decode($0, isWhole: true, into: reading) }
        guard let shown = String(validating: reading.bytes, as: UTF8.self) else { return "\(byte) is not UTF-8" }
        return "\(byte) is not UTF-8; it makes '\(printable(shown, characterCountMax: 40))' in cp1252: "
            + "if all of the file is like that, pass --encoding cp1252"
    }

    private static func characterCount(_ text: UnsafeRawBufferPointer, before place: Int) -> Int {
        text[..<place].count { $0 & 0xC0 != 0x80 }
    }

    private static func firstPlace(_ text: UnsafeRawBufferPointer) -> Int? {
        var parser = Unicode.UTF8.ForwardParser()
        var rest = text.makeIterator()
        var place = 0
        while true {
            switch parser.parseScalar(from: &rest) {
            case .valid(let character): place += character.count
            case .error: return place
            case .emptyInput: return nil
            }
        }
    }
}
