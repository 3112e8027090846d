import NexaWire

/// Lengths as Python's `json.dumps` would give them: what upstream compares TOON with.
package enum PythonJSON {
    /// Characters of `json.dumps(value)`: `", "` and `": "` as separators, everything beyond ASCII as `\uXXXX`.
    package static func characterCount(_ value: MessagePackValue) -> Int {
        switch value {
        case .null: 4
        case .bool(let flag): flag ? 4 : 5
        case .int(let number): "\(number)".utf8.count
        case .uint(let number): "\(number)".utf8.count
        case .float32(let number): self.number(Double(number)).utf8.count
        case .double(let number): self.number(number).utf8.count
        case .string(let text): string(text)
        case .binary, .ext: JSONText.write(value).utf8.count
        case .array(let elements): 2 + elements.reduce(0) { $0 + characterCount($1) } + 2 * max(0, elements.count - 1)
        case .map(let entries):
            2 + entries.reduce(0) { $0 + characterCount($1.key) + 2 + characterCount($1.value) } + 2 * max(0, entries.count - 1)
        }
    }

    /// A float as Python writes it.
    static func number(_ value: Double) -> String {
        if value.isNaN { return "NaN" }
        if value.isInfinite { return value < 0 ? "-Infinity" : "Infinity" }
        return "\(value)"
    }

    private static func string(_ text: String) -> Int {
        2
            + text.unicodeScalars.reduce(0) { count, scalar in
                switch scalar {
                case "\"", "\\", "\n", "\r", "\t", "\u{08}", "\u{0C}": count + 2
                default:
                    count
                        + (scalar.value < 0x20 || scalar.value == 0x7F ? 6 : scalar.isASCII ? 1 : scalar.value > 0xFFFF ? 12 : 6)
                }
            }
    }
}
