// The leader: starting an epoch, advancing the commit point, its tick, and stepping down.
//
// A function that takes a `LeaderState` as `inout` runs inside `withLeaderState`.

import NexaSystem

extension ReplicaNode {
    // MARK: - Starting an epoch

    /// Appends EPOCH_START, the counterpart of the no-op entry with which a Raft leader starts its term.
    mutating func becomeLeader(_ campaign: Campaign, into effects: inout [NodeEffect]) {
        invariant(vote.epoch == campaign.epoch, "a leader's own vote is durable")
        let isFailover = campaign.cause == .electionTimeout
        let voters = campaign.record?.voters ?? configuration.voterIDs
        var leading = LeaderState(
            epoch: campaign.epoch, since: now,
            commit: CommitPoint(
                configuration: configuration, own: setup.id, needsEpochStart: setup.rules.contains(.commitsFromEpochStart),
                deciding: voters),
            presence: VoterPresence(
                configuration: configuration, own: setup.id, since: now, isForced: campaign.force == .acceptLoss),
            voters: VoterChange(
                present: voters, isSettled: campaign.record?.isSettled ?? true, failedLeader: isFailover ? leader?.node : nil))
        if isFailover && setup.options.failover == .noCandidate { leading.resignAt = now + setup.options.electionTimeout }
        if avoidsLeadership { leading.resignAt = now }
        // A read replica that was promoted by force must not draw the others away from their cluster.
        if isReadReplica { directory = NodeDirectory() }
        learnedMembers = []
        for voter in campaign.votes { observedPositions[voter] = LogPosition(epoch: campaign.epoch, lsn: 0) }
        leader = LeaderHint(node: setup.id, address: setup.address, epoch: campaign.epoch)
        following.address = nil
        become(.leader(leading), into: &effects)
        reserveSlotsForMembers(into: &effects)
        effects.append(.appendEpochStart(campaign.epoch))
    }

    mutating func epochStartAppended(_ epoch: Epoch, _ lsn: LSN, into effects: inout [NodeEffect]) {
        guard role == .leader || role == .fenced, epoch > log.history.lastEpoch else { return }
        log.history.begin(epoch, at: lsn)
        log.end = max(log.end, lsn)
        log.chain = nil
        marks.append(lsn: lsn, byteCount: marks.last.byteCount, at: now)
        withLeaderState { node, leading in
            guard leading.epoch == epoch else { return }
            node.log.verifiedEpoch = epoch
            node.show(upTo: .max, into: &effects)
            leading.commit.epochStart = lsn
            node.leaderLogSynced(&leading, into: &effects)
            node.pumpAll(into: &effects)
        }
    }

    /// Sends PROMOTED to the members and read replicas that are not connected.
    private func announce(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard let firstLSN = leading.firstLSN, leading.announcement.fire(at: now, interval: setup.options.heartbeatInterval)
        else { return }
        // Older entries of the directory come from the disk, and may be the members of another cluster.
        let replicas = setup.rules.contains(.announcesToReplicas) ? readReplicas(ageMax: replicaAgeMax) : []
        for node in configuration.members + replicas where node.id != setup.id && !isConnected(node.id) {
            var promoted = Promoted(
                clusterID: clusterID, epoch: vote.epoch, firstLSN: firstLSN, leader: setup.id, address: setup.address)
            promoted.member = configuration.member(node.id)?.id
            promoted.isForReadReplica = promoted.member == nil
            effects.append(.sendPeer(node.id, .promoted(promoted)))
        }
    }

    /// A silent follower relays nothing: the members behind it have to connect to the leader.
    /// The route heard last decides, because a restart can leave a half-open connection behind.
    private func isConnected(_ node: NodeID) -> Bool {
        let routes = downstreams.lazy.filter { $0.node == node || $0.relayed.contains { $0.node == node } }
        guard let route = routes.max(by: { $0.lastHeard < $1.lastHeard }) else { return false }
        return route.node == node || now - route.lastHeard <= 2 * setup.options.heartbeatInterval
    }

    // MARK: - The commit point

    mutating func leaderLogSynced(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard leading.firstLSN != nil else { return }
        if leading.recordDurable(log.durable) {
            effects.append(.promoted(vote.epoch))
            effects.append(.gate(.open(vote.epoch)))
            announce(&leading, into: &effects)
        }
        advanceCommit(&leading, into: &effects)
    }

    /// Recomputes the commit point, and continues the reads and the transfer that wait for it.
    mutating func advanceCommit(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        if let committed = leading.commit.committed, committed > log.committed {
            log.committed = committed
            effects.append(.committed(committed))
            pumpAll(into: &effects)
            sendPositions(into: &effects)
        }
        if !leading.reads.isEmpty { completeConfirmedReads(&leading, into: &effects) }
        stepTransfer(&leading, into: &effects)
    }

