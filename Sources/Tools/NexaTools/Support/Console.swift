import ArgumentParser
import CTerminal
import Glibc
import NexaShell
import NexaTransfer

/// Prints messages on stderr and results on stdout. On a terminal, control characters are made visible, because the text can
/// come from anywhere and could otherwise control the terminal.
package enum Console {
    /// Prints "nexadb: ..." on stderr.
    static func complain(_ message: String) { note("nexadb: " + message) }

    /// Prints a line on stderr, so that it does not get into the results.
    static func note(_ message: String) { prompt(TerminalText.visible(message, keepsLineEnds: true) + "\n") }

    /// Prints a line on stdout. It is written at once, so that it is in the right order with the lines on stderr. If writing
    /// fails, the process ends, because otherwise results would be missing without notice.
    package static func say(_ message: String, end: String = "\n") {
        let text = isOutputTerminal ? TerminalText.visible(message, keepsLineEnds: true) : message
        if let number = Descriptor.write(text + end, to: 1) { failOutput(number) }
    }

    /// Makes stdout durable if it is a file. If that fails, the process ends as in `say`.
    static func sync() {
        if !ExportFile.syncStream(1) { failOutput(errno) }
    }

    private static func failOutput(_ number: Int32) -> Never {
        complain("cannot write the output: \(String(cString: strerror(number)))")
        exit(ToolExit.failed.rawValue)
    }

    /// Writes text to stderr unchanged and without a newline. Errors are ignored, because there is no other place to report
    /// them.
    static func prompt(_ text: String) { _ = Descriptor.write(text, to: 2) }

    /// Reads a line from the terminal without showing it; nil at the end of the input. Ctrl-C ends the process after the
    /// terminal shows typed text again.
    static func readSecret(_ text: String) -> String? {
        var settings = termios()
        guard tcgetattr(0, &settings) == 0 else {
            prompt(text)
            return Swift.readLine()
        }
        var silent = settings
        silent.c_lflag &= ~tcflag_t(ECHO | ISIG)
        // Ctrl-C ends the line and is read as its last character.
        withUnsafeMutableBytes(of: &silent.c_cc) { $0[Int(VEOL)] = interrupt }
        nexa_terminal_keep()
        defer { nexa_terminal_forget() }
        // Typed text is hidden before the prompt appears, because a user may type the password as soon as it does.
        tcsetattr(0, TCSAFLUSH, &silent)
        prompt(text)
        var bytes: [UInt8] = []
        let end = readLine(into: &bytes)
        tcsetattr(0, TCSAFLUSH, &settings)
        note("")
        if end == interrupt { HeldSignals.end(by: SIGINT) }
        return end == nil && bytes.isEmpty ? nil : String(decoding: bytes, as: UTF8.self)
    }

    private static let interrupt: UInt8 = 3

    /// Reads a line directly from the terminal, because standard input would buffer until a newline. Returns the byte that
    /// ended the line; nil at the end of the input.
    private static func readLine(into bytes: inout [UInt8]) -> UInt8? {
        var byte: UInt8 = 0
        while true {
            let count = read(0, &byte, 1)
            if count < 0 && errno == EINTR { continue }
            guard count == 1 else { return nil }
            if byte == UInt8(ascii: "\n") || byte == interrupt { return byte }
            bytes.append(byte)
        }
    }

    static var isInputTerminal: Bool { isatty(0) == 1 }
    static var isErrorTerminal: Bool { isatty(2) == 1 }
    static var isOutputTerminal: Bool { isatty(1) == 1 }

    /// 1234567 as "1,234,567".
    static func grouped(_ number: UInt64) -> String {
        let digits = Array(String(number))
        return digits.enumerated().map { index, digit in
            index > 0 && (digits.count - index) % 3 == 0 ? ",\(digit)" : "\(digit)"
        }.joined()
    }

    /// "1 document", "2,000 documents".
    static func counted(_ count: some BinaryInteger, _ noun: String, _ plural: String? = nil) -> String {
        "\(grouped(UInt64(clamping: count))) \(count == 1 ? noun : plural ?? noun + "s")"
    }

    /// The number with `places` decimals.
    static func fixed(_ number: Double, _ places: Int) -> String {
        var buffer = [CChar](repeating: 0, count: 64)
        _ = withVaList([number]) { vsnprintf(&buffer, buffer.count, "%.\(places)f", $0) }
        return String(decoding: buffer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// 1536 as "1.5 KiB".
    static func bytes(_ count: UInt64) -> String {
        var value = Double(count)
        for unit in ["B", "KiB", "MiB", "GiB"] {
            if value < 1024 { return unit == "B" ? "\(count) B" : fixed(value, 1) + " " + unit }
            value /= 1024
        }
        return fixed(value, 1) + " TiB"
    }

    /// Pads all columns except the last to the width of their widest cell.
    static func columns(_ rows: [[String]]) -> [String] {
        let rows = rows.map { $0.map { TerminalText.visible($0) } }
        let widths = (rows.first ?? []).indices.map { column in rows.map { $0[column].count }.max() ?? 0 }
        return rows.map { row in
            row.enumerated().map { $0.offset + 1 == row.count ? $0.element : left($0.element, widths[$0.offset] + 2) }.joined()
        }
    }

    /// Pads on the left.
    static func right(_ text: String, _ width: Int) -> String {
        String(repeating: " ", count: max(0, width - text.count)) + text
    }

    /// Pads on the right.
    static func left(_ text: String, _ width: Int) -> String {
        text + String(repeating: " ", count: max(0, width - text.count))
    }
}
