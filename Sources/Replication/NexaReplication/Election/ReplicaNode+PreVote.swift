// The election timeout and the two uses of pre-vote: by a follower that has lost its leader, and by
// a node that starts without an upstream.
//
//     follower --(election timeout)--> pre-vote --(a quorum hears no leader)--> candidate
//         ^                               |
//         +--(a peer hears a leader, or has a longer log and campaigns instead)
//
// A pre-vote response grants nothing. It reports the peer's leader and log position, and the
// requester decides. This file only avoids needless elections; safety rests on the real vote.

import NexaSystem

extension ReplicaNode {
    // MARK: - The election timeout

    /// How long the leader may be silent. Each relaying follower adds up to two heartbeats of delay.
    var leaderTimeout: Microseconds {
        let hopCount = following.phase == .streaming ? max(0, following.via.count - 1) : 0
        return (hasElections ? setup.options.electionTimeout : setup.options.deadAfter)
            + 2 * setup.options.heartbeatInterval * UInt64(hopCount)
    }

    var mayCampaign: Bool {
        hasElections && role == .follower && configuration.isVoter(setup.id) && clusterID != .none
            && vote.standing != .newcomer && pendingVote == nil && !following.isChangingLog && diskStall == nil && !isSurveying
    }

    /// When the pre-vote starts if the leader stays silent; later with a lower priority. With
    /// `failover = no-candidate` it starts only after a peer with a shorter log has prompted it.
    var electionDeadline: Microseconds {
        let timeout = setup.options.electionTimeout
        if let promptedAt = election.promptedAt { return isElectable ? promptedAt : promptedAt + timeout }
        guard setup.options.failover == .auto else { return .max }
        // A damaged or full node lets every healthy one go first, but such a leader is better than none.
        let yields = (avoidsLeadership || host.isLowOnSpace) && election.yieldedTo.isEmpty
        let rank = ReplicationOptions.priorityMax - setup.options.priority + (yields ? 150 : 0)
        return election.expiry(of: setup.id, timeout: leaderTimeout, spread: timeout) + timeout * UInt64(rank) / 50
    }

    /// A leader whose port refuses connections is down, not slow, so the pre-vote is due at once.
    /// Only the first refusal counts: later ones would undo a decision to yield to a peer.
    mutating func upstreamRefused(_ session: SessionID, into effects: inout [NodeEffect]) {
        guard isUpstream(session), !election.isLeaderDown, following.epoch == vote.epoch,
            following.address == following.directAddress
        else { return }
        election.leaderRefusedConnection(at: now)
        following.announcement = nil
        // Followers of this node would report the leader as alive.
        if hasElections { closeDownstreams(ReplicationStop(.roleChanged, "the leader is down"), into: &effects) }
    }

    // MARK: - A follower's pre-vote

    /// Starts, continues or cancels the pre-vote. Returns true if it was won.
    @discardableResult
    mutating func stepFollowerPreVote(into effects: inout [NodeEffect]) -> Bool {
        guard mayCampaign, now >= electionDeadline else {
            election.preVote = nil
            return false
        }
        let grace = setup.options.preVoteGrace
        let fresh = PreVote(now: now, grace: election.isLeaderDown ? 0 : grace, timeout: setup.options.preVoteTimeout + grace)
        var preVote = election.preVote ?? fresh
        if isWon(preVote) {
            effects.append(.note(.preVoteWon(leader?.node, silence: now - min(now, election.leaderHeardAt))))
            election.restart(at: now)
            campaign(.electionTimeout, into: &effects)
            return true
        }
        if now >= preVote.deadline { preVote = fresh }
        requestPreVotes(&preVote, into: &effects)
        election.preVote = preVote
        return false
    }

    mutating func followerHandlePreVoteResponse(_ response: VoteResponse, into effects: inout [NodeEffect]) {
        endDetour(for: response, into: &effects)
        if let reported = otherLeader(in: response) {
            // A late response still names a leader to follow.
            guard activeLeader == nil else { return }
            election.restart(at: now)
            guard let member = configuration.member(reported), reported == response.node || !isBeginningDetour else { return }
            if reported == response.node {
                following.announcement = (LeaderHint(node: reported, address: member.address, epoch: response.leaderEpoch), now)
            }
            // The current upstream may have lost the leader.
            guard member.address == following.address else { return follow(member.address, into: &effects) }
            return detourIfCutOff(from: member.address, through: response.node, into: &effects)
        }
        guard var preVote = election.preVote, isCurrent(response) else { return }
        if isBetterCandidate(response) {
            // The request has prompted the peer to campaign. If it did not the last time, the others
            // have to do without its vote. But not if it knows of commits that this node lacks: a
            // coordination record that would let this node lead anyway has been rolled back.
            let lacksCommits = setup.hasCoordinator && response.committed > log.end
            if lacksCommits || !election.yieldedTo.contains(response.node) { election.yield(to: response.node, at: now) }
            return
        }
        guard !preVote.supporters.contains(response.node) else { return }
        count(response, in: &preVote)
        election.preVote = preVote
        stepFollowerPreVote(into: &effects)
    }

    // MARK: - The pre-candidate

    /// The node has no upstream: it may have been the leader, and another node may be by now.
    mutating func becomePreCandidate(into effects: inout [NodeEffect]) {
        guard role == .follower, following.phase == .idle, pendingVote == nil, configuration.isVoter(setup.id),
            clusterID != .none, vote.standing != .newcomer
        else { return }
        // The grace period is the whole round: a returning node must not depose an active leader.
        let preVote = PreVote(now: now, grace: setup.options.preVoteTimeout, timeout: setup.options.preVoteTimeout)
        become(.preCandidate(preVote), into: &effects)
        stepPreCandidate(preVote, into: &effects)
    }

