// JSON text to MessagePack bytes, for the shell and imports. Strict (RFC 8259): no comments, no trailing commas, no lone
// surrogates; nesting is limited; keys keep their order and must be unique. Whole numbers become integers of 64 bits
// (`double(ofWhole:)` tells what becomes of larger ones), all other numbers doubles. The maps of `MongoTypes` are read as
// the values that they stand for.

/// A recursive-descent parser over UTF-8 bytes.
package struct JSONParser {
    let text: UnsafeRawBufferPointer
    private var position = 0
    private let depthMax: Int
    private let forgivesSlips: Bool
    let output: OutputBytes
    let log: ConversionLog?

    /// The MessagePack bytes of the one JSON value in `text`.
    package static func parse(_ text: UnsafeRawBufferPointer, depthMax: Int = nestingDepthMax) throws(JSONError) -> [UInt8] {
        let output = OutputBytes(capacity: text.count + 16)
        try parse(text, into: output, depthMax: depthMax)
        return output.withUnsafeBytes { [UInt8]($0) }
    }

    /// The MessagePack bytes of the one JSON value in `text`.
    package static func parse(_ text: String, depthMax: Int = nestingDepthMax, extensions: JSONExtensions = []) throws(JSONError)
        -> [UInt8]
    {
        let output = OutputBytes(capacity: text.utf8.count + 16)
        let bytes = Array(text.utf8)
        var failure: JSONError?
        bytes.withUnsafeBytes { raw in
            do throws(JSONError) { try parse(raw, into: output, depthMax: depthMax, extensions: extensions) } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        return output.withUnsafeBytes { [UInt8]($0) }
    }

    /// Appends the MessagePack bytes of the one JSON value in `text` to `output`; on failure `output` is as before.
    package static func parse(
        _ text: UnsafeRawBufferPointer, into output: OutputBytes, depthMax: Int = nestingDepthMax,
        extensions: JSONExtensions = [],
        log: ConversionLog? = nil
    ) throws(JSONError) {
        let start = output.byteCount
        var parser = JSONParser(text: text, depthMax: depthMax, extensions: extensions, output: output, log: log)
        do throws(JSONError) {
            try parser.document()
            // One pass of the C scanner finds what the grammar does not forbid: strings that are not UTF-8, and keys that stand
            // twice.
            let status = validate(UnsafeRawBufferPointer(rebasing: output.bytes[start...]))
            if let fault = status.error {
                throw JSONError(message: fault.message, line: 1, column: 1, status: status)
            }
        } catch {
            output.truncate(to: start)
            throw error
        }
    }

    private init(
        text: UnsafeRawBufferPointer, depthMax: Int, extensions: JSONExtensions, output: OutputBytes, log: ConversionLog?
    ) {
        self.log = log
        self.text = text
        self.depthMax = depthMax
        forgivesSlips = extensions.contains(.slips)
        self.output = output
    }

    private mutating func document() throws(JSONError) {
        try value(depth: 0)
        if forgivesSlips { _ = take(",") }
        skipSpace()
        if forgivesSlips { _ = skipBlank() }
        guard position == text.count else { throw error("unexpected data after the value") }
    }

    private mutating func value(depth: Int) throws(JSONError) {
        skipSpace()
        guard let byte = peek else { throw error("a value is missing") }
        switch byte {
        case UInt8(ascii: "{"): try object(depth: depth)
        case UInt8(ascii: "["): try array(depth: depth)
        case UInt8(ascii: "\""): try string()
        case UInt8(ascii: "t"):
            try word("true")
            output.writeBool(true)
        case UInt8(ascii: "f"):
            try word("false")
            output.writeBool(false)
        case UInt8(ascii: "n"):
            try word("null")
            output.writeNil()
        case UInt8(ascii: "-"), UInt8(ascii: "0")...UInt8(ascii: "9"): try number()
        case UInt8(ascii: "N") where takeWord("NaN"): output.writeDouble(.nan)
        case UInt8(ascii: "I") where takeWord("Infinity"): output.writeDouble(.infinity)
        default:
            guard forgivesSlips && skipBlank() else { throw error("a value cannot begin here") }
            try value(depth: depth)
        }
    }

    /// A number that only programs with `.slips` write as a word.
    private mutating func takeWord(_ word: StaticString) -> Bool {
        let end = position + word.utf8CodeUnitCount
        guard forgivesSlips, end <= text.count,
            text[position..<end].elementsEqual(UnsafeRawBufferPointer(start: word.utf8Start, count: word.utf8CodeUnitCount))
        else { return false }
        position = end
        return true
    }

    // MARK: Containers

    private mutating func array(depth: Int) throws(JSONError) {
        guard depth < depthMax else { throw error("nesting is deeper than \(depthMax)") }
        position += 1
        let start = output.byteCount
        output.appendU8(0x90)
        var count = 0
        if !take("]") {
            repeat {
                try value(depth: depth + 1)
                count += 1
            } while take(",") && !(forgivesSlips && isNext("]"))
            guard take("]") else { throw error("',' or ']' is missing") }
        }
        closeContainer(at: start, count: count, fix: 0x90, wide: 0xDC)
    }

    private mutating func object(depth: Int) throws(JSONError) {
        guard depth < depthMax else { throw error("nesting is deeper than \(depthMax)") }
        let open = position
        position += 1
        let start = output.byteCount
        output.appendU8(0x80)
        var count = 0
        if !take("}") {
            repeat {
                skipSpace()
                if forgivesSlips { _ = skipBlank() }
                guard peek == UInt8(ascii: "\"") else { throw error("a key in double quotes is missing") }
                try string()
                guard take(":") else { throw error("':' is missing") }
                try value(depth: depth + 1)
                count += 1
            } while take(",") && !(forgivesSlips && isNext("}"))
            guard take("}") else { throw error("',' or '}' is missing") }
        }
        // The second byte of the first key, which is its first character if it is short.
        let mayNameType: Bool = count > 0 && output.bytes[start + 2] == UInt8(ascii: "$")
        closeContainer(at: start, count: count, fix: 0x80, wide: 0xDE)
        if mayNameType { try replaceTyped(from: start, open: open) }
    }

    /// Whether a bracket follows, which may stand behind a comma with `.slips`.
    private mutating func isNext(_ bracket: Unicode.Scalar) -> Bool {
        _ = skipBlank()
        return peek == UInt8(ascii: bracket)
    }

    /// Sets the count of the container whose one-byte header stands at `start`, widening the header when the count needs it.
    private func closeContainer(at start: Int, count: Int, fix: UInt8, wide: UInt8) {
        if count < 16 {
            output.storeBE(fix | UInt8(count), at: start)
        } else if count <= 0xFFFF {
            output.insertGap(2, at: start + 1)
            output.storeBE(wide, at: start)
            output.storeBE(UInt16(count), at: start + 1)
        } else {
            output.insertGap(4, at: start + 1)
            output.storeBE(wide + 1, at: start)
            output.storeBE(UInt32(count), at: start + 1)
        }
    }

    // MARK: Strings

    private mutating func string() throws(JSONError) {
        position += 1
        // Most strings have no escapes: then the text is copied as it stands.
        let end = JSONBytes.firstSpecial(text, from: position)
        guard end < text.count else { throw error("unterminated string") }
        if text[end] == UInt8(ascii: "\"") {
            output.writeString(bytes: UnsafeRawBufferPointer(rebasing: text[position..<end]))
            position = end + 1
            return
        }
        var unescaped = [UInt8](text[position..<end])
        position = end
        while true {
            guard let byte = peek else { throw error("unterminated string") }
            position += 1
            switch byte {
            case UInt8(ascii: "\""):
                unescaped.withUnsafeBytes { output.writeString(bytes: $0) }
                return
            case UInt8(ascii: "\\"): try escape(into: &unescaped)
            case 0x09 where forgivesSlips: unescaped.append(byte)
            case 0x00..<0x20: throw error("control characters in strings must be escaped")
            default: unescaped.append(byte)
            }
        }
    }

    private mutating func escape(into text: inout [UInt8]) throws(JSONError) {
        guard let byte = peek else { throw error("unterminated string") }
        position += 1
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): text.append(byte)
        case UInt8(ascii: "b"): text.append(0x08)
        case UInt8(ascii: "f"): text.append(0x0C)
        case UInt8(ascii: "n"): text.append(0x0A)
        case UInt8(ascii: "r"): text.append(0x0D)
        case UInt8(ascii: "t"): text.append(0x09)
        case UInt8(ascii: "u"):
            var code = try hex4()
            if (0xD800..<0xDC00).contains(code) {
                guard peek == UInt8(ascii: "\\") else { throw error("unpaired surrogate") }
                position += 1
                guard peek == UInt8(ascii: "u") else { throw error("unpaired surrogate") }
                position += 1
                let low = try hex4()
                guard (0xDC00..<0xE000).contains(low) else { throw error("unpaired surrogate") }
                code = 0x10000 + (code - 0xD800) << 10 + (low - 0xDC00)
            }
            guard let scalar = Unicode.Scalar(code) else { throw error("unpaired surrogate") }
            text.append(contentsOf: UTF8.encode(scalar)!)
        default: throw error("invalid escape sequence")
        }
    }

    private mutating func hex4() throws(JSONError) -> UInt32 {
        guard text.count - position >= 4 else { throw error("\\u needs four hexadecimal digits") }
        var code: UInt32 = 0
        for byte in text[position..<position + 4] {
            guard let digit = Character(Unicode.Scalar(byte)).hexDigitValue, byte < 0x80 else {
                throw error("\\u needs four hexadecimal digits")
            }
            code = code << 4 | UInt32(digit)
        }
        position += 4
        return code
    }

    // MARK: Numbers

    /// Integers of up to 18 digits and the decimals that people write are converted here without making a string; `readNumber`
    /// takes the rest.
    private mutating func number() throws(JSONError) {
        let start = position
        let isNegative = peek == UInt8(ascii: "-")
        if isNegative { position += 1 }
        if isNegative && peek == UInt8(ascii: "I") && takeWord("Infinity") { return output.writeDouble(-.infinity) }
        let firstDigit = peek
        var digits: UInt64 = 0
        let wholeCount = skipDigits(&digits)
        guard wholeCount > 0 else { throw error("a digit is missing") }
        guard firstDigit != UInt8(ascii: "0") || wholeCount == 1 else { throw error("leading zeros are not allowed") }
        var fractionCount = 0
        if peek == UInt8(ascii: ".") {
            position += 1
            fractionCount = skipDigits(&digits)
            guard fractionCount > 0 else { throw error("a digit is missing") }
        }
        let hasExponent = peek == UInt8(ascii: "e") || peek == UInt8(ascii: "E")
        if hasExponent { try skipExponent() }
        guard position - start <= 1000 else { throw error("the number is too long") }
        if wholeCount + fractionCount <= 18 && !hasExponent {
            if fractionCount == 0 {
                if digits == 0 && isNegative { return output.writeDouble(-0.0) }
                return output.writeInt(isNegative ? -Int64(digits) : Int64(digits))
            }
            // Both are exact in a double, so the quotient is the double that is nearest to the decimal.
            if digits <= 1 << 53 {
                let number = Double(digits) / Self.powersOfTen[fractionCount]
                return output.writeDouble(isNegative ? -number : number)
            }
        }
        try readNumber(start, isWhole: fractionCount == 0 && !hasExponent)
    }

    /// 10^0 to 10^18, all exact in a double.
    private static let powersOfTen: [Double] = (0...18).map { power in (0..<power).reduce(1.0) { number, _ in number * 10 } }

    private mutating func readNumber(_ start: Int, isWhole: Bool) throws(JSONError) {
        let digits = String(decoding: text[start..<position], as: UTF8.self)
        if isWhole {
            if let number = Int64(digits) { return output.writeInt(number) }
            if let number = UInt64(digits) { return output.writeUInt(number) }
            guard let number = Self.double(ofWhole: digits) else {
                throw error(
                    "the integer exceeds 64 bits (-2^63 to 2^64 - 1): write it as a string, or with an exponent as a double")
            }
            return output.writeDouble(number)
        }
        guard let number = Double(digits), number.isFinite else { throw error("the number is beyond the range of a double") }
        output.writeDouble(number)
    }

    /// The double that a whole number beyond 64 bits stands for: the one whose shortest text has the same digits, as JavaScript
    /// writes doubles below 10^21. Nil: it is another number than every double, and would be stored as a number that the client
    /// did not send.
    package static func double(ofWhole digits: String) -> Double? {
        guard let number = Double(digits), number.isFinite else { return nil }
        let shortest = number.description.prefix { $0 != "e" }
        return significand(of: shortest) == significand(of: digits[...]) ? number : nil
    }

    private static func significand(of text: Substring) -> Substring {
        var digits = text.filter { $0 != "-" && $0 != "." }[...]
        while digits.last == "0" { digits.removeLast() }
        return digits
    }

    private mutating func skipExponent() throws(JSONError) {
        position += 1
        if peek == UInt8(ascii: "+") || peek == UInt8(ascii: "-") { position += 1 }
        var ignored: UInt64 = 0
        guard skipDigits(&ignored) > 0 else { throw error("a digit is missing") }
    }

    /// Steps over digits and appends them to `digits`, which is their value as long as there are at most 19.
    private mutating func skipDigits(_ digits: inout UInt64) -> Int {
        let start = position
        while let byte = peek, byte &- 0x30 <= 9 {
            digits = digits &* 10 &+ UInt64(byte &- 0x30)
            position &+= 1
        }
        return position - start
    }

    // MARK: Bytes

    private var peek: UInt8? { position < text.count ? text[position] : nil }

    private mutating func skipSpace() {
        while let byte = peek, byte == 0x20 || byte == 0x0A || byte == 0x0D || byte == 0x09 { position += 1 }
    }

    /// Steps over comments as well; false when there is nothing to step over. Called only where strict JSON would be an error.
    private mutating func skipBlank() -> Bool {
        let end = JSONBlank.end(in: text, from: position) ?? position
        defer { position = end }
        return end > position
    }

    /// Consumes `character`, after white space, if it is next.
    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        skipSpace()
        if peek != UInt8(ascii: character) {
            guard forgivesSlips && skipBlank() && peek == UInt8(ascii: character) else { return false }
        }
        position += 1
        return true
    }

    private mutating func word(_ word: StaticString) throws(JSONError) {
        for index in 0..<word.utf8CodeUnitCount {
            guard peek == word.utf8Start[index] else { throw error("invalid literal: expected true, false or null") }
            position += 1
        }
    }

    func error(_ message: String, at offset: Int? = nil) -> JSONError {
        let offset = min(offset ?? position, text.count)
        var line = 1
        var lineStart = 0
        for index in 0..<offset where text[index] == 0x0A {
            line += 1
            lineStart = index + 1
        }
        return JSONError(message: message, line: line, column: offset - lineStart + 1, offset: offset)
    }
}
