// Linearizable reads by read index (Raft dissertation, section 6.4), on the leader and through any
// number of followers. `ReadRounds` explains why the index is safe.

import NexaSystem

extension ReplicaNode {
    /// `visible` is what readers on the requesting node may have seen at the time of the request.
    mutating func readIndex(
        for requester: ReadRequester, _ visible: LSN, _ deadline: Microseconds, into effects: inout [NodeEffect]
    ) {
        switch role {
        case .leader:
            withLeaderState { node, leading in node.beginReadRound(for: requester, visible, deadline, &leading, into: &effects) }
        case .follower where following.phase == .streaming:
            guard following.reads.count < setup.options.waiterCountMax, let session = following.session else {
                return completeRead(requester, nil, "too many reads are queued", into: &effects)
            }
            let id = following.reads.add(requester, deadline: deadline)
            effects.append(.send(session, .readIndex(ReadIndex(id: id, epoch: following.epoch))))
        default: completeRead(requester, nil, Self.noLeaderReason, into: &effects)
        }
    }

    private static let noLeaderReason = "no leader is known"

    private mutating func beginReadRound(
        for requester: ReadRequester, _ visible: LSN, _ deadline: Microseconds, _ leading: inout LeaderState,
        into effects: inout [NodeEffect]
    ) {
        guard leading.isOpen, let firstLSN = leading.firstLSN else {
            return completeRead(requester, nil, Self.noLeaderReason, into: &effects)
        }
        guard leading.reads.rounds.count < setup.options.waiterCountMax else {
            return completeRead(requester, nil, "too many reads are queued", into: &effects)
        }
        let round = ReadRounds.Round(
            requester: requester, lsn: max(visible, log.committed, firstLSN), stamp: nextStamp(), deadline: deadline)
        // The leader may be a quorum by itself.
        if let committed = leading.commit.committed, leading.commit.confirms(round, committed: committed) {
            return completeRead(requester, round.lsn, "", into: &effects)
        }
        leading.reads.add(round)
        for index in downstreams.indices where configuration.isVoter(downstreams[index].node) {
            sendHeartbeat(index, into: &effects)
        }
    }

    mutating func relayReadIndex(_ session: SessionID, _ message: ReadIndex, _ visible: LSN, into effects: inout [NodeEffect]) {
        guard let index = index(of: session), downstreams[index].phase == .streaming else { return }
        downstreams[index].lastHeard = now
        let requester = ReadRequester.follower(session, id: message.id)
        guard message.epoch == servingEpoch else { return completeRead(requester, nil, "the leadership changed", into: &effects) }
        readIndex(for: requester, visible, now + setup.options.deadAfter, into: &effects)
    }

    mutating func handleReadIndexResponse(_ reply: ReadIndexReply, into effects: inout [NodeEffect]) {
        guard let requester = following.reads.take(reply.id) else { return }
        completeRead(requester, reply.epoch == following.epoch ? reply.lsn : nil, "the leader could not confirm", into: &effects)
    }

    /// Completes the reads that a quorum has confirmed and the commit point has reached.
    func completeConfirmedReads(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        let commit = leading.commit
        guard let committed = commit.committed else { return }
        for round in leading.reads.take(where: { commit.confirms($0, committed: committed) }) {
            completeRead(round.requester, round.lsn, "", into: &effects)
        }
    }

    func expireReads(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        for round in leading.reads.take(where: { $0.deadline <= now }) {
            completeRead(round.requester, nil, "no quorum responded in time", into: &effects)
        }
    }

    mutating func expireRelayedReads(into effects: inout [NodeEffect]) {
        for requester in following.reads.takeExpired(now: now) {
            completeRead(requester, nil, "the leader did not respond in time", into: &effects)
        }
    }

    mutating func failReads(_ reason: String, into effects: inout [NodeEffect]) {
        for requester in following.reads.takeAll() { completeRead(requester, nil, reason, into: &effects) }
    }

    func completeRead(_ requester: ReadRequester, _ lsn: LSN?, _ reason: String, into effects: inout [NodeEffect]) {
        switch requester {
        case .local(let id): effects.append(.completeReadIndex(id, lsn.map { .read(at: $0) } ?? .failed(reason: reason)))
        case .follower(let session, let id):
            guard index(of: session) != nil else { return }
            effects.append(.send(session, .readIndexReply(ReadIndexReply(id: id, epoch: servingEpoch, lsn: lsn))))
        }
    }

    /// What a read on this node depends on. `visible` comes from the engine, which is ahead of what the core was told.
    package func readView(visible: LSN, now: Microseconds) -> ReadView {
        ReadView(
            history: log.history, end: max(log.end, visible), visible: visible, committed: log.committed,
            isLeader: role == .leader,
            staleness: staleness(now: now))
    }
}
