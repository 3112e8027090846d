// Whose votes elect a leader: by the configuration, or by the external coordinator's record.

/// A set of voters, and how many of them have to agree.
struct VoteQuorum: Sendable, Equatable {
    var voters: [NodeID]
    var needed: Int

    func count(of nodes: [NodeID]) -> Int { voters.count { nodes.contains($0) } }
    func isReached(by nodes: [NodeID]) -> Bool { count(of: nodes) >= needed }
}

extension ClusterConfiguration {
    /// The votes that an automatic election needs. At least a majority, or both sides of a
    /// partition could elect a leader.
    package var electionQuorum: Int { max(voteQuorum, majority) }

    /// Whether the remaining voters can replace a failed leader.
    package var isElective: Bool { electionQuorum < voterCount }
}

extension ReplicaNode {
    /// Whether this node takes part in automatic failover.
    package var hasElections: Bool { setup.options.failover != .off && allowsElections }

    /// Whether the members are enough for an election, whatever this node's `failover` setting is.
    var allowsElections: Bool { configuration.isElective || setup.hasCoordinator && configuration.voterCount > 1 }

    /// The quorum that a pre-vote needs; nil while the record is unread, or if it omits this node.
    func quorum(for preVote: PreVote) -> VoteQuorum? {
        let voters = configuration.voterIDs
        guard setup.hasCoordinator else {
            return VoteQuorum(voters: voters, needed: hasElections ? configuration.electionQuorum : configuration.voteQuorum)
        }
        switch preVote.record {
        case .unread: return nil
        case .missing:
            return VoteQuorum(voters: voters, needed: vote.standing == .founder ? configuration.voteQuorum : voters.count)
        case .present(let record): return record.voters.contains(setup.id) ? quorum(by: record) : nil
        }
    }

    /// The quorum that a campaign needs.
    func quorum(cause: Campaign.Cause, force: PromotionForce, record: LeadershipRecord?) -> VoteQuorum {
        if !setup.rules.contains(.requiresVoteQuorum) { return VoteQuorum(voters: [setup.id], needed: 1) }
        if let record, force != .acceptLoss { return quorum(by: record) }
        let isManual = (cause == .requested || !hasElections) && configuration.isSettled
        return VoteQuorum(
            voters: configuration.voterIDs, needed: isManual ? configuration.voteQuorum : configuration.electionQuorum)
    }

    /// An unsettled record does not say which voters have every committed record, so all of them
    /// have to agree. The founder needs only its usual quorum.
    private func quorum(by record: LeadershipRecord) -> VoteQuorum {
        let needed =
            record.isSettled
            ? configuration.voteQuorum(among: record.voters.count)
            : vote.standing == .founder ? configuration.voteQuorum : record.voters.count
        return VoteQuorum(voters: record.voters, needed: needed)
    }

    /// Every quorum that could elect another leader while this one leads.
    func rivalQuorums(_ leading: LeaderState) -> [VoteQuorum] {
        guard setup.hasCoordinator else {
            return [configuration, leading.membershipChange?.previous].compactMap { members in
                members.map { VoteQuorum(voters: $0.voterIDs, needed: $0.voteQuorum) }
            }
        }
        let voters = leading.voters
        return [voters.present, voters.next].compactMap { nodes in
            nodes.map { VoteQuorum(voters: $0, needed: voters.isSettled ? configuration.voteQuorum(among: $0.count) : $0.count) }
        }
    }
}
