/// The character before the decimals of a number.
package enum DecimalMark: String, CaseIterable, Sendable {
    case point = "."
    case comma = ","
}

/// Numbers in the forms of spreadsheets in different countries: 1234.5, 1,234.5, 1.234,5, 1 234,5 or 1'234.5.
package enum LocalNumber: Equatable {
    /// In the form of JSON.
    case number(String)
    /// Both are possible: 1,234 is a thousand in one country, and a little more than one in another.
    case ambiguous
    case none

    private static let spaces: Set<Character> = [" ", "\u{A0}", "\u{202F}", "'", "\u{2019}"]

    /// `mark`: that of the file; nil if it is unknown, so that a number with two meanings is ambiguous.
    package init(_ text: String, mark: DecimalMark?) {
        let word = text.trimmed
        let exponent = word.firstIndex { $0 == "e" || $0 == "E" }.map { word[$0...] } ?? ""
        let unsigned = word.dropLast(exponent.count).drop { $0 == "+" || $0 == "-" }
        let sign = word.dropLast(exponent.count).prefix(word.count - exponent.count - unsigned.count)
        guard sign.count <= 1, Self.isExponent(exponent),
            case (let whole, let decimals)? = Self.parts(unsigned, mark)
        else {
            self = .none
            return
        }
        guard let whole else {
            self = .ambiguous
            return
        }
        self = .number((sign == "-" ? "-" : "") + whole + (decimals.isEmpty ? "" : "." + decimals) + exponent)
    }

    /// 192.168.178.100: the address of a machine, or a number of twelve digits that no file has without a type for its column.
    static func isAddress(_ text: some Collection<UInt8>) -> Bool {
        var (groupCount, digitCount, value) = (1, 0, 0)
        for byte in text {
            if byte == UInt8(ascii: "."), digitCount > 0 {
                (groupCount, digitCount, value) = (groupCount + 1, 0, 0)
                continue
            }
            guard (0x30...0x39).contains(byte) else { return false }
            (digitCount, value) = (digitCount + 1, value * 10 + Int(byte - 0x30))
            guard digitCount <= 3, value <= 255 else { return false }
        }
        return groupCount == 4 && digitCount > 0
    }

    private static func isExponent(_ text: Substring) -> Bool {
        if text.isEmpty { return true }
        let digits = text.dropFirst().drop { $0 == "+" || $0 == "-" }
        return !digits.isEmpty && text.count - digits.count <= 2 && digits.allSatisfy(isDigit)
    }

    private static func isDigit(_ character: Character) -> Bool { ("0"..."9").contains(character) }

    /// The digits before and after the decimal mark. Nil: the text is not a number; `whole` nil: it has two meanings.
    private static func parts(_ text: Substring, _ mark: DecimalMark?) -> (whole: String?, decimals: String)? {
        let groups = text.split(omittingEmptySubsequences: false) { !isDigit($0) }.map(String.init)
        let marks = text.filter { !isDigit($0) }.map { spaces.contains($0) ? " " : $0 }
        guard !groups.contains(""), marks.allSatisfy({ " .,".contains($0) }) else { return nil }
        guard let last = marks.last else { return (groups[0], "") }
        let isGrouped = groups[0].count <= 3 && groups[0] != "0" && groups.dropFirst().allSatisfy { $0.count == 3 }
        let isUniform = Set(marks).count == 1
        let mayBeWhole = isUniform && isGrouped && String(last) != mark?.rawValue
        // Decimals follow a mark that occurs once and differs from the separator of thousands.
        let front = groups.dropLast()
        let isFrontUniform = front[0].count <= 3 && Set(marks.dropLast()).count == 1
        let isFrontGrouped = front.count == 1 || isFrontUniform && front.dropFirst().allSatisfy { $0.count == 3 }
        let mayHaveDecimals =
            last != " " && !marks.dropLast().contains(last) && isFrontGrouped && (mark == nil || mark?.rawValue == String(last))
        switch (mayBeWhole, mayHaveDecimals) {
        case (true, true): return (nil, "")
        case (true, false): return (groups.joined(), "")
        case (false, true): return (front.joined(), groups[groups.count - 1])
        case (false, false): return nil
        }
    }
}
