/// Collects lines until all brackets are closed. Each line is scanned once.
package struct StatementLines {
    package private(set) var text = ""
    private var depth = 0

    package init() {}

    package var isEmpty: Bool { text.isEmpty }

    /// Reads one statement: lines until all brackets are closed; nil at the end of the input.
    package static func next(from nextLine: () -> String?) -> String? {
        var lines = StatementLines()
        while let line = nextLine() {
            if lines.add(line) { return lines.text }
        }
        return lines.isEmpty ? nil : lines.text
    }

    /// Adds a line; true if the statement is complete. A string without its closing quote also counts as complete, and the
    /// parser then reports it.
    package mutating func add(_ line: String) -> Bool {
        text += (text.isEmpty ? "" : "\n") + line
        var scanner = RelaxedJSON(line)
        while true {
            scanner.skipSpace()
            guard let byte = scanner.next else { return depth <= 0 }
            if scanner.skipRegularExpression() { continue }
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "'"):
                guard (try? scanner.quoted()) != nil else { return true }
                continue
            case UInt8(ascii: "{"), UInt8(ascii: "["), UInt8(ascii: "("): depth += 1
            case UInt8(ascii: "}"), UInt8(ascii: "]"), UInt8(ascii: ")"): depth -= 1
            default: break
            }
            scanner.position += 1
        }
    }
}
