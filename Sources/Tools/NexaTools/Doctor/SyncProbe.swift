import Glibc
import NexaSystem

/// Measures how long the disk takes to store bytes permanently. Like the log of a node, it overwrites existing bytes, so that a
/// sync does not change metadata.
enum SyncProbe {
    private static let writeByteCount = 4 << 10
    private static let fileByteCount = 1 << 20
    private static let countMax = 200
    private static let nanosecondsMax: UInt64 = 1_000_000_000

    /// The duration of each sync in seconds; empty if no file can be written.
    static func run(in directory: String) -> [Double] {
        var template = Array("\(directory)/nexadb-doctor.XXXXXX".utf8CString)
        let descriptor = mkstemp(&template)
        guard descriptor >= 0 else { return [] }
        defer { close(descriptor) }
        // Deleted now, so that the file disappears with this process, even after a crash.
        unlink(template)
        let bytes = [UInt8](repeating: 0, count: fileByteCount)
        guard pwrite(descriptor, bytes, fileByteCount, 0) == fileByteCount, fsync(descriptor) == 0 else { return [] }
        var seconds: [Double] = []
        let begin = MonotonicClock.nanoseconds()
        while seconds.count < countMax {
            let start = MonotonicClock.nanoseconds()
            guard start - begin < nanosecondsMax else { break }
            let offset = off_t(seconds.count * writeByteCount % fileByteCount)
            guard pwrite(descriptor, bytes, writeByteCount, offset) == writeByteCount, fdatasync(descriptor) == 0 else {
                return []
            }
            seconds.append(Double(MonotonicClock.nanoseconds() - start) / 1e9)
        }
        return seconds
    }
}
