import Glibc

/// Tells where the conversion of a cell to a double loses something.
enum NumberText {
    /// Whether the text is digits around an E, without a sign or a point. Programs print numbers as
    /// 1e+05 or 1.0E5; 12E3 is more often a part number or a hash.
    static func mayBeCode(_ text: UnsafeRawBufferPointer) -> Bool {
        text.allSatisfy { isDigit($0) || isExponentMark($0) } && text.contains(where: isExponentMark)
    }

    /// Whether the text begins like 007 or +49, which as a number would lose that beginning.
    static func hasCodePrefix(_ text: UnsafeRawBufferPointer) -> Bool {
        guard text.count > 1 else { return false }
        return (text[0] == UInt8(ascii: "0") || text[0] == UInt8(ascii: "+")) && isDigit(text[1])
    }

    /// Whether `value`, printed with as many significant digits as `text` has, gives other digits.
    ///
    /// A normal double keeps any 15 digits. Programs print doubles with 16 or 17, so these are
    /// compared, at the cost of formatting, only from 10^12 on, where they may be ids or amounts.
    static func isRounded(_ text: UnsafeRawBufferPointer, to value: Double) -> Bool {
        guard value.isFinite, text.count > 15 || !value.isNormal else { return false }
        let isPadding = { (byte: UInt8) in !isDigit(byte) || byte == 0x30 }
        var digits: Slice<UnsafeRawBufferPointer> = text.prefix { !isExponentMark($0) }.drop(while: isPadding)
        while let last = digits.last, isPadding(last) { digits = digits.dropLast() }
        let count: Int = digits.count(where: isDigit)
        guard count > (!value.isNormal ? 0 : value.magnitude < 1e12 ? 17 : 15) else { return false }
        var printed: [CChar] = [CChar](repeating: 0, count: count + 16)
        let capacity: Int = printed.count
        _ = withVaList([Int32(clamping: count - 1), value]) { vsnprintf(&printed, capacity, "%.*e", $0) }
        let kept: [UInt8] = Array(printed.map { UInt8(bitPattern: $0) }.filter(isDigit).prefix(count))
        return kept != digits.filter(isDigit)
    }

    private static func isDigit(_ byte: UInt8) -> Bool { (0x30...0x39).contains(byte) }
    private static func isExponentMark(_ byte: UInt8) -> Bool { byte | 0x20 == UInt8(ascii: "e") }
}
