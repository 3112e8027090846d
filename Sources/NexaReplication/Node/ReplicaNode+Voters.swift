// Which voters decide, where a witness or etcd keeps the record of them (`LeadershipRecord`). A leader that misses a voter
// removes it from the record and then commits without it. When the voter has everything again, every commit waits for it before
// it is put back. So the voters in the record when the leader dies have every committed write, even if only one node is left.
//
//     {a, b} --(b is silent; b is out of the record)--> {a} --(b has everything; every commit waits for b; b is in the record)--> {a, b}
//
// While a change is being written nobody knows which record holds, and commits need the quorums of both. The new quorum has to have
// everything up to the leader's own EPOCH_START first, as nothing older is certain to be there.
//
// A store that is restored from a backup returns an old record, which may name a voter that lacks
// committed writes. A node that knows a later epoch treats such a record as lost, and the leader, which
// also knows the voters, writes it again.

import NexaStorage

/// Voters, and how many of them have to agree.
struct Ballot: Sendable, Equatable {
    var voters: [NodeID]
    var needed: Int

    func count(of nodes: [NodeID]) -> Int { voters.count { nodes.contains($0) } }
    func isWon(by nodes: [NodeID]) -> Bool { count(of: nodes) >= needed }
}

extension ClusterConfiguration {
    var voterIDs: [NodeID] { members.filter(\.isVoter).map(\.id) }
}

extension ReplicaNode {
    /// The voters that elect a leader by the record. While it is not settled it is unknown which of them have everything: then
    /// all voters have to agree, or for a founder as many as it always needs.
    func ballot(_ record: LeadershipRecord) -> Ballot {
        let needed =
            record.isSettled
            ? configuration.fenceQuorum(among: record.voters.count)
            : promise.standing == .founder ? configuration.fenceQuorum : record.voters.count
        return Ballot(voters: record.voters, needed: needed)
    }

    /// The voters that have to miss a leader before this node becomes a candidate; nil while the record is not known, or if this
    /// node is not in it.
    func ballot(_ record: LeadershipRecord?, _ hasLooked: Bool) -> Ballot? {
        let everybody = configuration.voterIDs
        guard setup.hasThirdParty else {
            return Ballot(
                voters: everybody, needed: hasElections ? configuration.electionQuorum : configuration.fenceQuorum)
        }
        guard hasLooked else { return nil }
        guard let record else {
            return Ballot(voters: everybody, needed: promise.standing == .founder ? configuration.fenceQuorum : everybody.count)
        }
        return record.voters.contains(setup.id) ? ballot(record) : nil
    }

    /// The voters that could make another leader while this one leads.
    func ballots(_ voters: VoterChange) -> [Ballot] {
        guard setup.hasThirdParty else {
            return [configuration, leading?.members?.previous].compactMap { members in
                members.map { Ballot(voters: $0.voterIDs, needed: $0.fenceQuorum) }
            }
        }
        return [voters.present, voters.next].compactMap { nodes in
            nodes.map {
                Ballot(voters: $0, needed: voters.isSettled ? configuration.fenceQuorum(among: $0.count) : $0.count)
            }
        }
    }

    /// Asks for the record.
    func look(into effects: inout [NodeEffect]) {
        if setup.hasThirdParty { effects.append(.coordinate(.look)) }
    }

    mutating func noteRecord(_ record: LeadershipRecord?, into effects: inout [NodeEffect]) {
        // Every epoch comes from the record, so one that is behind this node has been rolled back, or
        // was begun again by an older claim after a loss.
        let record = record.flatMap { $0.epoch >= (leading?.epoch ?? promise.epoch) ? $0 : nil }
        if let leading, leading.isOpen {
            guard let record else { return noteMissingRecord(into: &effects) }
            if record.epoch > leading.epoch { return loseRecord(into: &effects) }
            // A repeated claim of this leadership can leave it unsettled, which allows no failover.
            let isUnsettled = leading.voters.isSettled && !record.isSettled
            let isRolledBack = setup.rules.contains(.comparesRecordVoters) && !leading.voters.mayBeRecorded(record.voters)
            if isUnsettled || isRolledBack { noteMissingRecord(into: &effects) }
        } else if candidacy?.stage == .asking {
            candidacy!.record = record
            candidacy!.hasLooked = true
            stepCandidacy(into: &effects)
        } else if following.inquiry != nil {
            if let record, !record.voters.contains(setup.id) {
                // This node is not in the record and may lack committed writes: it asks again after a while.
                forgetInquiry()
                return noteLeaderIsHeard()
            }
            following.inquiry!.record = record
            following.inquiry!.hasLooked = true
            _ = stepElection(into: &effects)
        }
        if let record, role == .follower, following.phase == .streaming, record.epoch == following.epoch,
            record.leader == leader?.node, following.recordEpoch != record.epoch
        {
            following.recordEpoch = record.epoch
            sendAck(into: &effects)
        }
    }

