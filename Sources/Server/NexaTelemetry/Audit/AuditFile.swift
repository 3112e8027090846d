import Glibc
import NexaSettings
import NexaSystem

/// The file of the audit log, or standard output. Used by one thread at a time.
struct AuditFile {
    struct Failure: Error, CustomStringConvertible {
        let description: String

        init(_ action: String, _ path: String) { description = "\(path) cannot be \(action): \(describeErrno(errno))" }
    }

    /// Nil: standard output.
    private let path: String?
    /// 0: never rotated.
    private let byteCountMax: Int
    private var descriptor: Int32
    private var isRegular: Bool = false
    /// The last write ended within a line, which the next one continues.
    private var isWithinLine: Bool = false

    init(path: String?, byteCountMax: Int) throws(Failure) {
        (self.path, self.byteCountMax, descriptor) = (path, byteCountMax, path == nil ? STDOUT_FILENO : -1)
        try reopen()
    }

    /// Records that are written now would be lost.
    var isDeleted: Bool {
        var status = stat()
        return path != nil && isRegular && fstat(descriptor, &status) == 0 && status.st_nlink == 0
    }

    /// Appends and syncs `lines`, and removes from them what was written, also if it throws.
    mutating func write(_ lines: inout ArraySlice<UInt8>) throws(Failure) {
        if let path, isRegular, !isWithinLine, byteCountMax > 0 { try rotate(path, before: lines.count) }
        while !lines.isEmpty {
            let count: Int = lines.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw Failure("written", path ?? "standard output") }
            isWithinLine = lines[lines.startIndex + count - 1] != UInt8(ascii: "\n")
            lines.removeFirst(count)
        }
        if let path, isRegular, fdatasync(descriptor) != 0 { throw Failure("synced", path) }
    }

    /// Renames the file to `FILE.1` if it has no room for `byteCount` more, after moving each older
    /// one up by one number. No file is replaced. Size and name are read each time, because another
    /// program may have truncated or moved the file.
    private mutating func rotate(_ path: String, before byteCount: Int) throws(Failure) {
        var (own, named): (stat, stat) = (stat(), stat())
        guard fstat(descriptor, &own) == 0 else { throw Failure("examined", path) }
        guard own.st_size > 0, own.st_size + byteCount > byteCountMax else { return }
        // A symbolic link, such as /dev/stdout, has an inode of its own, and so is never renamed.
        if lstat(path, &named) == 0, named.st_dev == own.st_dev, named.st_ino == own.st_ino {
            var free: Int = 1
            while lstat("\(path).\(free)", &named) == 0 { free += 1 }
            for number in (0..<free).reversed() {
                let source: String = number == 0 ? path : "\(path).\(number)"
                guard rename(source, "\(path).\(number + 1)") == 0 || errno == ENOENT else { throw Failure("renamed", source) }
            }
        }
        try reopen()
    }

    /// Opens the path again, unless that would split a line. If it throws, the old file stays open.
    mutating func reopen() throws(Failure) {
        guard let path, !isWithinLine || isDeleted else { return }
        let fresh: Int32 = open(path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0o600)
        guard fresh >= 0 else { throw Failure("opened", path) }
        var (status, last, lineFeed): (stat, UInt8, UInt8) = (stat(), UInt8(ascii: "\n"), UInt8(ascii: "\n"))
        let isFile: Bool = fstat(fresh, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
        // A crash may have left half a line. On a full disk the next write reports the error.
        if isFile, status.st_size > 0, pread(fresh, &last, 1, status.st_size - 1) == 1, last != lineFeed {
            _ = Glibc.write(fresh, &lineFeed, 1)
        }
        close()
        (descriptor, isRegular) = (fresh, isFile)
    }

    mutating func close() {
        guard path != nil, descriptor >= 0 else { return }
        DescriptorCloser.close(exchange(&descriptor, with: -1))
    }
}
