// Applies the published replication state to the request path's own types.

import NexaCluster
import NexaReplication

extension ReplicationState {
    /// Decides what happens to a write that has already waited as `state` records.
    package func admit(_ state: WaitState, now: UInt64) -> Admission {
        admit(parkDeadline: state.gateDeadline, wasDelayed: state.isDelayed, now: now)
    }

    /// Decides whether a held response may be sent.
    package func judge(_ concern: ResponseConcern, now: UInt64) -> ResponseConcern.Verdict {
        let reached = reachedLSN(for: concern.need)
        return concern.judge(reached: reached, current: leadership, now: now) { committedLSN(inLeadership: $0) }
    }
}
