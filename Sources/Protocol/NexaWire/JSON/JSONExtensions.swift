/// What a parser reads beyond RFC 8259 and `MongoTypes`.
package struct JSONExtensions: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Deviations from JSON that other parsers accept and that have only one meaning: comments, a comma behind the last element
    /// or value, tabs in strings, NaN and Infinity, the separators of RFC 7464, byte order marks between values.
    package static let slips = JSONExtensions(rawValue: 1)
}

/// Blanks, comments and separators between values.
package enum JSONBlank {
    /// The first byte at or behind `start` that belongs to a value or its punctuation; nil in a comment that does not end within
    /// `text`.
    package static func end(in text: UnsafeRawBufferPointer, from start: Int) -> Int? {
        var at = start
        while at < text.count {
            switch text[at] {
            // 0x1E: the separator of RFC 7464.
            case 0x20, 0x09, 0x0A, 0x0D, 0x1E: at += 1
            case 0xEF where at + 2 < text.count && text[at + 1] == 0xBB && text[at + 2] == 0xBF: at += 3
            case UInt8(ascii: "#"), UInt8(ascii: "/"):
                guard let end = commentEnd(in: text, from: at) else { return nil }
                if end == at { return at }
                at = end
            default: return at
            }
        }
        return at
    }

    /// The offset behind the comment that begins at `start`; `start` when none does, nil when it does not end within `text`.
    package static func commentEnd(in text: UnsafeRawBufferPointer, from start: Int) -> Int? {
        let isLine = text[start] == UInt8(ascii: "#")
        guard isLine || start + 1 < text.count else { return nil }
        if isLine || text[start + 1] == UInt8(ascii: "/") {
            return text[start...].firstIndex { $0 == 0x0A || $0 == 0x0D } ?? text.count
        }
        guard text[start + 1] == UInt8(ascii: "*") else { return start }
        var at = start + 2
        while at + 1 < text.count {
            if text[at] == UInt8(ascii: "*") && text[at + 1] == UInt8(ascii: "/") { return at + 2 }
            at += 1
        }
        return nil
    }
}
