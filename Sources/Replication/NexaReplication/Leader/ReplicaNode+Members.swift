// Membership changes, one server at a time (Raft dissertation, section 4.1). The leader persists each
// configuration and sends it to all nodes; it is not a log record.
//
//     current members, unsettled ---> new members, unsettled ---> new members, settled
//        a majority stores it          majorities of both store it; until then commits need both
//
// With one member more or less, every old majority intersects every new one, and an election needs a
// majority while the configuration is unsettled. A node denies its vote to a candidate with an older
// configuration. The first step supersedes any unfinished change of an earlier leader. The new quorum
// has every committed record before it counts, and again before it is settled.

import NexaSystem

extension ReplicaNode {
    // MARK: - The leader

    mutating func changeMembers(_ request: MemberChange, into effects: inout [NodeEffect]) {
        guard role == .leader else { return effects.append(.membersChanged(Self.notLeaderResponse)) }
        withLeaderState { node, leading in node.beginMembershipChange(request, &leading, into: &effects) }
    }

    private static let notLeaderResponse = MemberChangeReply(isDone: false, reason: notLeaderReason, isPassing: true)

    private mutating func beginMembershipChange(
        _ request: MemberChange, _ leading: inout LeaderState, into effects: inout [NodeEffect]
    ) {
        if let refusal = refusal(of: request, leading) { return effects.append(.membersChanged(refusal)) }
        let target = configuration.applying(request)
        begin(target.unsettled(epoch: vote.epoch, version: configuration.version + 2), &leading, into: &effects)
    }

    private func refusal(of request: MemberChange, _ leading: LeaderState) -> MemberChangeReply? {
        func refuse(_ reason: String, isPassing: Bool = false) -> MemberChangeReply {
            MemberChangeReply(isDone: false, reason: reason, isPassing: isPassing)
        }
        guard leading.isOpen, let firstLSN = leading.firstLSN else { return Self.notLeaderResponse }
        if setup.hasCoordinator { return refuse("membership is fixed by the settings when coordination is set") }
        if configuration.commitQuorum != configuration.majority {
            return refuse("membership is fixed by the settings when commit-quorum is set")
        }
        if leading.membershipChange != nil || leading.transfer != nil {
            return refuse("another change is in progress", isPassing: true)
        }
        let id = NodeID(name: request.name)
        switch request.action {
        case .add:
            if configuration.member(id) != nil { return refuse("\(request.name) is a member already") }
            if configuration.members.count >= ClusterConfiguration.memberCountMax {
                return refuse("a cluster has at most \(ClusterConfiguration.memberCountMax) members")
            }
            guard let reached = durable(on: id), reached >= firstLSN,
                downstreams.first(where: { $0.node == id })?.isNewcomer != true
            else { return refuse("\(request.name) does not follow this node yet, or has not caught up", isPassing: true) }
            if let known = downstreams.first(where: { $0.node == id }), known.address != request.address {
                return refuse("\(request.name) advertises the address \(known.address), not \(request.address)")
            }
            if let own = configuration.member(setup.id), !own.isDialable {
                return refuse("this node advertises \(own.address), which others cannot reach: set advertise")
            }
        case .remove:
            if configuration.member(id) == nil { return refuse("\(request.name) is not a member") }
            if id == setup.id { return refuse("\(request.name) leads: hand the leadership over first") }
        case .readdress:
            if configuration.member(id) == nil { return refuse("\(request.name) is not a member") }
            if !Member(name: request.name, address: request.address).isDialable {
                return refuse("the others cannot reach the address '\(request.address)'")
            }
            if let other = configuration.members.first(where: { $0.id != id && $0.address == request.address }) {
                return refuse("\(request.address) is the address of \(other.name)")
            }
            // Vote responses would not reach a member at a mistyped address, and nothing else would show it.
            let advertised = id == setup.id ? setup.address : durable(on: id).flatMap { _ in directory[id]?.report.address }
            guard let advertised else {
                return refuse("\(request.name) does not follow this node yet: start it at its new address", isPassing: true)
            }
            if advertised != request.address {
                return refuse("\(request.name) advertises \(advertised), not \(request.address): restart it there first")
            }
        }
        // If the change began without a majority, the cluster would need the missing members to elect its next leader.
        let there = configuration.members.count { $0.isVoter && ($0.id == setup.id || isAvailable($0.id, leading)) }
        guard there >= configuration.majority else {
            return refuse(
                "only \(there) of \(configuration.voterCount) members are reachable, and the change needs a majority")
        }
        return nil
    }

