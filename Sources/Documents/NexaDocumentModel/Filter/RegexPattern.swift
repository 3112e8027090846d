// What is read from the text of a pattern, without the regular expression engine.

import CRegex

/// The letters of `$options`.
struct PatternOptions: OptionSet {
    let rawValue: UInt32

    static let ignoreCase = PatternOptions(rawValue: NEXA_REGEX_IGNORE_CASE.rawValue)
    static let multiLine = PatternOptions(rawValue: NEXA_REGEX_MULTI_LINE.rawValue)
    static let dotAll = PatternOptions(rawValue: NEXA_REGEX_DOT_ALL.rawValue)
    /// Spaces and comments in the pattern are ignored. RE2 has no such option, so they are removed before it gets the pattern.
    static let extended = PatternOptions(rawValue: 1 << 16)

    init(rawValue: UInt32) { self.rawValue = rawValue }

    /// nil when a letter is none of them.
    init?(_ letters: [UInt8]) {
        self = []
        for letter in letters {
            switch letter {
            case UInt8(ascii: "i"): insert(.ignoreCase)
            case UInt8(ascii: "m"): insert(.multiLine)
            case UInt8(ascii: "s"): insert(.dotAll)
            case UInt8(ascii: "x"): insert(.extended)
            // Patterns are always Unicode.
            case UInt8(ascii: "u"): break
            default: return nil
            }
        }
    }

    var compilerOptions: UInt32 { subtracting(.extended).rawValue }
}

enum RegexPattern {
    /// The pattern without white space, and without comments from `#` to the end of a line. Behind a backslash, within
    /// brackets and within `\Q...\E`, both are kept.
    static func withoutComments(_ pattern: [UInt8]) -> [UInt8] {
        var result: [UInt8] = []
        var rest = pattern[...]
        while let byte = rest.first {
            switch byte {
            case UInt8(ascii: "\\") where rest.starts(with: #"\Q"#.utf8):
                // Without `\E` the quotation extends to the end of the pattern.
                let end = rest.indices.first { rest[$0...].starts(with: #"\E"#.utf8) }.map { $0 + 2 } ?? rest.endIndex
                result += rest[..<end]
                rest = rest[end...]
            case UInt8(ascii: "\\"):
                result += rest.prefix(2)
                rest = rest.dropFirst(2)
            case UInt8(ascii: "["):
                let brackets = rest.prefix(bracketByteCount(rest))
                result += brackets
                rest = rest.dropFirst(brackets.count)
            case UInt8(ascii: "#"): rest = rest.drop { $0 != UInt8(ascii: "\n") }
            case 9...13, 32: rest = rest.dropFirst()
            default:
                result.append(byte)
                rest = rest.dropFirst()
            }
        }
        return result
    }

    /// The length of the character class with which `pattern` begins, brackets included.
    private static func bracketByteCount(_ pattern: ArraySlice<UInt8>) -> Int {
        var index = pattern.startIndex + 1
        func holds(_ text: StaticString) -> Bool {
            text.withUTF8Buffer { pattern[min(index, pattern.endIndex)...].starts(with: $0) }
        }
        if holds("^") { index += 1 }
        // A "]" that comes first is one of the members.
        if holds("]") { index += 1 }
        while index < pattern.endIndex, !holds("]") {
            if holds("\\") {
                index += 2
            } else if holds("[:") {
                index += 2
                while index < pattern.endIndex, !holds(":]") { index += 1 }
                index += 2
            } else {
                index += 1
            }
        }
        return min(index + 1, pattern.endIndex) - pattern.startIndex
    }

    /// The text with which every match begins, for a pattern like `^abc`; nil if there is none, or if only the engine could tell.
    static func anchoredPrefix(_ pattern: [UInt8], _ options: PatternOptions) -> [UInt8]? {
        guard pattern.first == UInt8(ascii: "^"), options.isDisjoint(with: [.ignoreCase, .multiLine]),
            !pattern.contains(UInt8(ascii: "|"))
        else { return nil }
        var prefix: [UInt8] = []
        var lastStart = 0
        var index = 1
        scan: while index < pattern.count {
            var byte = pattern[index]
            switch byte {
            case UInt8(ascii: "\\"):
                // A backslash in front of punctuation means the character itself; in front of letters and digits it means
                // something else.
                guard index + 1 < pattern.count, isPunctuation(pattern[index + 1]) else { break scan }
                index += 1
                byte = pattern[index]
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"):
                break
            case _ where ".^$*+?{()[]".utf8.contains(byte): break scan
            default: break
            }
            if byte & 0xC0 != 0x80 { lastStart = prefix.count }
            prefix.append(byte)
            index += 1
        }
        if allowsZeroRepetitions(pattern[index...]) { prefix.removeSubrange(lastStart...) }
        return prefix.isEmpty ? nil : prefix
    }

    /// Whether `rest` may make the character before it optional. RE2 applies a quantifier to the
    /// last operand, and neither a flag group such as `(?i)` nor an empty `\Q\E` is one.
    private static func allowsZeroRepetitions(_ rest: ArraySlice<UInt8>) -> Bool {
        var rest = rest
        while true {
            if rest.starts(with: "+".utf8) {
                rest = rest.dropFirst(rest.starts(with: "+?".utf8) ? 2 : 1)
            } else if rest.starts(with: #"\Q\E"#.utf8) {
                rest = rest.dropFirst(4)
            } else if rest.starts(with: "(?".utf8) {
                rest = rest.dropFirst(2).drop { "imsU-".utf8.contains($0) }
                guard rest.popFirst() == UInt8(ascii: ")") else { return false }
            } else {
                return rest.first.map { "*?{".utf8.contains($0) } ?? false
            }
        }
    }

    private static func isPunctuation(_ byte: UInt8) -> Bool {
        switch byte {
        case 33...47, 58...64, 91...96, 123...126: true
        default: false
        }
    }
}
