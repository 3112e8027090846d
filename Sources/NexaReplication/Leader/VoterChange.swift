// Which voters decide under a leader, where a witness or etcd keeps the record of them. See `LeadershipRecord`.

import NexaStorage

/// The voters of the record, and the change that is being written there.
struct VoterChange: Sendable {
    /// Of these a quorum has everything that was committed, and one of them leads.
    private(set) var present: [NodeID]
    private(set) var isSettled: Bool
    /// Voters that were requested, and perhaps written: until that is known, commits need both quorums.
    private(set) var next: [NodeID]?
    /// The previous leader, which this one has replaced by an election: it counts as missing from the start.
    let missed: NodeID?
    var nextTry: Microseconds = 0
    /// When the leader reads the record again although there is nothing to change.
    var nextLook: Microseconds = 0
    /// When it was noticed that the store has lost the record. Voters have to answer what was sent after that.
    var missingSince: Microseconds?
    /// Where the log ended at that time.
    var missingEnd: LSN = 0

    init(present: [NodeID], isSettled: Bool, missed: NodeID?) {
        self.present = present
        self.missed = missed
        self.isSettled = isSettled
    }

    mutating func begin(_ voters: [NodeID]) { next = voters }

    mutating func adopt(_ voters: [NodeID]) {
        present = voters
        isSettled = true
        next = nil
        missingSince = nil
    }

    /// Whether the store may hold these voters without having been rolled back.
    func mayBeRecorded(_ voters: [NodeID]) -> Bool { Set(voters) == Set(present) || Set(voters) == next.map(Set.init) }

    /// Whether this node can become the leader whatever is written.
    func allows(_ node: NodeID) -> Bool { present.contains(node) && next?.contains(node) ?? true }
}
