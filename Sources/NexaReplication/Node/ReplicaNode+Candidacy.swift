// Candidacy: a node that wants to lead takes an epoch, writes its own promise, collects the promises of a fence quorum, and only
// then writes EPOCH_START.
//
//     asking (a node that comes up without an upstream: is anybody leading?) --> acquiring --> promising --> fencing --> leader
//
// A candidate that finds a peer with a longer log gives up and names it: that peer is to be promoted. Newcomers (`Standing`)
// become candidates only when an operator forces that, and their promises count only for a founder: a node with an empty disk may
// have replaced one that had acknowledged records or promised another epoch.

import NexaStorage

/// What a candidate has gathered.
struct Candidacy: Sendable {
    enum Stage: Sendable { case asking, acquiring, promising, fencing }

    /// Why the node stands. It gives way to any living leader unless it was told to stand.
    enum Cause: Sendable {
        /// An operator asked for it, or the leader that hands over.
        case told
        /// It came up without an upstream: perhaps it led before. It tries again.
        case start
        /// The leader is missed.
        case election
    }

    var stage: Stage
    var force: PromotionForce
    var cause: Cause
    /// What it will be when it leads.
    var standing: Standing
    /// What the witness or etcd keeps of the cluster, once it has answered.
    var record: LeadershipRecord?
    var hasLooked = false
    var epoch: Epoch = 0
    /// Peers that answered in this stage; voters among them count.
    var answered: [NodeID] = []
    /// The founder of the cluster, when it was asked and does not make way.
    var founder: NodeID?
    var deadline: Microseconds
    var nextTry: Microseconds
}

extension ReplicaNode {
    /// A node without an upstream comes up: it may have led before, and another node may lead by now.
    mutating func beginResume(into effects: inout [NodeEffect]) {
        guard role == .follower, following.phase == .idle, pendingPromise == nil, configuration.isVoter(setup.id),
            clusterID != .none, promise.standing != .newcomer
        else { return }
        setRole(.candidate, into: &effects)
        candidacy = Candidacy(
            stage: .asking, force: .none, cause: .start, standing: promise.standing, deadline: now + setup.options.askTimeout,
            nextTry: now)
        stepCandidacy(into: &effects)
    }

    mutating func beginCandidacy(
        cause: Candidacy.Cause, force: PromotionForce, isHeir: Bool = false, into effects: inout [NodeEffect]
    ) {
        // A node that belongs to no cluster yet would begin one of its own.
        guard configuration.isVoter(setup.id), clusterID != .none else {
            effects.append(.promotionFailed(.notMember))
            return
        }
        guard promise.standing != .newcomer || force == .acceptLoss || isHeir else {
            effects.append(.promotionFailed(.newcomer))
            return
        }
        if role == .candidate, standsUpByItself { candidacy = nil }
        guard role == .follower || (role == .candidate && candidacy == nil), pendingPromise == nil, !following.isChangingLog
        else {
            if role == .candidate && candidacy == nil { setRole(.follower, into: &effects) }
            effects.append(.promotionFailed(.busy))
            return
        }
        dropUpstream(.quiet, into: &effects)
        closeDownstreams(ReplicationStop(.roleChanged, "a promotion is under way"), into: &effects)
        setRole(.candidate, into: &effects)
        effects.append(.gate(.closed(leader: nil, address: nil, epoch: promise.epoch)))
        candidacy = Candidacy(
            stage: .acquiring, force: force, cause: cause, standing: promise.standing == .founder ? .founder : .member,
            deadline: now + setup.options.fenceTimeout, nextTry: now + setup.options.fenceRetry)
        acquire(into: &effects)
    }

    private mutating func acquire(into effects: inout [NodeEffect]) {
        let floor = max(promise.epoch, highestEpochSeen, log.history.lastEpoch)
        candidacy!.stage = .acquiring
        candidacy!.answered = []
        candidacy!.deadline = now + setup.options.fenceTimeout
        effects.append(
            .coordinate(
                .acquire(
                    LeadershipClaim(
                        node: setup.id, clusterID: clusterID, floor: floor,
                        proposed: configuration.nextEpoch(after: floor, for: setup.id),
                        isForced: candidacy!.force == .acceptLoss))))
    }

