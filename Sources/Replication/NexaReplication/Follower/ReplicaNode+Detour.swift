// A member that cannot reach a leader that its peers hear follows it through one of them. It then
// still counts toward commits, and the leader can give up the leadership when its disk fails.

extension ReplicaNode {
    /// Takes the detour through `peer`, which hears the leader at `address`, if this node has been
    /// trying that address in vain. A peer hears a dead leader for one more election timeout.
    mutating func detourIfCutOff(from address: String, through peer: NodeID, into effects: inout [NodeEffect]) {
        guard following.phase == .streaming || following.failedAddress == address,
            now - max(following.leaderStreamedAt, startedAt) >= 2 * setup.options.electionTimeout,
            let relay = configuration.member(peer), relay.address != address
        else { return }
        follow(relay.address, into: &effects)
        following.detour = (now, now + setup.options.deadAfter)
    }

    /// Candidates learn from their pre-vote which peers hear the leader. Other voters have to ask.
    mutating func probePeersIfCutOff(into effects: inout [NodeEffect]) {
        guard hasElections, vote.standing == .newcomer || setup.options.failover != .auto, configuration.isVoter(setup.id),
            let leader, following.address == leader.address, !following.isChangingLog,
            now - max(following.leaderStreamedAt, startedAt) >= 2 * setup.options.electionTimeout,
            following.peerProbe.fire(at: now, interval: setup.options.electionTimeout)
        else { return }
        for member in configuration.members where member.id != setup.id && member.id != leader.node {
            probe(member.id, into: &effects)
        }
    }

    /// The other responses of the same pre-vote arrive before the relay's stream, and must not undo it.
    var isBeginningDetour: Bool { following.detour?.since.map { now - $0 < setup.options.electionTimeout } ?? false }

    /// A member behind another follower is on a detour, however it got there: it cannot take over
    /// in a leadership transfer. Only a repair keeps it there.
    mutating func probeLeaderIfOnDetour(into effects: inout [NodeEffect]) {
        if following.detour == nil, following.phase == .streaming, following.via.count > 1, hasElections, !isReadReplica,
            !needsRepair
        {
            following.detour = (nil, now + setup.options.deadAfter)
        }
        guard let due = following.detour?.probeAt, now >= due, let leader else { return }
        // The response to a probe goes to the member's address, which a node that has moved does not
        // have until the leader readdresses it. The leader does that only for its own follower.
        // Its own settings may name the new address already, so the sign of a move is its suspension.
        if following.detour?.since == nil, vote.standing == .suspended, leader.address != following.address {
            return follow(leader.address, into: &effects)
        }
        following.detour?.probeAt = now + setup.options.deadAfter
        probe(leader.node, into: &effects)
    }

    /// A response from the leader itself ends the detour.
    mutating func endDetour(for response: VoteResponse, into effects: inout [NodeEffect]) {
        guard following.detour != nil, response.leader == response.node, response.node == leader?.node else { return }
        following.detour = nil
        if leader?.address != following.address { follow(leader?.address, into: &effects) }
    }
}
