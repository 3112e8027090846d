import CSupport
import NexaStorage
import NexaSystem
import NexaWAL

/// Builds archived segments from the WAL. After the header come blocks of whole records in their
/// replication layout (`ReplicatedRecord`):
///
///     raw length (4) | stored length (4) | XXH3-64 of the stored bytes (8) | stored bytes
///
/// The bytes are LZ4 if they are fewer than the raw ones. The hash is seeded with the first word.
struct SegmentBuilder: ~Copyable {
    static let blockHeaderByteCount: Int = 16
    /// Raw bytes of a block, unless one record has more.
    static let blockByteCount: Int = 1 << 20
    /// A segment ends with the block that reaches this many raw bytes.
    static let segmentByteCount: Int = 16 << 20
    static let rawByteCountMax: Int = RecordHeader.storedByteCountMax + ReplicatedRecord.headerByteCount

    private var raw: UnsafeMutableRawBufferPointer = .allocate(byteCount: blockByteCount, alignment: 16)
    /// Pages are touched only as they are filled.
    private var output: UnsafeMutableRawBufferPointer = .allocate(byteCount: segmentByteCount + 3 * blockByteCount, alignment: 16)
    private var count: Int = 0

    deinit {
        raw.deallocate()
        output.deallocate()
    }

    /// The last segment that was built.
    var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: output[..<count]) }

    /// Reads records up to `limit`, which is in the header's epoch, and completes the header. False
    /// if the WAL no longer has the first record.
    mutating func build(_ header: inout SegmentHeader, from tail: LogTail, upTo limit: LSN) throws(StorageError) -> Bool {
        count = header.byteCount
        var rawByteCount: Int = 0
        var room: Int = Self.blockByteCount
        filling: while rawByteCount < Self.segmentByteCount {
            switch try tail.fill(UnsafeMutableRawBufferPointer(rebasing: raw[..<room]), upTo: limit) {
            case .caughtUp, .gone: break filling
            case .needsRoom(let byteCount):
                room = byteCount
                Self.reserve(&raw, byteCount, keeping: 0)
            case .records(let block):
                if rawByteCount == 0 { header.previousChain = block.previousChain }
                (header.name.last, header.chain) = (block.lastLSN, block.chain)
                appendBlock(rawByteCount: block.byteCount)
                rawByteCount += block.byteCount
                room = Self.blockByteCount
            }
        }
        output.copyBytes(from: header.encoded())
        return rawByteCount > 0
    }

    private mutating func appendBlock(rawByteCount: Int) {
        let bound: Int = nexa_lz4_bound(rawByteCount)
        Self.reserve(&output, count + Self.blockHeaderByteCount + bound, keeping: count)
        let block: UnsafeMutableRawPointer = output.baseAddress! + count
        let stored: UnsafeMutableRawPointer = block + Self.blockHeaderByteCount
        var storedByteCount: Int = nexa_lz4_compress(raw.baseAddress, rawByteCount, stored, bound)
        if storedByteCount == 0 || storedByteCount >= rawByteCount {
            stored.copyMemory(from: raw.baseAddress!, byteCount: rawByteCount)
            storedByteCount = rawByteCount
        }
        let lengths = UInt64(rawByteCount) | UInt64(storedByteCount) << 32
        ByteOrder.storeLE(lengths, to: block, at: 0)
        ByteOrder.storeLE(nexa_xxh3(stored, storedByteCount, lengths), to: block, at: 8)
        count += Self.blockHeaderByteCount + storedByteCount
    }

    private static func reserve(_ buffer: inout UnsafeMutableRawBufferPointer, _ byteCount: Int, keeping kept: Int) {
        guard buffer.count < byteCount else { return }
        let larger: UnsafeMutableRawBufferPointer = .allocate(byteCount: byteCount, alignment: 16)
        larger.copyMemory(from: UnsafeRawBufferPointer(rebasing: buffer[..<kept]))
        buffer.deallocate()
        buffer = larger
    }
}
