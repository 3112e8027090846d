import CSupport
import NexaObjectStore
import NexaStorage
import NexaSystem
import NexaWAL

/// A segment in memory, decompressed and checked: checksums, consecutive LSNs and the hash chain.
struct ArchivedSegment: Sendable {
    /// A full segment followed by the largest record, with room for headers.
    private static let byteCountMax: Int = 2 * SegmentBuilder.segmentByteCount + SegmentBuilder.rawByteCountMax

    let header: SegmentHeader
    /// Whole records, for `ReplicatedRecordCursor`.
    private(set) var blocks: [[UInt8]] = []

    init(_ name: SegmentName, in repository: BackupRepository) throws(BackupError) {
        let location: String = repository.store.location(of: name.key)
        let bytes: [UInt8]
        do throws(StorageError) {
            bytes = try repository.store.readAll(name.key, byteCountMax: Self.byteCountMax)
        } catch {
            throw BackupError(reading: error, location)
        }
        header = try repository.header(name.key, bytes)
        if let reason = bytes.withUnsafeBytes({ expand($0) }) ?? mismatch() {
            throw .damaged("\(location) is damaged: \(reason)")
        }
    }

    /// Passes the records of `range` to `visit` until it returns false.
    func read(_ range: ClosedRange<LSN>, _ visit: LogReader.Visitor) throws(BackupError) -> Bool {
        var chain: UInt64 = header.previousChain
        for block in blocks {
            let wantsMore: Bool = try block.span.withUnsafeBytes { bytes throws(BackupError) in
                var cursor = ReplicatedRecordCursor(bytes)
                while let record = try? cursor.next() {
                    if range.contains(record.header.lsn), try !visit(record, chain, header.time) { return false }
                    chain = LogChain.advanced(chain, by: record.header.recordHash)
                }
                return true
            }
            guard wantsMore else { return false }
        }
        return true
    }

    private mutating func expand(_ bytes: UnsafeRawBufferPointer) -> String? {
        var (offset, total): (Int, Int) = (header.byteCount, 0)
        while offset < bytes.count {
            let left: Int = bytes.count - offset - SegmentBuilder.blockHeaderByteCount
            guard left >= 0 else { return "it is truncated" }
            let block: UnsafeRawPointer = bytes.baseAddress! + offset
            let lengths: UInt64 = ByteOrder.loadLE(block, at: 0)
            let (rawCount, storedCount): (Int, Int) = (Int(lengths & 0xFFFF_FFFF), Int(lengths >> 32))
            let stored: UnsafeRawPointer = block + SegmentBuilder.blockHeaderByteCount
            guard storedCount <= left else { return "it is truncated" }
            total += rawCount
            guard total <= Self.byteCountMax, nexa_xxh3(stored, storedCount, lengths) == ByteOrder.loadLE(block, at: 8) else {
                return "checksum mismatch in the block at offset \(offset)"
            }
            if storedCount == rawCount {
                blocks.append(Array(UnsafeRawBufferPointer(start: stored, count: storedCount)))
            } else {
                // A block that does not decompress stays empty, and its records are found missing.
                blocks.append(
                    [UInt8](unsafeUninitializedCapacity: rawCount) { buffer, count in
                        count = nexa_lz4_decompress(stored, storedCount, buffer.baseAddress, rawCount) ? rawCount : 0
                    })
            }
            offset += SegmentBuilder.blockHeaderByteCount + storedCount
        }
        return nil
    }

    private func mismatch() -> String? {
        var (next, chain): (LSN, UInt64) = (header.name.first, header.previousChain)
        for block in blocks {
            let isValid: Bool = block.withUnsafeBytes { bytes in
                var cursor = ReplicatedRecordCursor(bytes)
                while let record = try? cursor.next() {
                    guard record.header.lsn == next, record.header.epoch == header.name.epoch else { return false }
                    next += 1
                    chain = LogChain.advanced(chain, by: record.header.recordHash)
                }
                return cursor.offset == bytes.count
            }
            guard isValid else { return "the record with LSN \(next) is invalid" }
        }
        guard next == header.name.last + 1 else { return "it ends at LSN \(next - 1)" }
        return chain == header.chain ? nil : "hash chain mismatch"
    }
}
