import NexaWire

/// The cells of a table that shows its types, as the gateway exports it. Text and JSON are in quotes
/// and nothing else is, so that a spreadsheet sees plain values and an import restores them:
///
///     "text"   "{""a"":1}"   7   1.5   true   19.90   2026-11-22T14:22:46Z   UUID   ObjectId
///
/// A value without a bare form is Extended JSON. `Loss` names what is not read back exactly.
enum ExportedCell {
    enum Loss: String, CaseIterable {
        case decimal = "A decimal such as 9.99 looks like a double, so check the column's type when you import the file"
        case null = "A null is an empty cell, which imports as a missing field"
        case jsonText = "Text that is JSON imports as an object or array, unless the column's type is string"
    }

    // MARK: Writing

    static func write(text: UnsafeRawBufferPointer, delimiter: UInt8, into output: OutputBytes) {
        if FormulaEscape.isNeeded(text) {
            _ = DelimitedText.write(text: text, delimiter: delimiter, isRaw: false, into: output)
        } else {
            DelimitedText.write(text, delimiter: delimiter, isQuoted: true, into: output)
        }
    }

    static func write(_ value: UnsafeRawBufferPointer, delimiter: UInt8, scratch: OutputBytes, into output: OutputBytes)
        throws(MessagePackError) -> Loss?
    {
        var reader = MessagePackReader(value)
        if reader.nextKind == .null { return .null }
        scratch.removeAll()
        if reader.nextKind == .string {
            let text: UnsafeRawBufferPointer = try reader.readStringBytes()
            write(text: text, delimiter: delimiter, into: output)
            return readJSON(text, into: scratch) ? .jsonText : nil
        }
        if reader.nextKind == .ext, case (let type, let body) = try reader.readExt(), let text = bareText(type, body) {
            DelimitedText.write(text.utf8, delimiter: delimiter, isQuoted: false, into: output)
            return type == ExtensionType.decimal ? .decimal : nil
        }
        try JSONText.write(value, into: scratch, style: .compact)
        DelimitedText.write(scratch.bytes, delimiter: delimiter, isQuoted: isBracketed(scratch.bytes), into: output)
        return nil
    }

    private static func bareText(_ type: Int8, _ body: UnsafeRawBufferPointer) -> String? {
        if type == -1 {
            // A year with a sign would be a formula.
            guard let text = Timestamp(body)?.text, text.first?.isNumber == true else { return nil }
            return text
        }
        guard type != ExtensionType.regex else { return nil }
        return TypedValue(type: type, body: body)?.text
    }

    // MARK: Reading

    /// Appends the value. False for a cell without quotes that an export does not write.
    static func read(_ field: DelimitedFields.Field, into output: OutputBytes) -> Bool {
        if field.isQuoted {
            if !readJSON(field.bytes, into: output) { output.writeString(bytes: field.bytes) }
            return true
        }
        let text = String(decoding: field.bytes, as: UTF8.self)
        // Without its dashes a UUID could be a decimal.
        if let typed = text.contains("-") ? TypedValue(uuid: text) : TypedValue(objectID: text) {
            typed.value.encode(into: output)
        } else if text.hasSuffix("Z"), let time = Timestamp(text: field.bytes) {
            time.body.withUnsafeBytes { output.writeExt(type: -1, $0) }
        } else if isOnlyDecimal(text), let number = Decimal128(text: text) {
            TypedValue.decimal(number).value.encode(into: output)
        } else {
            guard text == "true" || text == "false" || text.first?.isNumber == true || text.hasPrefix("-") else { return false }
            return (try? JSONParser.parse(field.bytes, into: output)) != nil
        }
        return true
    }

    /// Whether a number is spelled as neither an integer nor a double is.
    static func isOnlyDecimal(_ text: String) -> Bool {
        let digits: Substring = text.dropFirst(text.hasPrefix("-") ? 1 : 0)
        if digits == "NaN" || digits == "Infinity" { return true }
        if digits.allSatisfy(\.isNumber) { return Int64(text) == nil && UInt64(text) == nil }
        if digits.contains("e") { return false }
        let fraction: Substring = digits.drop { $0 != "." }.dropFirst()
        return digits.contains("E") || (fraction.count > 1 && fraction.last == "0")
            || digits.drop { $0 == "0" || $0 == "." }.count(where: \.isNumber) > 17
    }

    /// Appends the object or array that `write` spells as `text`; false if there is none.
    private static func readJSON(_ text: UnsafeRawBufferPointer, into output: OutputBytes) -> Bool {
        guard isBracketed(text) else { return false }
        let start: Int = output.byteCount
        let spelled = OutputBytes(capacity: text.count)
        if (try? JSONParser.parse(text, into: output)) != nil,
            (try? JSONText.write(UnsafeRawBufferPointer(rebasing: output.bytes[start...]), into: spelled, style: .compact))
                != nil,
            spelled.bytes.elementsEqual(text)
        {
            return true
        }
        output.truncate(to: start)
        return false
    }

    private static func isBracketed(_ text: UnsafeRawBufferPointer) -> Bool {
        text.first == UInt8(ascii: "[") || text.first == UInt8(ascii: "{")
    }
}