    /// Stores the round, unless it is decided.
    mutating func stepPreCandidate(_ preVote: PreVote, into effects: inout [NodeEffect]) {
        var preVote = preVote
        if isWon(preVote) { return becomeCandidate(.startup, force: .none, retry: preVote.retry, into: &effects) }
        if now < preVote.deadline { requestPreVotes(&preVote, into: &effects) }
        state = .preCandidate(preVote)
        if now >= preVote.deadline { abandonCampaign(timeoutFailure(of: preVote), into: &effects) }
    }

    mutating func preCandidateHandlePreVoteResponse(
        _ response: VoteResponse, _ preVote: PreVote, into effects: inout [NodeEffect]
    ) {
        if let reported = otherLeader(in: response) {
            return abandonCampaign(forLeader: reported, response.leaderEpoch, into: &effects)
        }
        guard isCurrent(response) else { return }
        // The request has prompted the peer to campaign.
        if hasElections, isBetterCandidate(response) {
            return abandonCampaign(.behind(response.node, response.last), into: &effects)
        }
        var preVote = preVote
        count(response, in: &preVote)
        stepPreCandidate(preVote, into: &effects)
    }

    private func timeoutFailure(of preVote: PreVote) -> PromotionFailure {
        let unconfirmed = unconfirmedVoters(responded: preVote.supporters)
        if !unconfirmed.isEmpty { return .unconfirmedFounder(unconfirmed) }
        if setup.hasCoordinator, case .unread = preVote.record { return .refusedByCoordinator("it does not respond") }
        let record: LeadershipRecord? = if case .present(let record) = preVote.record { record } else { nil }
        let quorum = quorum(cause: .startup, force: .none, record: record)
        return shortfall(of: preVote.supporters, preVote.provisionalVotes, quorum: quorum)
    }

    // MARK: - Requests and responses

    private func requestPreVotes(_ preVote: inout PreVote, into effects: inout [NodeEffect]) {
        guard preVote.retry.fire(at: now, interval: setup.options.retryInterval) else { return }
        readRecord(into: &effects)
        let request = VoteRequest(
            clusterID: clusterID, epoch: vote.epoch, candidate: setup.id, isPreVote: true, isAutomatic: true,
            last: log.endPosition, members: configuration.stamp)
        broadcast(request, except: preVote.supporters, into: &effects)
    }

    /// A quorum agrees, and no member is left that could still report a leader.
    private func isWon(_ preVote: PreVote) -> Bool {
        guard let quorum = quorum(for: preVote), isElected(by: preVote.supporters, preVote.provisionalVotes, quorum: quorum),
            unconfirmedVoters(responded: preVote.supporters).isEmpty
        else { return false }
        return now >= preVote.graceEnd || configuration.members.allSatisfy { $0.id == setup.id || preVote.isSupported(by: $0.id) }
    }

    /// A response for an earlier epoch may date from before the present leader was elected.
    private func isCurrent(_ response: VoteResponse) -> Bool { response.epoch == vote.epoch }

    private func count(_ response: VoteResponse, in preVote: inout PreVote) {
        if !response.isNewcomer || vote.standing == .founder {
            preVote.addSupporter(response.node)
        } else if !isAhead(response.last) {
            preVote.provisionalVotes.add(response)
        }
    }

    private func isBetterCandidate(_ response: VoteResponse) -> Bool {
        isAhead(response.last) && configuration.isVoter(response.node) && !response.isNewcomer
    }

    /// The leader that the peer hears, unless that is this node or has a stale epoch.
    private func otherLeader(in response: VoteResponse) -> NodeID? {
        response.leader != setup.id && response.leaderEpoch >= vote.epoch ? response.leader : nil
    }

    // MARK: - A peer's pre-vote

    /// A node with a longer log than the requester starts its own pre-vote at once. Of two
    /// concurrent pre-votes with equal logs, the one of the lower node id yields.
    mutating func observePreVote(_ request: VoteRequest, into effects: inout [NodeEffect]) {
        guard request.isAutomatic, let last = request.last, role == .follower, activeLeader == nil else { return }
        if mayCampaign && isBehind(last) {
            election.prompt(at: now)
            stepFollowerPreVote(into: &effects)
        } else if election.preVote != nil, !election.yieldedTo.contains(request.candidate),
            last > log.endPosition || request.candidate > setup.id
        {
            election.yield(to: request.candidate, at: now)
        } else if election.preVote == nil, let leader, leader.node != request.candidate {
            // The peer was first, and a second candidate would only delay it.
            election.cancelEarlyExpiry()
            // Perhaps only a connection is broken. A probe of the leader returns before the vote
            // request arrives. A node that may not campaign probes too: it votes, and may be a member
            // without knowing it yet.
            probe(leader.node, into: &effects)
        }
    }

    /// A pre-vote request that only asks a peer whom it follows.
    func probe(_ peer: NodeID, epoch: Epoch? = nil, into effects: inout [NodeEffect]) {
        var request = VoteRequest(
            clusterID: clusterID, epoch: epoch ?? vote.epoch, candidate: setup.id, isPreVote: true, members: configuration.stamp)
        request.incarnation = setup.incarnation
        effects.append(.sendPeer(peer, .voteRequest(request)))
    }

    /// This node's last records may have become durable only after the candidate's pre-vote. Having
    /// rejected the candidate, it has to campaign instead.
    mutating func promptElectionIfAhead(of request: VoteRequest) {
        guard request.isAutomatic, election.isLeaderDown, mayCampaign, let last = request.last, isBehind(last) else { return }
        election.prompt(at: now)
    }
}