    /// The highest LSN that is durable on `count` nodes, including this leader; 0 in any other role.
    package mutating func durable(onNodes count: Int) -> LSN {
        var lsn: LSN = 0
        withLeaderState { node, leading in
            lsn = leading.durable(onNodes: count, own: node.log.durable, downstreams: node.downstreams)
        }
        return lsn
    }

    /// The durable position of `node`, Raft's match index; nil unless it follows this node, directly
    /// or through another one.
    func durable(on node: NodeID) -> LSN? {
        var found: LSN?
        for downstream in downstreams where downstream.phase == .streaming {
            if downstream.node == node { found = max(found ?? 0, downstream.durable) }
            for relayed in downstream.relayed where relayed.node == node {
                found = max(found ?? 0, min(relayed.durable, downstream.durable))
            }
        }
        return found
    }

    // MARK: - Time

    mutating func tickLeader(into effects: inout [NodeEffect]) {
        var hasQuorum = true
        withLeaderState { node, leading in
            guard leading.firstLSN != nil else { return }
            hasQuorum = node.checkQuorum(&leading)
            if hasQuorum { node.stepLeader(&leading, into: &effects) }
        }
        guard !hasQuorum else { return stepDownIfStalled(into: &effects) }
        stepDown(to: nil, reason: "no quorum has responded: there may be another leader", resumeAfter: 0, into: &effects)
    }

    private mutating func stepLeader(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        stepVoterChange(&leading, into: &effects)
        stepMembershipChange(&leading, into: &effects)
        expireReads(&leading, into: &effects)
        expireRelayedReads(into: &effects)
        if leading.isOpen {
            announce(&leading, into: &effects)
            resignIfDue(&leading, into: &effects)
        }
        stepTransfer(&leading, into: &effects)
        let verdict = flowVerdict(leading.commit)
        if verdict != leading.flow {
            leading.flow = verdict
            effects.append(.flow(verdict))
        }
    }

    private func flowVerdict(_ commit: CommitPoint) -> FlowVerdict {
        let held = FlowControl.heldBackAt(commit) { now - $0.lastHeard <= setup.options.deadAfter && $0.lastHeard > 0 }
        guard let held, let since = marks.passed(held) else { return .open }
        return FlowControl.verdict(
            byteCount: marks.last.byteCount - min(marks.last.byteCount, marks.byteCount(at: held)), age: now - since,
            options: setup.options)
    }

    // MARK: - Stepping down

    /// A later epoch exists, or may: the node acknowledges nothing more and seals its log. If it knows
    /// no leader, it becomes a pre-candidate after `resumeAfter`, so that a vote for a candidate that
    /// then fails does not leave the cluster without one.
    mutating func stepDown(
        to hint: LeaderHint?, reason: String, resumeAfter: Microseconds? = nil, into effects: inout [NodeEffect]
    ) {
        guard case .leader(let leading) = state else { return }
        endLeadership(leading, reason: reason, into: &effects)
        closeDownstreams(ReplicationStop(.roleChanged, reason, epoch: highestEpochSeen), into: &effects)
        leader = hint
        following.address = hint?.address
        following.retryAt = now
        following.leaderSeenAt = now
        following.resumeAt = hint == nil ? resumeAfter.map { now + $0 } : nil
        become(.fenced, into: &effects)
        effects.append(.gate(.closed(leader: hint?.node, address: hint?.address, epoch: highestEpochSeen)))
        effects.append(.sealWrites)
    }

    /// Responds to every request that waits for this leader. The caller changes the role.
    mutating func endLeadership(_ leading: LeaderState, reason: String, into effects: inout [NodeEffect]) {
        for voter in otherVoters { rememberPosition(of: voter.id) }
        for round in leading.reads.rounds { completeRead(round.requester, nil, reason, into: &effects) }
        if let transfer = leading.transfer {
            let progress = SwitchoverProgress(
                state: transfer.isTargetNotified ? .done : .aborted, lsn: transfer.finalLSN ?? log.end, reason: reason)
            effects.append(.switchoverProgress(progress))
        }
        if let change = leading.membershipChange, !change.isReported {
            let response = MemberChangeReply(isDone: false, reason: "\(reason); the change may continue under the next leader")
            effects.append(.membersChanged(response))
        }
        log.verifiedEpoch = 0
    }

    mutating func writesSealed(_ end: LSN, _ chain: UInt64, into effects: inout [NodeEffect]) {
        guard role == .fenced else { return }
        log.end = max(log.end, end)
        log.chain = chain
        forgetOtherEnds(into: &effects)
        following.phase = .idle
        become(.follower, into: &effects)
        connect(into: &effects)
    }
}
