import CSupport
import Glibc
import NexaDocumentModel
import NexaWire

/// Reads the records of one run, from a `SpillFile` or from memory.
///
/// The buffer holds the run's largest record, so a reader that has started needs no more memory. It
/// exists from the first `next` to the end of the run.
final class SpillReader {
    static let byteCountMin: Int = 32 << 10
    private static let byteCountMax: Int = 256 << 10
    private static let readAheadByteCountMin = 64 << 10

    /// Nil for a run in memory, and after the last record.
    private var file: SpillFile?
    private var position: UInt64 = 0
    private var end: UInt64 = 0
    private var readAheadEnd: UInt64 = 0
    private var memory: MemoryReservation
    private var buffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    /// The size that the buffer will have.
    private(set) var byteCount: Int = 0
    /// The bytes in the buffer that are still to be returned as records.
    private var unread: Range<Int> = 0..<0
    /// The current record, valid until `next`; nil before the first `next` and after the last
    /// record.
    private(set) var record: UnsafeRawBufferPointer?

    var context: WorkContext { memory.context }

    init(_ file: SpillFile, _ run: SpillFile.Run, byteCountMin: Int = SpillReader.byteCountMin) {
        self.file = file
        (position, end) = (run.range.lowerBound, run.range.upperBound)
        memory = MemoryReservation(file.context, for: "A temporary file's buffer")
        byteCount = min(run.range.count, max(4 + run.recordByteCountMax, byteCountMin))
    }

    /// Takes ownership of `run`, whose memory the caller has reserved.
    init(owning run: UnsafeMutableRawBufferPointer, _ context: WorkContext) {
        memory = MemoryReservation(context, for: "A run")
        buffer = run
        unread = 0..<run.count
    }

    deinit { buffer.deallocate() }

    // MARK: Before the first record

    /// Reserves the buffer. False: it is not required, and memory is short.
    func reserve(isRequired: Bool) throws(DocumentError) -> Bool {
        guard isRequired else { return memory.tryGrow(to: byteCount) }
        try memory.grow(to: byteCount)
        return true
    }

    func unreserve() { memory.shrink() }

    /// Enlarges the buffer if memory is plentiful: fewer and larger reads.
    func enlarge(to wanted: Int) {
        let wanted = min(wanted, Self.byteCountMax, Int(end - position))
        if wanted > byteCount, memory.tryGrow(to: wanted) { byteCount = wanted }
    }

    // MARK: Reading

    /// Moves to the next record, the first time to the first one.
    func next() throws(DocumentError) {
        guard !unread.isEmpty || position < end else { return close() }
        if unread.count < 4 { try fill(atLeast: 4) }
        let count = Int(UInt32(bigEndian: buffer.loadUnaligned(fromByteOffset: unread.lowerBound, as: UInt32.self)))
        if unread.count < 4 + count { try fill(atLeast: 4 + count) }
        let start = unread.lowerBound + 4
        record = UnsafeRawBufferPointer(rebasing: buffer[start..<start + count])
        unread = start + count..<unread.upperBound
        // A merge alternates between more runs than the hardware prefetcher tracks.
        nexa_codes_prefetch(buffer.baseAddress! + unread.lowerBound, min(count + 64, 512))
    }

    private func fill(atLeast count: Int) throws(DocumentError) {
        if buffer.isEmpty {
            try memory.grow(to: byteCount)
            buffer = .allocate(byteCount: byteCount, alignment: 16)
        }
        let left = unread.count
        let filled = left + Int(min(UInt64(buffer.count - left), end - position))
        guard let file, filled >= count else { throw DocumentError(.storageFailed, "A temporary file is corrupt") }
        if left > 0 { memmove(buffer.baseAddress!, buffer.baseAddress! + unread.lowerBound, left) }
        // Keeps the next buffer on its way from the disk while this one is merged.
        if readAheadEnd < min(position + UInt64(2 * buffer.count), end) {
            let start = max(position, readAheadEnd)
            readAheadEnd = min(start + UInt64(max(2 * buffer.count, Self.readAheadByteCountMin)), end)
            file.readAhead(start..<readAheadEnd)
        }
        try file.read(into: UnsafeMutableRawBufferPointer(rebasing: buffer[left..<filled]), at: position)
        position += UInt64(filled - left)
        unread = 0..<filled
    }

    private func close() {
        record = nil
        file = nil
        buffer.deallocate()
        buffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)
        memory.shrink()
    }
}
