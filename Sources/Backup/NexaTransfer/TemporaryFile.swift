import CSupport
import Glibc
import NexaSystem

/// A file without a name, which disappears with this object or with the process. Used by one thread.
final class TemporaryFile {
    let descriptor: Int32
    private let directory: String
    private(set) var byteCount = 0

    /// Creates it in TMPDIR. Without that variable /var/tmp comes first, because /tmp is often in memory.
    init() throws(TransferError) {
        let named = getenv("TMPDIR").map { String(cString: $0) } ?? ""
        directory = !named.isEmpty ? named : access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp"
        var path = Array("\(directory)/nexadb.XXXXXX".utf8CString)
        descriptor = mkstemp(&path)
        guard descriptor >= 0 else { throw failure("create") }
        guard unlink(path) == 0 else { throw failure("remove") }
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    func append(_ bytes: UnsafeRawBufferPointer) throws(TransferError) {
        var done = 0
        while done < bytes.count {
            let count = write(descriptor, bytes.baseAddress! + done, bytes.count - done)
            if count < 0 && errno == EINTR { continue }
            guard count >= 0 else { throw failure("write") }
            done += count
        }
        byteCount += done
    }

    /// Fills `room` with bytes that were appended before.
    func read(at offset: Int, into room: UnsafeMutableRawBufferPointer) throws(TransferError) {
        guard pread(descriptor, room.baseAddress, room.count, off_t(offset)) == room.count else { throw failure("read") }
        // A page that the disk has refused reads as zeros once it is evicted.
        try check(writeBack: nexa_os_write_back_error(descriptor))
    }

    /// Waits until the disk has taken all bytes. For a reader that uses `descriptor` instead of `read`.
    func writeBack() throws(TransferError) { try check(writeBack: nexa_os_write_back(descriptor, 0, 0)) }

    private func check(writeBack status: Int32) throws(TransferError) {
        guard status != 0 else { return }
        errno = status
        throw failure("write")
    }

    private func failure(_ verb: String) -> TransferError {
        .system("cannot \(verb) a temporary file in \(directory): \(describeErrno(errno)); TMPDIR names another directory")
    }
}
