import CSupport
import NexaWire

/// The ids of the rows of a file of vectors, from a text file with one on each line. It stays in memory: 8 bytes for each id beside
/// its text.
package final class RowIDs: Sendable {
    private let text: [UInt8]
    /// The offset of each line, and that behind the last one.
    private let starts: [Int]

    package init(path: String) throws(TransferError) {
        let window = try InputWindow(path: path)
        while !window.isAtEnd { try window.fill() }
        if let mark = TextEncoding.mark(window.bytes) {
            window.consume(mark.byteCount)
            if mark.encoding != .utf8 { try window.decode(as: mark.encoding) }
        }
        var text = [UInt8](window.bytes)
        if let last = text.last, last != 0x0A { text.append(0x0A) }
        var starts = [0]
        for (offset, byte) in text.enumerated() where byte == 0x0A { starts.append(offset + 1) }
        self.text = text
        self.starts = starts
        if let empty = (0..<count).first(where: { line($0).isEmpty }) {
            throw .unusable("\(path): line \(empty + 1) is empty: it has no id")
        }
        guard String(validating: text, as: UTF8.self) != nil else { throw .unusable("\(path) is not UTF-8") }
    }

    package var count: Int { starts.count - 1 }

    /// Tells other ids from these when an import is resumed.
    var hash: String { String(text.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }, radix: 16) }

    /// The id of the row; nil if there are fewer lines.
    subscript(row: UInt64) -> ArraySlice<UInt8>? { row < UInt64(count) ? line(Int(row)) : nil }

    private func line(_ index: Int) -> ArraySlice<UInt8> {
        let line = text[starts[index]..<starts[index + 1] - 1]
        return line.last == 0x0D ? line.dropLast() : line
    }
}
