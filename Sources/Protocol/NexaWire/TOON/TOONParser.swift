// TOON text to values, as strict as specification 4.4 asks: announced numbers of elements and columns hold, keys stand once, each
// line belongs to one above it. Each error names its line. See `TOONText` for the forms; a list may also divide its values by `|`
// or tabs.

package struct TOONParser {
    /// What was read from a text.
    package struct Result {
        package var value: MessagePackValue
        /// A row has a colon outside of quotes.
        package var hasBareColons = false
    }

    private let text: UnsafeRawBufferPointer
    private let lines: ContiguousArray<TOONLine>
    private let isTolerant: Bool
    private var next = 0
    /// Lists and tables around the present line whose first line was read: no blank line may stand in them.
    private var openCount = 0
    private var depth = 0
    private var hasBareColons = false

    /// Enough for the deepest document in a list in a map, with an ext as its innermost value.
    private static let depthMax = nestingDepthMax + 4

    /// Reads `text`. `isTolerant` accepts what strict readers refuse although it has only one meaning: any indentation that is
    /// the same for each level, blank lines anywhere, and colons in the first column of a table.
    package static func parse(_ text: String, isTolerant: Bool = false) throws(TOONError) -> Result {
        let bytes = ContiguousArray(text.utf8)
        return try bytes.span.withUnsafeBytes { bytes throws(TOONError) in
            var parser = TOONParser(
                text: bytes, lines: try TOONLines.split(bytes, isTolerant: isTolerant), isTolerant: isTolerant)
            let value = try parser.document()
            return Result(value: value, hasBareColons: parser.hasBareColons)
        }
    }

    private init(text: UnsafeRawBufferPointer, lines: ContiguousArray<TOONLine>, isTolerant: Bool) {
        self.text = text
        self.lines = lines
        self.isTolerant = isTolerant
    }

    private mutating func document() throws(TOONError) -> MessagePackValue {
        guard let first = lines.first else { return .map([]) }
        guard first.depth == 0 else { throw misplaced(first) }
        let scanner = scanner(first)
        if `is`(first.content, "[]") {
            next = 1
            return try only(.array([]))
        }
        switch try scanner.begin(first.content) {
        case .header(let header) where header.key == nil:
            next = 1
            let value = try list(header, first, contentDepth: 1)
            return try only(value)
        case .value where lines.count == 1: return try scanner.value(first.content)
        default: return try map(depth: 0, parent: -1, Fields(), first)
        }
    }

    /// A list that is the whole text has nothing beside it.
    private func only(_ value: MessagePackValue) throws(TOONError) -> MessagePackValue {
        if next < lines.count { throw TOONError(line: lines[next].number, reason: "unexpected data after the value") }
        return value
    }

    // MARK: Lines

    private func scanner(_ line: TOONLine) -> TOONScanner { TOONScanner(text: text, line: line.number) }

    private func `is`(_ range: Range<Int>, _ token: StaticString) -> Bool {
        range.count == token.utf8CodeUnitCount
            && text[range].elementsEqual(UnsafeBufferPointer(start: token.utf8Start, count: range.count))
    }

    /// The next line, if it lies deeper than `parent`; it then has to be at `depth`.
    private func peek(depth: Int, parent: Int) throws(TOONError) -> TOONLine? {
        guard next < lines.count, lines[next].depth > parent else { return nil }
        guard lines[next].depth == depth else { throw misplaced(lines[next]) }
        return lines[next]
    }

    private func misplaced(_ line: TOONLine) -> TOONError {
        TOONError(line: line.number, reason: "the indentation matches no outer level")
    }

    private mutating func take(_ line: TOONLine) throws(TOONError) {
        if line.blankLine > 0, openCount > 0, !isTolerant {
            throw TOONError(line: line.blankLine, reason: "blank line in an array")
        }
        next += 1
    }

    private mutating func enter(_ line: TOONLine) throws(TOONError) {
        depth += 1
        guard depth <= Self.depthMax else { throw TOONError(line: line.number, reason: "nested deeper than \(nestingDepthMax)") }
    }

    // MARK: Maps

    /// Fields of a map, whose keys differ.
    private struct Fields {
        private(set) var entries: [MessagePackValue.Entry] = []
        /// From the ninth field on.
        private var names: Set<String> = []

        mutating func add(_ name: String, _ value: MessagePackValue, _ line: TOONLine) throws(TOONError) {
            let isNew: Bool
            if entries.count < 8 {
                isNew = !entries.contains { $0.key.stringValue == name }
            } else {
                if names.isEmpty { names = Set(entries.lazy.compactMap(\.key.stringValue)) }
                isNew = names.insert(name).inserted
            }
            guard isNew else { throw TOONError(line: line.number, reason: "duplicate key '\(name)'") }
            entries.append(.init(name, value))
        }
    }

    /// The map whose fields stand at `depth`, behind a line at `parent`, after those that are read already.
    private mutating func map(
        depth: Int, parent: Int, _ known: Fields, _ head: TOONLine
    ) throws(TOONError) -> MessagePackValue {
        try enter(head)
        var fields = known
        while let line = try peek(depth: depth, parent: parent) {
            try take(line)
            try field(line.content, line, depth: depth, into: &fields)
        }
        self.depth -= 1
        return plain(fields.entries)
    }

    private mutating func field(
        _ content: Range<Int>, _ line: TOONLine, depth: Int, into fields: inout Fields
    ) throws(TOONError) {
        switch try scanner(line).begin(content) {
        case .header(let header):
            guard let key = header.key else { throw TOONError(line: line.number, reason: "an array in an object needs a key") }
            try fields.add(key, try list(header, line, contentDepth: depth + 1), line)
        case .key(let key, let rest):
            try fields.add(key, try value(rest, line, depth: depth), line)
        case .value: throw TOONError(line: line.number, reason: "expected 'key: value'")
        }
    }

    private mutating func value(_ rest: Range<Int>, _ line: TOONLine, depth: Int) throws(TOONError) -> MessagePackValue {
        if rest.isEmpty { return try map(depth: depth + 1, parent: depth, Fields(), line) }
        return `is`(rest, "[]") ? .array([]) : try scanner(line).value(rest)
    }

    /// What a map of one entry stands for, if it is one that `JSONText` writes.
    private func plain(_ entries: [MessagePackValue.Entry]) -> MessagePackValue {
        let map = MessagePackValue.map(entries)
        guard entries.count == 1, let key = entries[0].key.stringValue, ["$binary", "$date", "$double", "$ext"].contains(key),
            let bytes = try? JSONParser.parse(JSONText.write(map)), let value = try? MessagePackValue(decoding: bytes)
        else { return map }
        return value
    }

    // MARK: Lists and tables

    /// What `header` announces, and its lines at `contentDepth`.
    private mutating func list(
        _ header: TOONHeader, _ line: TOONLine, contentDepth: Int
    ) throws(TOONError) -> MessagePackValue {
        try enter(line)
        defer { depth -= 1 }
        var wasOpened = false
        defer { if wasOpened { openCount -= 1 } }
        func open() {
            if !wasOpened { openCount += 1 }
            wasOpened = true
        }
        var elements: [MessagePackValue] = []
        var fields = Fields()
        var count = 0
        if !header.rest.isEmpty {
            elements = try scanner(line).values(header.rest, header.delimiter)
            count = elements.count
        } else {
            while let next = try peek(depth: contentDepth, parent: contentDepth - 1) {
                if header.fields.isEmpty {
                    guard text[next.content.lowerBound] == UInt8(ascii: "-"),
                        next.content.count == 1 || text[next.content.lowerBound + 1] == 0x20
                    else { break }
                    try take(next)
                    open()
                    elements.append(try element(next, depth: contentDepth))
                } else {
                    guard isRow(next, header) else { break }
                    try take(next)
                    open()
                    if header.isKeyed {
                        let (key, cells) = try keyedRow(next)
                        try fields.add(key, try row(cells, header, next), next)
                    } else {
                        elements.append(try row(next.content, header, next))
                    }
                }
                count += 1
            }
        }
        guard count == header.count else {
            throw TOONError(line: line.number, reason: "expected \(header.count) elements, found \(count)")
        }
        return header.isKeyed ? plain(fields.entries) : .array(elements)
    }

    /// A line whose first colon stands in front of its first delimiter is a field, and belongs to no table without keys.
    private mutating func isRow(_ line: TOONLine, _ header: TOONHeader) -> Bool {
        guard !header.isKeyed, let colon = scanner(line).first(UInt8(ascii: ":"), in: line.content) else { return true }
        hasBareColons = true
        return isTolerant || scanner(line).first(header.delimiter, in: line.content.lowerBound..<colon) != nil
    }

    private func keyedRow(_ line: TOONLine) throws(TOONError) -> (key: String, cells: Range<Int>) {
        let scanner = scanner(line)
        guard let colon = scanner.first(UInt8(ascii: ":"), in: line.content) else {
            throw scanner.error("expected 'key: values'")
        }
        return (try scanner.key(line.content.lowerBound..<colon), scanner.trimmed(colon + 1..<line.content.upperBound))
    }

    private func row(_ cells: Range<Int>, _ header: TOONHeader, _ line: TOONLine) throws(TOONError) -> MessagePackValue {
        let values = cells.isEmpty ? [] : try scanner(line).values(cells, header.delimiter)
        guard values.count == header.cellCount else {
            throw TOONError(line: line.number, reason: "expected \(header.cellCount) columns, found \(values.count)")
        }
        var rest = values[...]
        return map(header.fields, &rest)
    }

    private func map(_ fields: [TOONHeader.Field], _ cells: inout ArraySlice<MessagePackValue>) -> MessagePackValue {
        var entries: [MessagePackValue.Entry] = []
        entries.reserveCapacity(fields.count)
        for field in fields {
            let value = field.inner.isEmpty ? cells.removeFirst() : map(field.inner, &cells)
            entries.append(.init(key: field.key, value: value))
        }
        return plain(entries)
    }

    /// The element behind a hyphen at `depth`. The first field of a map stands on the hyphen's line, the others one level deeper.
    private mutating func element(_ line: TOONLine, depth: Int) throws(TOONError) -> MessagePackValue {
        let scanner = scanner(line)
        let content = scanner.trimmed(line.content.dropFirst())
        if content.isEmpty { return .map([]) }
        if `is`(content, "[]") { return .array([]) }
        switch try scanner.begin(content) {
        case .value: return try scanner.value(content)
        case .header(let header) where header.key == nil:
            guard header.fields.isEmpty else { throw scanner.error("a table in an array needs a key") }
            return try list(header, line, contentDepth: depth + 1)
        default:
            var fields = Fields()
            try field(content, line, depth: depth + 1, into: &fields)
            return try map(depth: depth + 1, parent: depth, fields, line)
        }
    }
}
