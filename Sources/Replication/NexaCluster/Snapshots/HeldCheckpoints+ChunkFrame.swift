import CSupport
import NexaReplication
import NexaWire

extension HeldCheckpoints.Chunk {
    /// SNAPSHOT_CHUNK.
    package func writeFrame(for get: SnapshotGet, requestID: UInt32? = nil, into output: OutputBytes) {
        let mark = output.beginFrame(.snapshotChunk, requestID: requestID)
        bytes.withUnsafeBytes { bytes in
            ChunkHeader(
                id: get.id, file: get.file, offset: get.offset, isEnd: isEnd,
                checksum: nexa_xxh3(bytes.baseAddress, bytes.count, 0)
            ).encode(into: output)
            output.writeBin(bytes)
        }
        output.endFrame(mark)
    }
}
