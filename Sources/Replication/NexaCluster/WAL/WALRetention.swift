// Tells the engine which part of the WAL followers still need. Confined to the replication loop.

import NexaReplication
import NexaStorage
import NexaSystem

final class WALRetention {
    /// After startup the whole WAL is retained for members that have no slot yet, at most this long.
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
        if let lsn = engine.takeReleasedLSN(RetentionNames.slots) { replica.handle(.logReleased(below: lsn)) }
        if let oldest = engine.oldestLogLSN, oldest > replica.node.log.oldestLSN { replica.handle(.logRetained(oldest: oldest)) }
    }

    func releaseStartupHoldIfDue() {
        guard hasStartupHold else { return }
        let followerCount = connections.all.count { $0.side == .downstream && $0.isFollower }
        let allAreConnected = followerCount + 1 >= max(2, replica.node.configuration.members.count)
        // Once this node streams from a leader, the other members do not need its WAL.
        guard allAreConnected || replica.node.isStreaming || Replica.now() > startedAt + Self.startupHoldMax else { return }
        hasStartupHold = false
        engine.dropRetention(RetentionNames.start)
    }
}
