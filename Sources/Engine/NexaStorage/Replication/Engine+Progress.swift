// What replication needs to tell a stalled disk from an idle one. Neither waits for the disk.

import NexaSystem
import NexaWAL
import Synchronization

extension Engine {
    /// Advances when the WAL writer begins and ends its I/O, so it is odd while that is in flight,
    /// and by two with each sync in between.
    package var logOperationCount: UInt64 {
        log.operationCount.load(ordering: .relaxed) + 2 * segments.syncCount.load(ordering: .relaxed)
    }

    /// Whether a commit waits for room in the log buffers or the memtables.
    package var hasWaitingWriters: Bool { pipeline.gate.withLock { pipeline.state.pointee.waiterCount > 0 } }
}