    /// Tells the leader that this node uses the same witness or etcd: a node with another one could be elected there.
    mutating func compareRecord(into effects: inout [NodeEffect]) {
        guard setup.hasThirdParty, following.phase == .streaming, following.recordEpoch != following.epoch,
            now >= following.nextLook
        else { return }
        following.nextLook = now + setup.options.heartbeatInterval
        look(into: &effects)
    }

    // MARK: - The leader

    /// Another node leads, or wanted to.
    mutating func loseRecord(into effects: inout [NodeEffect]) {
        stepDown(to: nil, reason: "another node has taken the leadership", resumeAfter: 0, into: &effects)
    }

    mutating func noteMissingRecord(into effects: inout [NodeEffect]) {
        guard leading!.voters.missingSince == nil else { return }
        effects.append(.note(.recordOutdated))
        leading!.voters.missingSince = nextStamp()
        leading!.voters.missingEnd = log.end
        changeVoters(into: &effects)
    }

    /// Removes missing voters from the record, and puts back those that have everything again.
    mutating func changeVoters(into effects: inout [NodeEffect]) {
        guard setup.hasThirdParty, leading!.isOpen, leading!.handover == nil, now >= leading!.voters.nextTry else { return }
        if let since = leading!.voters.missingSince {
            // Without a record it takes all voters to elect a leader, so there is no other leader if a quorum has answered since
            // then. The same holds if a quorum has a record that was written since then: of voters that follow through other
            // nodes, only their positions are known.
            if leading!.commit.isConfirmed(since: since) || log.committed > leading!.voters.missingEnd {
                restoreRecord(into: &effects)
            }
            return
        }
        if leading!.voters.next == nil {
            let wanted = wantedVoters
            // Before the record is settled, all voters have to confirm that they use the same third party. Until then none is
            // removed.
            if !leading!.voters.isSettled {
                guard promise.standing == .member, wanted.count == leading!.commit.voters.count, wanted.allSatisfy(sharesRecord)
                else { return checkRecord(into: &effects) }
            }
            guard wanted != leading!.voters.present || !leading!.voters.isSettled else { return checkRecord(into: &effects) }
            let quorum = CommitQuorum(wanted, of: leading!.commit.voters, configuration)
            let isProven = leading!.commit.durable(on: quorum) >= max(log.committed, leading!.firstLSN!)
            guard isProven || !setup.rules.contains(.provesNewVoters) else { return }
            leading!.voters.begin(wanted)
            leading!.commit.begin(quorum)
            if !setup.rules.contains(.needsBothQuorums) { leading!.commit.adoptNext() }
        }
        leading!.voters.nextTry = now + setup.options.fenceRetry
        effects.append(.coordinate(.setVoters(leading!.voters.next!, epoch: promise.epoch)))
    }

    /// A candidate that failed may have taken the record, or the store may have been restored. While a
    /// voter is left out an old record would let that one lead, so the leader then reads it at every tick.
    private mutating func checkRecord(into effects: inout [NodeEffect]) {
        let isReduced = leading!.voters.present.count < configuration.voterCount
        guard isReduced || now >= leading!.voters.nextLook else { return }
        leading!.voters.nextLook = now + setup.options.deadAfter
        look(into: &effects)
    }

    /// In the order of the configuration, so that equal sets are equal.
    private var wantedVoters: [NodeID] {
        let patience = setup.options.electionTimeout * 2 / 3
        return leading!.commit.voters.enumerated().filter { index, voter in
            if index == leading!.commit.own { return true }
            let since = voter.node == leading!.voters.missed ? 0 : leading!.since
            let isHeard = now - min(now, max(voter.lastHeard, since)) <= patience
            if leading!.voters.present.contains(voter.node) {
                // Where each voter is needed for a commit, only an outdated record names one that lacks any.
                let isUnanimous = leading!.commit.quorum.count == leading!.voters.present.count
                return isHeard && !(isUnanimous && voter.lastHeard > 0 && voter.durable < log.committed)
            }
            let isProven = voter.durable >= max(log.committed, leading!.firstLSN!) || !setup.rules.contains(.provesNewVoters)
            return isHeard && voter.lastHeard > 0 && isProven && sharesRecord(voter.node)
        }.map(\.element.node)
    }

    private func sharesRecord(_ node: NodeID) -> Bool {
        node == setup.id || downstreams.contains { $0.node == node && $0.recordEpoch == promise.epoch }
    }

    private mutating func restoreRecord(into effects: inout [NodeEffect]) {
        leading!.voters.nextTry = now + setup.options.fenceRetry
        effects.append(
            .coordinate(
                .restore(
                    LeadershipRecord(
                        clusterID: clusterID, epoch: promise.epoch, leader: setup.id,
                        voters: leading!.voters.next ?? leading!.voters.present, isSettled: true))))
    }

    mutating func noteVotersSet(_ voters: [NodeID], into effects: inout [NodeEffect]) {
        guard voters == leading!.voters.next ?? leading!.voters.present else { return }
        leading!.voters.adopt(voters)
        leading!.commit.adoptNext()
        positionsMoved(into: &effects)
    }
}
