// What a line says before its value: a key, or the header of a list or table (sections 5.2, 6 and 7.4 of the specification).
//
//     key[3]: 1,2,3     key[2|]{id|name}:     key[2:]{id,place{x,y}}:     "any key": value     - value

/// The header of a list or a table.
struct TOONHeader {
    struct Field {
        let name: String
        /// `name` as the key of each row, which all rows share.
        let key: MessagePackValue
        /// The columns of the map under this name; empty: a plain value.
        var inner: [Field] = []

        init(name: String) { (self.name, key) = (name, .string(name)) }

        var cellCount: Int { inner.isEmpty ? 1 : inner.reduce(0) { $0 + $1.cellCount } }
    }

    /// Nil: the list is the whole text, or the element of another.
    var key: String?
    var count: Int
    /// Its rows have keys: together they are a map.
    var isKeyed = false
    var delimiter = UInt8(ascii: ",")
    /// Empty: no table.
    var fields: [Field] = []
    /// What stands behind the colon.
    var rest: Range<Int>

    var cellCount: Int { fields.reduce(0) { $0 + $1.cellCount } }
}

enum TOONBegin {
    case header(TOONHeader)
    case key(String, rest: Range<Int>)
    /// No key: a value.
    case value
}

/// Reads tokens of one line.
struct TOONScanner {
    let text: UnsafeRawBufferPointer
    /// Number of the line, for errors.
    let line: Int

    func error(_ reason: String) -> TOONError { TOONError(line: line, reason: reason) }

    func trimmed(_ range: Range<Int>) -> Range<Int> {
        var (start, end) = (range.lowerBound, range.upperBound)
        while start < end, text[start] == 0x20 { start += 1 }
        while end > start, text[end - 1] == 0x20 { end -= 1 }
        return start..<end
    }

