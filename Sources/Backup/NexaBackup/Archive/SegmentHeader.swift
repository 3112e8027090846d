import CSupport
import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem

/// The start of an archived segment, and all of a head: little-endian 64-bit words. See
/// docs/reference/formats/archive.md.
package struct SegmentHeader: Equatable, Sendable {
    /// "NXARCH\r\n".
    private static let magic: UInt64 = 0x0A0D_4843_5241_584E
    package static let version: UInt64 = 1
    private static let fixedWordCount: Int = 14
    static let byteCountMax: Int = byteCount(epochCount: EpochHistory.entryCountMax)

    /// In a head, the range may be empty.
    package var name: SegmentName
    package var origin: Origin
    /// The WAL's hash chain before the first record and after the last.
    package var previousChain: UInt64 = 0
    package var chain: UInt64 = 0
    /// Microseconds since 1970. In a segment, no record is later. In a head, every write that was
    /// acknowledged earlier is archived.
    package var time: Int64 = 0
    /// The archiver knew that the preceding record is not in the archive.
    package var followsGap: Bool = false
    /// The epochs up to the segment's own.
    package var history: EpochHistory

    package init(name: SegmentName, origin: Origin, history: EpochHistory) {
        self.name = name
        self.origin = origin
        self.history = history
    }

    private static func byteCount(epochCount: Int) -> Int { 8 * (fixedWordCount + 2 * epochCount + 1) }
    var byteCount: Int { Self.byteCount(epochCount: history.entries.count) }

    package func encoded() -> [UInt8] {
        var words: [UInt64] = [
            Self.magic, Self.version, UInt64(history.entries.count), followsGap ? 1 : 0, name.epoch, name.first, name.last,
            previousChain, chain, UInt64(bitPattern: time), origin.store.high, origin.store.low, origin.cluster.high,
            origin.cluster.low,
        ]
        for start in history.entries { words += [start.epoch, start.firstLSN] }
        words = words.map(\.littleEndian)
        words.append(words.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }.littleEndian)
        return words.withUnsafeBytes { Array($0) }
    }

    /// More bytes may follow the header.
    package init(decoding bytes: UnsafeRawBufferPointer) throws(BackupManifest.Problem) {
        func word(_ index: Int) -> UInt64 { ByteOrder.loadLE(bytes.baseAddress!, at: 8 * index) }
        guard bytes.count >= Self.byteCount(epochCount: 0) else { throw .init(reason: "it is truncated") }
        guard word(0) == Self.magic else { throw .init(reason: "it is not an archived WAL segment") }
        guard word(1) == Self.version else { throw .init(reason: "it has version \(word(1)), which this program does not know") }
        let count = Int(min(word(2), UInt64(EpochHistory.entryCountMax)))
        let end: Int = Self.fixedWordCount + 2 * count
        guard bytes.count >= Self.byteCount(epochCount: count), word(end) == nexa_xxh3(bytes.baseAddress, 8 * end, 0) else {
            throw .init(reason: "header checksum mismatch")
        }
        let starts: [EpochStart] = stride(from: Self.fixedWordCount, to: end, by: 2).map {
            EpochStart(epoch: word($0), firstLSN: word($0 + 1))
        }
        guard let history = EpochHistory(starts), history.entries.count == count, word(6) < 1 << 63, word(9) < 1 << 62,
            (1...word(6) + 1).contains(word(5)), history.contains(epoch: word(4), lsn: word(6))
        else { throw .init(reason: "its header is invalid") }
        self.init(
            name: SegmentName(epoch: word(4), first: word(5), last: word(6)),
            origin: Origin(store: StoreUUID(high: word(10), low: word(11)), cluster: ClusterID(high: word(12), low: word(13))),
            history: history)
        (followsGap, previousChain, chain, time) = (word(3) & 1 != 0, word(7), word(8), Int64(word(9)))
    }
}

extension BackupRepository {
    /// Reads a head, or the start of a segment.
    package func header(_ key: String) throws(BackupError) -> SegmentHeader {
        let bytes: [UInt8]
        do throws(StorageError) {
            let file: any ReadableFile = try store.open(key)
            defer { file.closeOrLog() }
            bytes = try file.readBytes(SegmentHeader.byteCountMax, at: 0)
        } catch {
            throw BackupError(reading: error, store.location(of: key))
        }
        return try header(key, bytes)
    }

    func header(_ key: String, _ bytes: [UInt8]) throws(BackupError) -> SegmentHeader {
        do throws(BackupManifest.Problem) {
            let header: SegmentHeader = try bytes.span.withUnsafeBytes { bytes throws(BackupManifest.Problem) in
                try SegmentHeader(decoding: bytes)
            }
            guard key == header.name.key || key == SegmentName.headKey(header.name.epoch) else {
                throw .init(reason: "it has the content of \(header.name.key)")
            }
            return header
        } catch {
            throw .damaged("\(store.location(of: key)) is damaged: \(error.reason)")
        }
    }
}
