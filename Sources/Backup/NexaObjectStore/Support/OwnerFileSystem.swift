import Glibc
import NexaSystem

/// Lets root write to another user's repository without locking that user out: files are private
/// to their creator, so they are created under the owner's ids. Unlike `chown`, `setfsuid` cannot
/// be redirected to a foreign file by a symbolic link, and it affects only the calling thread.
final class OwnerFileSystem: FileSystem {
    private typealias SetID = @convention(c) (UInt32) -> CInt
    // The Glibc module lacks <sys/fsuid.h>.
    private let setUser = unsafeBitCast(dlsym(nil, "setfsuid"), to: SetID.self)
    private let setGroup = unsafeBitCast(dlsym(nil, "setfsgid"), to: SetID.self)
    private let base = PosixFileSystem()
    private let owner: (user: uid_t, group: gid_t)

    /// Nil unless this is root and the directory's owner has written to the repository. A repository
    /// that root has started stays private to root.
    init?(repository: String) {
        var (directory, lock) = (stat(), stat())
        guard geteuid() == 0, stat(repository, &directory) == 0, lstat(Path.join(repository, "LOCK"), &lock) == 0,
            lock.st_uid == directory.st_uid, lock.st_uid != 0
        else { return nil }
        owner = (lock.st_uid, lock.st_gid)
    }

    /// Falls back to root where the owner has no access, as in a copy below /root.
    private func asOwner<R>(_ body: () throws(StorageError) -> R) throws(StorageError) -> R {
        do throws(StorageError) {
            _ = (setGroup(owner.group), setUser(owner.user))
            defer { _ = (setUser(0), setGroup(getegid())) }
            return try body()
        } catch .io(_, _, EACCES) {
            return try body()
        }
    }

    func open(_ path: String, _ mode: OpenMode) throws(StorageError) -> any File {
        try asOwner { () throws(StorageError) in try base.open(path, mode) }
    }

    func createDirectory(_ path: String) throws(StorageError) {
        try asOwner { () throws(StorageError) in try base.createDirectory(path) }
    }

    func rename(_ from: String, to: String) throws(StorageError) { try base.rename(from, to: to) }
    func remove(_ path: String) throws(StorageError) { try base.remove(path) }
    func removeDirectory(_ path: String) throws(StorageError) { try base.removeDirectory(path) }
    func link(_ existing: String, to: String) throws(StorageError) { try base.link(existing, to: to) }
    func list(_ directory: String) throws(StorageError) -> [String] { try base.list(directory) }
    func exists(_ path: String) throws(StorageError) -> Bool { try base.exists(path) }
    func identity(of path: String) throws(StorageError) -> FileIdentity { try base.identity(of: path) }
    func byteCount(of path: String) throws(StorageError) -> UInt64 { try base.byteCount(of: path) }
    func syncDirectory(_ path: String) throws(StorageError) { try base.syncDirectory(path) }
    func lockFile(_ path: String) throws(StorageError) -> any FileLock { try base.lockFile(path) }
    func freeByteCount(_ directory: String) throws(StorageError) -> UInt64 { try base.freeByteCount(directory) }
}
