import NexaWire

/// The text of cells: as a workbook stores it, and as a field of the rows that `SheetReader` makes.
enum SheetText {
    /// Replaces a line feed within a cell, so that the line numbers of the rows are those of the sheet. UTF-8 has no such byte.
    private static let lineBreak: UInt8 = 0xFE
    private static let quote = UInt8(ascii: "\"")

    /// Appends the string whose element has just started: plain text, or runs of formatted text. Phonetic guides are left out.
    static func appendRichText(_ xml: XMLReader, to output: OutputBytes) throws(TransferError) {
        let depth = xml.depth
        while try xml.nextChild(of: depth) {
            if xml.isNamed("t") {
                try appendPlainText(xml, to: output)
            } else if xml.isNamed("r") {
                while try xml.nextChild(of: depth + 1) {
                    if xml.isNamed("t") { try appendPlainText(xml, to: output) }
                }
            }
        }
    }

    /// Appends the text of the element that has just started. `_x000D_` in it is an escaped UTF-16 code unit.
    static func appendPlainText(_ xml: XMLReader, to output: OutputBytes) throws(TransferError) {
        let start = output.byteCount
        try xml.appendText(to: output)
        guard let first = (start..<output.byteCount).first(where: { escape(output.bytes, at: $0) != nil }) else { return }
        let rest = [UInt8](output.bytes[first...])
        output.truncate(to: first)
        rest.withUnsafeBytes { text in
            var at = 0
            while at < text.count {
                var units: [UInt16] = []
                while let unit = escape(text, at: at) {
                    units.append(unit)
                    at += 7
                }
                if !units.isEmpty { output.append(Array(String(decoding: units, as: UTF16.self).utf8)) }
                if at < text.count { output.appendU8(text[at]) }
                at += 1
            }
        }
    }

    private static func escape(_ text: UnsafeRawBufferPointer, at: Int) -> UInt16? {
        guard at + 7 <= text.count, text[at] == UInt8(ascii: "_"), text[at + 1] == UInt8(ascii: "x"),
            text[at + 6] == UInt8(ascii: "_"), text[at + 2] >= UInt8(ascii: "0")
        else { return nil }
        return UInt16(String(decoding: text[at + 2..<at + 6], as: UTF8.self), radix: 16)
    }

    /// Appends text as a quoted field.
    static func appendField(_ text: UnsafeRawBufferPointer, to output: OutputBytes) {
        output.appendU8(quote)
        for byte in text {
            if byte == quote { output.appendU8(quote) }
            output.appendU8(byte == 0x0A ? lineBreak : byte)
        }
        output.appendU8(quote)
    }

    /// The name of a column: without spaces at its ends, and with a space for each line break.
    static func columnName(_ text: UnsafeRawBufferPointer) -> String {
        String(decoding: text, as: UTF8.self).split(whereSeparator: \.isNewline).map { String($0).trimmed }.joined(separator: " ")
    }

    /// A byte of a field as it is in the cell.
    @inline(__always)
    static func restored(_ byte: UInt8) -> UInt8 { byte == lineBreak ? 0x0A : byte }
}
