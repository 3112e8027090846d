// What keys, strings and numbers look like in TOON, for the writer and the parser alike: sections 2, 4 and 7 of the
// specification.

enum TOONToken {
    /// Whether a key may stand without quotes: letters, digits, `_` and `.`, no digit or dot in front.
    static func isBareKey(_ key: UnsafeRawBufferPointer) -> Bool {
        guard let first = key.first, isLetter(first) else { return false }
        return key.allSatisfy { isLetter($0) || isDigit($0) || $0 == UInt8(ascii: ".") }
    }

    /// Whether a string may stand without quotes, wherever it stands.
    static func isBareString(_ text: UnsafeRawBufferPointer) -> Bool {
        guard let first = text.first, let last = text.last else { return false }
        if first == 0x20 || first == UInt8(ascii: "-") || first == UInt8(ascii: "#") || last == 0x20 { return false }
        for byte in text {
            switch byte {
            case 0x00..<0x20, UInt8(ascii: ":"), UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: ","), UInt8(ascii: "["),
                UInt8(ascii: "]"), UInt8(ascii: "{"), UInt8(ascii: "}"):
                return false
            default: break
            }
        }
        return word(text) == nil && !isNumber(text, takesAnyLook: true)
    }

    /// The value of `true`, `false` and `null`.
    static func word(_ text: UnsafeRawBufferPointer) -> MessagePackValue? {
        guard text.count == 4 || text.count == 5 else { return nil }
        if text.elementsEqual("null".utf8) { return .null }
        if text.elementsEqual("true".utf8) { return .bool(true) }
        return text.elementsEqual("false".utf8) ? .bool(false) : nil
    }

    /// Whether a bare token is a number: digits without leading zeros, then a fraction and an exponent if it has them.
    /// `takesAnyLook` takes leading zeros and a plus as well: such a string is no number, but is written in quotes.
    static func isNumber(_ text: UnsafeRawBufferPointer, takesAnyLook: Bool = false) -> Bool {
        var position = 0
        func next(_ first: Unicode.Scalar, _ second: Unicode.Scalar) -> Bool {
            position < text.count && (text[position] == UInt8(ascii: first) || text[position] == UInt8(ascii: second))
        }
        func skipDigits() -> Int {
            let start = position
            while position < text.count, isDigit(text[position]) { position += 1 }
            return position - start
        }
        if next("-", takesAnyLook ? "+" : "-") { position += 1 }
        let start = position
        let count = skipDigits()
        guard count > 0, takesAnyLook || count == 1 || text[start] != UInt8(ascii: "0") else { return false }
        if next(".", ".") {
            position += 1
            guard skipDigits() > 0 else { return false }
        }
        if next("e", "E") {
            position += 1
            if next("+", "-") { position += 1 }
            guard skipDigits() > 0 else { return false }
        }
        return position == text.count
    }

    /// A finite number as TOON has it: no exponent from 0.000001 up to 10^21, no superfluous zeros, 0 for -0.
    static func text(of number: Double) -> String {
        if let whole = Int64(exactly: number) { return "\(whole)" }
        if let whole = UInt64(exactly: number) { return "\(whole)" }
        // The shortest digits that read back as the same double, and the place of the point among them.
        let parts = number.magnitude.description.split(separator: "e")
        let mantissa = parts[0].split(separator: ".")
        var digits = mantissa.joined()[...]
        var point = mantissa[0].count + (parts.count > 1 ? Int(parts[1]) ?? 0 : 0)
        while digits.first == "0" {
            digits.removeFirst()
            point -= 1
        }
        while digits.last == "0" { digits.removeLast() }
        let sign = number < 0 ? "-" : ""
        func zeros(_ count: Int) -> String { String(repeating: "0", count: count) }
        switch point {
        case -5...0: return sign + "0." + zeros(-point) + digits
        case 1...21:
            if digits.count <= point { return sign + digits + zeros(point - digits.count) }
            return sign + digits.prefix(point) + "." + digits.dropFirst(point)
        default:
            let rest = digits.count > 1 ? "." + digits.dropFirst() : ""
            return sign + digits.prefix(1) + rest + (point > 0 ? "e+" : "e-") + "\((point - 1).magnitude)"
        }
    }

    static func isDigit(_ byte: UInt8) -> Bool { byte &- 0x30 < 10 }
    private static func isLetter(_ byte: UInt8) -> Bool { (byte | 0x20) &- 0x61 < 26 || byte == UInt8(ascii: "_") }
}
