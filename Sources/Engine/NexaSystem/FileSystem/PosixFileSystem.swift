import CSupport
import Glibc

/// The real disk. Files are created 0600 and directories 0700: a store holds other people's data. Symbolic links are not followed
/// at the last component and descriptors do not leak into child processes.
package final class PosixFileSystem: FileSystem {
    private let parallelReads: ParallelReads

    /// Without `allowsIOUring`, batches of reads use threads even where io_uring works.
    package init(allowsIOUring: Bool = true) { parallelReads = ParallelReads(allowsIOUring: allowsIOUring) }

    package var readMethod: ReadMethod { parallelReads.method }

    package func read(_ reads: [FileRead], completion: (Int, Bool) -> Void) {
        parallelReads.read(reads, mayBlock: true, completion: completion)
    }

    package func readCached(_ reads: [FileRead], completion: (Int, Bool) -> Void) {
        parallelReads.read(reads, mayBlock: false, completion: completion)
    }

    package func open(_ path: String, _ mode: OpenMode) throws(StorageError) -> any File {
        let common = O_CLOEXEC | O_NOFOLLOW
        let descriptor =
            switch mode {
            case .read: retryingInterrupts { Glibc.open(path, O_RDONLY | common) }
            case .createNew: retryingInterrupts { Glibc.open(path, O_RDWR | O_CREAT | O_EXCL | common, 0o600) }
            case .readWrite: retryingInterrupts { Glibc.open(path, O_RDWR | common) }
            }
        guard descriptor >= 0 else { throw .io(operation: "open", path: path, errno: errno) }
        return PosixFile(descriptor: descriptor, path: path)
    }

    package func openDirect(_ path: String) throws(StorageError) -> any ReadableFile {
        if let file = DirectFile(path) { return file }
        return try open(path, .read)
    }

    package func rename(_ from: String, to: String) throws(StorageError) {
        try check(Glibc.rename(from, to), "rename", from)
    }

    package func remove(_ path: String) throws(StorageError) {
        try check(Glibc.unlink(path), "unlink", path)
    }

    /// With the mount option `discard`, freeing blocks takes the disk a millisecond a mebibyte, and it syncs nothing meanwhile.
    /// So a large file is shortened piece by piece. If that fails, `unlink` frees the rest, and only
    /// its result matters.
    package func removeLarge(_ path: String) throws(StorageError) {
        let descriptor = retryingInterrupts { Glibc.open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW) }
        guard descriptor >= 0 else { return try remove(path) }
        defer { _ = Glibc.close(descriptor) }
        var status = stat()
        while fstat(descriptor, &status) == 0, status.st_nlink == 1, status.st_size > Self.removedPieceByteCount,
            ftruncate(descriptor, status.st_size - Self.removedPieceByteCount) == 0
        {}
        try remove(path)
    }

    private static let removedPieceByteCount = 1 << 20

    package func removeDirectory(_ path: String) throws(StorageError) {
        try check(Glibc.rmdir(path), "rmdir", path)
    }

    package func link(_ existing: String, to: String) throws(StorageError) {
        try check(Glibc.link(existing, to), "link", to)
    }

    package func createDirectory(_ path: String) throws(StorageError) {
        if Glibc.mkdir(path, 0o700) == 0 { return }
        let number = errno
        var status = stat()
        if number == EEXIST, stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR { return }
        throw .io(operation: "mkdir", path: path, errno: number)
    }

    package func list(_ directory: String) throws(StorageError) -> [String] {
        guard let stream = opendir(directory) else { throw .io(operation: "opendir", path: directory, errno: errno) }
        defer { closedir(stream) }
        var names: [String] = []
        while true {
            errno = 0
            guard let entry = readdir(stream) else { break }
            let name = withUnsafePointer(to: &entry.pointee.d_name) { tuple in
                tuple.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if name != "." && name != ".." { names.append(name) }
        }
        guard errno == 0 else { throw .io(operation: "readdir", path: directory, errno: errno) }
        return names.sorted()
    }

    package func exists(_ path: String) throws(StorageError) -> Bool {
        if retryingInterrupts({ Glibc.access(path, F_OK) }) == 0 { return true }
        let number: Int32 = errno
        guard number == ENOENT || number == ENOTDIR else { throw .io(operation: "access", path: path, errno: number) }
        return false
    }

    package func identity(of path: String) throws(StorageError) -> FileIdentity {
        var (inode, birth): (UInt64, UInt64) = (0, 0)
        let status: Int32 = nexa_os_file_identity(path, &inode, &birth)
        guard status == 0 else { throw .io(operation: "statx", path: path, errno: status) }
        return FileIdentity(inode: inode, birthNanoseconds: birth)
    }

    package func byteCount(of path: String) throws(StorageError) -> UInt64 {
        var status = stat()
        try check(stat(path, &status), "stat", path)
        return UInt64(status.st_size)
    }

    package func syncDirectory(_ path: String) throws(StorageError) {
        let descriptor = retryingInterrupts { Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) }
        guard descriptor >= 0 else { throw .io(operation: "open", path: path, errno: errno) }
        // Nothing is written through this descriptor, so `close` has no error to add to that of `fsync`.
        defer { _ = Glibc.close(descriptor) }
        try check(Glibc.fsync(descriptor), "fsync", path)
    }

    package func lockFile(_ path: String) throws(StorageError) -> any FileLock {
        try PosixFileLock(path: path)
    }

    /// For reading a store that this process may not write, such as one on read-only media: still refused while a node has it.
    /// Nil where there is no lock file, and none can be made.
    package func lockFileForReading(_ path: String) throws(StorageError) -> (any FileLock)? {
        do throws(StorageError) {
            return try PosixFileLock(path: path)
        } catch .io(_, _, EROFS), .io(_, _, EACCES) {
            return try exists(path) ? PosixFileLock(path: path, isWritable: false) : nil
        }
    }

    package func freeByteCount(_ directory: String) throws(StorageError) -> UInt64 {
        let status: statvfs = try volumeStatus(directory)
        return Self.byteCount(ofBlocks: status.f_bavail, status)
    }

    package func volumeByteCount(_ directory: String) throws(StorageError) -> UInt64 {
        let status: statvfs = try volumeStatus(directory)
        return Self.byteCount(ofBlocks: status.f_blocks, status)
    }

    /// All zeros where the file system does not support the call.
    private func volumeStatus(_ directory: String) throws(StorageError) -> statvfs {
        var status = statvfs()
        let result: Int32 = retryingInterrupts { statvfs(directory, &status) }
        if result != 0, errno == ENOSYS || errno == EOPNOTSUPP { return statvfs() }
        try check(result, "statvfs", directory)
        return status
    }

    /// Saturates: some network file systems report the largest block count.
    private static func byteCount(ofBlocks count: UInt, _ status: statvfs) -> UInt64 {
        let (product, overflows) = UInt64(count).multipliedReportingOverflow(by: UInt64(status.f_frsize))
        return overflows ? .max : product
    }

    private func check(_ result: Int32, _ operation: String, _ path: String) throws(StorageError) {
        guard result == 0 else { throw .io(operation: operation, path: path, errno: errno) }
    }
}

/// Repeats a system call that a signal cut short.
func retryingInterrupts<R: FixedWidthInteger & SignedInteger>(_ call: () -> R) -> R {
    while true {
        let result = call()
        if result != -1 || errno != EINTR { return result }
    }
}
