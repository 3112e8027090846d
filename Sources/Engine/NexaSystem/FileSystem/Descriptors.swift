import Glibc

/// The file descriptors of this process.
package enum Descriptors {
    /// About how many are in use: the system gives out the lowest free number, so that of a file opened now tells it. Nil: none
    /// is free.
    package static var takenCount: Int? {
        let next = open("/dev/null", O_RDONLY | O_CLOEXEC)
        guard next >= 0 else { return errno == EMFILE || errno == ENFILE ? nil : 0 }
        close(next)
        return Int(next)
    }

    /// More than half of them are free: a file may be opened before it is needed.
    package static var areSpare: Bool {
        var limit = rlimit()
        guard let takenCount, getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return false }
        return UInt64(takenCount) < UInt64(limit.rlim_cur) / 2
    }
}