    mutating func coordinate(_ event: CoordinationEvent, into effects: inout [NodeEffect]) {
        switch event {
        case .acquired(let epoch, let record):
            guard candidacy?.stage == .acquiring else { return }
            guard epoch > promise.epoch, epoch > log.history.lastEpoch, epoch < .tooHigh else {
                return giveUp(.refusedByStore("epoch \(epoch) is not above \(promise.epoch), or too high"), into: &effects)
            }
            candidacy!.epoch = epoch
            candidacy!.record = record
            candidacy!.stage = .promising
            let own = Promise(epoch: epoch, leader: setup.id, standing: candidacy!.standing)
            if !persist(own, for: .candidacy, into: &effects) {
                giveUp(.busy, into: &effects)
            }
        case .refused(let reason):
            if candidacy?.stage == .acquiring { giveUp(.refusedByStore(reason), into: &effects) }
        case .lost(let epoch):
            if leading?.epoch == epoch { loseRecord(into: &effects) }
        case .present(let record): noteRecord(record, into: &effects)
        case .votersSet(let voters, let epoch): if leading?.epoch == epoch { noteVotersSet(voters, into: &effects) }
        case .missing(let epoch): if leading?.epoch == epoch { noteMissingRecord(into: &effects) }
        }
    }

    mutating func candidacyPersisted(into effects: inout [NodeEffect]) {
        guard candidacy?.stage == .promising, candidacy?.epoch == promise.epoch else { return }
        candidacy!.stage = .fencing
        candidacy!.nextTry = now
        stepCandidacy(into: &effects)
    }

    /// Repeats the requests, counts the answers, and ends the stage once it is decided.
    mutating func stepCandidacy(into effects: inout [NodeEffect]) {
        guard let state = candidacy else { return }
        switch state.stage {
        case .asking, .fencing:
            // A node that only asks for a leader waits for the answers of all members until the deadline: after an absence it
            // must not replace a living leader.
            let isDecided =
                state.stage == .asking
                ? state.answered.count + 1 >= configuration.members.count || now >= state.deadline : true
            let ballot = state.stage == .asking ? ballot(state.record, state.hasLooked) : fenceBallot(state)
            if isDecided, let ballot, ballot.isWon(by: state.answered + [setup.id]) {
                return state.stage == .asking ? acquire(into: &effects) : lead(state.epoch, into: &effects)
            }
            if now >= state.deadline { return timeIsUp(state, into: &effects) }
            guard now >= state.nextTry else { return }
            candidacy!.nextTry = now + setup.options.fenceRetry
            if state.stage == .asking { look(into: &effects) }
            let fence = Fence(
                clusterID: clusterID, epoch: state.stage == .asking ? promise.epoch : state.epoch, candidate: setup.id,
                isDry: state.stage == .asking, isElection: state.cause != .told,
                last: state.force == .acceptLoss ? nil : log.endPosition, members: configuration.stamp)
            for member in configuration.members where member.id != setup.id && !state.answered.contains(member.id) {
                effects.append(.sendPeer(member.id, .fence(fence)))
            }
        case .acquiring, .promising:
            if now >= state.deadline, pendingPromise == nil { giveUp(.busy, into: &effects) }
        }
    }

    /// The voters whose promises the candidate needs.
    private func fenceBallot(_ state: Candidacy) -> Ballot {
        if !setup.rules.contains(.fencesBeforePromotion) { return Ballot(voters: [setup.id], needed: 1) }
        if let record = state.record, state.force != .acceptLoss { return ballot(record) }
        let isTold = (state.cause == .told || !hasElections) && configuration.isSettled
        return Ballot(
            voters: configuration.voterIDs,
            needed: isTold ? configuration.fenceQuorum : configuration.electionQuorum)
    }

    private mutating func timeIsUp(_ state: Candidacy, into effects: inout [NodeEffect]) {
        if state.stage == .fencing && state.force == .acceptLoss { return lead(state.epoch, into: &effects) }
        if state.stage == .asking && setup.hasThirdParty && !state.hasLooked {
            return giveUp(.refusedByStore("it does not answer"), into: &effects)
        }
        let ballot = fenceBallot(state)
        giveUp(
            state.founder.map { .founderStays($0) }
                ?? .noQuorum(promises: ballot.count(of: state.answered + [setup.id]), needed: ballot.needed), into: &effects)
    }

