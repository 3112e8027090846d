// Elections: members that miss their leader elect a new one, without an operator.
//
//     follower --(nobody heard of a leader for `electionTimeout` and a while)--> it asks: do others miss it, too?
//         ^                                                                         |
//         +----(somebody hears one, or has a newer log and stands instead)----------+--(a majority misses it)--> candidate
//
// The inquiry contains no promise and raises no epoch, so a node that was cut off alone deposes no leader when it comes back.
// What follows is a candidacy like any other: the quorums and promises of +Candidacy protect what was committed, not this file.
//
// This file only avoids needless elections. A node that hears a living leader promises nothing to a candidate that became one by
// itself. A node with a longer log than the candidate's refuses it and becomes a candidate itself.
//
// A leader whose port refuses connections is down, not slow: its followers start the pre-vote at once.

import NexaStorage

/// What a follower that misses its leader has heard from the others.
struct LeaderInquiry: Sendable {
    /// Members that answered and miss the leader as well.
    var answered: [NodeID] = []
    /// After this the answers are too old, and the inquiry begins again.
    var deadline: Microseconds
    var nextTry: Microseconds
    /// Until then the leader that is missed may still send a message.
    var graceEnd: Microseconds
    /// What the witness or etcd keeps of the cluster, once it has answered.
    var record: LeadershipRecord?
    var hasLooked = false
}

extension ClusterConfiguration {
    /// Voters that have to agree on an elected leader: never fewer than a majority, or each half of a cluster could have one.
    package var electionQuorum: Int { max(fenceQuorum, voterCount / 2 + 1) }

    /// Whether the others can replace a leader that is gone.
    package var isElective: Bool { electionQuorum < voterCount }
}

extension ReplicaNode {
    /// Whether members of this cluster elect leaders.
    package var hasElections: Bool { setup.options.failover != .off && allowsElections }

    /// Whether the members are enough for an election, whatever this node's `failover` setting is.
    var allowsElections: Bool { configuration.isElective || setup.hasThirdParty && configuration.voterCount > 1 }

    /// How long a leader may be silent. What a follower of a follower hears is older, by up to two heartbeats for each node between.
    var leaderPatience: Microseconds {
        let hopCount = following.phase == .streaming ? max(0, following.via.count - 1) : 0
        return (hasElections ? setup.options.electionTimeout : setup.options.deadAfter)
            + 2 * setup.options.heartbeatInterval * UInt64(hopCount)
    }

    var mayStand: Bool {
        hasElections && role == .follower && configuration.isVoter(setup.id) && clusterID != .none
            && promise.standing != .newcomer && pendingPromise == nil && !following.isChangingLog
    }

    /// This node itself, or the leader that it has heard within `leaderPatience`, through its upstream or directly. Reports of
    /// other nodes do not count: they may come from this node.
    var livingLeader: LeaderHint? {
        guard setup.rules.contains(.keepsLivingLeaders) else { return nil }
        switch role {
        case .leader:
            guard let leading, leading.isOpen || now - leading.since < setup.options.deadAfter else { return nil }
            return leader
        case .follower:
            if following.isChangingLog && following.session != nil && now - following.lastHeard < setup.options.deadAfter {
                return leader
            }
            if following.phase == .streaming && now - following.leaderStreamedAt < leaderPatience { return leader }
            guard let word = following.leaderWord, now - word.at < leaderPatience, word.leader.epoch >= promise.epoch else {
                return nil
            }
            return word.leader
        case .candidate, .fenced, .failed: return nil
        }
    }

    /// When this node begins to ask about a leader that stays silent. The time is different for each node and each inquiry, so
    /// that nodes rarely ask together, and longer with a lower priority. A node that is no candidate asks only after another one
    /// has called on it (`calledAt`) and no leader was heard since.
    var electionDueAt: Microseconds {
        let timeout = setup.options.electionTimeout
        if let calledAt = following.calledAt { return isCandidate ? calledAt : calledAt + timeout }
        guard setup.options.failover == .auto else { return .max }
        let dice = (setup.id.rawValue ^ (following.inquiryCount &* 0x9E37_79B9_7F4A_7C15)) &* 0xBF58_476D_1CE4_E5B9
        // A damaged node lets every healthy one go first, but campaigns in the end: a damaged leader is better than none.
        let yields = avoidsLeadership && following.gaveWayTo.isEmpty
        let rank = ReplicationOptions.priorityMax - setup.options.priority + (yields ? 150 : 0)
        let handicap = timeout * UInt64(rank) / 50
        let due = following.leaderHeardAt + leaderPatience + (dice >> 33) % max(1, timeout)
        return min(due, following.refusedAt ?? due) + handicap
    }

