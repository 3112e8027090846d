import CSupport
import NexaStorage
import NexaWire

/// A temporary file for the rows or groups that a stage cannot hold in memory: sorted runs, one behind the other.
///
///     run = record ...        record = [u32 byte count][bytes]
///
/// The file's name is removed as soon as the file is open, so its space is free again when it is closed, also after a crash. A
/// crash between the two leaves an empty file, which the next `SpillFile` removes.
final class SpillFile {
    /// The free space that is left on the disk for the log and the files of the database.
    private static let reserveByteCount: UInt64 = 256 << 20
    private static let bufferByteCount = 1 << 20

    private let context: WorkContext
    private var reservedByteCount: Int = 0
    private let fileSystem: any FileSystem
    private let directory: String
    private let file: any File
    private let buffer = OutputBytes(capacity: SpillFile.bufferByteCount + 4096)
    /// The offset in the file at which the buffer will be written.
    private var position: UInt64 = 0
    private var runStart: UInt64 = 0
    private(set) var runs: [Range<UInt64>] = []

    init(_ context: WorkContext) throws(DocumentError) {
        try context.reserveTemporary(0)
        let engine = context.accountant.engine
        self.context = context
        fileSystem = engine.fileSystem
        directory = engine.layout.directory
        let path = engine.layout.spillPath
        do throws(StorageError) {
            file = try Self.open(path, fileSystem)
        } catch { throw Self.failure(error) }
    }

    private static func open(_ path: String, _ fileSystem: any FileSystem) throws(StorageError) -> any File {
        var attempts = 0
        while true {
            do throws(StorageError) {
                let file = try fileSystem.open(path, .createNew)
                // Fails if another thread has removed the name already. If that thread has made a file of its own by now, this
                // removes the name of that one, which does no harm either.
                try? fileSystem.remove(path)
                return file
            } catch {
                attempts += 1
                guard attempts < 20 else { throw error }
                try? fileSystem.remove(path)
            }
        }
    }

    deinit {
        file.close()
        context.releaseTemporary(reservedByteCount)
    }

    // MARK: Writing

    func append(_ record: UnsafeRawBufferPointer) throws(DocumentError) {
        buffer.appendBE(UInt32(record.count))
        buffer.append(record)
        if buffer.byteCount >= Self.bufferByteCount { try flush() }
    }

    /// Ends a run, which consists of the records since the end of the last one.
    func endRun() throws(DocumentError) {
        try flush()
        runs.append(runStart..<position)
        runStart = position
    }

    private func flush() throws(DocumentError) {
        let free = fileSystem.freeByteCount(directory)
        guard free == 0 || free > Self.reserveByteCount + UInt64(buffer.byteCount) else {
            throw DocumentError(
                .resultTooLarge,
                "The pipeline needs more memory than it may have, and there is too little room on the disk for the rest")
        }
        try context.reserveTemporary(buffer.byteCount)
        reservedByteCount += buffer.byteCount
        do throws(StorageError) { try file.write(buffer.bytes, at: position) } catch { throw Self.failure(error) }
        let end = position + UInt64(buffer.byteCount)
        // Hands each piece to the disk at once, so that the sync of a commit never has to wait for many bytes of this file.
        file.writeBack(position..<end)
        position = end
        buffer.removeAll()
    }

    private static func failure(_ error: StorageError) -> DocumentError {
        DocumentError(.storageFailed, "A temporary file: \(error)")
    }

    // MARK: Reading

    /// Readers for all runs, which share `byteCount` of memory.
    func makeReaders(byteCount: Int) -> [SpillReader] {
        runs.map { SpillReader(file, $0, byteCount: max(4096, min(256 << 10, byteCount / runs.count))) }
    }
}

/// Reads the records of one run.
final class SpillReader {
    private let file: any File
    private var position: UInt64
    private let end: UInt64
    private var buffer: UnsafeMutableRawBufferPointer
    /// The bytes in the buffer that were read from the file and are still to be returned as records.
    private var unread = 0..<0
    /// The current record, valid until `next`; nil before the first `next` and behind the last record.
    private(set) var record: UnsafeRawBufferPointer?

    fileprivate init(_ file: any File, _ range: Range<UInt64>, byteCount: Int) {
        self.file = file
        position = range.lowerBound
        end = range.upperBound
        buffer = .allocate(byteCount: byteCount, alignment: 16)
    }

    deinit { buffer.deallocate() }

    /// Moves on to the next record, the first time to the first one.
    func next() throws(DocumentError) {
        guard !unread.isEmpty || position < end else {
            record = nil
            return
        }
        try need(4)
        let count = Int(
            UInt32(bigEndian: UnsafeRawBufferPointer(buffer).loadUnaligned(fromByteOffset: unread.lowerBound, as: UInt32.self)))
        try need(4 + count)
        let start = unread.lowerBound + 4
        record = UnsafeRawBufferPointer(rebasing: buffer[start..<start + count])
        unread = start + count..<unread.upperBound
    }

    /// Reads until at least `count` bytes are in the buffer.
    private func need(_ count: Int) throws(DocumentError) {
        if unread.count >= count { return }
        let left = unread.count
        let larger = count > buffer.count ? UnsafeMutableRawBufferPointer.allocate(byteCount: count, alignment: 16) : buffer
        if left > 0 { memmove(larger.baseAddress!, buffer.baseAddress! + unread.lowerBound, left) }
        if larger.baseAddress != buffer.baseAddress {
            buffer.deallocate()
            buffer = larger
        }
        let wanted = Int(min(UInt64(buffer.count - left), end - position))
        let target = UnsafeMutableRawBufferPointer(rebasing: buffer[left..<left + wanted])
        var readCount = 0
        do throws(StorageError) { readCount = try file.read(into: target, at: position) } catch {
            throw DocumentError(.storageFailed, "A temporary file: \(error)")
        }
        position += UInt64(readCount)
        unread = 0..<left + readCount
        guard unread.count >= count else { throw DocumentError(.storageFailed, "A temporary file ends too early") }
    }
}
