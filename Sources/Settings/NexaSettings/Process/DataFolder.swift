/// Checks whether this process can work in a data directory before anything in it is opened. Otherwise a file that cannot be
/// written might show only days later, in the middle of a write.

import Glibc
import NexaStorage
import NexaSystem

package enum DataFolder {
    /// Throws with the cause and the way out. A directory that is not there yet is fine.
    package static func check(_ directory: String) throws(StartError) {
        var status = stat()
        guard stat(directory, &status) == 0 else { return }
        guard status.st_mode & S_IFMT == S_IFDIR else {
            throw StartError("\(directory) is a file, but --data-dir must be a directory")
        }
        let layout = StoreLayout(directory: directory)
        for folder in [layout.directory, layout.logDirectory, layout.tableDirectory] {
            try check(folder, R_OK | W_OK | X_OK, in: directory)
            // A folder that cannot be listed is new, or fails the opening of the store with the cause.
            for name in (try? PosixFileSystem().list(folder)) ?? [] {
                let path = Path.join(folder, name)
                // Log segments are used again; everything else is read, and replaced as a whole.
                let isWritten = folder == layout.logDirectory || path == layout.lockPath
                try check(path, isWritten ? R_OK | W_OK : R_OK, in: directory)
            }
        }
    }

    private static func check(_ path: String, _ access: Int32, in directory: String) throws(StartError) {
        guard faccessat(AT_FDCWD, path, access, AT_EACCESS) != 0 else { return }
        let number = errno
        if number == ENOENT { return }
        if number == EROFS {
            throw StartError(
                "\(path) cannot be written: its file system is mounted read-only. Mount it writable, or copy \(directory) to a disk that is"
            )
        }
        var status = stat()
        guard number == EACCES, stat(path, &status) == 0 else {
            throw StartError("\(path) cannot be used: \(describeErrno(number))")
        }
        let (owner, user) = (name(of: status.st_uid), name(of: geteuid()))
        let cause = "\(path) cannot be \(access & W_OK != 0 ? "written" : "read") by user \(user)"
        if status.st_uid == geteuid() {
            throw StartError("\(cause), who owns it: permission denied. Restore the permissions: chmod -R u+rwX \(directory)")
        }
        let other = status.st_uid == 0 ? "" : ", or start the node as \(owner)"
        throw StartError("\(cause): it belongs to \(owner). Change the owner: chown -R \(user) \(directory)\(other)")
    }

    /// The number where the system knows no name.
    private static func name(of user: uid_t) -> String {
        getpwuid(user).map { String(cString: $0.pointee.pw_name) } ?? "\(user)"
    }
}
