import NexaStorage
import NexaSystem
import NexaTable
import Synchronization

extension PrometheusText {
    /// Batched reads and read-ahead.
    mutating func addReads(of engine: Engine) {
        let reads: ReadCounters = engine.readCounters
        family("nexadb_engine_read_method", "gauge", "1 for the method by which batches of blocks are read.")
        for method: ReadMethod in [.ioUring, .threads] {
            sample("nexadb_engine_read_method", "method=\"\(method.rawValue)\"", engine.readMethod == method ? 1 : 0)
        }
        counter(
            "nexadb_engine_read_batches_total", "Batches of blocks read in parallel.", reads.batchCount.load(ordering: .relaxed))
        counter(
            "nexadb_engine_read_batch_blocks_total", "Blocks read in batches.", reads.batchedBlockCount.load(ordering: .relaxed))
        counter(
            "nexadb_engine_read_batch_failures_total", "Blocks that a batch could not read or decode.",
            reads.failedBlockCount.load(ordering: .relaxed))
        counter(
            "nexadb_engine_read_ahead_bytes_total", "Bytes read ahead for scans and compactions.",
            reads.readAheadByteCount.load(ordering: .relaxed))
    }
}
