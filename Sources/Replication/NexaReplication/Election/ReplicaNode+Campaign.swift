// The candidate's side of an election (Raft dissertation, section 3.4): it acquires an epoch,
// persists its own vote, collects the votes of a quorum and becomes the leader.
//
// Unlike in Raft, a candidate that learns of a voter with a longer log abandons its campaign and
// names that voter, so that an operator knows whom to promote. A newcomer (`Standing`) campaigns
// only when it is forced to, or as the target of a leadership transfer. A suspended member needs
// all votes (`ProvisionalVotes`).

import NexaSystem

extension ReplicaNode {
    /// Whether the node is a candidate that neither an operator nor a leader has asked to be one.
    package var hasAutomaticCampaign: Bool {
        switch state {
        case .preCandidate: true
        case .candidate(let campaign): campaign.cause != .requested
        case .follower, .leader, .modifyingLeader, .fenced, .failed: false
        }
    }

    /// Starts a campaign, which replaces an automatic one.
    mutating func campaign(
        _ cause: Campaign.Cause, force: PromotionForce = .none, isTransferTarget: Bool = false, into effects: inout [NodeEffect]
    ) {
        // A node without a cluster id would found a cluster of its own.
        guard configuration.isVoter(setup.id), clusterID != .none else { return effects.append(.promotionFailed(.notMember)) }
        guard vote.standing != .newcomer || force == .acceptLoss || isTransferTarget else {
            return effects.append(.promotionFailed(.newcomer))
        }
        // A requested campaign skips the pre-vote, in which the voters confirm a founder.
        if cause == .requested, force != .acceptLoss, case let unconfirmed = unconfirmedVoters(), !unconfirmed.isEmpty {
            return effects.append(.promotionFailed(.unconfirmedFounder(unconfirmed)))
        }
        guard role == .follower || hasAutomaticCampaign, pendingVote == nil, !following.isChangingLog else {
            if hasAutomaticCampaign { become(.follower, into: &effects) }
            return effects.append(.promotionFailed(.busy))
        }
        dropUpstream(.quiet, into: &effects)
        closeDownstreams(ReplicationStop(.roleChanged, "a promotion is in progress"), into: &effects)
        becomeCandidate(cause, force: force, retry: RetryTimer(dueAt: now + setup.options.retryInterval), into: &effects)
    }

    mutating func becomeCandidate(
        _ cause: Campaign.Cause, force: PromotionForce, retry: RetryTimer, into effects: inout [NodeEffect]
    ) {
        let campaign = Campaign(
            cause: cause, force: force, standing: vote.standing, deadline: now + setup.options.campaignTimeout, retry: retry)
        become(.candidate(campaign), into: &effects)
        // A pre-candidate has no upstream, so its gate is closed already.
        if cause != .startup { effects.append(.gate(.closed(leader: nil, address: nil, epoch: vote.epoch))) }
        let floor = max(vote.epoch, highestEpochSeen, log.history.lastEpoch)
        let claim = LeadershipClaim(
            node: setup.id, clusterID: clusterID, floor: floor, proposed: configuration.nextEpoch(after: floor, for: setup.id),
            isForced: force == .acceptLoss)
        effects.append(.coordinate(.acquire(claim)))
    }

    mutating func epochAcquired(_ epoch: Epoch, _ record: LeadershipRecord?, into effects: inout [NodeEffect]) {
        guard case .candidate(var campaign) = state, campaign.phase == .acquiringEpoch else { return }
        guard epoch > vote.epoch, epoch > log.history.lastEpoch, epoch < .tooHigh else {
            return abandonCampaign(
                .refusedByCoordinator("epoch \(epoch) is not above \(vote.epoch), or too high"), into: &effects)
        }
        campaign.epochAcquired(epoch, record: record)
        state = .candidate(campaign)
        let own = Vote(epoch: epoch, leader: setup.id, standing: campaign.standing)
        if !persist(own, for: .campaign, into: &effects) { abandonCampaign(.busy, into: &effects) }
    }

    mutating func epochRefused(_ reason: String, into effects: inout [NodeEffect]) {
        guard case .candidate(let campaign) = state, campaign.phase == .acquiringEpoch else { return }
        abandonCampaign(.refusedByCoordinator(reason), into: &effects)
    }

    mutating func ownVotePersisted(into effects: inout [NodeEffect]) {
        guard case .candidate(var campaign) = state, campaign.phase == .persistingVote, campaign.epoch == vote.epoch else {
            return
        }
        campaign.ownVotePersisted(at: now)
        stepCandidate(campaign, into: &effects)
    }

