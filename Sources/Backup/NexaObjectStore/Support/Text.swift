/// Conversions of text, without Foundation.
enum Text {
    static func hex(_ bytes: some Sequence<UInt8>) -> String {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    /// The byte that two hexadecimal digits of either case denote.
    static func byte(hex digits: ArraySlice<UInt8>) -> UInt8? {
        let values: [Int] = digits.compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
        return digits.count == 2 && values.count == 2 ? UInt8(values[0] << 4 | values[1]) : nil
    }

    /// 128 random bits.
    static func randomToken() -> String { hex((0..<16).map { _ in UInt8.random(in: 0 ... .max) }) }

    static func trimmed(_ text: some StringProtocol) -> String {
        var rest = Substring(text).drop(while: \.isWhitespace)
        while rest.last?.isWhitespace == true { rest.removeLast() }
        return String(rest)
    }

    /// Replaces control characters in text that a server sent.
    static func oneLine(_ text: some StringProtocol) -> String { String(text.map { $0.asciiValue ?? 0x20 < 0x20 ? " " : $0 }) }

    /// The trimmed text on both sides of the first separator; nil if there is none.
    static func pair(_ text: some StringProtocol, separator: Character) -> (name: String, value: String)? {
        guard let index = text.firstIndex(of: separator) else { return nil }
        return (trimmed(text[..<index]), trimmed(text[text.index(after: index)...]))
    }

    /// The content of a text file: UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it.
    static func decode(_ bytes: [UInt8]) -> String {
        if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { return String(decoding: bytes.dropFirst(3), as: UTF8.self) }
        guard bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) else {
            return String(decoding: bytes, as: UTF8.self)
        }
        let high: Int = bytes[0] == 0xFF ? 1 : 0
        let units: [UInt16] = stride(from: 2, to: bytes.count - 1, by: 2).map {
            UInt16(bytes[$0 + high]) << 8 | UInt16(bytes[$0 + 1 - high])
        }
        return String(decoding: units, as: UTF16.self)
    }

    /// Whether the text has only ASCII letters, digits and the characters of `others`.
    static func isAlphanumeric(_ text: some StringProtocol, or others: String) -> Bool {
        text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || others.contains($0)) }
    }
}
