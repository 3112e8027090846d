import Glibc
import NexaBackup
import NexaBlockingClient
import NexaSystem

/// A private directory for a restored store. Its process holds a lock on it, so the next one can
/// recognize and remove those that a killed process has left.
struct ScratchDirectory: ~Copyable {
    private static let prefix: String = "nexadb-restore."

    let path: String
    private let descriptor: Int32

    init(in parent: DirectoryPath?) throws(BackupError) {
        let parent: String = parent?.path ?? NodeOptions.environment("TMPDIR").flatMap { $0.isEmpty ? nil : $0 } ?? "/var/tmp"
        for name in (try? PosixFileSystem().list(parent)) ?? [] where name.hasPrefix(Self.prefix) {
            guard let abandoned = Self.lock(Path.join(parent, name)) else { continue }
            FileTree.remove(Path.join(parent, name))
            close(abandoned)
        }
        (path, descriptor) = try Self.create(in: parent)
    }

    deinit {
        FileTree.remove(path)
        close(descriptor)
    }

    private static func create(in parent: String) throws(BackupError) -> (String, Int32) {
        // Another process may remove the directory before it is locked.
        for _ in 0..<3 {
            var template: [CChar] = Array(Path.join(parent, prefix + "XXXXXX").utf8CString)
            guard mkdtemp(&template) != nil else { break }
            let path = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
            if let descriptor = lock(path) { return (path, descriptor) }
            let reason: Int32 = errno
            rmdir(path)
            errno = reason
        }
        throw .refused("no scratch directory can be created in \(parent): \(ClientError.text(of: errno)); pass --scratch-dir")
    }

    /// Nil unless the path is a directory of this user that nobody has locked.
    private static func lock(_ path: String) -> Int32? {
        let descriptor: Int32 = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        var status: stat = stat()
        if flock(descriptor, LOCK_EX | LOCK_NB) == 0, fstat(descriptor, &status) == 0, status.st_uid == geteuid(),
            status.st_nlink > 0
        {
            return descriptor
        }
        close(descriptor)
        return nil
    }
}
