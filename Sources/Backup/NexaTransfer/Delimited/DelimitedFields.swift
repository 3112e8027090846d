import NexaWire

/// Reads the fields of one row of a delimited file: RFC 4180, but a quote within an unquoted field is an ordinary character.
package struct DelimitedFields {
    package struct Field {
        /// The content without the quotes. Valid until the next call.
        package let bytes: UnsafeRawBufferPointer
        let isQuoted: Bool
    }

    private static let unclosedQuote = RecordProblem("a quote is not closed")
    private static let quote = UInt8(ascii: "\"")

    private let row: UnsafeRawBufferPointer
    private let delimiter: UInt8
    private let skipsSpaces: Bool
    private var position = 0
    private var isAtEnd = false
    /// The content of the last field with doubled quotes, with these replaced by single ones.
    private let unquoted: OutputBytes

    /// `skipsSpaces`: ignores spaces before a field. `scratch`: memory for the content of one field.
    package init(_ row: UnsafeRawBufferPointer, delimiter: UInt8, skipsSpaces: Bool = false, scratch: OutputBytes) {
        self.row = row
        self.delimiter = delimiter
        self.skipsSpaces = skipsSpaces
        unquoted = scratch
    }

    /// The next field; nil after the last one. Every row has at least one field, which may be empty.
    package mutating func next() throws(RecordProblem) -> Field? {
        if isAtEnd { return nil }
        while skipsSpaces && position < row.count && row[position] == 0x20 { position += 1 }
        if position < row.count && row[position] == Self.quote { return try quoted() }
        let start = position
        while position < row.count && row[position] != delimiter { position += 1 }
        return finish(UnsafeRawBufferPointer(rebasing: row[start..<position]), isQuoted: false)
    }

    private mutating func quoted() throws(RecordProblem) -> Field {
        position += 1
        let start = position
        var doubledCount = 0
        while true {
            while position < row.count && row[position] != Self.quote { position += 1 }
            guard position < row.count else { throw Self.unclosedQuote }
            guard position + 1 < row.count && row[position + 1] == Self.quote else { break }
            doubledCount += 1
            position += 2
        }
        let text = UnsafeRawBufferPointer(rebasing: row[start..<position])
        position += 1
        // Spaces between a closing quote and the delimiter have no meaning.
        while position < row.count && row[position] == 0x20 && delimiter != 0x20 { position += 1 }
        guard position == row.count || row[position] == delimiter else {
            throw RecordProblem("a closing quote is followed by more text")
        }
        if doubledCount == 0 { return finish(text, isQuoted: true) }
        unquoted.removeAll()
        var isSecond = false
        for byte in text {
            isSecond = byte == Self.quote && !isSecond
            if byte != Self.quote || isSecond { unquoted.appendU8(byte) }
        }
        return finish(unquoted.bytes, isQuoted: true)
    }

    private mutating func finish(_ bytes: UnsafeRawBufferPointer, isQuoted: Bool) -> Field {
        if position == row.count { isAtEnd = true } else { position += 1 }
        return Field(bytes: bytes, isQuoted: isQuoted)
    }
}
