import Glibc
import NexaSystem

/// Puts the end of a segment on disk that may be in the system's memory only.
///
/// After a failed sync Linux takes pages for clean that never reached the disk: reads still show them, and no later sync writes
/// them. So a sync alone proves nothing about what another process has written. Here the bytes are written again, which makes
/// their pages dirty, and then synced. Each place gets what it shows already: a crash in the middle leaves what a crash of the
/// first writer could have left.
package enum LogTailRewrite {
    /// How much is written at once.
    private static let runByteCount = 1 << 20

    /// `start` is 0, to include the segment's header, or the beginning of a record; `end` is the end of one.
    package static func run(
        path: String, fileID: UInt64, from start: UInt64, to end: UInt64, fileSystem: any FileSystem
    ) throws(StorageError) {
        guard start < end else { return }
        let file = try fileSystem.open(path, .readWrite)
        defer { file.closeOrLog() }
        if start < UInt64(LogFileHeader.blockByteCount) { try rewriteHeader(of: file, fileID: fileID) }
        try rewriteRecords(of: file, fileID: fileID, from: max(start, UInt64(LogFileHeader.blockByteCount)), to: end)
        try file.sync()
    }

    private static func rewriteHeader(of file: any File, fileID: UInt64) throws(StorageError) {
        var block = [UInt8](repeating: 0, count: LogFileHeader.blockByteCount)
        let count = try block.withUnsafeMutableBytes { buffer in
            Result { () throws(StorageError) in try file.read(into: buffer, at: 0) }
        }.get()
        guard count == block.count,
            case .header = block.withUnsafeBytes({ LogFileHeader.decode($0, kind: .segment, fileID: fileID) })
        else { throw vanished(file) }
        try write(block, to: file, at: 0)
    }

    /// Only what is still whole is written: the system may have given up pages since recovery read them, and shows what the disk
    /// has.
    private static func rewriteRecords(
        of file: any File, fileID: UInt64, from start: UInt64, to end: UInt64
    ) throws(StorageError) {
        let scanner = LogScanner(file: file, fileID: fileID, from: start, limit: end)
        var run: [UInt8] = []
        var runStart = start
        while scanner.offset < end {
            let (decoded, bytes) = try scanner.peek()
            guard case .record(let header) = decoded else { throw vanished(file) }
            run += bytes[..<header.recordByteCount]
            scanner.move(to: scanner.offset + UInt64(header.recordByteCount))
            if run.count >= runByteCount || scanner.offset == end {
                try write(run, to: file, at: runStart)
                run.removeAll(keepingCapacity: true)
                runStart = scanner.offset
            }
        }
    }

    private static func write(_ bytes: [UInt8], to file: any File, at offset: UInt64) throws(StorageError) {
        try bytes.withUnsafeBytes { buffer in
            Result { () throws(StorageError) in try file.write(buffer, at: offset) }
        }.get()
    }

    /// What was read a moment ago is not there any more. The next start finds what the disk has.
    private static func vanished(_ file: any File) -> StorageError {
        .io(operation: "read again", path: file.path, errno: EIO)
    }
}
