/// Keeps a spreadsheet from evaluating a CSV field, by a leading apostrophe
/// (https://owasp.org/www-community/attacks/CSV_Injection). A space follows it, which tells this
/// escape from the apostrophes that are data in the files of other programs.
///
///     text     =1+1       ' =1+1       '=1+1     'tis     -5
///     field    ' =1+1     ' ' =1+1     '=1+1     'tis     -5
///
/// Invariant: `unescaped` reverses the escape for every string. The decision ignores leading
/// escapes, so it is the same for a text and for its field.
package enum FormulaEscape {
    package static let prefix: [UInt8] = Array("' ".utf8)

    /// Whether `text` is a formula, or would be read as an escaped one.
    package static func isNeeded(_ text: UnsafeRawBufferPointer) -> Bool {
        var start: Int = 0
        while hasPrefix(text, at: start) { start += 2 }
        return isFormula(text, from: start)
    }

    /// The text of an escaped field; nil if the field has no escape.
    @inline(__always)
    package static func unescaped(_ field: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        hasPrefix(field, at: 0) && isNeeded(field) ? UnsafeRawBufferPointer(rebasing: field[2...]) : nil
    }

    @inline(__always)
    private static func hasPrefix(_ text: UnsafeRawBufferPointer, at offset: Int) -> Bool {
        offset + 1 < text.count && text[offset] == UInt8(ascii: "'") && text[offset + 1] == 0x20
    }

    /// Whether a spreadsheet that splits at commas, semicolons and tabs alike would find a formula
    /// inside the unquoted text.
    static func hasFormulaAfterSeparator(_ text: UnsafeRawBufferPointer) -> Bool {
        text.indices.contains { index in
            (text[index] == UInt8(ascii: ",") || text[index] == UInt8(ascii: ";") || text[index] == 0x09)
                && isFormula(text, from: index + 1)
        }
    }

    private static func isFormula(_ text: UnsafeRawBufferPointer, from offset: Int) -> Bool {
        var start: Int = offset
        while start < text.count && text[start] == 0x20 { start += 1 }
        // A sign alone is text.
        guard start + 1 < text.count else { return false }
        switch text[start] {
        case UInt8(ascii: "="), UInt8(ascii: "+"), UInt8(ascii: "@"), 0x00, 0x09, 0x0A, 0x0D: return true
        case UInt8(ascii: "-"): return !isNumber(text[(start + 1)...])
        case 0xEF:
            // The full-width forms of the four signs: U+FF1D, U+FF0B, U+FF0D and U+FF20.
            guard start + 2 < text.count, text[start + 1] == 0xBC else { return false }
            let last: UInt8 = text[start + 2]
            return last == 0x9D || last == 0x8B || last == 0x8D || last == 0xA0
        default: return false
        }
    }

    /// Digits with points or commas, and an optional exponent.
    private static func isNumber(_ text: Slice<UnsafeRawBufferPointer>) -> Bool {
        let isDigit = { (byte: UInt8) in (0x30...0x39).contains(byte) }
        let mantissa = text.prefix { isDigit($0) || $0 == UInt8(ascii: ".") || $0 == UInt8(ascii: ",") }
        guard mantissa.contains(where: isDigit) else { return false }
        var rest: Slice<UnsafeRawBufferPointer> = text[mantissa.endIndex...]
        guard let letter = rest.popFirst() else { return true }
        if rest.first == UInt8(ascii: "+") || rest.first == UInt8(ascii: "-") { rest = rest.dropFirst() }
        return letter | 0x20 == UInt8(ascii: "e") && !rest.isEmpty && rest.allSatisfy(isDigit)
    }
}
