// The payload of a log record as it is stored, made outside every lock.

import CSupport
import NexaSystem
import NexaWAL

/// What a record of a batch will contain. Valid as long as the batch is not changed.
struct RecordPayload {
    /// Smaller payloads are not compressed.
    static let compressionByteCountMin = 512

    let stored: UnsafeRawBufferPointer
    let codec: RecordCodec
    let hash: UInt64

    /// Takes what `Engine.prepare` has left in the batch, or else compresses where that saves an
    /// eighth or more (see `CompressionTrials`), into memory of the batch.
    init(_ batch: WriteBatch, compresses: Bool) {
        let bytes = batch.bytes
        if let prepared = batch.prepared, prepared.rawByteCount == bytes.count {
            (stored, codec, hash) = (prepared.compressed ?? bytes, prepared.compressed == nil ? .raw : .lz4, prepared.hash)
            return
        }
        if compresses, bytes.count >= Self.compressionByteCountMin,
            batch.compressionTrials.shouldTry(byteCount: bytes.count)
        {
            let scratch = batch.compressionScratch(byteCount: bytes.count - bytes.count / 8)
            let count = nexa_lz4_compress(bytes.baseAddress, bytes.count, scratch.baseAddress, scratch.count)
            batch.compressionTrials.note(byteCount: bytes.count, succeeded: count > 0)
            if count > 0 {
                stored = UnsafeRawBufferPointer(rebasing: scratch[..<count])
                codec = .lz4
                hash = RecordHeader.payloadHash(stored)
                return
            }
        }
        stored = bytes
        codec = .raw
        hash = RecordHeader.payloadHash(bytes)
    }
}

extension Engine {
    /// Compresses and hashes a batch ahead of its commit, so that the caller need not hold latches
    /// meanwhile. If the batch changes afterwards, the commit does it again.
    package func prepare(_ batch: WriteBatch) {
        let record = RecordPayload(batch, compresses: options.compressesLog)
        batch.prepared = (batch.byteCount, record.codec == .lz4 ? record.stored : nil, record.hash)
    }
}
