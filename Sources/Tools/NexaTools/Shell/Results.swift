import ArgumentParser
import Glibc
import NexaShell
import NexaWire

/// Writes results to standard output or a file, in the current output mode. Documents are written as they arrive; if the output
/// is not a terminal, many lines are written together.
final class Results {
    var mode: OutputMode
    private var descriptor: Int32 = 1
    private var isTerminal = isatty(1) == 1
    private var buffer = ""
    private var failure: String?
    /// Whether the output is a file that still has its previous content.
    private(set) var wouldOverwrite = false

    /// The size of the buffer if the output is not a terminal.
    private static let bufferByteCountMax = 64 << 10

    init(mode: OutputMode) { self.mode = mode }

    deinit {
        if descriptor != 1 { close(descriptor) }
    }

    /// Writes all following results to a file; nil: to standard output. The file is truncated when the first result arrives,
    /// so a statement that fails leaves it unchanged.
    func redirect(to path: String?) throws {
        var next: Int32 = 1
        if let path {
            next = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o666)
            guard next >= 0 else { throw ShellSession.Failure.file("cannot write \(path): \(String(cString: strerror(errno)))") }
        }
        if descriptor != 1 { close(descriptor) }
        descriptor = next
        isTerminal = isatty(next) == 1
        var status = stat()
        wouldOverwrite = path != nil && fstat(next, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && status.st_size > 0
    }

    /// Writes one result and returns its number of values.
    @discardableResult
    func write(_ body: (inout ResultWriter) throws -> Void) throws -> Int {
        var writer = ResultWriter(mode: mode, width: width, isForTerminal: isTerminal, spool: TemporaryRows()) { [self] in
            add($0 + "\n")
        }
        let outcome = Result { try body(&writer) }
        if writer.count == 0 { try outcome.get() }
        // Documents that arrived before an error are still written.
        try writer.finish()
        flush()
        for note in writer.notes { Console.note(note) }
        try outcome.get()
        try confirm()
        return writer.count
    }

    /// Throws if output was lost since the last call.
    func confirm() throws {
        if let failure = failure.take() { throw ShellSession.Failure.file(failure) }
    }

    /// Whether to show a table instead of JSON.
    var isForPeople: Bool { mode == .json && isTerminal }

    /// Writes rows as a table in any mode. Returns the number of rows.
    func writeTable(_ rows: [MessagePackValue]) throws -> Int {
        let before = mode
        mode = .box
        defer { mode = before }
        return try write { writer in for row in rows { writer.add(row) } }
    }

    /// Writes lines that are not values, such as help.
    func say(_ text: String) {
        add(text + "\n")
        flush()
    }

    private func add(_ text: String) {
        buffer += text
        if isTerminal || buffer.utf8.count >= Self.bufferByteCountMax { flush() }
    }

    private func flush() {
        if wouldOverwrite, failure == nil {
            wouldOverwrite = ftruncate(descriptor, 0) != 0
            if wouldOverwrite { failure = "cannot write the result: \(String(cString: strerror(errno)))" }
        }
        if failure == nil, let number = Descriptor.write(buffer, to: descriptor) {
            // A program such as `head` closes the pipe when it has read enough. If SIGPIPE is not ignored, the process has
            // already ended here.
            if number == EPIPE, descriptor == 1 { exit(ToolExit.failed.rawValue) }
            failure = "cannot write the result: \(String(cString: strerror(number)))"
        }
        buffer.removeAll(keepingCapacity: true)
    }

    /// COLUMNS if it is set, otherwise the width of the terminal; nil for a file.
    private var width: Int? {
        if let columns = NodeOptions.environment("COLUMNS").flatMap(Int.init), columns > 0 { return columns }
        return Terminal.width(of: descriptor)
    }
}
