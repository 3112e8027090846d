import NexaDocumentModel
import NexaStorage

extension Engine: WorkHost {
    package var spillPath: String { layout.spillPath }
    package var memoryByteCount: Int { options.memoryByteCount }

    package func admitsTemporary(byteCount: Int) -> Bool { !mustYield(.temporaryFiles, byteCount: UInt64(byteCount)) }

    /// A record exists at once in the batch, the log buffer and a memtable, beside the memtable of
    /// the record before it. So it has an eighth of `memory` at most, but room for a full frame.
    var recordByteCountMax: Int { min(options.batchByteCountMax, max(memoryByteCount / 8, 32 << 20)) }
}