    func bytes(_ range: Range<Int>) -> UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: text[range]) }

    /// The first place of a byte outside of quotes.
    func first(_ byte: UInt8, in range: Range<Int>) -> Int? {
        var isQuoted = false
        var position = range.lowerBound
        while position < range.upperBound {
            let found = text[position]
            if found == UInt8(ascii: "\"") {
                isQuoted.toggle()
            } else if isQuoted {
                if found == UInt8(ascii: "\\") { position += 1 }
            } else if found == byte {
                return position
            }
            position += 1
        }
        return nil
    }

    /// The offset behind the closing quote of the string that begins at `start`.
    func quoteEnd(_ start: Int, in range: Range<Int>) throws(TOONError) -> Int {
        var position = start + 1
        while position < range.upperBound {
            if text[position] == UInt8(ascii: "\"") { return position + 1 }
            position += text[position] == UInt8(ascii: "\\") ? 2 : 1
        }
        throw error("a quote is not closed")
    }

    // MARK: Keys and headers

    func begin(_ range: Range<Int>) throws(TOONError) -> TOONBegin {
        let colon = first(UInt8(ascii: ":"), in: range)
        if text[range.lowerBound] == UInt8(ascii: "\"") {
            let end = try quoteEnd(range.lowerBound, in: range)
            if colon != nil, end < range.upperBound, text[end] == UInt8(ascii: "[") { return try header(range, bracket: end) }
            let rest = trimmed(end..<range.upperBound)
            if rest.isEmpty { return .value }
            guard text[rest.lowerBound] == UInt8(ascii: ":") else { throw error("unexpected data after a closing quote") }
            return .key(try string(range.lowerBound..<end), rest: trimmed(rest.dropFirst()))
        }
        guard let colon else { return .value }
        if let bracket = first(UInt8(ascii: "["), in: range.lowerBound..<colon) { return try header(range, bracket: bracket) }
        return .key(try key(range.lowerBound..<colon), rest: trimmed(colon + 1..<range.upperBound))
    }

    /// A key, in quotes or not.
    func key(_ range: Range<Int>) throws(TOONError) -> String {
        let token = trimmed(range)
        guard !token.isEmpty, text[token.lowerBound] == UInt8(ascii: "\"") else {
            return String(decoding: bytes(token), as: UTF8.self)
        }
        return try string(token)
    }

    private func header(_ range: Range<Int>, bracket: Int) throws(TOONError) -> TOONBegin {
        var position = bracket + 1
        func take(_ character: Unicode.Scalar) -> Bool {
            guard position < range.upperBound, text[position] == UInt8(ascii: character) else { return false }
            position += 1
            return true
        }
        let digits = position
        while position < range.upperBound, TOONToken.isDigit(text[position]) { position += 1 }
        let length = bytes(digits..<position)
        guard let count = Int(String(decoding: length, as: UTF8.self)), length.count == 1 || length[0] != UInt8(ascii: "0") else {
            throw error("'[' must be followed by the number of elements, as in [3]; quote a key that has a bracket")
        }
        var header = TOONHeader(count: count, isKeyed: take(":"), rest: range.upperBound..<range.upperBound)
        if take("|") { header.delimiter = UInt8(ascii: "|") } else if take("\t") { header.delimiter = 0x09 }
        guard take("]") else { throw error("']' is missing after the number of elements") }
        if bracket > range.lowerBound {
            guard text[bracket - 1] != 0x20, text[bracket - 1] != 0x09 else { throw error("unexpected space before '['") }
            header.key = try key(range.lowerBound..<bracket)
        }
        if take("{") { header.fields = try fields(&position, range.upperBound, header.delimiter, depth: 0) }
        guard take(":") else { throw error("':' is missing after an array header") }
        header.rest = trimmed(position..<range.upperBound)
        if header.isKeyed, header.fields.isEmpty { throw error("the columns are missing: key[2:]{a,b}:") }
        if !header.fields.isEmpty, !header.rest.isEmpty { throw error("the rows of a table must be on separate lines") }
        return .header(header)
    }

    /// The names behind a '{', up to and with its '}'.
    private func fields(
        _ position: inout Int, _ end: Int, _ delimiter: UInt8, depth: Int
    ) throws(TOONError) -> [TOONHeader.Field] {
        guard depth < nestingDepthMax else { throw error("nested deeper than \(nestingDepthMax)") }
        var fields: [TOONHeader.Field] = []
        var names: Set<String> = []
        while true {
            while position < end, text[position] == 0x20 { position += 1 }
            let start = position
            if position < end, text[position] == UInt8(ascii: "\"") {
                position = try quoteEnd(position, in: position..<end)
            } else {
                while position < end, !Self.endsName(text[position]) { position += 1 }
                guard position > start else { throw error("a column has no name") }
            }
            var field = TOONHeader.Field(name: try key(start..<position))
            if position < end, text[position] == UInt8(ascii: "{"), text[position - 1] != 0x20 {
                position += 1
                field.inner = try self.fields(&position, end, delimiter, depth: depth + 1)
            }
            guard names.insert(field.name).inserted else { throw error("duplicate column '\(field.name)'") }
            fields.append(field)
            while position < end, text[position] == 0x20 { position += 1 }
            guard position < end else { throw error("'}' is missing after the columns") }
            position += 1
            if text[position - 1] == UInt8(ascii: "}") { return fields }
            guard text[position - 1] == delimiter else {
                throw error("the column delimiter does not match the header: [2] uses ',', [2|] '|', [2\\t] a tab")
            }
        }
    }

    private static func endsName(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "{"), UInt8(ascii: "}"), UInt8(ascii: ","), UInt8(ascii: "|"), 0x09: true
        default: false
        }
    }

    // MARK: Values

    /// The values between the delimiters.
    func values(_ range: Range<Int>, _ delimiter: UInt8) throws(TOONError) -> [MessagePackValue] {
        var values: [MessagePackValue] = []
        var start = range.lowerBound
        while let end = first(delimiter, in: start..<range.upperBound) {
            values.append(try value(start..<end))
            start = end + 1
        }
        values.append(try value(start..<range.upperBound))
        return values
    }

    /// A plain value.
    func value(_ range: Range<Int>) throws(TOONError) -> MessagePackValue {
        let token = trimmed(range)
        guard let first = bytes(token).first else { return .string("") }
        if first == UInt8(ascii: "\"") { return .string(try string(token)) }
        if let word = TOONToken.word(bytes(token)) { return word }
        let text = String(decoding: bytes(token), as: UTF8.self)
        guard TOONToken.isNumber(bytes(token)) else { return .string(text) }
        return try number(text)
    }

    private func number(_ text: String) throws(TOONError) -> MessagePackValue {
        if text.utf8.allSatisfy({ TOONToken.isDigit($0) || $0 == UInt8(ascii: "-") }) {
            if let number = Int64(text) { return .int(number) }
            if let number = UInt64(text) { return .uint(number) }
            // Other programs write whole doubles like integers: with their shortest digits, or with all of them.
            if let number = JSONParser.double(ofWhole: text) { return .double(number) }
            if let whole = Int128(text), let number = Double(exactly: whole) { return .double(number) }
            throw error("the integer exceeds 64 bits (-2^63 to 2^64 - 1): write it in quotes, or with an exponent as a double")
        }
        guard let number = Double(text), number.isFinite else { throw error("the number is beyond the range of a double") }
        return .double(number == 0 ? 0 : number)
    }

    /// A string in quotes, which is the whole token.
    private func string(_ token: Range<Int>) throws(TOONError) -> String {
        guard try quoteEnd(token.lowerBound, in: token) == token.upperBound else {
            throw error("unexpected data after a closing quote")
        }
        let content = token.lowerBound + 1..<token.upperBound - 1
        guard bytes(content).contains(UInt8(ascii: "\\")) else { return String(decoding: bytes(content), as: UTF8.self) }
        var plain: [UInt8] = []
        var position = content.lowerBound
        while position < content.upperBound {
            defer { position += 1 }
            guard text[position] == UInt8(ascii: "\\") else {
                plain.append(text[position])
                continue
            }
            position += 1
            switch text[position] {
            case UInt8(ascii: "\\"), UInt8(ascii: "\""): plain.append(text[position])
            case UInt8(ascii: "n"): plain.append(0x0A)
            case UInt8(ascii: "r"): plain.append(0x0D)
            case UInt8(ascii: "t"): plain.append(0x09)
            case UInt8(ascii: "u"):
                let digits = bytes(position + 1..<min(position + 5, content.upperBound))
                guard digits.count == 4, digits.allSatisfy({ TOONToken.isDigit($0) || ($0 | 0x20) &- 0x61 < 6 }),
                    let scalar = UInt32(String(decoding: digits, as: UTF8.self), radix: 16).flatMap(Unicode.Scalar.init)
                else { throw error("\\u must be followed by four hexadecimal digits of a valid character") }
                plain.append(contentsOf: UTF8.encode(scalar)!)
                position += 4
            default: throw error("invalid escape sequence: use \\\\, \\\", \\n, \\r, \\t or \\u0000")
            }
        }
        return String(decoding: plain, as: UTF8.self)
    }
}
