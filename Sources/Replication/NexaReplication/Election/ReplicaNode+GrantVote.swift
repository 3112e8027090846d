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
            respond(to: request, isGranted: false, into: &effects)
            return observePreVote(request, into: &effects)
        }
        // The end of the log, the vote or the standing may be about to change. The candidate will retry.
        guard !following.isChangingLog, pendingVote == nil, !isSurveying else { return }
        guard request.epoch > vote.epoch else {
            let isRepeated = request.epoch == vote.epoch && vote.leader == peer
            return respond(to: request, isGranted: isRepeated, into: &effects)
        }
        guard canVote(for: request) else {
            promptElectionIfAhead(of: request)
            return respond(to: request, isGranted: false, into: &effects)
        }
        grantVote(request, into: &effects)
    }

    /// Whether the candidate of a higher epoch gets this node's vote.
    private func canVote(for request: VoteRequest) -> Bool {
        // Newcomers elect only the founder, so its vote for another node could leave no leader.
        if isIndispensableFounder && !founderYields(to: request) { return false }
        if request.members < configuration.stamp { return false }
        // Leader stickiness (Raft dissertation, section 4.2.3).
        if request.isAutomatic && hasActiveLeader && !isEarlyRequestOfRelay(request) { return false }
        // The election restriction (section 3.6.1). A forced candidate sends no position.
        return !(request.last.map(isBehind) ?? false)
    }

    /// Leaves the current epoch and persists the vote. `votePersisted` sends the response.
    private mutating func grantVote(_ request: VoteRequest, into effects: inout [NodeEffect]) {
        invariant(request.epoch > vote.epoch && pendingVote == nil, "a node grants one vote in an epoch")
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
            for: .response(request), into: &effects)
    }

    private func respond(to request: VoteRequest, isGranted: Bool, into effects: inout [NodeEffect]) {
        var response = voteResponse(to: request.candidate, epoch: request.epoch)
        if isEarlyRequestOfRelay(request) { (response.leader, response.leaderEpoch) = (nil, 0) }
        response.isGranted = isGranted
        response.isPreVote = request.isPreVote
        response.incarnation = request.incarnation
        effects.append(.sendPeer(request.candidate, .voteResponse(response)))
    }

    /// A response that grants nothing.
    func voteResponse(to peer: NodeID, epoch: Epoch) -> VoteResponse {
        let active = activeLeader
        var response = VoteResponse(
            node: setup.id, epoch: epoch, isGranted: false, votedEpoch: vote.epoch,
            last: log.durablePosition, committed: log.committed, leader: active?.node, leaderEpoch: active?.epoch ?? 0,
            isNewcomer: vote.standing.isProvisional)
        response.isSuspended = vote.standing == .suspended
        response.observed = observedPosition(of: peer)
        response.knowsOwner = storedTopology?.nodes.contains { $0.hasOwner && NodeID(name: $0.name) == peer } ?? false
        response.report = ownReport
        return response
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

    /// A node that relays this one's stream asks for votes long before its timeout, so it knows that
    /// the leader is down. What this node has heard through it is older than that.
    private func isEarlyRequestOfRelay(_ request: VoteRequest) -> Bool {
        request.isAutomatic && role == .follower && following.phase == .streaming
            && following.via.dropLast().contains(request.candidate)
            && now - following.leaderSeenAt < setup.options.electionTimeout / 2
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
            /// To grant this request.
            indirect case response(VoteRequest)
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
        invariant(vote.epoch >= self.vote.epoch, "the epoch of the vote never decreases")
        pendingVote = PendingVote(vote: vote, purpose: purpose)
        hasUnpersistedStanding = false
        effects.append(.persistVote(vote, clusterID))
        return true
    }

    mutating func votePersisted(_ persisted: Vote, into effects: inout [NodeEffect]) {
        guard let pending = pendingVote, pending.vote == persisted else { return }
        pendingVote = nil
        vote = Vote(
            epoch: persisted.epoch, leader: persisted.leader,
            standing: hasUnpersistedStanding ? vote.standing : persisted.standing)
        sawEpoch(persisted.epoch)
        if log.verifiedEpoch < persisted.epoch { log.verifiedEpoch = 0 }
        switch pending.purpose {
        case .welcome(let session): adopted(session, into: &effects)
        case .response(let request): respond(to: request, isGranted: true, into: &effects)
        case .campaign: ownVotePersisted(into: &effects)
        case .standing: sendAck(into: &effects)
        }
    }
}