    /// The upstream's port refused the connection. If this node streamed from the leader at that
    /// address, the pre-vote is due at once. Only the first refusal counts: later ones would undo a
    /// decision to leave the election to a peer.
    mutating func noteRefusal(_ session: SessionID, into effects: inout [NodeEffect]) {
        guard isUpstream(session), !following.isLeaderDown, following.epoch == promise.epoch,
            following.address == following.directAddress
        else { return }
        following.isLeaderDown = true
        following.leaderWord = nil
        following.refusedAt = now
        following.inquiry?.graceEnd = now
        // Followers of this node would report the leader as alive.
        if hasElections { closeDownstreams(ReplicationStop(.roleChanged, "the leader is down"), into: &effects) }
    }

    /// A leader lives, or another node is about to become one.
    mutating func noteLeaderIsHeard(_ age: Microseconds = 0) {
        following.leaderHeardAt = max(following.leaderHeardAt, now - min(now, age))
        following.refusedAt = nil
        if let calledAt = following.calledAt, calledAt < following.leaderHeardAt { following.calledAt = nil }
    }

    // MARK: - Asking

    /// Continues the inquiry whether others miss the leader, or ends it. True when this node becomes a candidate.
    mutating func stepElection(into effects: inout [NodeEffect]) -> Bool {
        guard mayStand, now >= electionDueAt else {
            following.inquiry = nil
            return false
        }
        let new = LeaderInquiry(
            deadline: now + setup.options.askTimeout + setup.options.electionGrace, nextTry: now,
            graceEnd: following.isLeaderDown ? now : now + setup.options.electionGrace)
        var inquiry = following.inquiry ?? new
        let others = configuration.members.filter { $0.id != setup.id }
        let ballot = ballot(inquiry.record, inquiry.hasLooked)
        if let ballot, ballot.isWon(by: inquiry.answered + [setup.id]),
            inquiry.answered.count == others.count || now >= inquiry.graceEnd
        {
            stand(into: &effects)
            return true
        }
        if now >= inquiry.deadline { inquiry = new }
        if now >= inquiry.nextTry {
            inquiry.nextTry = now + setup.options.fenceRetry
            look(into: &effects)
            let question = Fence(
                clusterID: clusterID, epoch: promise.epoch, candidate: setup.id, isDry: true, isElection: true,
                last: log.endPosition, members: configuration.stamp)
            for member in others where !inquiry.answered.contains(member.id) {
                effects.append(.sendPeer(member.id, .fence(question)))
            }
        }
        following.inquiry = inquiry
        return false
    }

    private mutating func stand(into effects: inout [NodeEffect]) {
        forgetInquiry()
        effects.append(.note(.leaderMissed(leader?.node, silence: now - min(now, following.leaderHeardAt))))
        noteLeaderIsHeard()
        beginCandidacy(cause: .election, force: .none, into: &effects)
    }

    mutating func forgetInquiry() {
        following.inquiry = nil
        following.calledAt = nil
        following.refusedAt = nil
        following.inquiryCount += 1
    }

