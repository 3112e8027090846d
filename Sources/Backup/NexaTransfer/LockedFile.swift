import Glibc
import NexaSystem

/// Opens files that only one process at a time may write.
enum LockedFile {
    private static let tryCountMax = 100

    /// Opens a file for reading and writing, creates it if it is missing, and locks it until its descriptor is closed. Nil if
    /// another process holds the lock. The locked file has the name `path` when this returns; if it was renamed or removed
    /// meanwhile, this tries again.
    static func open(_ path: String) throws(TransferError) -> Int32? {
        for _ in 0..<tryCountMax {
            let descriptor = Glibc.open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o644)
            guard descriptor >= 0 else { throw .system("cannot write \(path): \(describeErrno(errno))") }
            guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
                let number = errno
                close(descriptor)
                guard number == EWOULDBLOCK else { throw .system("cannot lock \(path): \(describeErrno(number))") }
                return nil
            }
            var (mine, named) = (stat(), stat())
            let isNamed =
                fstat(descriptor, &mine) == 0 && stat(path, &named) == 0 && FileIdentity(mine) == FileIdentity(named)
            // Only regular files are accepted: the state file is replaced later, and a device must not be.
            if isNamed && mine.st_mode & S_IFMT == S_IFREG { return descriptor }
            close(descriptor)
            if isNamed { throw .unusable("\(path) is not a file") }
        }
        return nil
    }

    /// Makes the name of a file durable.
    static func syncName(_ path: String) throws(TransferError) {
        do throws(StorageError) {
            try PosixFileSystem().syncDirectory(Path.directory(of: path))
        } catch {
            throw .system(error.description)
        }
    }
}
