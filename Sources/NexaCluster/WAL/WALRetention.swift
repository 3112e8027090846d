// Tells the engine which part of the WAL followers still need. Confined to the replication loop.

import NexaReplication
import NexaStorage
import NexaSystem

/// The names under which the engine retains old WAL segments.
package enum RetentionNames {
    static let slots = "followers"
    /// Held from startup until the followers have had time to reconnect.
    package static let start = "start"
    /// The first record that is not known to be archived.
    package static let archive = "archive"
}

final class WALRetention {
    /// After startup the whole WAL is retained until every member has reconnected, at most this long.
    private static let startupHoldMax: Microseconds = 600_000_000

    private let replica: Replica
    private let engine: Engine
    private let connections: ConnectionTable
    private let startedAt = Replica.now()
    private var hasStartupHold = true

    init(_ replica: Replica, engine: Engine, connections: ConnectionTable) {
        self.replica = replica
        self.engine = engine
        self.connections = connections
    }

    /// `.max` means that the slots need nothing.
    func retainForSlots(from lsn: LSN) {
        if lsn == .max {
            engine.dropRetention(RetentionNames.slots)
        } else {
            engine.setRetention(RetentionNames.slots, oldestNeededLSN: lsn)
        }
    }

    func reportOldestLSN() {
        if let oldest = engine.oldestLogLSN, oldest > replica.node.log.oldestLSN { replica.handle(.logRetained(oldest: oldest)) }
    }

    func releaseStartupHoldIfDue() {
        guard hasStartupHold else { return }
        let followerCount = connections.all.count { $0.side == .downstream && $0.isFollower }
        let allAreConnected = followerCount + 1 >= max(2, replica.node.configuration.members.count)
        guard allAreConnected || Replica.now() > startedAt + Self.startupHoldMax else { return }
        hasStartupHold = false
        engine.dropRetention(RetentionNames.start)
    }
}
