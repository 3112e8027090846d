// Messages between members outside the replication stream, dispatched by role. They may be lost,
// delayed or duplicated, so each names its epoch.

extension ReplicaNode {
    mutating func fromPeer(_ peer: NodeID, _ message: ReplicationMessage, into effects: inout [NodeEffect]) {
        guard !handleForeign(message, from: peer, into: &effects) else { return }
        switch message {
        // A node whose disk has stalled can neither persist a vote nor campaign instead.
        case .voteRequest(let request) where diskStall == nil: handleVoteRequest(request, from: peer, into: &effects)
        case .voteResponse(let response): handleVoteResponse(response, from: peer, into: &effects)
        case .promoted(let promoted): handleAnnouncement(promoted, from: peer, into: &effects)
        case .switchover(let request): handleTimeoutNow(request, from: peer, into: &effects)
        case .members(let notice): handleMembers(notice, from: peer, into: &effects)
        case .membersKept(let response) where response.node == peer:
            withLeaderState { node, leading in node.handleMembersKept(response, &leading, into: &effects) }
        default: break
        }
    }

    private mutating func handleVoteResponse(_ response: VoteResponse, from peer: NodeID, into effects: inout [NodeEffect]) {
        // It responds to an earlier process of this node, or to a duplicate.
        guard response.incarnation == 0 || response.incarnation == setup.incarnation else { return }
        recordStanding(of: peer, isNewcomer: response.isNewcomer)
        guard isReachable(response.votedEpoch) else { return }
        sawEpoch(response.votedEpoch)
        guard response.node == peer else { return }
        recordInSurvey(response, into: &effects)
        guard let member = configuration.member(peer), response.epoch != PeerSurvey.epoch || vote.epoch == PeerSurvey.epoch
        else { return }
        if let report = response.report, report.name == member.name {
            // A response to this process is not older than the process. The transit time widens the
            // peer's clock interval, which is all that a leader has right after a restart.
            let ageMax = response.incarnation == setup.incarnation ? now - startedAt : .max
            record(report, transit: min(ageMax, setup.options.campaignTimeout))
        }
        switch state {
        case .follower where response.isPreVote: followerHandlePreVoteResponse(response, into: &effects)
        case .preCandidate(let preVote) where response.isPreVote:
            preCandidateHandlePreVoteResponse(response, preVote, into: &effects)
        case .candidate(let campaign) where !response.isPreVote: candidateHandleVoteResponse(response, campaign, into: &effects)
        case .leader where response.votedEpoch > vote.epoch:
            stepDown(to: nil, reason: "\(peer) voted in epoch \(response.votedEpoch)", resumeAfter: 0, into: &effects)
        default: break
        }
    }

    /// PROMOTED: a leader announces itself to a node that is not connected to it.
    private mutating func handleAnnouncement(_ promoted: Promoted, from peer: NodeID, into effects: inout [NodeEffect]) {
        guard promoted.leader == peer, promoted.leader != setup.id, promoted.clusterID == clusterID || clusterID == .none,
            isReachable(promoted.epoch)
        else { return }
        // A stranger that takes a member for its read replica leads a fork of this cluster.
        if promoted.isForReadReplica, !isReadReplica, !clusterMembers.contains(where: { $0.id == peer }),
            clusterMembers.count > 1
        {
            return
        }
        sawEpoch(promoted.epoch)
        // This node voted in a higher epoch for a candidate that lost. It cannot follow the leader
        // until that one learns of the epoch and moves past it.
        guard promoted.epoch >= vote.epoch else {
            if role == .follower { effects.append(.sendPeer(peer, .voteResponse(voteResponse(to: peer, epoch: promoted.epoch)))) }
            return
        }
        election.reset(at: now)
        let hint = LeaderHint(node: promoted.leader, address: promoted.address, epoch: promoted.epoch)
        switch role {
        case .leader:
            guard promoted.epoch > vote.epoch else { return }
            stepDown(to: hint, reason: "node \(peer) leads epoch \(promoted.epoch)", into: &effects)
        case .candidate:
            guard promoted.epoch > vote.epoch || hasAutomaticCampaign || vote.leader == promoted.leader,
                pendingVote == nil
            else { return }
            abandonCampaign(.leaderAlive(promoted.leader, promoted.epoch), into: &effects)
            follow(promoted.address, into: &effects)
        case .follower: followerHandleAnnouncement(hint, into: &effects)
        case .fenced:
            // With a stalled disk the node stays fenced, and its clients need to know where to go.
            if leader != hint { effects.append(.gate(.closed(leader: hint.node, address: hint.address, epoch: hint.epoch))) }
            leader = hint
            following.address = promoted.address
        case .failed: break
        }
    }

    private mutating func followerHandleAnnouncement(_ hint: LeaderHint, into effects: inout [NodeEffect]) {
        following.resumeAt = nil
        following.announcement = (hint, now)
        election.leaderAnnounced()
        // The node stays with an upstream that hears the leader. There is no allowance for relaying
        // followers here, because the leader may need this node for its quorum.
        let timeout = hasElections ? setup.options.electionTimeout : leaderTimeout
        let hearsLeader =
            following.phase != .connecting && following.phase != .greeting && following.epoch >= hint.epoch
            && (following.phase != .streaming || now - following.leaderStreamedAt < timeout)
        if following.session != nil && (hearsLeader || following.address == hint.address) || keepsCascade { return }
        follow(hint.address, into: &effects)
    }
}
