// A leader's view of the voters in the external coordinator's `LeadershipRecord`.

import NexaSystem

/// The voters of the record, and the change that is being written there.
struct VoterChange: Sendable {
    /// Of these a quorum has everything that was committed, and one of them leads.
    private(set) var present: [NodeID]
    private(set) var isSettled: Bool
    /// Voters that were requested, and perhaps written: until that is known, commits need both quorums.
    private(set) var next: [NodeID]?
    /// The leader that this one replaced in a failover: it counts as silent from the start.
    let failedLeader: NodeID?
    var retry = RetryTimer()
    /// Paces reads of the record while there is nothing to change.
    var poll = RetryTimer()
    /// The frame stamp and the end of the log when the record was found lost or outdated.
    var loss: (stamp: Microseconds, end: LSN)?

    init(present: [NodeID], isSettled: Bool, failedLeader: NodeID?) {
        self.present = present
        self.failedLeader = failedLeader
        self.isSettled = isSettled
    }

    var latest: [NodeID] { next ?? present }

    mutating func begin(_ voters: [NodeID]) { next = voters }

    mutating func adopt(_ voters: [NodeID]) {
        present = voters
        isSettled = true
        next = nil
        loss = nil
    }

    /// Whether the coordinator may hold these voters without having been rolled back.
    func mayBeRecorded(_ voters: [NodeID]) -> Bool { Set(voters) == Set(present) || Set(voters) == next.map(Set.init) }

    /// Whether this node can become the leader whatever is written.
    func allows(_ node: NodeID) -> Bool { present.contains(node) && next?.contains(node) ?? true }
}
