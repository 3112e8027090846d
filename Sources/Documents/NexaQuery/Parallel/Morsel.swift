import NexaDocumentModel
import NexaWire

/// A range of keys that one thread scans, and the records that a helper has made of its matches.
///
///     record = [u32 byte count][u32 documents scanned][u32 documents matched][bytes]
///
/// The counts are those since the previous record, so a scan that ends early reports what it would
/// on one thread. Belongs to the helper while it is claimed, and otherwise to the request's thread.
package final class Morsel {
    enum State {
        case open
        case claimed(MorselWorker)
        case finished
    }

    /// The most bytes of records. A helper stops after the document that fills half of them.
    static let byteCountMax: Int = 256 << 10
    private static let headerByteCount: Int = 12

    /// Keys of the engine, in the order of the scan: see `CollectionScan.remainingRange`.
    let start: [UInt8]
    let end: [UInt8]
    /// What `Engine.splitKey` was asked for.
    let blockCount: Int
    /// Of a sort with a limit: documents that sort after it are not needed.
    package var cutoff: SortBound?
    /// Guarded by the lock of the `MorselQueue`.
    var state: State = .open
    /// Where the helper has stopped. The request's thread scans the rest.
    var rest: [UInt8]
    /// Documents that no record counts yet.
    var scannedCount: Int = 0
    var matchedCount: Int = 0
    /// Documents that the records count.
    private var recordedCount: Int = 0
    private let records = OutputBytes(capacity: 256)
    private var recordStart: Int = 0
    private var readOffset: Int = 0

    init(from start: [UInt8], to end: [UInt8], blockCount: Int) {
        self.start = start
        self.end = end
        self.blockCount = blockCount
        rest = start
    }

    var isOpen: Bool { if case .open = state { true } else { false } }
    var byteCount: Int { records.byteCount }
    var isFull: Bool { records.byteCount >= Self.byteCountMax / 2 }

    /// How many documents like these leave a quarter of the room free; nil if no helper scanned any.
    var fittingDocumentCount: Int? {
        let count: Int = recordedCount + scannedCount
        guard count > 0 else { return nil }
        let fitting: Int = count * (Self.byteCountMax * 3 / 8) / max(byteCount, 1)
        // A helper that stopped early for another reason ran out of time.
        return max(1, rest == end ? fitting : min(fitting, count * 3 / 4))
    }

    // MARK: Writing

    @inline(__always)
    package func beginRecord() throws(DocumentError) {
        try checkRoom(Self.headerByteCount)
        if records.isEmpty { records.reserve(Self.byteCountMax) }
        recordStart = records.byteCount
        records.appendBE(UInt32(0))
        records.appendBE(UInt32(scannedCount))
        records.appendBE(UInt32(matchedCount))
        recordedCount += scannedCount
        (scannedCount, matchedCount) = (0, 0)
    }

    @inline(__always)
    package func append(_ bytes: UnsafeRawBufferPointer) throws(DocumentError) {
        try checkRoom(bytes.count)
        records.append(bytes)
    }

    /// Appends bytes that `takeField` reads.
    @inline(__always)
    package func appendField(_ bytes: UnsafeRawBufferPointer) throws(DocumentError) {
        try checkRoom(4 + bytes.count)
        records.appendBE(UInt32(bytes.count))
        records.append(bytes)
    }

    @inline(__always)
    package func endRecord() { records.storeBE(UInt32(records.byteCount - recordStart - Self.headerByteCount), at: recordStart) }

    @inline(__always)
    private func checkRoom(_ count: Int) throws(DocumentError) {
        if records.byteCount + count > Self.byteCountMax { throw .mustOffload }
    }

    /// Leaves the whole range to the request's thread.
    func discard() {
        records.removeAll(keepingCapacity: false)
        (rest, recordedCount, scannedCount, matchedCount) = (start, 0, 0, 0)
    }

    // MARK: Reading

    /// The next record, valid as long as the morsel.
    @inline(__always)
    func nextRecord() -> (bytes: UnsafeRawBufferPointer, scannedCount: Int, matchedCount: Int)? {
        guard readOffset < records.byteCount else { return nil }
        let start: UnsafeRawPointer = records.bytes.baseAddress! + readOffset
        func number(_ offset: Int) -> Int { Int(UInt32(bigEndian: start.loadUnaligned(fromByteOffset: offset, as: UInt32.self))) }
        readOffset += Self.headerByteCount + number(0)
        return (UnsafeRawBufferPointer(start: start + Self.headerByteCount, count: number(0)), number(4), number(8))
    }
}

extension UnsafeRawBufferPointer {
    /// Removes from a record the bytes that `Morsel.appendField` has written.
    @inline(__always)
    package mutating func takeField() -> UnsafeRawBufferPointer {
        let length = Int(UInt32(bigEndian: loadUnaligned(as: UInt32.self)))
        let field = UnsafeRawBufferPointer(start: baseAddress! + 4, count: length)
        self = UnsafeRawBufferPointer(start: baseAddress! + 4 + length, count: count - 4 - length)
        return field
    }
}