    private func isAvailable(_ node: NodeID, _ leading: LeaderState) -> Bool {
        // A member that was just added has not acknowledged anything as a voter yet.
        if downstreams.contains(where: { $0.node == node && $0.phase == .streaming && !$0.isNewcomer }) { return true }
        guard let voter = leading.commit.voters.first(where: { $0.node == node }) else { return false }
        return voter.lastHeard > 0 && now - voter.lastHeard < setup.options.deadAfter
    }

    /// The first step proposes the current members again in this epoch. Without a `target` it is the
    /// only one.
    private mutating func begin(_ target: ClusterConfiguration?, _ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        let first = configuration.unsettled(epoch: vote.epoch, version: configuration.version + 1)
        leading.membershipChange = MembershipChange(
            from: configuration, through: first, to: target ?? first, deadline: now + setup.options.deadAfter,
            isReported: target == nil)
        persistMembers(first, for: nil, into: &effects)
    }

    /// Continues the change in progress, or finishes one that an earlier leader left unsettled.
    mutating func stepMembershipChange(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard leading.isOpen else { return }
        guard var change = leading.membershipChange else {
            if !configuration.isSettled { begin(nil, &leading, into: &effects) }
            return
        }
        guard change.isPersisted else { return }
        // The new quorum has to be caught up at both steps, because the old quorum alone may have
        // committed more meanwhile. Once the change is settled, less than a majority can elect a leader.
        if change.isStored(leader: setup.id) || !setup.rules.contains(.settlesMembers),
            leading.isCaughtUp(durable(onQuorumOf: change.target), committed: log.committed)
        {
            guard change.advance() else { return finish(change, &leading, into: &effects) }
            leading.membershipChange = change
            return persistMembers(change.current, for: nil, into: &effects)
        }
        // Only the operator's request times out. The change completes when enough members respond.
        if now >= change.deadline && !change.isReported {
            change.isReported = true
            effects.append(
                .membersChanged(MemberChangeReply(isDone: false, reason: "too few members have responded; the change continues")))
        }
        if change.retry.fire(at: now, interval: setup.options.retryInterval) {
            broadcast(change.current, except: change.confirmedBy, previous: change.previous, into: &effects)
        }
        leading.membershipChange = change
    }

    private func broadcast(
        _ members: ClusterConfiguration, except kept: [NodeID], previous: ClusterConfiguration, into effects: inout [NodeEffect]
    ) {
        let notice = MembersNotice(clusterID: clusterID, sender: setup.id, configuration: members)
        let everybody = members.members + previous.members.filter { members.member($0.id) == nil }
        for member in everybody where member.id != setup.id && !kept.contains(member.id) {
            effects.append(.sendPeer(member.id, .members(notice)))
        }
    }

    private mutating func finish(_ change: MembershipChange, _ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        leading.commit.adopt(configuration, beside: nil, own: setup.id)
        leading.membershipChange = nil
        var settled = configuration
        settled.isSettled = true
        persistMembers(settled, for: nil, into: &effects)
        if !change.isReported { effects.append(.membersChanged(MemberChangeReply(isDone: true))) }
        advanceCommit(&leading, into: &effects)
    }

    private func durable(onQuorumOf members: ClusterConfiguration) -> LSN {
        let durable = members.voterIDs.map { $0 == setup.id ? log.durable : min(log.durable, self.durable(on: $0) ?? 0) }
        return durable.sorted(by: >)[members.commitQuorum - 1]
    }

    mutating func handleMembersKept(_ response: MembersKept, _ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard var change = leading.membershipChange, change.confirm(response) else { return }
        leading.membershipChange = change
        stepMembershipChange(&leading, into: &effects)
    }

