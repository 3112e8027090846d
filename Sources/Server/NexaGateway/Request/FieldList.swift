/// The elements of a header that is a list (RFC 9110, 5.6.1): split at commas outside quotes, without surrounding white space.
/// Empty elements are skipped.

package struct FieldList: Sequence, IteratorProtocol {
    private var rest: Substring
    private let hasEscapes: Bool

    /// - Parameter hasEscapes: whether a backslash in quotes escapes the next character. In entity tags it is an ordinary
    /// character.
    package init(_ field: String, hasEscapes: Bool = true) {
        rest = field[...]
        self.hasEscapes = hasEscapes
    }

    package mutating func next() -> Substring? {
        while !rest.isEmpty {
            let element = Self.trimmed(takeElement())
            if !element.isEmpty { return element }
        }
        return nil
    }

    /// Removes and answers the text up to the next comma.
    private mutating func takeElement() -> Substring {
        var (isQuoted, isEscaped) = (false, false)
        let end = rest.utf8.firstIndex { byte in
            if isEscaped {
                isEscaped = false
            } else if byte == UInt8(ascii: "\"") {
                isQuoted.toggle()
            } else if hasEscapes && isQuoted && byte == UInt8(ascii: "\\") {
                isEscaped = true
            }
            return !isQuoted && byte == UInt8(ascii: ",")
        }
        let element = rest[..<(end ?? rest.endIndex)]
        rest = end.map { rest[rest.utf8.index(after: $0)...] } ?? ""
        return element
    }

    static func trimmed(_ text: Substring) -> Substring {
        var text = text
        while text.first == " " || text.first == "\t" { text.removeFirst() }
        while text.last == " " || text.last == "\t" { text.removeLast() }
        return text
    }
}
