import Glibc
import NexaSystem
import NexaWire

/// The output of an export. A regular file is written under a new name and gets its own name when it is complete and on disk.
/// Standard output, pipes and devices receive the data directly, and are synced if a file is behind them.
package final class ExportFile {
    private static let blockByteCount = 256 << 10
    private static let linkCountMax = 40

    private let path: String
    /// Nil if the output is not a regular file.
    private let draft: Draft?
    private let descriptor: Int32
    let buffer = OutputBytes(capacity: 2 * blockByteCount)
    private let compressor: (any Compressor)?
    private let compressed = OutputBytes()
    private(set) var byteCount: UInt64 = 0

    init(path: String, compression: ExportCompression? = nil) throws(TransferError) {
        self.path = path
        compressor = try compression?.makeCompressor()
        if Self.isStream(path) {
            draft = nil
            descriptor = Self.inheritedDescriptor(path).map { dup($0) } ?? open(path, O_WRONLY | O_CLOEXEC)
            guard descriptor >= 0 else { throw failure }
        } else {
            let draft = try Self.draft(for: path)
            (self.draft, descriptor) = (draft, draft.descriptor)
        }
    }

    /// Writes a whole file in the same way: a failure leaves the previous one.
    package static func write(_ text: String, to path: String) throws(TransferError) {
        let file: ExportFile = try ExportFile(path: path)
        file.buffer.append(Array(text.utf8))
        do throws(TransferError) {
            try file.finish()
        } catch {
            file.abandon()
            throw error
        }
    }

    /// The file is synced or abandoned, so `close` has no error to add.
    deinit { close(descriptor) }

    /// The descriptor that a name such as /dev/stdout stands for. A file behind it was opened by the
    /// caller, perhaps to append, and must not be replaced.
    package static func inheritedDescriptor(_ path: String) -> Int32? {
        if path == "-" || path == "/dev/stdout" { return 1 }
        if path == "/dev/stderr" { return 2 }
        return ["/dev/fd", "/proc/self/fd"].contains(Path.directory(of: path)) ? Int32(Path.name(of: path)) : nil
    }

    /// Also true for a loop of symbolic links, so that `open` reports it.
    private static func isStream(_ path: String) -> Bool {
        if inheritedDescriptor(path) != nil { return true }
        var status = stat()
        return stat(path, &status) == 0 ? status.st_mode & S_IFMT != S_IFREG : errno == ELOOP
    }

    /// The error for the last system call.
    private var failure: TransferError {
        .system("cannot write \(path == "-" ? "standard output" : path): \(describeErrno(errno))")
    }

    /// Writes the buffer to the file if it is large enough.
    func flushIfFull() throws(TransferError) {
        if buffer.byteCount >= Self.blockByteCount { try flush(isLast: false) }
    }

    private func flush(isLast: Bool) throws(TransferError) {
        guard let compressor else { return try drain(buffer) }
        try compressor.compress(buffer.bytes, isLast: isLast, into: compressed)
        buffer.removeAll()
        try drain(compressed)
    }

    private func drain(_ pending: OutputBytes) throws(TransferError) {
        while !pending.isEmpty {
            let count = Glibc.write(descriptor, pending.bytes.baseAddress, pending.byteCount)
            if count < 0 && errno == EINTR { continue }
            guard count >= 0 else { throw failure }
            byteCount += UInt64(count)
            pending.removeFirst(count)
        }
    }

    /// Completes the file.
    func finish() throws(TransferError) {
        try flush(isLast: true)
        guard draft == nil ? Self.syncStream(descriptor) : fsync(descriptor) == 0 else { throw failure }
        try draft?.publish()
    }

    /// Syncs output that may be a file. Pipes, sockets and terminals need no sync and refuse it. On
    /// false, `errno` has the cause.
    package static func syncStream(_ descriptor: Int32) -> Bool {
        fsync(descriptor) == 0 || errno == EINVAL || errno == ENOTSUP
    }

    /// Whether a reader has seen nothing: neither bytes nor, of a named pipe, their end.
    var canStartAgain: Bool { draft != nil || (byteCount == 0 && Self.inheritedDescriptor(path) != nil) }

    /// Discards the incomplete file.
    func abandon() {
        draft?.discard()
    }

    // MARK: Its place

    /// Makes the draft with the owner and the permissions of the file that it will replace.
    private static func draft(for path: String) throws(TransferError) -> Draft {
        let target = followed(path)
        var earlier = stat()
        guard stat(target, &earlier) == 0 else { return try Draft.make(of: target, ending: "partial", mode: 0o644) }
        let draft = try Draft.make(of: target, ending: "partial", mode: 0o600)
        // Only the superuser can change the owner of a file; for other users the file becomes their own.
        // If the mode cannot be set, the file stays private.
        fchown(draft.descriptor, earlier.st_uid, earlier.st_gid)
        fchmod(draft.descriptor, earlier.st_mode & 0o777)
        return draft
    }

    /// Follows symbolic links, also to a missing file: the links stay, and the file at their end is replaced.
    private static func followed(_ path: String) -> String {
        var path = path
        for _ in 0..<linkCountMax {
            var link = [UInt8](repeating: 0, count: Int(PATH_MAX))
            let count = link.withUnsafeMutableBytes { bytes in
                readlink(path, bytes.baseAddress!.assumingMemoryBound(to: CChar.self), bytes.count)
            }
            guard count > 0 else { return path }
            let next = String(decoding: link[..<count], as: UTF8.self)
            path = next.hasPrefix("/") ? next : Path.join(Path.directory(of: path), next)
        }
        return path
    }
}
