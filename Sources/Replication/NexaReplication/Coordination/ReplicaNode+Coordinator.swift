// The use of an external coordinator, a witness or etcd, whose `LeadershipRecord` lists the voters
// that count. The list works like Kafka's set of in-sync replicas. A leader removes a silent voter
// from the record before it commits without it. Once the voter has caught up, commits wait for it
// again before it is added back. So the record's voters have every committed write, even if only one
// is left.
//
//     {a, b} --(b is silent; b is removed)--> {a} --(b catches up; commits wait for b; b is added)--> {a, b}
//
// While a change is being written either record may be in force, and commits need both quorums. The
// new quorum first has to catch up to the leader's EPOCH_START, as nothing older is certain to be there.
//
// A coordinator that is restored from a backup returns an old record, which may name a voter that
// lacks committed writes. A node that knows a later epoch treats such a record as lost, and the leader,
// which also knows the voters, writes it again.

import NexaSystem

extension ReplicaNode {
    mutating func fromCoordinator(_ event: CoordinationEvent, into effects: inout [NodeEffect]) {
        switch event {
        case .acquired(let epoch, let record): epochAcquired(epoch, record, into: &effects)
        case .refused(let reason): epochRefused(reason, into: &effects)
        case .present(let record): handleRecord(record, into: &effects)
        case .lost(let epoch): if epoch == vote.epoch { loseRecord(into: &effects) }
        case .votersSet(let voters, let epoch):
            withLeaderState { node, leading in
                if leading.epoch == epoch { node.votersSet(voters, &leading, into: &effects) }
            }
        case .missing(let epoch):
            withLeaderState { node, leading in
                if leading.epoch == epoch { node.recordMissing(&leading, into: &effects) }
            }
        }
    }

    func readRecord(into effects: inout [NodeEffect]) {
        if setup.hasCoordinator { effects.append(.coordinate(.read)) }
    }

    private mutating func handleRecord(_ record: LeadershipRecord?, into effects: inout [NodeEffect]) {
        // Every epoch comes from the record, so one that is behind this node has been rolled back, or
        // was recreated by an older claim after a loss.
        let record = record.flatMap { $0.epoch >= vote.epoch ? $0 : nil }
        if case .leader(let leading) = state, leading.isOpen {
            if let record, record.epoch > leading.epoch { return loseRecord(into: &effects) }
            if let record, isUpToDate(record, leading.voters) { return }
            withLeaderState { node, leading in node.recordMissing(&leading, into: &effects) }
        } else if case .preCandidate(var preVote) = state {
            preVote.record = PreVote.Record(record)
            stepPreCandidate(preVote, into: &effects)
        } else {
            followerHandleRecord(record, into: &effects)
        }
    }

    // MARK: - The follower

    private mutating func followerHandleRecord(_ record: LeadershipRecord?, into effects: inout [NodeEffect]) {
        if var preVote = election.preVote {
            // A node that the record omits may lack committed writes. It tries again later.
            if let record, !record.voters.contains(setup.id) { return election.restart(at: now) }
            preVote.record = PreVote.Record(record)
            election.preVote = preVote
            stepFollowerPreVote(into: &effects)
        }
        guard let record, role == .follower, following.phase == .streaming, record.epoch == following.epoch,
            record.leader == leader?.node, following.recordEpoch != record.epoch
        else { return }
        following.recordEpoch = record.epoch
        sendAck(into: &effects)
    }

    /// Reads the record until it names the leader. The ACK then confirms that both use the same
    /// coordinator; a node with another one could be elected there.
    mutating func verifyCoordinator(into effects: inout [NodeEffect]) {
        guard setup.hasCoordinator, following.phase == .streaming, following.recordEpoch != following.epoch,
            following.recordPoll.fire(at: now, interval: setup.options.heartbeatInterval)
        else { return }
        readRecord(into: &effects)
    }

    // MARK: - The leader

    /// Another node has claimed the record.
    private mutating func loseRecord(into effects: inout [NodeEffect]) {
        stepDown(to: nil, reason: "another node has taken the leadership", resumeAfter: 0, into: &effects)
    }

    private func isUpToDate(_ record: LeadershipRecord, _ voters: VoterChange) -> Bool {
        // A repeated claim of this leader can leave the record unsettled, which allows no failover.
        let isUnsettled = voters.isSettled && !record.isSettled
        let isRolledBack = setup.rules.contains(.comparesRecordVoters) && !voters.mayBeRecorded(record.voters)
        return !isUnsettled && !isRolledBack
    }

