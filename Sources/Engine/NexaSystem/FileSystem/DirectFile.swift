import Glibc

/// A file opened with `O_DIRECT`, for reading only: reads go to the device and leave the page cache as it is. The kernel requires
/// aligned offsets, lengths and buffers, so each read goes through a buffer of its own.
final class DirectFile: ReadableFile {
    /// A multiple of the logical block size of all common devices.
    private static let alignment = 4096
    private static let pieceByteCount: Int = 1 << 20

    private let file: PosixFile

    /// Nil where the file cannot be opened so, as on file systems without direct I/O.
    init?(_ path: String) {
        let flags = O_RDONLY | O_CLOEXEC | O_NOFOLLOW | __O_DIRECT
        let descriptor = retryingInterrupts { Glibc.open(path, flags) }
        guard descriptor >= 0 else { return nil }
        file = PosixFile(descriptor: descriptor, path: path)
    }

    /// In pieces, so that the aligned buffer stays small.
    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        var done: Int = 0
        while done < buffer.count {
            let piece = UnsafeMutableRawBufferPointer(rebasing: buffer[done...].prefix(Self.pieceByteCount))
            let count: Int = try readPiece(into: piece, at: offset + UInt64(done))
            done += count
            if count < piece.count { break }
        }
        return done
    }

    private func readPiece(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        let skipped = Int(offset % UInt64(Self.alignment))
        let byteCount = (skipped + buffer.count + Self.alignment - 1) / Self.alignment * Self.alignment
        let aligned = UnsafeMutableRawBufferPointer.allocate(byteCount: byteCount, alignment: Self.alignment)
        defer { aligned.deallocate() }
        let start = off_t(offset) - skipped
        var done = 0
        // Only the end of the file gives a count that is not aligned.
        while done < byteCount, done % Self.alignment == 0 {
            let count = retryingInterrupts {
                Glibc.pread(file.fileDescriptor, aligned.baseAddress! + done, byteCount - done, start + done)
            }
            if count == 0 { break }
            guard count > 0 else {
                let number = errno
                // Some file systems accept the flag and refuse the read, or need a larger alignment.
                guard number == EINVAL else { throw .io(operation: "pread", path: file.path, errno: number) }
                guard fcntl(file.fileDescriptor, F_SETFL, 0) == 0 else {
                    throw .io(operation: "fcntl", path: file.path, errno: errno)
                }
                return try file.read(into: buffer, at: offset)
            }
            done += count
        }
        let count = max(0, min(buffer.count, done - skipped))
        buffer.copyMemory(from: UnsafeRawBufferPointer(rebasing: aligned[skipped..<(skipped + count)]))
        return count
    }

    func byteCount() throws(StorageError) -> UInt64 { try file.byteCount() }

    func close() throws(StorageError) { try file.close() }
}
