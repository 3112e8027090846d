// FENCE, PROMOTED, SWITCHOVER from peers: messages that may come late or twice. They are safe because each names its epoch, and
// because a promise is on disk before it is sent.

import NexaStorage

extension ReplicaNode {
    mutating func fromPeer(_ peer: NodeID, _ message: ReplicationMessage, into effects: inout [NodeEffect]) {
        guard !takeForeign(message, from: peer, into: &effects) else { return }
        switch message {
        case .fence(let fence): take(fence, from: peer, into: &effects)
        case .fenced(let reply):
            noteStanding(of: peer, isNewcomer: reply.isNewcomer)
            take(reply, from: peer, into: &effects)
        case .promoted(let promoted): take(promoted, from: peer, into: &effects)
        case .switchover(let handover): take(handover, from: peer, into: &effects)
        case .members(let notice): take(notice, from: peer, into: &effects)
        case .membersKept(let reply): if reply.node == peer { take(reply, into: &effects) }
        default: break
        }
    }

    // MARK: - FENCE

    private mutating func take(_ fence: Fence, from peer: NodeID, into effects: inout [NodeEffect]) {
        guard fence.clusterID != .none, fence.clusterID == clusterID || clusterID == .none, fence.candidate == peer,
            configuration.isVoter(fence.candidate), fence.candidate != setup.id, isReachable(fence.epoch)
        else { return }
        sawEpoch(fence.epoch)
        tellNewerMembers(to: peer, than: fence.members, into: &effects)
        if fence.isDry {
            replyFenced(to: peer, epoch: fence.epoch, isGranted: false, isDry: true, into: &effects)
            return noteInquiry(fence, into: &effects)
        }
        // While the log changes its end means nothing; while another promise is written the answer is not known. The candidate asks again.
        guard !following.isChangingLog, pendingPromise == nil else { return }
        if fence.epoch < promise.epoch || (fence.epoch == promise.epoch && promise.leader != fence.candidate) {
            return replyFenced(to: peer, epoch: fence.epoch, isGranted: false, into: &effects)
        }
        if fence.epoch == promise.epoch { return replyFenced(to: peer, epoch: fence.epoch, isGranted: true, into: &effects) }
        // While this founder is indispensable, newcomers elect no other node. A promise to a candidate that cannot win would
        // leave the cluster without a leader.
        if (isIndispensable && !makesWay(for: fence)) || refuses(fence) {
            noteRefusedVote(fence)
            return replyFenced(to: peer, epoch: fence.epoch, isGranted: false, into: &effects)
        }

        effects.append(.note(.fenced(by: peer, epoch: fence.epoch)))
        noteLeaderIsHeard()
        switch role {
        case .leader:
            stepDown(
                to: nil, reason: "fenced by epoch \(fence.epoch)", resumeAfter: 2 * setup.options.fenceTimeout, into: &effects)
        case .candidate: giveUp(.outvoted(promised: fence.epoch), into: &effects)
        case .follower:
            dropUpstream(
                .stop(ReplicationStop(.staleEpoch, "epoch \(fence.epoch) was promised", epoch: fence.epoch)), into: &effects)
            closeDownstreams(ReplicationStop(.roleChanged, epoch: fence.epoch), into: &effects)
        case .fenced, .failed: break
        }
        if clusterID == .none { clusterID = fence.clusterID }
        if following.resumeAt != nil { following.resumeAt = now + 2 * setup.options.fenceTimeout }
        _ = persist(
            Promise(epoch: fence.epoch, leader: fence.candidate, standing: standingUnderAnother), for: .fence(peer),
            into: &effects)
    }

    func replyFenced(to peer: NodeID, epoch: Epoch, isGranted: Bool, isDry: Bool = false, into effects: inout [NodeEffect]) {
        let living = livingLeader
        effects.append(
            .sendPeer(
                peer,
                .fenced(
                    Fenced(
                        node: setup.id, epoch: epoch, isGranted: isGranted, isDry: isDry, promised: promise.epoch,
                        last: log.durablePosition, committed: log.committed, leader: living?.node,
                        leaderEpoch: living?.epoch ?? 0,
                        isNewcomer: promise.standing == .newcomer))))
    }

