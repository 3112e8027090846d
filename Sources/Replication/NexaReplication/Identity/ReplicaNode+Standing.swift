// Changes of a node's `Standing`: when its votes and acknowledgements stop counting, and when the
// cluster readmits it.
//
//     founder --(the others can elect a leader)-----------------------------+
//                                                                           v
//     newcomer, suspended --(caught up, and confirmed by the other voters)--> member
//     suspended -----------(elected by all voters)-------------------------> member
//
// Readmission follows the recovery protocol of Viewstamped Replication (Liskov and Cowling, 2012,
// section 4.3). Catching up restores the records that the node may have acknowledged. The other
// voters' responses show that it has not forgotten a vote for a later leader. They are sent to the
// member's address, so a copy that runs elsewhere never gets them.

extension ReplicaNode {
    /// Takes effect at once, and reaches the disk with the next vote.
    mutating func suspend(_ cause: Suspension, into effects: inout [NodeEffect]) {
        guard !vote.standing.isProvisional, role == .follower || role == .candidate else { return }
        effects.append(.note(.suspended(cause)))
        demote(to: .suspended, into: &effects)
    }

    mutating func demote(to standing: Standing, into effects: inout [NodeEffect]) {
        guard vote.standing != standing else { return }
        abandonCampaign(.newcomer, into: &effects)
        election.restart(at: now)
        vote.standing = standing
        hasUnpersistedStanding = true
        // Whatever it caught up with earlier does not count.
        following.staleness = Staleness()
    }

    mutating func updateStanding(into effects: inout [NodeEffect]) {
        guard vote.standing != .member, pendingVote == nil else { return }
        if hasUnpersistedStanding {
            _ = persist(vote, for: .standing, into: &effects)
        } else if isAdmissible(into: &effects) {
            if vote.standing == .suspended { effects.append(.note(.readmitted)) }
            _ = persist(Vote(epoch: vote.epoch, leader: vote.leader), for: .standing, into: &effects)
        }
    }

    private mutating func isAdmissible(into effects: inout [NodeEffect]) -> Bool {
        if vote.standing == .founder { return !isIndispensableFounder }
        if role == .leader { return true }
        guard role == .follower, following.phase == .streaming, log.verifiedEpoch == vote.epoch,
            following.staleness.freshAt ?? 0 > startedAt, pendingMembers == nil
        else {
            survey.caughtUpAt = nil
            return false
        }
        if isConfirmed { return true }
        survey.caughtUpAt = survey.caughtUpAt ?? now
        surveyPeers(otherVoters, into: &effects)
        return false
    }

    /// Whether enough voters have responded, none of them from a later epoch.
    var isConfirmed: Bool {
        guard following.welcome?.needsConfirmation == true, setup.rules.contains(.confirmsReadmission),
            clusterMembers.contains(where: { $0.id == setup.id && $0.isVoter })
        else { return true }
        let voters = otherVoters
        let responses = voters.compactMap { survey[$0.id] }.filter { $0.votedEpoch <= vote.epoch }
        if responses.count == voters.count { return true }
        // Every epoch begins in the coordinator's record.
        if setup.hasCoordinator { return !responses.isEmpty && following.recordEpoch == vote.epoch }
        // A commit quorum without this node intersects every vote quorum with it, once the campaigns
        // that a forgotten vote could still decide have timed out.
        let settled = responses.count { $0.isMember && $0.receivedAt >= startedAt + setup.options.campaignTimeout }
        return settled >= configuration.commitQuorum(among: voters.count + 1)
    }

    /// For the welcome. A founder and a forced leader cannot wait for the other voters: these may
    /// never have started, or be gone for good.
    var demandsConfirmation: Bool {
        guard case .leader(let leading) = state else { return true }
        return !isIndispensableFounder(leading) && !leading.presence.hasWrittenOffVoter
    }

    /// `promote --accept-loss` on the leader: provisional voters no longer wait for the absent ones.
    mutating func writeOffAbsentVoters(into effects: inout [NodeEffect]) {
        let waiting = downstreams.indices.filter { downstreams[$0].isProvisional && configuration.isVoter(downstreams[$0].node) }
        guard !waiting.isEmpty else { return }
        withLeaderState { node, leading in
            for voter in node.otherVoters where node.durable(on: voter.id) == nil { leading.presence.writeOff(voter.id) }
        }
        for index in waiting.reversed() { close(index, .roleChanged, "the absent voters were written off", into: &effects) }
    }

    /// The voters for which the node has been waiting too long; nil if it is not waiting.
    var awaitedVoters: [String]? {
        let needsLeader = vote.standing == .suspended && !following.isChangingLog && !isReadReplica
        guard vote.standing.isProvisional, role != .leader,
            let since = survey.caughtUpAt ?? (needsLeader ? max(following.leaderSeenAt, startedAt) : nil),
            now - since > setup.options.deadAfter + setup.options.campaignTimeout
        else { return nil }
        return otherVoters.filter { now - (survey[$0.id]?.receivedAt ?? 0) > setup.options.deadAfter || survey[$0.id] == nil }
            .map(\.name)
    }

    // MARK: - Diverged logs

    /// The log has records that its leader does not, under the leader's own positions: it was
    /// written outside the cluster. Its length must not win it an election.
    mutating func markLogAsForeign(into effects: inout [NodeEffect]) {
        demote(to: .newcomer, into: &effects)
        // The logs differ at an unknown LSN, so any committed record may exist only here.
        if log.committed > 0 {
            following.isDiverged = true
        } else {
            following.wantsSnapshot = true
        }
    }
}
