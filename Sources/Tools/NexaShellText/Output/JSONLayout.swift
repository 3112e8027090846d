import NexaWire

/// Lays out JSON for reading. A value that fits stays on one line; larger maps and arrays have one line for each entry; long
/// lists of scalars (such as vectors) have several values on each line. `JSONText` writes the values.
package struct JSONLayout {
    private static let indent = 2

    private let style: JSONText.Style

    /// `value` in lines of about `width` columns.
    package static func pretty(_ value: MessagePackValue, width: Int = 100, forms: JSONText.Forms = .named) -> String {
        JSONLayout(style: .exact(forms)).lines(value, indent: 0, width: width)
    }

    private func text(_ value: MessagePackValue) -> String { JSONText.write(value, style: style) }

    private func lines(_ value: MessagePackValue, indent: Int, width: Int) -> String {
        let line = text(value)
        if indent + TextWidth.columns(of: line) <= width { return line }
        let inner = indent + Self.indent
        let margin = "\n" + String(repeating: " ", count: inner)
        switch value {
        case .array(let elements):
            let parts =
                elements.allSatisfy(isScalar)
                ? filled(elements, width: width - inner).map { margin + $0 }
                : elements.map { margin + lines($0, indent: inner, width: width) }
            return "[" + parts.joined(separator: ",") + "\n" + String(repeating: " ", count: indent) + "]"
        case .map(let entries):
            let parts = entries.enumerated().map { place, entry in
                let key = JSONText.write(.string(entry.key.stringValue ?? JSONText.write(entry.key)))
                let isMarked = place == 0 && line.hasPrefix("{\"\\u0024")
                return margin + (isMarked ? "\"\\u0024" + key.dropFirst(2) : key) + ": "
                    + lines(entry.value, indent: inner, width: width)
            }
            return "{" + parts.joined(separator: ",") + "\n" + String(repeating: " ", count: indent) + "}"
        default: return line
        }
    }

    private func isScalar(_ value: MessagePackValue) -> Bool {
        switch value {
        case .array, .map: false
        default: true
        }
    }

    /// Joins scalars into lines with as many values as fit.
    private func filled(_ values: [MessagePackValue], width: Int) -> [String] {
        var lines: [String] = []
        for text in values.map(text) {
            if let last = lines.last, TextWidth.columns(of: last) + TextWidth.columns(of: text) + 3 <= width {
                lines[lines.count - 1] = last + ", " + text
            } else {
                lines.append(text)
            }
        }
        return lines
    }
}
