import Glibc
import NexaSystem

/// A staging directory outside the store, which only this user can enter.
///
/// Its name depends only on the user and the store, so a later run finds what an interrupted one
/// left. Others can predict the name, so an existing entry is used only if it is this user's own.
package struct PrivateStaging: Sendable {
    private let directory: String

    /// `identity` distinguishes the store from all others that this machine can reach.
    package init(parent: String, identity: String) {
        directory = Path.join(parent, "nexadb-staging-\(geteuid())-" + Text.hex(Digest.sha256(Array(identity.utf8)).prefix(12)))
    }

    package func create() throws(StorageError) -> Staging {
        guard mkdir(directory, 0o700) == 0 || errno == EEXIST else {
            throw .writesRefused(
                reason: "cannot create \(directory): \(describeErrno(errno)); set TMPDIR to a writable directory")
        }
        var status: stat = stat()
        guard lstat(directory, &status) == 0 else { throw .io(operation: "lstat", path: directory, errno: errno) }
        guard status.st_mode & S_IFMT == S_IFDIR, status.st_uid == geteuid() else {
            throw .writesRefused(
                reason: "\(directory) is a symbolic link, a file or another user's directory; remove it or set TMPDIR")
        }
        guard status.st_mode & 0o077 == 0 || chmod(directory, 0o700) == 0 else {
            throw .io(operation: "chmod", path: directory, errno: errno)
        }
        return Staging(directory: directory, fileSystem: PosixFileSystem(allowsIOUring: false))
    }

    /// Returns a lock that also removes the directory at its release, if it is empty.
    func removed(with lock: any FileLock) -> any FileLock {
        ReleaseAction { [directory] in
            rmdir(directory)
            lock.release()
        }
    }
}