    private mutating func recordMissing(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard leading.voters.loss == nil else { return }
        effects.append(.note(.recordOutdated))
        leading.voters.loss = (stamp: nextStamp(), end: log.end)
        stepVoterChange(&leading, into: &effects)
    }

    /// Removes silent and stuck voters from the record, and adds back those that have caught up.
    func stepVoterChange(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard setup.hasCoordinator, leading.isOpen, leading.transfer == nil, leading.voters.retry.isDue(at: now) else { return }
        if let loss = leading.voters.loss {
            // Without a record an election takes all voters, so there is no other leader if a quorum
            // has responded since the loss. A later commit proves the same, and covers voters that
            // follow through other nodes, of which only positions are known.
            guard leading.commit.isConfirmed(since: loss.stamp) || log.committed > loss.end else { return }
            let record = LeadershipRecord(
                clusterID: clusterID, epoch: vote.epoch, leader: setup.id, voters: leading.voters.latest, isSettled: true)
            effects.append(.coordinate(.restore(record)))
        } else {
            guard leading.voters.next != nil || beginVoterChange(&leading, into: &effects) else { return }
            effects.append(.coordinate(.setVoters(leading.voters.latest, epoch: vote.epoch, settles: !leading.voters.isSettled)))
        }
        leading.voters.retry.restart(at: now, interval: setup.options.retryInterval)
    }

    /// Returns false if the record stays as it is for now.
    private func beginVoterChange(_ leading: inout LeaderState, into effects: inout [NodeEffect]) -> Bool {
        let wanted = inSyncVoters(leading)
        // The record is settled once all voters have confirmed that they use the same coordinator.
        // Until then none is removed.
        let isDue =
            leading.voters.isSettled
            ? wanted != leading.voters.present
            : vote.standing == .member && wanted.count == leading.commit.voters.count && wanted.allSatisfy(sharesCoordinator)
        guard isDue else {
            pollRecord(&leading.voters, into: &effects)
            return false
        }
        let quorum = CommitQuorum(wanted, of: leading.commit.voters, configuration)
        guard isProven(leading.commit.durable(on: quorum), leading) else { return false }
        leading.voters.begin(wanted)
        leading.commit.begin(quorum)
        if !setup.rules.contains(.needsBothQuorums) { leading.commit.adoptNext() }
        return true
    }

    /// A candidate that lost may have claimed the record, or the coordinator may have been restored.
    /// While a voter is left out an old record would let it lead, so the leader reads at every tick.
    private func pollRecord(_ voters: inout VoterChange, into effects: inout [NodeEffect]) {
        guard voters.present.count < configuration.voterCount || voters.poll.isDue(at: now) else { return }
        voters.poll.restart(at: now, interval: setup.options.deadAfter)
        readRecord(into: &effects)
    }

    /// In the order of the configuration, so that equal sets compare equal.
    private func inSyncVoters(_ leading: LeaderState) -> [NodeID] {
        let timeout = setup.options.electionTimeout * 2 / 3
        return leading.commit.voters.enumerated().filter { index, voter in
            if index == leading.commit.own { return true }
            let since = voter.node == leading.voters.failedLeader ? 0 : leading.since
            let isHeard = now - min(now, max(voter.lastHeard, since)) <= timeout
            if leading.voters.present.contains(voter.node) {
                // Where a commit needs every voter, only an outdated record names one that lacks any.
                let isUnanimous = leading.commit.quorum.count == leading.voters.present.count
                return isHeard && !isStuck(voter) && !(isUnanimous && voter.lastHeard > 0 && voter.durable < log.committed)
            }
            return isHeard && voter.lastHeard > 0 && isProven(voter.durable, leading) && sharesCoordinator(voter.node)
        }.map(\.element.node)
    }

    /// A voter whose disk is stalled or full still responds, but would hold up every commit.
    private func isStuck(_ voter: VoterProgress) -> Bool {
        guard voter.durable < log.durable, let since = marks.passed(voter.durable) else { return false }
        return now - max(since, voter.advancedAt) > diskStallTimeout
    }

    private func isProven(_ durable: LSN, _ leading: LeaderState) -> Bool {
        leading.isCaughtUp(durable, committed: log.committed) || !setup.rules.contains(.provesNewVoters)
    }

    private func sharesCoordinator(_ node: NodeID) -> Bool {
        node == setup.id || downstreams.contains { $0.node == node && $0.recordEpoch == vote.epoch }
    }

    private mutating func votersSet(_ voters: [NodeID], _ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard voters == leading.voters.latest else { return }
        leading.voters.adopt(voters)
        leading.commit.adoptNext()
        advanceCommit(&leading, into: &effects)
    }
}
