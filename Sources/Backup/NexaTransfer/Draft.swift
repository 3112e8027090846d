import Glibc
import NexaSystem

/// A file that is being written: it has a new name in the folder of its target, and replaces the target when it is complete.
struct Draft {
    private static let tryCountMax = 100

    let path: String
    let target: String
    /// Open for writing. The code that made the draft has to close it.
    let descriptor: Int32

    static func make(of target: String, ending: String, mode: mode_t) throws(TransferError) -> Draft {
        for _ in 0..<tryCountMax {
            let path = "\(target).\(String(UInt32.random(in: .min ... .max), radix: 16)).\(ending)"
            let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
            if descriptor >= 0 { return Draft(path: path, target: target, descriptor: descriptor) }
            guard errno == EEXIST else { break }
        }
        throw .system("cannot write \(target): \(describeErrno(errno))")
    }

    /// Replaces the target, durably. The content has to be on disk already.
    func publish() throws(TransferError) {
        guard rename(path, target) == 0 else { throw .system("cannot write \(target): \(describeErrno(errno))") }
        try LockedFile.syncName(target)
    }

    func discard() { PosixFileSystem().removeOrLog(path) }
}
