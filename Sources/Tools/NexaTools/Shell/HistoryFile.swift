import Glibc

/// The statements of earlier sessions, one per line, in a file that only its owner can read.
///
/// Each statement is appended at once, so that several shells can use the file at the same time. When a shell starts, a long
/// file is reduced to its newest lines. Errors with the history are ignored, because statements work without it.
struct HistoryFile {
    static let lineCountMax = 1000

    private let path: String?
    private(set) var lines: [String] = []

    /// The file in NEXADB_HISTORY (empty: no history), otherwise `.nexadb_history` in the home directory.
    init() {
        let named = NodeOptions.environment("NEXADB_HISTORY") ?? NodeOptions.environment("HOME").map { $0 + "/.nexadb_history" }
        path = named.flatMap { Self.mayBeHistory($0) ? $0 : nil }
        guard let path, let text = try? SmallFile.read(path) else { return }
        let all = text.split(separator: "\n").map(String.init)
        lines = all.suffix(Self.lineCountMax)
        if all.count > 2 * Self.lineCountMax { shorten(path) }
    }

    mutating func append(_ line: String) {
        guard let path, line != lines.last else { return }
        lines.append(line)
        Self.write(line + "\n", to: path, O_APPEND)
    }

    /// Whether the path is a regular file or does not exist yet. /dev/null and other devices are not used, and their
    /// permissions are not changed.
    private static func mayBeHistory(_ path: String) -> Bool {
        var status = stat()
        guard stat(path, &status) == 0 else { return !path.isEmpty }
        return status.st_mode & S_IFMT == S_IFREG
    }

    private func shorten(_ path: String) {
        let new = path + ".new"
        if Self.write(lines.joined(separator: "\n") + "\n", to: new, O_TRUNC) { rename(new, path) }
    }

    @discardableResult
    private static func write(_ text: String, to path: String, _ how: Int32) -> Bool {
        let descriptor = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | how, 0o600)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        // If another user created the file, others may be able to read it.
        guard fchmod(descriptor, 0o600) == 0 else { return false }
        return Descriptor.write(text, to: descriptor) == nil
    }
}
