// The voter's side of an election: Raft's RequestVote, FENCE on the wire.
//
// A node votes for one candidate in an epoch, and the vote is on disk before the response is sent.
// Every request names its epoch, so delayed and duplicated ones are harmless.

import NexaSystem

extension ReplicaNode {
    mutating func handleVoteRequest(_ request: VoteRequest, from peer: NodeID, into effects: inout [NodeEffect]) {
        guard request.clusterID != .none, request.clusterID == clusterID || clusterID == .none, request.candidate == peer,
            configuration.isVoter(peer), peer != setup.id, isReachable(request.epoch)
        else { return }
        sawEpoch(request.epoch)
        sendNewerMembers(to: peer, than: request.members, into: &effects)
        if request.isPreVote {
            sendVoteResponse(to: peer, epoch: request.epoch, isGranted: false, isPreVote: true, into: &effects)
            return observePreVote(request, into: &effects)
        }
        // The end of the log or the vote is about to change. The candidate will retry.
        guard !following.isChangingLog, pendingVote == nil else { return }
        guard request.epoch > vote.epoch else {
            let isRepeated = request.epoch == vote.epoch && vote.leader == peer
            return sendVoteResponse(to: peer, epoch: request.epoch, isGranted: isRepeated, into: &effects)
        }
        guard canVote(for: request) else {
            promptElectionIfAhead(of: request)
            return sendVoteResponse(to: peer, epoch: request.epoch, isGranted: false, into: &effects)
        }
        grantVote(request, into: &effects)
    }

    /// Whether the candidate of a higher epoch gets this node's vote.
    private func canVote(for request: VoteRequest) -> Bool {
        // Newcomers elect only the founder, so its vote for another node could leave no leader.
        if isIndispensableFounder && !founderYields(to: request) { return false }
        if request.members < configuration.stamp { return false }
        // Leader stickiness (Raft dissertation, section 4.2.3).
        if request.isAutomatic && hasActiveLeader { return false }
        // The election restriction (section 3.6.1). A forced candidate sends no position.
        return !(request.last.map(isBehind) ?? false)
    }

    /// Leaves the current epoch and persists the vote. `votePersisted` sends the response.
    private mutating func grantVote(_ request: VoteRequest, into effects: inout [NodeEffect]) {
        let retryDelay = 2 * setup.options.campaignTimeout
        effects.append(.note(.voteGranted(to: request.candidate, epoch: request.epoch)))
        election.reset(at: now)
        switch role {
        case .leader: stepDown(to: nil, reason: "fenced by epoch \(request.epoch)", resumeAfter: retryDelay, into: &effects)
        case .candidate: abandonCampaign(.outvoted(epoch: request.epoch), into: &effects)
        case .follower:
            dropUpstream(
                .stop(ReplicationStop(.staleEpoch, "voted in epoch \(request.epoch)", epoch: request.epoch)), into: &effects)
            closeDownstreams(ReplicationStop(.roleChanged, epoch: request.epoch), into: &effects)
        case .fenced, .failed: break
        }
        if clusterID == .none { clusterID = request.clusterID }
        if following.resumeAt != nil { following.resumeAt = now + retryDelay }
        _ = persist(
            Vote(epoch: request.epoch, leader: request.candidate, standing: standingUnderAnother),
            for: .response(request.candidate), into: &effects)
    }

    func sendVoteResponse(
        to peer: NodeID, epoch: Epoch, isGranted: Bool, isPreVote: Bool = false, into effects: inout [NodeEffect]
    ) {
        let active = activeLeader
        var response = VoteResponse(
            node: setup.id, epoch: epoch, isGranted: isGranted, isPreVote: isPreVote, votedEpoch: vote.epoch,
            last: log.durablePosition, committed: log.committed, leader: active?.node, leaderEpoch: active?.epoch ?? 0,
            isNewcomer: vote.standing == .newcomer)
        response.report = ownReport
        effects.append(.sendPeer(peer, .voteResponse(response)))
    }

    // MARK: - Comparing logs

    /// Whether a log that ends at `last` is less up to date than this node's durable log.
    func isBehind(_ last: LogPosition) -> Bool {
        setup.rules.contains(.comparesEpochs) ? last < log.durablePosition : last.lsn < log.durable
    }

    /// Whether a log that ends at `last` is more up to date than this node's.
    func isAhead(_ last: LogPosition) -> Bool {
        setup.rules.contains(.comparesEpochs) ? last > log.endPosition : last.lsn > log.end
    }

    // MARK: - Leader stickiness

    /// This node, or the leader that it has heard within `leaderTimeout`, directly or through its
    /// upstream. Reports of other peers do not count, since they may stem from this node.
    var activeLeader: LeaderHint? {
        guard setup.rules.contains(.sticksToLeader) else { return nil }
        if case .leader(let leading) = state {
            return leading.isOpen || now - leading.since < setup.options.deadAfter ? leader : nil
        }
        guard role == .follower else { return nil }
        if following.isChangingLog && following.session != nil && now - following.lastHeard < setup.options.deadAfter {
            return leader
        }
        // A relay's welcome is no sign of life: followers that detour through each other would
        // keep a dead leader active.
        let heardAt = following.via.count == 1 ? following.leaderStreamedAt : following.leaderSeenAt
        if following.phase == .streaming && now - heardAt < leaderTimeout { return leader }
        guard let announced = following.announcement, now - announced.at < leaderTimeout,
            announced.leader.epoch >= vote.epoch
        else { return nil }
        return announced.leader
    }

    /// A leader counts itself as long as it passes check quorum.
    private var hasActiveLeader: Bool {
        guard case .leader(let leading) = state, setup.rules.contains(.sticksToLeader) else { return activeLeader != nil }
        return !hasLostQuorum(leading)
    }

    // MARK: - Persistence

    /// A vote that is being written to disk.
    struct PendingVote: Sendable {
        enum Purpose: Sendable {
            /// To adopt the epoch of the upstream's WELCOME.
            case welcome(SessionID)
            /// To grant this candidate's request.
            case response(NodeID)
            case campaign
            /// The same vote with a new standing.
            case standing
        }

        var vote: Vote
        var purpose: Purpose
    }

    /// Starts to write a vote. Returns false while another one is being written.
    mutating func persist(_ vote: Vote, for purpose: PendingVote.Purpose, into effects: inout [NodeEffect]) -> Bool {
        guard pendingVote == nil else { return false }
        precondition(vote.epoch >= self.vote.epoch, "the epoch of the vote never decreases")
        pendingVote = PendingVote(vote: vote, purpose: purpose)
        effects.append(.persistVote(vote, clusterID))
        return true
    }

    mutating func votePersisted(_ persisted: Vote, into effects: inout [NodeEffect]) {
        guard let pending = pendingVote, pending.vote == persisted else { return }
        pendingVote = nil
        vote = persisted
        sawEpoch(persisted.epoch)
        if log.verifiedEpoch < persisted.epoch { log.verifiedEpoch = 0 }
        switch pending.purpose {
        case .welcome(let session): adopted(session, into: &effects)
        case .response(let peer): sendVoteResponse(to: peer, epoch: persisted.epoch, isGranted: true, into: &effects)
        case .campaign: ownVotePersisted(into: &effects)
        case .standing: sendAck(into: &effects)
        }
    }
}
