/// A line of a configuration file.
///
///     max-frame = 32MiB               # a comment begins after a blank
///     data-dir = "./data # of mine"   and not within quotes: "..", '..', or those that word processors make of them

struct ConfigurationLine {
    enum Failure: String, Error {
        case noSetting = "expected 'name = value'"
        case openQuote = "unterminated quoted value"
    }

    var name: String
    var value: String

    /// Nil: the line says nothing.
    init?(_ text: Substring) throws(Failure) {
        let text = Self.trim(text)
        if text.isEmpty || text.first == "#" { return nil }
        let equals = text.firstIndex(of: "=") ?? text.endIndex
        guard equals < text.endIndex, !text[..<equals].contains("#") else { throw .noSetting }
        name = String(Self.trim(text[..<equals]))
        let rest = Self.trim(text[text.index(after: equals)...])
        if let first = rest.first, let closing = Self.closingQuotes[first] {
            let inner = rest.dropFirst()
            guard let end = inner.firstIndex(where: closing.contains),
                Self.withoutComment(inner[inner.index(after: end)...]).isEmpty
            else { throw .openQuote }
            value = String(inner[..<end])
        } else {
            value = String(Self.withoutComment(rest))
        }
    }

    /// A value as it stands in a file: in quotes where it would be read as something else without.
    static func written(_ value: String) -> String {
        (try? ConfigurationLine("x = \(value)"))?.value == value ? value : "\"\(value)\""
    }

    /// A value without blanks and a pair of quotes around it.
    static func bare(_ text: String) -> String {
        let text = trim(text[...])
        guard text.count >= 2, let first = text.first, closingQuotes[first]?.contains(text.last!) == true else {
            return String(text)
        }
        return String(text.dropFirst().dropLast())
    }

    private static let closingQuotes: [Character: [Character]] = [
        "\"": ["\""], "'": ["'"], "\u{201C}": ["\u{201D}"], "\u{201E}": ["\u{201C}", "\u{201D}"], "\u{2018}": ["\u{2019}"],
        "\u{201D}": ["\u{201D}"],
    ]

    /// A comment begins at a `#` at the start or after a blank, so that a path may hold one.
    private static func withoutComment(_ text: Substring) -> Substring {
        var previous: Character = " "
        for index in text.indices {
            if text[index] == "#", previous.isWhitespace { return trim(text[..<index]) }
            previous = text[index]
        }
        return trim(text)
    }

    /// Without the blanks around it.
    static func trim(_ text: Substring) -> Substring {
        var text = text
        while let first = text.first, first.isWhitespace { text.removeFirst() }
        while let last = text.last, last.isWhitespace { text.removeLast() }
        return text
    }
}