    /// Back to being a follower; a node that became a candidate by itself tries again.
    mutating func giveUp(_ failure: PromotionFailure, into effects: inout [NodeEffect]) {
        guard let state = candidacy else { return }
        candidacy = nil
        setRole(.follower, into: &effects)
        following.phase = .idle
        switch state.cause {
        case .start:
            if failure != following.toldFailure { effects.append(.note(.electionLost(failure))) }
            following.toldFailure = failure
            // Another node has a longer log: that one is to lead.
            if case .behind = failure { break }
            following.resumeAt = now + setup.options.fenceRetry
            // Members do not answer a node that was removed from the cluster while it was away.
            if state.stage == .asking && state.answered.isEmpty && state.epoch == 0 { askNextMember(into: &effects) }
        case .election: effects.append(.note(.electionLost(failure)))
        case .told: effects.append(.promotionFailed(failure))
        }
        noteLeaderIsHeard()
        following.retryAt = now + setup.options.reconnectDelay
    }

    // MARK: - Answers

    mutating func take(_ reply: Fenced, from peer: NodeID, into effects: inout [NodeEffect]) {
        guard isReachable(reply.promised) else { return }
        sawEpoch(reply.promised)
        if role == .leader, reply.promised > promise.epoch, reply.node == peer, configuration.member(peer) != nil {
            return stepDown(to: nil, reason: "\(peer) promised epoch \(reply.promised)", resumeAfter: 0, into: &effects)
        }
        guard reply.node == peer, configuration.member(peer) != nil else { return }
        if role == .follower { return takeInquiryAnswer(reply, into: &effects) }
        guard let state = candidacy else { return }
        switch state.stage {
        case .asking:
            guard reply.isDry else { return }
            if let living = reply.leader, living != setup.id, reply.leaderEpoch >= promise.epoch {
                return giveWay(to: living, reply.leaderEpoch, into: &effects)
            }
            guard isAnswer(reply) else { return }
            // The peer has a longer log. The request told it where this log ends, so it becomes a candidate itself.
            if hasElections, isAhead(reply.last), configuration.isVoter(peer), !reply.isNewcomer {
                return giveUp(.behind(peer, reply.last), into: &effects)
            }
            note(reply)
        case .fencing:
            guard !reply.isDry, reply.epoch == state.epoch else { return }
            if !reply.isGranted, reply.promised >= state.epoch {
                return giveUp(.outvoted(promised: reply.promised), into: &effects)
            }
            // Its refusal needs no disk and comes before every promise: a node that never stands would block all elections.
            if isAhead(reply.last), state.force == .none, !couldLeadInstead(reply, state) { return }
            guard reply.isGranted else {
                if isAhead(reply.last), state.force == .none {
                    // This node has left the candidacy to that peer before, and the peer did not lead: the others may do without
                    // it.
                    if state.cause == .election && following.gaveWayTo.contains(peer) { return }
                    return giveUp(.behind(peer, reply.last), into: &effects)
                }
                if state.cause != .told, let living = reply.leader, living != setup.id {
                    return giveWay(to: living, reply.leaderEpoch, into: &effects)
                }
                // Enough others may promise, and the founder makes way as soon as it has heard of enough members.
                candidacy!.founder = peer
                return
            }
            if isAhead(reply.last), state.force == .none { return giveUp(.behind(peer, reply.last), into: &effects) }
            note(reply)
        case .acquiring, .promising: return
        }
        stepCandidacy(into: &effects)
    }

    /// Whether a peer with a longer log is a reason to give up. An operator can force a newcomer to lead, and a founder depends
    /// on newcomers; otherwise neither their promises count nor those of nodes that are no voters.
    private func couldLeadInstead(_ reply: Fenced, _ state: Candidacy) -> Bool {
        configuration.isVoter(reply.node) && (!reply.isNewcomer || state.cause == .told || state.standing == .founder)
    }

    private mutating func giveWay(to living: NodeID, _ epoch: Epoch, into effects: inout [NodeEffect]) {
        giveUp(.leaderAlive(living, epoch), into: &effects)
        if let member = configuration.member(living) { follow(member.address, into: &effects) }
    }

    /// Whether the reply is to a request of the present epoch. A late one may be from a time when there was no leader yet.
    func isAnswer(_ reply: Fenced) -> Bool { reply.epoch == promise.epoch }

    private mutating func note(_ reply: Fenced) {
        guard !reply.isNewcomer || candidacy?.standing == .founder else { return }
        if candidacy?.answered.contains(reply.node) == false { candidacy!.answered.append(reply.node) }
    }

    func isAhead(_ last: LogPosition) -> Bool {
        setup.rules.contains(.comparesEpochs) ? last > log.endPosition : last.lsn > log.end
    }
}
