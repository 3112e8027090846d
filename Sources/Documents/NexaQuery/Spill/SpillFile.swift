import Glibc
import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// A temporary file for what a request cannot hold in memory: runs of records, one after the other.
///
///     run = record ...        record = [u32 byte count, big-endian][bytes]
///
/// The file is unlinked as soon as it is open, so its space is freed when it is closed, also by a
/// crash. It is closed, and stops counting against `max-temp-space`, when neither its owner nor a
/// reader with unread records refers to it. Its pages are evicted from the page cache, which a
/// control group charges to the node. Waits for the disk are reported to `DiskWait`, so that
/// requests that spill do not keep others from running.
package final class SpillFile {
    struct Run {
        let range: Range<UInt64>
        /// The size of its largest record.
        let recordByteCountMax: Int
    }

    private static let bufferByteCount: Int = 32 << 10
    /// The most dirty bytes in the page cache, and the most under write-back, so that the sync of a
    /// commit waits for little of this file.
    private static let dirtyByteCountMax: Int = 512 << 10
    /// All files are created under one name. A crash before the unlink thus leaves one empty file,
    /// which the next one replaces.
    private static let creation = NexaLock()

    package let context: WorkContext
    private let file: any File
    private let posixFile: PosixFile?
    private let isCached: Bool
    private var memory: MemoryReservation
    private var buffer: UnsafeMutableRawPointer?
    private var bufferedByteCount = 0
    private var reservedByteCount: Int = 0
    /// The offset in the file at which the buffer will be written.
    private var position: UInt64 = 0
    private var dirtyStart: UInt64 = 0
    /// The write-back of the pages below this offset has succeeded.
    private var writtenBackEnd: UInt64 = 0
    private var recordByteCountMax: Int = 0
    private(set) var runs: [Run] = []

    /// `isCached`: pages stay in the page cache once they are written back, for a file that is read
    /// repeatedly and at random.
    package init(_ context: WorkContext, isCached: Bool = false) throws(DocumentError) {
        try context.beginSpill()
        let host = context.accountant.host
        let (fileSystem, path) = (host.fileSystem, host.spillPath)
        let opened: Result<any File, StorageError> = Self.creation.withLock {
            Result { () throws(StorageError) -> any File in
                if try fileSystem.exists(path) { try fileSystem.remove(path) }
                let file = try fileSystem.open(path, .createNew)
                try fileSystem.remove(path)
                return file
            }
        }
        do throws(StorageError) { file = try opened.get() } catch { throw Self.failure(error) }
        posixFile = file as? PosixFile
        self.context = context
        self.isCached = isCached
        memory = MemoryReservation(context, for: "A temporary file's buffer")
        // Read-ahead would fill the page cache for every run of a merge.
        file.adviseRandomAccess()
    }

    deinit {
        buffer?.deallocate()
        // Frees the blocks of the unlinked file.
        DiskWait.during(file.closeOrLog)
        context.releaseTemporary(reservedByteCount)
    }

    private func evict() {
        // A hint: if it fails, the pages stay cached.
        if !isCached, let posixFile { _ = posix_fadvise(posixFile.fileDescriptor, 0, 0, POSIX_FADV_DONTNEED) }
    }

    private static func failure(_ error: StorageError) -> DocumentError {
        DocumentError(.storageFailed, "A temporary file: \(error)")
    }

    // MARK: Writing

    /// `key` becomes the record's first 8 bytes. If it throws `mustWait`, nothing was appended.
    func append(_ record: UnsafeRawBufferPointer, key: UInt64? = nil) throws(DocumentError) {
        try memory.grow(to: Self.bufferByteCount)
        let buffer = buffer ?? .allocate(byteCount: Self.bufferByteCount, alignment: 16)
        self.buffer = buffer
        let count = record.count + (key == nil ? 0 : 8)
        recordByteCountMax = max(recordByteCountMax, count)
        if bufferedByteCount + 4 + count > Self.bufferByteCount { try flush() }
        buffer.storeBytes(of: UInt32(count).bigEndian, toByteOffset: bufferedByteCount, as: UInt32.self)
        if let key { buffer.storeBytes(of: key, toByteOffset: bufferedByteCount + 4, as: UInt64.self) }
        bufferedByteCount += 4 + count - record.count
        if 4 + count <= Self.bufferByteCount {
            UnsafeMutableRawBufferPointer(start: buffer + bufferedByteCount, count: record.count).copyMemory(from: record)
            bufferedByteCount += record.count
            return
        }
        try flush()
        for start in stride(from: 0, to: record.count, by: Self.dirtyByteCountMax) {
            if start > 0 { try context.check() }
            try write(UnsafeRawBufferPointer(rebasing: record[start...].prefix(Self.dirtyByteCountMax)))
        }
    }

    /// Ends a run, which consists of the records since the end of the last one, and frees the
    /// buffer.
    func endRun() throws(DocumentError) {
        try flush()
        runs.append(Run(range: (runs.last?.range.upperBound ?? 0)..<position, recordByteCountMax: recordByteCountMax))
        recordByteCountMax = 0
        buffer.take()?.deallocate()
        memory.shrink()
    }

    private func flush() throws(DocumentError) {
        guard bufferedByteCount > 0 else { return }
        try write(UnsafeRawBufferPointer(start: buffer, count: bufferedByteCount))
        bufferedByteCount = 0
    }

    /// Appends bytes without framing or buffering. Other files use it only instead of `append`.
    package func write(_ bytes: UnsafeRawBufferPointer) throws(DocumentError) {
        if context.isCancelled { throw context.cancellationError }
        if position == dirtyStart { try checkFreeSpace() }
        try context.reserveTemporary(bytes.count)
        reservedByteCount += bytes.count
        do throws(StorageError) { try file.write(bytes, at: position) } catch { throw Self.failure(error) }
        position += UInt64(bytes.count)
        guard position - dirtyStart >= UInt64(Self.dirtyByteCountMax) else { return }
        do throws(StorageError) {
            if let posixFile { try DiskWait.during { () throws(StorageError) in try posixFile.writeBehind() } }
        } catch {
            throw Self.failure(error)
        }
        evict()
        // The page at `dirtyStart` has been written again. No page is larger than 64 KiB.
        writtenBackEnd = dirtyStart & ~0xFFFF
        dirtyStart = position
    }

    private func checkFreeSpace() throws(DocumentError) {
        let (accountant, byteCount): (MemoryAccountant, Int) = (context.accountant, Self.dirtyByteCountMax)
        let hasRoom: Bool = accountant.host.admitsTemporary(byteCount: byteCount)
        if accountant.temporarySpace.admitsOnDisk(byteCount, for: context, hasRoom: hasRoom) { return }
        throw DocumentError(
            .resultTooLarge, "The request spills to disk, and the data directory's disk is low on space (disk-reserve)")
    }

    // MARK: Reading

    /// Readers for all runs. Each reserves its buffer when it is first read.
    func makeReaders(byteCountMin: Int = SpillReader.byteCountMin) -> [SpillReader] {
        runs.map { SpillReader(self, $0, byteCountMin: byteCountMin) }
    }

    func readAhead(_ range: Range<UInt64>) { if isCached { file.readAhead(range) } }

    /// Fills `target`.
    package func read(into target: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DocumentError) {
        if context.isCancelled { throw context.cancellationError }
        let count: Int
        do throws(StorageError) {
            count = try file.read(into: target, at: offset)
            // Records have no checksums, and a page that the disk has refused reads as zeros.
            if offset + UInt64(count) > writtenBackEnd { try posixFile?.checkWriteBack() }
        } catch {
            throw Self.failure(error)
        }
        guard count == target.count else { throw DocumentError(.storageFailed, "A temporary file is truncated") }
        evict()
    }
}
