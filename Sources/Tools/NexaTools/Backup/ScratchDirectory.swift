import Glibc
import NexaBackup
import NexaBlockingClient
import NexaSystem

/// A private directory for a restored store:
///
///     nexadb-restore.XXXXXX/nexadb-restore.XXXXXX.scratch     an empty marker
///     nexadb-restore.XXXXXX/data/                             the store
///
/// Its process holds a lock on it from before the marker exists, so the next one can recognize and
/// remove those that a killed process has left. A user's directory has no marker of its own name,
/// even if it is a renamed scratch directory.
struct ScratchDirectory: ~Copyable {
    private static let prefix: String = "nexadb-restore."

    private let root: String
    private let descriptor: Int32

    /// Does not exist yet.
    var path: String { Self.data(in: root) }

    init(in parent: DirectoryPath?) throws(BackupError) {
        let parent: String = parent?.path ?? NodeOptions.environment("TMPDIR").flatMap { $0.isEmpty ? nil : $0 } ?? "/var/tmp"
        // A directory that cannot be listed may still be writable; if not, `create` says why.
        for name in (try? PosixFileSystem().list(parent)) ?? [] where name.hasPrefix(Self.prefix) {
            let other: String = Path.join(parent, name)
            guard access(Self.marker(in: other), F_OK) == 0, let abandoned = Self.lock(other) else { continue }
            Self.remove(other)
            close(abandoned)
        }
        (root, descriptor) = try Self.create(in: parent)
    }

    deinit {
        Self.remove(root)
        close(descriptor)
    }

    private static func data(in root: String) -> String { Path.join(root, "data") }
    private static func marker(in root: String) -> String { Path.join(root, Path.name(of: root) + ".scratch") }

    /// The marker goes last, so that the next process finishes an interrupted removal.
    private static func remove(_ root: String) {
        if FileTree.remove(data(in: root)) { FileTree.remove(root) }
    }

    private static func create(in parent: String) throws(BackupError) -> (String, Int32) {
        var template: [CChar] = Array(Path.join(parent, prefix + "XXXXXX").utf8CString)
        func failure(_ number: Int32) -> BackupError {
            .refused("no scratch directory can be created in \(parent): \(ClientError.text(of: number)); pass --scratch-dir")
        }
        guard mkdtemp(&template) != nil else { throw failure(errno) }
        let root = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        let descriptor: Int32? = lock(root)
        if let descriptor, case let file = creat(marker(in: root), 0o600), file >= 0, close(file) == 0 {
            return (root, descriptor)
        }
        let number: Int32 = errno
        if let descriptor { close(descriptor) }
        FileTree.remove(root)
        throw failure(number)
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
