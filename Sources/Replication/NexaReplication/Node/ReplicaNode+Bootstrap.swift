// Founding and joining a cluster.
//
// A member that starts with an empty data directory and no `follow` is either the founder of a new
// cluster, or a member of an existing one that has lost its disk. It cannot tell which, so the cluster
// ID that it draws stays tentative until it has written a record. If it hears from a member with the
// records of another cluster before that, it drops the ID and joins as a newcomer. A silent voter may
// be such a member, so the founder's first campaign waits for a pre-vote response from every voter.
//
// A node without `members` has nobody to ask, and founds a cluster of one at once. If it has taken
// the address of a member of another cluster, that cluster's leader fences it with an announcement.

extension ReplicaNode {
    /// Handles a message from a member of another cluster. Returns false for any other message.
    mutating func handleForeign(_ message: ReplicationMessage, from peer: NodeID, into effects: inout [NodeEffect]) -> Bool {
        // A store with records and no cluster, such as a restored one, is foreign to all.
        func isForeign(_ id: ClusterID) -> Bool { id != .none && id != clusterID && (clusterID != .none || log.end > 0) }
        switch message {
        case .promoted(let promoted) where isForeign(promoted.clusterID):
            join(through: peer, into: &effects)
            fence(by: promoted, into: &effects)
        case .voteResponse(let response) where response.otherCluster != .none:
            // After a quick restart the peer may still take this node for its leader.
            let leader: NodeID? = response.leader == setup.id ? nil : response.leader
            if isForeign(response.otherCluster) { join(through: leader ?? peer, into: &effects) }
        case .voteRequest(let request) where isForeign(request.clusterID):
            guard request.isPreVote, log.end > 0, configuration.member(peer) != nil else { break }
            var response = VoteResponse(
                node: setup.id, epoch: request.epoch, isGranted: false, isPreVote: true, votedEpoch: 0,
                last: log.durablePosition, committed: 0, leader: activeLeader?.node)
            response.otherCluster = clusterID
            response.incarnation = request.incarnation
            effects.append(.sendPeer(peer, .voteResponse(response)))
        default: return false
        }
        return true
    }

    private mutating func join(through node: NodeID, into effects: inout [NodeEffect]) {
        guard vote.standing == .founder, log.end == 0, role == .follower || role == .candidate, pendingVote == nil,
            node != setup.id, let member = configuration.member(node)
        else { return }
        effects.append(.note(.joinsExistingCluster(through: node)))
        // Both reach the disk with the first vote. After a crash before it the node asks again.
        clusterID = .none
        vote.standing = .newcomer
        following.resumeAt = nil
        become(.follower, into: &effects)
        follow(member.address, into: &effects)
    }

    /// The node follows the announced leader, which rejects it as foreign. So it serves nothing and
    /// redirects its clients, but keeps whatever it has accepted for the operator.
    private mutating func fence(by promoted: Promoted, into effects: inout [NodeEffect]) {
        guard role == .leader, configuration.members.count == 1, !promoted.isForReadReplica,
            promoted.member == setup.id || startedEmpty
        else { return }
        effects.append(.note(.fencedByOtherCluster(address: promoted.address)))
        let hint = LeaderHint(node: promoted.leader, address: promoted.address, epoch: vote.epoch)
        stepDown(to: hint, reason: "this node has the address of a member of another cluster", into: &effects)
    }

    // MARK: - The founder

    /// The voters, except `responded`, that have yet to confirm that the cluster is new. Empty once
    /// the founder has voted for itself, which only their responses or an operator allow.
    func unconfirmedVoters(responded: [NodeID] = []) -> [NodeID] {
        guard vote.standing == .founder, vote.leader == nil, setup.rules.contains(.foundsUnanimously) else { return [] }
        return configuration.voterIDs.filter { $0 != setup.id && !responded.contains($0) }
    }

    /// The standing of this node once it has voted for another: it is no longer the founder.
    var standingUnderAnother: Standing { vote.standing == .founder ? .member : vote.standing }

    /// Whether this node is the founder and knows of too few members to elect a leader without it.
    var isIndispensableFounder: Bool {
        guard case .leader(let leading) = state else { return vote.standing == .founder }
        return isIndispensableFounder(leading)
    }

    func isIndispensableFounder(_ leading: LeaderState) -> Bool {
        guard vote.standing == .founder else { return false }
        // With an external coordinator one of two nodes can elect itself, but not a newcomer.
        let needed = max(configuration.voteQuorum, setup.hasCoordinator ? min(2, configuration.voterCount) : 1)
        return leading.commit.memberCount < needed
    }

    mutating func recordStanding(of peer: NodeID, isNewcomer: Bool) {
        guard vote.standing == .founder, configuration.isVoter(peer), peer != setup.id else { return }
        knownMembers.removeAll { $0 == peer }
        if !isNewcomer { knownMembers.append(peer) }
    }

    /// The founder may crash after others became members and before it recorded that, and restart
    /// with a shorter log than theirs. They reject it, so it has to vote for one of them once it
    /// knows enough members for that one to win. With an external coordinator that takes all voters,
    /// because a founder never settles the record.
    func founderYields(to request: VoteRequest) -> Bool {
        guard role != .leader, let last = request.last, isAhead(last) else { return false }
        let quorum = request.isAutomatic && hasElections ? configuration.electionQuorum : configuration.voteQuorum
        let memberCount = 2 + knownMembers.count { $0 != request.candidate }
        return memberCount >= (setup.hasCoordinator ? configuration.voterCount : quorum)
    }
}
