// What the health checks of the admin port report.

import NexaReplication
import NexaStorage

extension NodeContext: AdminSource {
    package func ailment() -> String? {
        let metrics = engine.metrics()
        return metrics.refusal.map { "writes are refused: \($0)" }
            ?? metrics.backgroundFailure.map { "tables cannot be written: \($0)" }
    }

    /// A follower is ready when it has been in touch with its leader.
    package func isReady() -> Bool {
        !isDraining && (replication == nil || isLeader() || stalenessMilliseconds() != nil)
    }

    package func isLeader() -> Bool { gate.holdsLease }

    package func stalenessMilliseconds() -> Int? {
        guard replication != nil, !gate.leads else { return nil }
        return gate.readView(engine, visible: engine.visibleLSN).staleness.map { Int(clamping: $0 / 1000) }
    }
}