    /// A peer's answer to the inquiry.
    mutating func takeInquiryAnswer(_ reply: Fenced, into effects: inout [NodeEffect]) {
        guard reply.isDry else { return }
        if let living = reply.leader, living != setup.id, reply.leaderEpoch >= promise.epoch {
            // Late answers also name a leader to follow.
            guard livingLeader == nil else { return }
            forgetInquiry()
            noteLeaderIsHeard()
            guard let member = configuration.member(living) else { return }
            if living == reply.node {
                following.leaderWord = (LeaderHint(node: living, address: member.address, epoch: reply.leaderEpoch), now)
            }
            // This node may be following one that has lost the leader.
            if member.address != following.address { follow(member.address, into: &effects) }
            return
        }
        guard following.inquiry != nil, isAnswer(reply) else { return }
        if isAhead(reply.last) && configuration.isVoter(reply.node) && !reply.isNewcomer {
            // The peer has a longer log. It was told where this one ends, and becomes a candidate itself; or it cannot, and the
            // others have to do without its vote.
            // Never where the peer knows of commits that this node lacks: a coordination record that
            // lets this node lead all the same has been rolled back.
            let lacksCommits = setup.hasThirdParty && reply.committed > log.end
            guard lacksCommits || !following.gaveWayTo.contains(reply.node) else { return }
            return giveWay(to: reply.node)
        }
        guard !reply.isNewcomer || promise.standing == .founder, !following.inquiry!.answered.contains(reply.node) else { return }
        following.inquiry!.answered.append(reply.node)
        _ = stepElection(into: &effects)
    }

    /// Once for each peer: one that receives no answers would otherwise repeat its inquiry for ever.
    private mutating func giveWay(to peer: NodeID) {
        forgetInquiry()
        if !following.gaveWayTo.contains(peer) { following.gaveWayTo.append(peer) }
        noteLeaderIsHeard()
    }

    // MARK: - Being asked

    /// A peer misses the leader and asks. Of two with equal logs that ask at the same time, one gives way; a node with a longer
    /// log becomes a candidate at once.
    mutating func noteInquiry(_ fence: Fence, into effects: inout [NodeEffect]) {
        guard fence.isElection, let last = fence.last, role == .follower, livingLeader == nil else { return }
        if mayStand && isBehind(last) {
            following.calledAt = following.calledAt ?? now
            _ = stepElection(into: &effects)
        } else if following.inquiry != nil, !following.gaveWayTo.contains(fence.candidate),
            last > log.endPosition || fence.candidate > setup.id
        {
            giveWay(to: fence.candidate)
        } else if following.inquiry == nil, let leader, leader.node != fence.candidate {
            // The peer was first, and a second candidate would only delay it.
            following.refusedAt = nil
            // The leader may live, and only a connection to it be broken: this node asks it directly, and the answer is here
            // before the vote. A node that may not become a candidate asks as well: it votes, and may be a member that does not
            // know it yet.
            let question = Fence(
                clusterID: clusterID, epoch: promise.epoch, candidate: setup.id, isDry: true,
                members: configuration.stamp)
            effects.append(.sendPeer(leader.node, .fence(question)))
        }
    }

    /// This node has refused its vote. Its last records may have reached the disk only after the
    /// pre-vote: then it has to campaign in the candidate's place.
    mutating func noteRefusedVote(_ fence: Fence) {
        guard fence.isElection, following.isLeaderDown, mayStand, let last = fence.last, isBehind(last) else { return }
        following.calledAt = following.calledAt ?? now
    }

    /// Whether a candidate gets no promise, whatever its epoch.
    func refuses(_ fence: Fence) -> Bool {
        if fence.members < configuration.stamp { return true }
        if fence.isElection && hearsQuorum { return true }
        return fence.last.map(isBehind) ?? false
    }

    /// Whether this node hears a living leader; on a leader, whether it is certain to be one still.
    private var hearsQuorum: Bool {
        guard role == .leader, setup.rules.contains(.keepsLivingLeaders) else { return livingLeader != nil }
        return !mayBeReplaced
    }

    /// A log that ends at `last` lacks something that this node's disk has.
    private func isBehind(_ last: LogPosition) -> Bool {
        setup.rules.contains(.comparesEpochs) ? last < log.durablePosition : last.lsn < log.durable
    }

    // MARK: - The leader

    /// A node that leads only because nobody else had its records hands over as soon as a candidate has them.
    mutating func lookForCandidate(into effects: inout [NodeEffect]) {
        guard let due = leading!.handsOverAt, now >= due, leading!.handover == nil else { return }
        leading!.handsOverAt = now + setup.options.electionTimeout
        guard let successor else { return }
        // Writes wait during a switchover: if this one fails, the next one comes only after a while.
        leading!.handsOverAt = now + 10 * setup.options.deadAfter
        beginSwitchover(successor, setup.options.deadAfter, into: &effects)
    }
}