    private mutating func noteStanding(of peer: NodeID, isNewcomer: Bool) {
        guard promise.standing == .founder, configuration.isVoter(peer), peer != setup.id else { return }
        heardMembers.removeAll { $0 == peer }
        if !isNewcomer { heardMembers.append(peer) }
    }

    /// A founder may crash after others became members and before it noted that, and come back with a shorter log than theirs.
    /// They refuse it, so it has to promise itself to one of them, once it knows enough members for that one to win. With a third
    /// party that takes all voters, because a founder settles no record.
    private func makesWay(for fence: Fence) -> Bool {
        guard leading == nil, let last = fence.last, isAhead(last) else { return false }
        let quorum = fence.isElection && hasElections ? configuration.electionQuorum : configuration.fenceQuorum
        let memberCount = 2 + heardMembers.count { $0 != fence.candidate }
        return memberCount >= (setup.hasThirdParty ? configuration.voterCount : quorum)
    }

    /// What this node is once it has promised itself to another: it founded nothing.
    var standingUnderAnother: Standing { promise.standing == .founder ? .member : promise.standing }

    // MARK: - PROMOTED and SWITCHOVER

    private mutating func take(_ promoted: Promoted, from peer: NodeID, into effects: inout [NodeEffect]) {
        guard promoted.leader == peer, promoted.leader != setup.id, promoted.clusterID == clusterID || clusterID == .none,
            isReachable(promoted.epoch)
        else { return }
        sawEpoch(promoted.epoch)
        // This node has promised a higher epoch to a candidate that failed, while a quorum follows this leader. The leader has to
        // know that, or this node cannot follow it.
        guard promoted.epoch >= promise.epoch else {
            if role == .follower { replyFenced(to: peer, epoch: promoted.epoch, isGranted: false, into: &effects) }
            return
        }
        noteLeaderIsHeard()
        let hint = LeaderHint(node: promoted.leader, address: promoted.address, epoch: promoted.epoch)
        switch role {
        case .leader:
            guard promoted.epoch > promise.epoch else { return }
            stepDown(to: hint, reason: "node \(peer) leads epoch \(promoted.epoch)", into: &effects)
        case .candidate:
            guard promoted.epoch > promise.epoch || standsUpByItself || promise.leader == promoted.leader else {
                return
            }
            guard pendingPromise == nil else { return }
            giveUp(.leaderAlive(promoted.leader, promoted.epoch), into: &effects)
            follow(promoted.address, into: &effects)
        case .follower:
            following.resumeAt = nil
            following.leaderWord = (hint, now)
            following.isLeaderDown = false
            // This node already connects to the leader, or follows a node that hears it. There is no
            // allowance for the nodes in between: the leader may need this one for its quorum.
            let patience = hasElections ? setup.options.electionTimeout : leaderPatience
            if following.session != nil && following.phase != .connecting && following.phase != .greeting
                && following.epoch >= promoted.epoch
                && (following.phase != .streaming || now - following.leaderStreamedAt < patience)
            {
                return
            }
            if following.session != nil && following.address == promoted.address { return }
            follow(promoted.address, into: &effects)
        case .fenced:
            leader = hint
            following.address = promoted.address
        case .failed: break
        }
    }

    private mutating func take(_ handover: Switchover, from peer: NodeID, into effects: inout [NodeEffect]) {
        guard role == .follower, handover.target == setup.id, let epoch = handover.epoch, epoch == promise.epoch,
            promise.leader == peer, let final = handover.finalLSN, log.durable >= final
        else { return }
        // This node has everything that the leader sealed, so it counts as a member, even if it was a newcomer.
        beginCandidacy(cause: .told, force: .none, isHeir: true, into: &effects)
    }
}
