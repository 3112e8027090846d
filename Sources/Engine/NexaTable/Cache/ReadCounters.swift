import Synchronization

/// Counts batched reads and read-ahead since the store was opened.
package final class ReadCounters: Sendable {
    package let batchCount: Atomic<UInt64> = Atomic(0)
    package let batchedBlockCount: Atomic<UInt64> = Atomic(0)
    /// Blocks of batches that were left to their look-ups because of an error or a short read.
    package let failedBlockCount: Atomic<UInt64> = Atomic(0)
    package let readAheadByteCount: Atomic<UInt64> = Atomic(0)
}
