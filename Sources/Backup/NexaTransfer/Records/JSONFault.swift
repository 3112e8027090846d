import NexaWire

/// Explains why text is not JSON, with a hint at the program that may have written it.
enum JSONFault {
    static func problem(_ error: JSONError, in text: UnsafeRawBufferPointer) -> RecordProblem {
        guard let offset = error.offset else { return RecordProblem(reason(error)) }
        // For a control character the parser reports the offset after it.
        if offset > 0 && [0x0A, 0x0D].contains(text[offset - 1]) && error.message.hasPrefix("control characters") {
            return RecordProblem(
                "the line ends within a string: a quote is missing, or the line break must be written \\n", at: offset - 1)
        }
        let explanation = cause(text, at: offset).map { ": \($0)" } ?? ""
        return RecordProblem(error.message + explanation, at: offset)
    }

    /// The message for faults that are found only after the syntax check.
    private static func reason(_ error: JSONError) -> String {
        guard let status = error.status else { return error.message }
        switch status.fault {
        case .duplicateKey: return "duplicate key '\(status.path)' in an object"
        case .notUTF8: return "the string in '\(status.path)' is not UTF-8"
        default: return error.message
        }
    }

    private static func cause(_ text: UnsafeRawBufferPointer, at offset: Int) -> String? {
        let end = text.lastIndex { $0 != 0x20 && $0 != 0x09 && $0 != 0x0A && $0 != 0x0D }.map { $0 + 1 } ?? 0
        if offset >= end { return "the record is cut off here" }
        // U+2018 to U+201F are typographic quotation marks.
        switch text[offset] {
        case UInt8(ascii: "'"): return "JSON has double quotes, not the single ones of Python and JavaScript"
        case UInt8(ascii: "{") where text[..<offset].last(where: { $0 > 0x20 }) == UInt8(ascii: "}"):
            return "--format json reads concatenated objects"
        case UInt8(ascii: "`"): return "this is Markdown around the JSON, take it out"
        case 0xE2 where offset + 2 < text.count && text[offset + 1] == 0x80 && (0x98...0x9F).contains(text[offset + 2]):
            return "these are typographic quotes, JSON has plain ones"
        default: break
        }
        switch word(text, around: offset) {
        case "None": return "this is Python's None, in JSON null"
        case "True", "False": return "this is Python's word, in JSON true and false"
        case "undefined": return "undefined is JavaScript's, in JSON null"
        case "ObjectId", "ISODate", "NumberLong", "NumberInt", "NumberDecimal", "BinData", "Timestamp", "new", "Date", "UUID",
            "RegExp":
            return "this is the notation of MongoDB's shell: mongoexport writes JSON"
        default: return nil
        }
    }

    private static func word(_ text: UnsafeRawBufferPointer, around offset: Int) -> String {
        func isLetter(_ byte: UInt8) -> Bool { (0x41...0x5A).contains(byte & 0xDF) }
        let start = text[..<offset].lastIndex { !isLetter($0) }.map { $0 + 1 } ?? 0
        return String(decoding: text[start...].prefix { isLetter($0) }.prefix(20), as: UTF8.self)
    }
}
