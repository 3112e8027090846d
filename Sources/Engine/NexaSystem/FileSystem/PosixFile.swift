import CSupport
import Glibc
import Synchronization

/// An open descriptor. The engine closes a file only when no other thread uses it any more.
package final class PosixFile: File {
    package let path: String
    private let descriptor: Atomic<Int32>
    private let isRandomAccess: Atomic<Bool> = Atomic(false)

    init(descriptor: Int32, path: String) {
        self.descriptor = Atomic(descriptor)
        self.path = path
    }

    deinit { closeOrLog() }

    /// The descriptor, for calls that the protocol does not cover (readahead hints). -1 when closed.
    package var fileDescriptor: Int32 { descriptor.load(ordering: .relaxed) }

    private func openDescriptor() throws(StorageError) -> Int32 {
        let number = fileDescriptor
        guard number >= 0 else { throw .closed }
        return number
    }

    package func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        guard isRandomAccess.load(ordering: .relaxed), buffer.count <= DiskWait.byteCountMax, DiskWait.isObserved else {
            return try DiskWait.timing { () throws(StorageError) in try readBlocking(into: buffer, at: offset) }
        }
        if readCached(into: buffer, at: offset) { return buffer.count }
        return try DiskWait.during { () throws(StorageError) in try readBlocking(into: buffer, at: offset) }
    }

    private func readBlocking(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        let number = try openDescriptor()
        var done = 0
        while done < buffer.count {
            let count = retryingInterrupts {
                Glibc.pread(number, buffer.baseAddress! + done, buffer.count - done, off_t(offset) + done)
            }
            if count == 0 { break }
            guard count > 0 else { throw .io(operation: "pread", path: path, errno: errno) }
            done += count
        }
        return done
    }

    package func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Bool {
        guard let number = try? openDescriptor() else { return false }
        return nexa_os_read_cached(number, buffer.baseAddress, buffer.count, Int64(offset))
    }

    /// If this or `readAhead` fails, reads are only slower.
    package func adviseRandomAccess() {
        _ = posix_fadvise(fileDescriptor, 0, 0, POSIX_FADV_RANDOM)
        isRandomAccess.store(true, ordering: .relaxed)
    }

    /// In pieces, because the kernel truncates a request to the device's limit, by default 128 KiB.
    package func readAhead(_ range: Range<UInt64>) {
        let pieceByteCount: Int = 128 << 10
        for start: UInt64 in stride(from: range.lowerBound, to: range.upperBound, by: pieceByteCount) {
            _ = posix_fadvise(
                fileDescriptor, off_t(start), min(pieceByteCount, Int(range.upperBound - start)), POSIX_FADV_WILLNEED)
        }
    }

    package func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) {
        let number = try openDescriptor()
        var done = 0
        while done < bytes.count {
            let count = retryingInterrupts {
                Glibc.pwrite(number, bytes.baseAddress! + done, bytes.count - done, off_t(offset) + done)
            }
            guard count > 0 else { throw .io(operation: "pwrite", path: path, errno: count == 0 ? ENOSPC : errno) }
            done += count
        }
    }

    package func writeBack(_ range: Range<UInt64>) throws(StorageError) {
        try check(writeBack: nexa_os_write_back(try openDescriptor(), Int64(range.lowerBound), Int64(range.count)))
    }

    /// Waits for the write-back in progress, then starts that of the dirty pages.
    package func writeBehind() throws(StorageError) { try check(writeBack: nexa_os_write_behind(try openDescriptor())) }

    /// Throws if a write-back has failed. For a file that is never synced: call it after a read,
    /// which returns old bytes for a page that was evicted without having been written.
    package func checkWriteBack() throws(StorageError) { try check(writeBack: nexa_os_write_back_error(try openDescriptor())) }

    private func check(writeBack status: Int32) throws(StorageError) {
        guard status == 0 else { throw .io(operation: "sync_file_range", path: path, errno: status) }
    }

    /// `fdatasync`: also writes the metadata that is needed to find the bytes again, such as a new length. Never repeated on
    /// failure.
    package func sync() throws(StorageError) {
        let number = try openDescriptor()
        guard fdatasync(number) == 0 else { throw .io(operation: "fdatasync", path: path, errno: errno) }
    }

    package func preallocate(_ byteCount: UInt64) throws(StorageError) {
        let number = try openDescriptor()
        let existing = try self.byteCount()
        guard existing < byteCount else { return }
        var status = EINTR
        while status == EINTR { status = posix_fallocate(number, off_t(existing), off_t(byteCount - existing)) }
        guard status == 0 else { throw .io(operation: "posix_fallocate", path: path, errno: status) }
    }

    package func writeZeros(_ range: Range<UInt64>) throws(StorageError) {
        let zeros = UnsafeMutableRawBufferPointer.allocate(byteCount: range.count, alignment: 4096)
        defer { zeros.deallocate() }
        zeros.initializeMemory(as: UInt8.self, repeating: 0)
        try write(UnsafeRawBufferPointer(zeros), at: range.lowerBound)
        try writeBack(range)
    }

    package func truncate(to byteCount: UInt64) throws(StorageError) {
        let number: Int32 = try openDescriptor()
        guard try self.byteCount() > byteCount else { return }
        guard retryingInterrupts({ ftruncate(number, off_t(byteCount)) }) == 0 else {
            throw .io(operation: "ftruncate", path: path, errno: errno)
        }
    }

    package func byteCount() throws(StorageError) -> UInt64 {
        var status = stat()
        guard fstat(try openDescriptor(), &status) == 0 else { throw .io(operation: "fstat", path: path, errno: errno) }
        return UInt64(status.st_size)
    }

    /// Linux frees the descriptor whatever the result, so the call is never repeated.
    package func close() throws(StorageError) {
        let number = descriptor.exchange(-1, ordering: .acquiringAndReleasing)
        guard number >= 0, Glibc.close(number) != 0, errno != EINTR else { return }
        throw .io(operation: "close", path: path, errno: errno)
    }
}
