import NexaWire

/// Values as `$toString` writes them. Arrays and maps become JSON without white space, in which
/// dates, binary data, NaN and the infinities are strings.
enum ValueString {
    /// Nil for a string, null, an array, a map, and an opaque ext.
    static func scalar(_ value: ValueBytes) -> String? {
        if let date = value.timestamp { return date.nanoseconds == 0 ? String(date.text.dropLast()) + ".000Z" : date.text }
        switch UpdateNumber(value) {
        case .integer(let number)?: return "\(number)"
        case .float(let number)?:
            if number.isNaN { return "NaN" }
            let sign = number.sign == .minus ? "-" : ""
            if number.isInfinite { return sign + "Infinity" }
            guard number.magnitude < 1e16, let whole = Int64(exactly: number.magnitude) else { return "\(number)" }
            return sign + "\(whole)"
        case .decimal(let number)?: return number.text
        case nil:
            if let typed = TypedValue(value) { return typed.text }
            var reader = MessagePackReader(value)
            if value.kind == .bool { return value.isTrue ? "true" : "false" }
            return (try? reader.readBinBytes()).map { String(decoding: Base64.encode($0), as: UTF8.self) }
        }
    }

    /// Returns the first value that has no string form, or nil.
    static func appendJSON(_ value: ValueBytes, to output: RowBuffer, _ work: WorkClock) throws(DocumentError) -> ValueBytes? {
        try work.note()
        try output.reserve()
        if let text = value.textBytes {
            try appendQuoted(text, to: output, work)
        } else if value.isArray {
            output.output.appendU8(UInt8(ascii: "["))
            var elements = ElementWalk(value)
            while let element = elements.next() {
                if let unsupported = try appendJSON(element, to: output, work) { return unsupported }
                if elements.remaining > 0 { output.output.appendU8(UInt8(ascii: ",")) }
            }
            try output.append([UInt8(ascii: "]")])
        } else if var walk = FieldWalk(value) {
            output.output.appendU8(UInt8(ascii: "{"))
            let start = output.byteCount
            while walk.next() {
                if output.byteCount > start { output.output.appendU8(UInt8(ascii: ",")) }
                try appendQuoted(walk.name, to: output, work)
                output.output.appendU8(UInt8(ascii: ":"))
                if let unsupported = try appendJSON(walk.value, to: output, work) { return unsupported }
            }
            try output.append([UInt8(ascii: "}")])
        } else {
            guard let text = value.isNullOrMissing ? "null" : scalar(value) else { return value }
            let isBare = value.isNullOrMissing || value.kind == .bool || UpdateNumber(value)?.asDouble.isFinite == true
            try output.append(Array((isBare ? text : "\"\(text)\"").utf8))
        }
        return nil
    }

    /// Unlike `JSONText`, escapes the control characters U+007F to U+009F too, as MongoDB does.
    private static func appendQuoted(_ text: UnsafeRawBufferPointer, to output: RowBuffer, _ work: WorkClock)
        throws(DocumentError)
    {
        output.output.appendU8(UInt8(ascii: "\""))
        for scalar in text.text.unicodeScalars {
            try work.note()
            try output.reserve()
            if let letter = escapes[scalar] {
                try output.append([UInt8(ascii: "\\"), UInt8(ascii: letter)])
            } else if scalar.value < 0x20 || (0x7F...0x9F).contains(scalar.value) {
                try output.append(Array("\\u\(String(0x10000 + scalar.value, radix: 16).dropFirst())".utf8))
            } else {
                UTF8.encode(scalar) { output.output.appendU8($0) }
            }
        }
        output.output.appendU8(UInt8(ascii: "\""))
    }

    private static let escapes: [Unicode.Scalar: Unicode.Scalar] = [
        "\"": "\"", "\\": "\\", "\u{8}": "b", "\u{C}": "f", "\n": "n", "\r": "r", "\t": "t",
    ]
}
