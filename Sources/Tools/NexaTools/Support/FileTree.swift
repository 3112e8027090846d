import Glibc
import NexaSystem

/// A directory with its whole content.
enum FileTree {
    /// Removes the directory, if it exists, and returns whether it is gone. What cannot be removed
    /// stays, with a warning. Symbolic links are removed, not followed.
    @discardableResult
    static func remove(_ path: String) -> Bool {
        let fileSystem = PosixFileSystem()
        do throws(StorageError) {
            var status = stat()
            guard lstat(path, &status) == 0 else { throw .io(operation: "lstat", path: path, errno: errno) }
            if status.st_mode & S_IFMT == S_IFDIR {
                for name in try fileSystem.list(path) { remove(Path.join(path, name)) }
                try fileSystem.removeDirectory(path)
            } else {
                try fileSystem.remove(path)
            }
        } catch .io(_, _, ENOENT) {
            return true
        } catch {
            IOErrorLog.report("removing a file", error)
            return false
        }
        return true
    }
}
