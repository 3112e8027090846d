import NexaWire

/// Tables without borders, for other programs: a header, then one line for each row.
struct PlainTable {
    enum Form {
        /// `isVisible`: control characters are shown as escapes, for a terminal.
        case csv(isVisible: Bool, isRaw: Bool)
        case markdown
    }

    private let form: Form
    private let output = OutputBytes()
    /// Number of CSV fields that need a formula escape.
    private(set) var formulaCount: Int = 0

    init(_ form: Form) { self.form = form }

    mutating func head(_ columns: [String]) -> [String] {
        switch form {
        case .csv: [line(columns)]
        case .markdown: [line(columns), line(columns.map { _ in "---" })]
        }
    }

    mutating func row(_ cells: [MessagePackValue?]) -> String {
        line(cells.map { cell in cell.map { $0 == .null ? "" : Table.text($0) } ?? "" })
    }

    private mutating func line(_ texts: [String]) -> String {
        guard case .csv(let isVisible, let isRaw) = form else {
            return "| " + texts.map { Self.marked(TerminalText.visible($0), "|", by: "\\") }.joined(separator: " | ") + " |"
        }
        let comma = UInt8(ascii: ",")
        output.removeAll()
        for (index, text) in texts.enumerated() {
            if index > 0 { output.appendU8(comma) }
            if text.isEmpty { continue }
            let bytes: [UInt8] = Array((isVisible ? TerminalText.visible(text) : text).utf8)
            let isFormula: Bool = bytes.withUnsafeBytes {
                DelimitedText.write(text: $0, delimiter: comma, isRaw: isRaw, into: output)
            }
            if isFormula { formulaCount += 1 }
        }
        return String(decoding: output.bytes, as: UTF8.self)
    }

    /// `text` with `mark` before each `scalar`. It compares scalars, not characters: a bar with a combining accent is another
    /// character, but its byte would still end the field.
    private static func marked(_ text: String, _ scalar: Unicode.Scalar, by mark: Unicode.Scalar) -> String {
        var result = String.UnicodeScalarView()
        for next in text.unicodeScalars {
            if next == scalar { result.append(mark) }
            result.append(next)
        }
        return String(result)
    }
}
