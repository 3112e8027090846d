// The state of a leader: the payload of `RoleState.leader`, dropped when the node steps down.

import NexaSystem

struct LeaderState: Sendable {
    let epoch: Epoch
    /// When the election was won.
    let since: Microseconds
    /// EPOCH_START is durable on this node, so it accepts writes.
    private(set) var isOpen = false
    var commit: CommitPoint
    var presence: VoterPresence
    /// The voters in the external coordinator's record; all voters without a coordinator.
    var voters: VoterChange
    var reads = ReadRounds()
    var flow = FlowVerdict.open
    var announcement = RetryTimer()
    var transfer: LeadershipTransfer?
    var membershipChange: MembershipChange?
    /// When a leader that is not electable next looks for a transfer target.
    var resignAt: Microseconds?
    var slowSyncs: SlowSyncs?
    /// Paces the transfers that the disk causes.
    var yielding = RetryTimer()
    /// The targets of those transfers since `yielding` was last due.
    var yieldTargets: [NodeID] = []
    /// A voter with automatic failover has followed this leader.
    var hasElectableFollower = false
    /// Scratch space of `durable(onNodes:)`, kept to avoid an allocation for each ACK.
    private var positions: [LSN] = []

    init(epoch: Epoch, since: Microseconds, commit: CommitPoint, presence: VoterPresence, voters: VoterChange) {
        self.epoch = epoch
        self.since = since
        self.commit = commit
        self.presence = presence
        self.voters = voters
    }

    /// The position of this epoch's EPOCH_START; nil until it is appended.
    var firstLSN: LSN? { commit.epochStart }

    /// Whether a log that is durable up to `lsn` has every record that may be committed. Records of
    /// earlier epochs may be, so it has to include EPOCH_START.
    func isCaughtUp(_ lsn: LSN, committed: LSN) -> Bool {
        guard let firstLSN else { return false }
        return lsn >= max(committed, firstLSN)
    }

    /// Records the leader's own durable position. Returns true when that opens it for writes.
    mutating func recordDurable(_ lsn: LSN) -> Bool {
        commit.voters[commit.own].durable = lsn
        guard !isOpen, let firstLSN, lsn >= firstLSN else { return false }
        isOpen = true
        return true
    }

    /// Records the positions of a follower that has sent an ACK, and of those that it relays.
    mutating func recordAck(from follower: borrowing Downstream, at now: Microseconds) {
        presence.heard(follower.node, at: now)
        if !follower.isNewcomer { commit.record(follower.node, durable: follower.durable, echoed: follower.echoed, at: now) }
        for position in follower.relayed {
            presence.heard(position.node, at: now)
            commit.record(position.node, durable: min(position.durable, follower.durable), echoed: 0, at: now)
        }
    }

    /// The highest LSN that is durable on `count` nodes, including the leader, which has `own`.
    mutating func durable(onNodes count: Int, own: LSN, downstreams: [Downstream]) -> LSN {
        guard count > 1 else { return own }
        positions.removeAll(keepingCapacity: true)
        // By index: this runs for every ACK, and copying a `Downstream` retains several references.
        for index in downstreams.indices {
            guard case .streaming = downstreams[index].phase else { continue }
            let durable = downstreams[index].durable
            positions.append(durable)
            for relayed in downstreams[index].relayed
            where !downstreams.contains(where: { $0.node == relayed.node })
                && !downstreams[..<index].contains(where: { $0.relayed.contains { $0.node == relayed.node } })
            {
                positions.append(min(relayed.durable, durable))
            }
        }
        guard positions.count >= count - 1 else { return 0 }
        positions.sort(by: >)
        return min(own, positions[count - 2])
    }

    /// When a commit quorum was last heard, none of which had voted in a later epoch then; `.max`
    /// if the leader is a quorum by itself. The votes count as the first contact, and network delay
    /// is not subtracted.
    var quorumHeardAt: Microseconds { max(since, commit.quorumHeardAt) }

    /// The voters that were heard within `timeout`, including the leader.
    func liveVoterCount(at now: Microseconds, timeout: Microseconds) -> Int {
        commit.voters.enumerated().count {
            $0.offset == commit.own || ($0.element.lastHeard > 0 && now - $0.element.lastHeard <= timeout)
        }
    }
}