    /// Tallies the votes and repeats the requests. Stores the campaign, unless it is decided.
    mutating func stepCandidate(_ campaign: Campaign, into effects: inout [NodeEffect]) {
        guard campaign.phase == .requestingVotes else {
            if now >= campaign.deadline, pendingVote == nil { abandonCampaign(.busy, into: &effects) }
            return
        }
        let quorum = quorum(cause: campaign.cause, force: campaign.force, record: campaign.record)
        let isExpired = now >= campaign.deadline
        if isElected(by: campaign.votes, campaign.provisionalVotes, quorum: quorum)
            || (isExpired && campaign.force == .acceptLoss)
        {
            return becomeLeader(campaign, into: &effects)
        }
        if isExpired {
            let noQuorum = shortfall(of: campaign.votes, campaign.provisionalVotes, quorum: quorum)
            return abandonCampaign(campaign.rejectingFounder.map { .founderStays($0) } ?? noQuorum, into: &effects)
        }
        var campaign = campaign
        if campaign.retry.fire(at: now, interval: setup.options.retryInterval) {
            let request = VoteRequest(
                clusterID: clusterID, epoch: campaign.epoch, candidate: setup.id, isAutomatic: campaign.cause != .requested,
                last: campaign.force == .acceptLoss ? nil : log.endPosition, members: configuration.stamp)
            broadcast(request, except: campaign.votes, into: &effects)
        }
        state = .candidate(campaign)
    }

    func broadcast(_ request: VoteRequest, except responded: [NodeID], into effects: inout [NodeEffect]) {
        var request = request
        request.incarnation = setup.incarnation
        for member in configuration.members where member.id != setup.id && !responded.contains(member.id) {
            effects.append(.sendPeer(member.id, .voteRequest(request)))
        }
    }

    // MARK: - Responses

    mutating func candidateHandleVoteResponse(_ response: VoteResponse, _ campaign: Campaign, into effects: inout [NodeEffect]) {
        guard campaign.phase == .requestingVotes, response.epoch == campaign.epoch else { return }
        if !response.isGranted, response.votedEpoch >= campaign.epoch {
            return abandonCampaign(.outvoted(epoch: response.votedEpoch), into: &effects)
        }
        if isAhead(response.last), campaign.force == .none {
            // A rejection needs no disk write and so arrives before any vote. Yielding to a node that
            // never campaigns would block all elections.
            guard couldLeadInstead(response, campaign) else { return }
            // This node has yielded to the peer before, in vain.
            if !response.isGranted, campaign.cause == .electionTimeout, election.yieldedTo.contains(response.node) { return }
            return abandonCampaign(.behind(response.node, response.last), into: &effects)
        }
        var campaign = campaign
        if response.isGranted {
            campaign.countVote(response)
            stepCandidate(campaign, into: &effects)
        } else if campaign.cause != .requested, let reported = response.leader, reported != setup.id {
            abandonCampaign(forLeader: reported, response.leaderEpoch, into: &effects)
        } else {
            // The other votes may suffice, and the founder yields once it knows enough members.
            campaign.rejectingFounder = response.node
            state = .candidate(campaign)
        }
    }

    /// Whether a peer's longer log is a reason to yield. A newcomer's is only if an operator could
    /// force that node to lead, or if this node is the founder and depends on its vote.
    private func couldLeadInstead(_ response: VoteResponse, _ campaign: Campaign) -> Bool {
        configuration.isVoter(response.node)
            && (!response.isNewcomer || campaign.cause == .requested || campaign.standing == .founder)
    }

    // MARK: - Losing

    /// A candidate or pre-candidate becomes a follower again.
    mutating func abandonCampaign(_ failure: PromotionFailure, into effects: inout [NodeEffect]) {
        let cause: Campaign.Cause
        var isIgnored = false
        switch state {
        case .preCandidate(let preVote): (cause, isIgnored) = (.startup, preVote.supporters.isEmpty)
        case .candidate(let campaign): cause = campaign.cause
        case .follower, .leader, .modifyingLeader, .fenced, .failed: return
        }
        become(.follower, into: &effects)
        following.phase = .idle
        switch cause {
        case .startup:
            if failure != following.loggedFailure { effects.append(.note(.electionLost(failure))) }
            following.loggedFailure = failure
            // The node with the longer log is to lead, so there is no retry.
            if case .behind = failure { break }
            following.resumeAt = now + setup.options.retryInterval
            // Members ignore a node that was removed from the cluster while it was down.
            if isIgnored { tryNextMember(into: &effects) }
        case .electionTimeout: effects.append(.note(.electionLost(failure)))
        case .requested: effects.append(.promotionFailed(failure))
        }
        election.reset(at: now)
        following.retryAt = now + setup.options.reconnectDelay
    }

    mutating func abandonCampaign(forLeader node: NodeID, _ epoch: Epoch, into effects: inout [NodeEffect]) {
        abandonCampaign(.leaderAlive(node, epoch), into: &effects)
        if let member = configuration.member(node) { follow(member.address, into: &effects) }
    }
}
