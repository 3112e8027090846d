import Glibc
import NexaWire

/// The type to which the text of a delimited field is converted.
package enum ColumnType: String, CaseIterable, Sendable {
    /// The text without changes; the default.
    case string
    case int, double, decimal, bool, uuid
    case objectID = "objectId"
    /// ISO 8601, in UTC unless it has a zone, or a `LocalDate`.
    case date
    /// Base64.
    case binary
    /// `/pattern/options`.
    case regex
    /// Any JSON value.
    case json
    /// Unquoted numbers, true and false get these types, an unquoted empty field is null, everything else is a string.
    case auto
    /// Each cell shows its type, as in the console's exports: see `ExportedCell`.
    case exported

    /// Appends the value. For all types except `string`, an empty field is null, but `""` is
    /// empty binary data.
    func write(
        _ field: DelimitedFields.Field, column: String, _ forms: ValueForms, into output: OutputBytes
    ) throws(RecordProblem) {
        if self == .string { return output.writeString(bytes: field.bytes) }
        let text = field.isQuoted && self == .auto ? field.bytes : field.bytes.trimmed
        if text.isEmpty && !(field.isQuoted && (self == .auto || self == .binary || self == .exported)) {
            return output.writeNil()
        }
        switch self {
        case .string: break
        case .exported: guard ExportedCell.read(field, into: output) else { throw problem(column, text, " value") }
        case .auto: try writeGuess(field, text, column, forms, into: output)
        case .int:
            let word = Self.withoutZeroFraction(try number(text, column, forms), forms)
            if let number = Int64(word) {
                output.writeInt(number)
            } else if let number = UInt64(word) {
                output.writeUInt(number)
            } else {
                let advice = "; if the point is a thousands separator, pass --decimal ,"
                throw problem(column, text, Self.mayBeGrouped(word, forms) ? advice : "")
            }
        case .double:
            if let number = Self.specialDouble(text) { return output.writeDouble(number) }
            let word = try number(text, column, forms)
            guard word.utf8.allSatisfy(Self.isOfNumber), let number = Double(word), number.isFinite else {
                throw problem(column, text)
            }
            output.writeDouble(number)
        case .decimal:
            guard let number = Decimal128(text: try number(text, column, forms)) else { throw problem(column, text) }
            TypedValue.decimal(number).value.encode(into: output)
        case .uuid, .objectID:
            // mongoexport writes ObjectId(57e193d7a9cc81b4027498b5).
            let isCall = self == .objectID && text.starts(with: "ObjectId(".utf8) && text.last == UInt8(ascii: ")")
            let word = String(decoding: isCall ? text.dropFirst(9).dropLast() : text[...], as: UTF8.self)
            guard let id = self == .uuid ? TypedValue(uuid: word) : TypedValue(objectID: word) else {
                throw problem(column, text)
            }
            id.value.encode(into: output)
        case .bool:
            switch String(decoding: text, as: UTF8.self).lowercased() {
            case "true", "1": output.writeBool(true)
            case "false", "0": output.writeBool(false)
            default: throw problem(column, text)
            }
        case .date: try writeDate(text, column, forms, into: output)
        case .binary:
            guard let bytes = Base64.decode(text) else { throw problem(column, text) }
            bytes.withUnsafeBytes { output.writeBin($0) }
        case .regex:
            guard text.first == UInt8(ascii: "/"), let end = text.dropFirst().lastIndex(of: UInt8(ascii: "/")),
                let pattern = String(validating: text[1..<end], as: UTF8.self),
                let regex = TypedValue(pattern: pattern, options: String(decoding: text[(end + 1)...], as: UTF8.self))
            else { throw problem(column, text) }
            regex.value.encode(into: output)
        case .json:
            do throws(JSONError) { try JSONParser.parse(text, into: output) } catch { throw problem(column, text) }
        }
    }

    private func problem(_ column: String, _ text: UnsafeRawBufferPointer, _ advice: String = "") -> RecordProblem {
        Self.problem(column, text, "is no \(rawValue)\(advice)")
    }

    private func twoMeanings(_ column: String, _ text: UnsafeRawBufferPointer, _ flags: String) -> RecordProblem {
        Self.problem(column, text, "is ambiguous: pass \(flags)")
    }

    private static func problem(_ column: String, _ text: UnsafeRawBufferPointer, _ what: String) -> RecordProblem {
        RecordProblem(
            "column '\(printable(column, characterCountMax: 60))': "
                + "'\(printable(String(decoding: text, as: UTF8.self), characterCountMax: 60))' \(what)")
    }

    // MARK: Numbers

    /// pandas writes the integers of a column with missing values as 1.0.
    private static func withoutZeroFraction(_ word: String, _ forms: ValueForms) -> String {
        guard word.utf8.last == 0x30, let point = word.utf8.lastIndex(where: { $0 != 0x30 }),
            word.utf8[point] == UInt8(ascii: "."),
            !mayBeGrouped(word, forms)
        else { return word }
        return String(word[..<point])
    }

    /// Whether the points of a number such as 1.000 may separate thousands.
    private static func mayBeGrouped(_ word: String, _ forms: ValueForms) -> Bool {
        forms.decimalMark == nil && word.utf8.dropLast(3).last == UInt8(ascii: ".") && LocalNumber(word, mark: .comma) != .none
    }

    private static func specialDouble(_ text: UnsafeRawBufferPointer) -> Double? {
        guard let last = text.last, !(0x30...0x39).contains(last) else { return nil }
        return switch String(decoding: text, as: UTF8.self) {
        case "NaN", "nan": .nan
        case "Infinity", "inf": .infinity
        case "-Infinity", "-inf": -.infinity
        default: nil
        }
    }

    private static func isOfNumber(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "+"), UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "e"),
            UInt8(ascii: "E"):
            true
        default: false
        }
    }

    /// The number with a decimal point and without separators between thousands; text that is not a number stays unchanged.
    private func number(_ text: UnsafeRawBufferPointer, _ column: String, _ forms: ValueForms) throws(RecordProblem) -> String {
        let word = String(decoding: text, as: UTF8.self)
        if forms.decimalMark != .comma && text.allSatisfy(Self.isOfNumber) { return word }
        switch LocalNumber(word, mark: forms.decimalMark) {
        case .number(let plain): return plain
        case .none: return forms.decimalMark == .comma && text.contains(UInt8(ascii: ".")) ? "" : word
        case .ambiguous:
            throw twoMeanings(column, text, "--decimal , when it has decimals, and --decimal . when it has thousands")
        }
    }

    /// Recognises numbers in the form of JSON, so that "007" and "+49" stay strings; with a decimal comma if the file uses it.
    /// Also recognises TRUE and FALSE, as spreadsheets write them, and Python's True and False.
    private func writeGuess(
        _ field: DelimitedFields.Field, _ text: UnsafeRawBufferPointer, _ column: String, _ forms: ValueForms,
        into output: OutputBytes
    ) throws(RecordProblem) {
        guard !field.isQuoted, let first = text.first else { return output.writeString(bytes: field.bytes) }
        let isNumber = first == UInt8(ascii: "-") || (0x30...0x39).contains(first)
        if isNumber && LocalNumber.isAddress(text) { return output.writeString(bytes: field.bytes) }
        if isNumber && Self.mayBeLocal(text, forms) {
            let word = String(decoding: text, as: UTF8.self)
            switch LocalNumber(word, mark: forms.decimalMark) {
            case .number(let plain) where forms.decimalMark == .comma || word.contains(".") && word.contains(","):
                if let value = try? JSONParser.parse(plain) { return output.append(value) }
            case .none: break
            // The file has decimal points, so this is probably a list of numbers.
            case _ where forms.decimalMark == .point: break
            default:
                throw twoMeanings(column, text, "--decimal , when it is a number, and --decimal . when it is a text")
            }
        } else if isNumber || Self.isWord(text) {
            if (try? JSONParser.parse(text, into: output)) != nil { return }
        } else if text.spells("TRUE") || text.spells("FALSE") || text.spells("True") || text.spells("False") {
            return output.writeBool(first == UInt8(ascii: "T"))
        }
        output.writeString(bytes: field.bytes)
    }

    private static func isWord(_ text: UnsafeRawBufferPointer) -> Bool {
        text[0] == UInt8(ascii: "t") || text[0] == UInt8(ascii: "f")
    }

    /// Whether `text` has a comma or, in a file with decimal commas, a point.
    private static func mayBeLocal(_ text: UnsafeRawBufferPointer, _ forms: ValueForms) -> Bool {
        text.contains(UInt8(ascii: ",")) || forms.decimalMark == .comma && text.contains(UInt8(ascii: "."))
    }

    // MARK: Dates

    private func writeDate(
        _ text: UnsafeRawBufferPointer, _ column: String, _ forms: ValueForms, into output: OutputBytes
    ) throws(RecordProblem) {
        let word = String(decoding: text, as: UTF8.self)
        var timestamp = Timestamp(text: text)
        if timestamp == nil {
            switch LocalDate(word, order: forms.dateOrder) {
            case .day(let day): timestamp = Timestamp(text: day)
            case .ambiguous:
                throw twoMeanings(
                    column, text, "--date-order dmy when the day comes first, and --date-order mdy when the month does")
            case .none: break
            }
        }
        guard let timestamp else {
            throw problem(
                column, text,
                "; accepted are ISO 8601 (2026-12-31T14:30:00Z), and 2026-12-31, 2026/12/31, 31.12.2026, 31/12/2026 or 12/31/2026 "
                    + "with an optional time such as 14:30, 14:30:15 or 2:30 PM")
        }
        timestamp.body.withUnsafeBytes { output.writeExt(type: -1, $0) }
    }
}

extension UnsafeRawBufferPointer {
    @inline(__always)
    func spells(_ word: StaticString) -> Bool {
        count == word.utf8CodeUnitCount && memcmp(baseAddress!, word.utf8Start, word.utf8CodeUnitCount) == 0
    }

    /// The text without spaces and tabs at its ends.
    var trimmed: UnsafeRawBufferPointer {
        var (start, end) = (startIndex, endIndex)
        while start < end && (self[start] == 0x20 || self[start] == 0x09) { start += 1 }
        while start < end && (self[end - 1] == 0x20 || self[end - 1] == 0x09) { end -= 1 }
        return UnsafeRawBufferPointer(rebasing: self[start..<end])
    }
}
