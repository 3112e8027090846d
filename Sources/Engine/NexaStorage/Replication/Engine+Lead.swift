// Functions for the replication of a leader, apart from those for the epoch.

import NexaSystem
import Synchronization

extension Engine {
    /// Takes commits again after `follow`, in the epoch that the log is in: for a leader that only held its writes for a moment.
    /// The caller guarantees that nothing was appended meanwhile.
    package func resumeLeading() {
        appending.withLock {
            pipeline.gate.withLock { pipeline.state.pointee.isFollowing = false }
        }
    }

    /// Every batch up to here is on disk, or will be when the sync that is under way has ended. `tail` reads so far.
    package var syncingLSN: LSN { max(pipeline.positions.durable, pipeline.positions.syncing) }

    /// Calls `body` when a sync begins, on the thread that will do it. It must not block.
    package func addSyncObserver(_ body: @escaping @Sendable (LSN) -> Void) -> ObserverToken {
        log.syncObservers.add { lsn, _ in body(lsn) }
    }

    package func removeSyncObserver(_ token: ObserverToken) { log.syncObservers.remove(token) }

    /// Bytes handed to the log since the engine was opened. One atomic load.
    package var loggedByteCount: UInt64 { log.byteCount.load(ordering: .relaxed) }
}
