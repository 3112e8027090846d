// Copies the replica's state to `ReplicationState`, where other threads read it, and wakes the
// request loops when a held request may be able to proceed. Confined to the replication loop.

import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem

final class StatusPublisher {
    let wakeRequestLoops: @Sendable () -> Void
    private let replica: Replica
    private let engine: Engine
    private let replicationState: ReplicationState
    private var publishedRole: NodeRole?
    private var publishedEpoch: Epoch = 0

    init(_ replica: Replica, _ environment: ReplicationEnvironment, wakeRequestLoops: @escaping @Sendable () -> Void) {
        self.replica = replica
        self.wakeRequestLoops = wakeRequestLoops
        engine = environment.engine
        replicationState = environment.replicationState
    }

    /// Must run before any message announces a new role or vote, so that a client that is
    /// redirected to a new leader finds it leading.
    func publishRoleIfChanged() {
        guard replica.role != publishedRole || replica.node.vote.epoch != publishedEpoch else { return }
        if replica.role == .leader, publishedRole != .leader { replicationState.beginLeadership() }
        publishedRole = replica.role
        publishedEpoch = replica.node.vote.epoch
        publishStatus()
    }

    func publishStatus() {
        let status = replica.node.status()
        let growsLog = status.isStreaming || replica.role == .leader
        if growsLog { replicationState.publish(isOfAnotherCluster: false) }
        // A record in a table cannot be truncated: after a failover it would cost a snapshot.
        let failsOver = replica.role == .leader ? replica.node.hasAutomaticFailover : replica.node.hasElections
        engine.setFlushCeiling(failsOver ? replica.node.log.committed : .max, isStrict: !growsLog)
        replicationState.publish(status)
        replicationState.publish(mayRollBack: replica.node.mayRollBack)
        publishVersionLimit()
        replicationState.clock.publish(replica.node.clockBounds)
        replicationState.publish(leaseEnd: replica.node.leaseEnd, hasAutomaticFailover: replica.node.hasAutomaticFailover)
    }

    func publishVersionLimit() {
        if let limit: VersionLimit = replica.inPlace({ $0.versionLimit }) { replicationState.clusterVersion?.allow(limit) }
    }

    /// Publishes what any event may have changed.
    func publishProgress() {
        publishDurableLSNs()
        replicationState.publish(feedsUnsynced: replica.inPlace { $0.feedsUnsynced })
        replicationState.publish(holdsClusterData: replica.inPlace { $0.holdsClusterData })
        publishHistory()
        // No effect announces the commit point that was recovered from disk, and an idle cluster never raises it.
        if replicationState.committedLSN == 0, replica.node.log.committed > 0 { publishCommitted(replica.node.log.committed) }
    }

    /// Publishes the state against which read conditions are checked.
    func publishHistory() {
        replicationState.publish(
            ReplicationState.History(
                entries: replica.node.log.history, end: replica.node.log.end, isLeader: replica.role == .leader,
                freshness: replica.inPlace { $0.freshness }))
    }

    func publishCommitted(_ lsn: LSN) {
        replicationState.publish(committed: lsn)
        wakeRequestLoops()
    }

    func makeVisible(upTo lsn: LSN) {
        let before = engine.visibleLSN
        engine.show(upTo: lsn)
        if engine.visibleLSN > before { wakeRequestLoops() }
    }

    /// Publishes the LSN that is durable on n nodes, once a write has used a numeric write concern.
    private func publishDurableLSNs() {
        guard replica.role == .leader, replicationState.needsNodeCounts else { return }
        var hasChanged = false
        var lsn: LSN = .max
        for count in 2...WriteConcern.nodeCountMax {
            // More nodes never have more, so the counts beyond the cluster's size need no computing.
            if lsn > 0 { lsn = replica.inPlace { $0.durable(onNodes: count) } }
            if replicationState.publish(durable: lsn, onNodes: count) { hasChanged = true }
        }
        if hasChanged { wakeRequestLoops() }
    }
}
