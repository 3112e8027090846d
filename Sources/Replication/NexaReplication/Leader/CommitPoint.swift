// The commit rule. A record is committed when `commitQuorum` voters, including the leader, have it on
// disk together with the leader's EPOCH_START. The second condition keeps a leader from committing
// records of earlier epochs by counting replicas (Raft dissertation, section 3.6.2).

import NexaSystem

/// What one voter is known to have on disk. ACKs of newcomers are ignored (`Standing`).
struct VoterProgress: Sendable {
    let node: NodeID
    var durable: LSN = 0
    var advancedAt: Microseconds = 0
    /// The stamp of the last frame that it acknowledged, and when it was last heard: until then it
    /// had voted in no later epoch.
    var echoed: Microseconds = 0
    var lastHeard: Microseconds = 0
}

/// Voters of which so many make a commit.
struct CommitQuorum: Sendable, Equatable {
    /// By their places in `CommitPoint.voters`.
    private(set) var members: UInt16 = 0
    let count: Int

    /// Voters that the configuration does not know any more count, and never acknowledge.
    init(_ nodes: [NodeID], of voters: [VoterProgress], _ configuration: ClusterConfiguration) {
        for (index, voter) in voters.enumerated() where nodes.contains(voter.node) { members |= 1 << index }
        count = configuration.commitQuorum(among: nodes.count)
    }

    func contains(_ index: Int) -> Bool { members & 1 << index != 0 }
}

/// The commit point of one leadership.
struct CommitPoint: Sendable {
    private(set) var quorum: CommitQuorum
    /// The quorum that takes the place of the other one; until that is certain a commit needs both.
    private(set) var nextQuorum: CommitQuorum?
    /// The position of the own EPOCH_START; nil until it is in the log.
    var epochStart: LSN?
    let needsEpochStart: Bool
    var voters: [VoterProgress]
    /// The index of the leader itself.
    private(set) var own: Int

    /// `deciding`: the voters of which a quorum is needed; nil means all.
    init(configuration: ClusterConfiguration, own id: NodeID, needsEpochStart: Bool, deciding: [NodeID]? = nil) {
        voters = configuration.members.filter(\.isVoter).map { VoterProgress(node: $0.id) }
        quorum = CommitQuorum(deciding ?? voters.map(\.node), of: voters, configuration)
        own = voters.firstIndex { $0.node == id } ?? -1
        self.needsEpochStart = needsEpochStart
    }

    func index(of node: NodeID) -> Int? { voters.firstIndex { $0.node == node } }

    /// Records an ACK. Ignores the leader itself and nodes that are not voters.
    mutating func record(_ node: NodeID, durable: LSN, echoed: Microseconds, at now: Microseconds) {
        guard let index = index(of: node), index != own else { return }
        if durable > voters[index].durable { voters[index].advancedAt = now }
        voters[index].durable = max(voters[index].durable, durable)
        voters[index].echoed = max(voters[index].echoed, echoed)
        voters[index].lastHeard = now
    }

    /// From now on a commit needs this quorum as well.
    mutating func begin(_ next: CommitQuorum) { nextQuorum = next }

    /// Counts these members, and beside them a quorum of `previous` as long as that is given.
    mutating func adopt(_ members: ClusterConfiguration, beside previous: ClusterConfiguration?, own id: NodeID) {
        var nodes = members.voterIDs
        for node in previous?.voterIDs ?? [] where !nodes.contains(node) { nodes.append(node) }
        voters = nodes.map { node in voters.first { $0.node == node } ?? VoterProgress(node: node) }
        own = index(of: id) ?? -1
        quorum = CommitQuorum((previous ?? members).voterIDs, of: voters, previous ?? members)
        nextQuorum = previous.map { _ in CommitQuorum(members.voterIDs, of: voters, members) }
    }

    /// The new quorum counts alone.
    mutating func adoptNext() {
        quorum = nextQuorum ?? quorum
        nextQuorum = nil
    }

    /// The highest LSN that a quorum has on disk, whatever its epoch.
    var quorumDurable: LSN { min(durable(on: quorum), nextQuorum.map(durable(on:)) ?? .max) }

    /// The leader's own disk is always part of it. No allocation; voters are few.
    func durable(on quorum: CommitQuorum) -> LSN {
        let ownDurable = voters[own].durable
        var best: LSN = 0
        for (index, candidate) in voters.enumerated() where quorum.contains(index) {
            let lsn = min(candidate.durable, ownDurable)
            guard lsn > best else { continue }
            if count(of: quorum, where: { $0.durable >= lsn }) >= quorum.count { best = lsn }
        }
        return best
    }

    /// The highest LSN that is committed by this leadership; nil while nothing is.
    var committed: LSN? {
        let lsn = quorumDurable
        guard needsEpochStart else { return lsn }
        guard let epochStart, lsn >= epochStart else { return nil }
        return lsn
    }

    /// Voters that are known to be members, the leader itself included.
    var memberCount: Int {
        var count = 0
        for (index, voter) in voters.enumerated() where index == own || voter.lastHeard > 0 { count += 1 }
        return count
    }

    /// Whether a quorum acknowledged a frame that was sent at `stamp` or later.
    func isConfirmed(since stamp: Microseconds) -> Bool {
        func isConfirmed(_ quorum: CommitQuorum) -> Bool { count(of: quorum) { $0.echoed >= stamp } >= quorum.count }
        return isConfirmed(quorum) && nextQuorum.map(isConfirmed) ?? true
    }

    /// When a quorum was last heard; `.max` where the leader is a quorum by itself.
    var quorumHeardAt: Microseconds { min(heardAt(quorum), nextQuorum.map(heardAt) ?? .max) }

    private func heardAt(_ quorum: CommitQuorum) -> Microseconds {
        let heard = voters.indices.filter(quorum.contains).map { $0 == own ? .max : voters[$0].lastHeard }
        return heard.count < quorum.count ? 0 : heard.sorted(by: >)[quorum.count - 1]
    }

    /// The leader itself counts.
    @inline(__always)
    private func count(of quorum: CommitQuorum, where holds: (VoterProgress) -> Bool) -> Int {
        var count = 0
        for (index, voter) in voters.enumerated() where quorum.contains(index) && (index == own || holds(voter)) { count += 1 }
        return count
    }
}
