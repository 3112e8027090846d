// What the health checks of the admin port report.

import NexaCluster
import NexaReplication
import NexaStorage

extension NodeContext {
    package func healthProblem() -> String? {
        let metrics = engine.metrics()
        if let cause = metrics.refusal ?? engine.spaceProblem { return "writes are refused: \(cause)" }
        if let damageReport { return damageReport.description }
        if let cause = metrics.backgroundFailure { return "tables cannot be written: \(cause)" }
        if replicationState.isOfAnotherCluster { return ReplicationState.otherClusterAdvice }
        return replicationState.status?.problems.first?.text
    }

    package func isDamaged() -> Bool { !engine.damagedTables.isEmpty }

    /// A follower is ready while it follows a leader and is not damaged. A damaged node that takes
    /// writes stays ready: clients have no other node to go to.
    package func isReady() -> Bool {
        !isDraining && (replication == nil || isLeader() || (stalenessMilliseconds() != nil && !isDamaged() && keepsUp))
    }

    package var isStaleFollower: Bool { replication != nil && !replicationState.leads && !keepsUp }

    /// Neither a wrong clock, which is corrected, nor a vote that does not count affects a read.
    private var keepsUp: Bool {
        // A node whose log has failed receives nothing more, but its replication reports no problem.
        if logHasFailed { return false }
        return replicationState.status?.problems.allSatisfy { problem in
            switch problem {
            case .clockSkew, .notAdmitted: true
            default: false
            }
        } ?? false
    }

    package func isLeader() -> Bool { replicationState.holdsLease }

    package func stalenessMilliseconds() -> Int? {
        guard replication != nil, !replicationState.leads, !replicationState.refusesReads else { return nil }
        return replicationState.readView(engine, visible: engine.visibleLSN).staleness.map { Int(clamping: $0 / 1000) }
    }
}