    private mutating func leaderPersisted(
        previous: ClusterConfiguration, _ leading: inout LeaderState, into effects: inout [NodeEffect]
    ) {
        if configuration.isSettled { return broadcast(configuration, except: [], previous: previous, into: &effects) }
        guard var change = leading.membershipChange, change.current == configuration else { return }
        change.isPersisted = true
        leading.membershipChange = change
        leading.commit.adopt(configuration, beside: previous, own: setup.id)
        leading.presence.adopt(configuration, beside: previous, own: setup.id, at: now)
        stepMembershipChange(&leading, into: &effects)
    }

    /// The address of a member. A leader also reaches a removed one until the change is complete, and
    /// the read replicas. A node without the `members` setting has learned them from its upstream.
    package func address(of id: NodeID) -> String? {
        guard case .leader(let leading) = state else {
            return (configuration.member(id) ?? learnedMembers.first { $0.id == id })?.address
                ?? (leader?.node == id ? leader?.address : nil)
        }
        return (configuration.member(id) ?? leading.membershipChange?.previous.member(id))?.address
            ?? directory[id]?.report.address
    }

    // MARK: - Every node

    private mutating func persistMembers(_ members: ClusterConfiguration, for sender: NodeID?, into effects: inout [NodeEffect]) {
        pendingMembers = (members, sender)
        effects.append(.persistMembers(members))
    }

    mutating func membersPersisted(_ members: ClusterConfiguration, into effects: inout [NodeEffect]) {
        guard let pending = pendingMembers, pending.configuration == members else { return }
        pendingMembers = nil
        let previous = configuration
        configuration = members
        if previous.members != members.members { effects.append(.note(.newMembers(members))) }
        if let sender = pending.sender { confirmMembers(to: sender, into: &effects) }
        if role == .candidate { return abandonCampaign(.busy, into: &effects) }
        withLeaderState { node, leading in node.leaderPersisted(previous: previous, &leading, into: &effects) }
    }

    mutating func handleMembers(_ notice: MembersNotice, from peer: NodeID, into effects: inout [NodeEffect]) {
        let members = notice.configuration
        guard notice.clusterID == clusterID, clusterID != .none, role != .leader, isReachable(members.epoch),
            pendingMembers == nil
        else { return }
        if members.stamp > configuration.stamp
            || (members.stamp == configuration.stamp && members.isSettled && !configuration.isSettled)
        {
            // If the old members elected this node, it might lead a cluster to which it does not belong any more.
            if role == .candidate { abandonCampaign(.busy, into: &effects) }
            persistMembers(members, for: peer, into: &effects)
        } else {
            confirmMembers(to: peer, into: &effects)
        }
    }

    /// A deposed leader gets no confirmation: a vote in a later epoch ends its changes too.
    private mutating func confirmMembers(to leader: NodeID, into effects: inout [NodeEffect]) {
        guard configuration.epoch >= vote.epoch, pendingVote == nil else { return }
        effects.append(.sendPeer(leader, .membersKept(MembersKept(node: setup.id, stamp: configuration.stamp))))
    }

    /// A node that was removed while it was down gets no announcement of the leader and takes itself
    /// for a member, so it tries the others in turn.
    mutating func lookForMember(into effects: inout [NodeEffect]) {
        let isForgotten = now - max(following.leaderStreamedAt, startedAt) > 4 * setup.options.deadAfter
        guard following.phase == .idle, now >= following.nextMemberAt, configuration.members.count > 1,
            isForgotten || following.isSearching, !isReadReplica
        else { return }
        tryNextMember(into: &effects)
    }

    mutating func tryNextMember(into effects: inout [NodeEffect]) {
        following.nextMemberAt = now + setup.options.deadAfter
        following.triedMemberCount += 1
        let member = configuration.members[following.triedMemberCount % configuration.members.count]
        guard member.id != setup.id else { return }
        if following.resumeAt != nil { following.resumeAt = now + setup.options.preVoteTimeout }
        follow(member.address, into: &effects)
        following.isSearching = true
    }

    /// A candidate with an older configuration would count the wrong voters.
    func sendNewerMembers(to peer: NodeID, than stamp: ClusterConfiguration.Stamp, into effects: inout [NodeEffect]) {
        guard stamp < configuration.stamp else { return }
        effects.append(
            .sendPeer(peer, .members(MembersNotice(clusterID: clusterID, sender: setup.id, configuration: configuration))))
    }
}
