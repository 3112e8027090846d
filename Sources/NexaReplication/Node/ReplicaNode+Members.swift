// Members that come and go while the cluster runs, one at a time. The leader writes the new members to disk and sends them to all
// nodes. It counts only them as soon as no other members can elect a leader any more:
//
//     present members, unsettled ---> new members, unsettled ---> new members, settled
//          a quorum keeps them          a quorum of both keeps them; until then commits need both
//
// Why nothing is lost: with one member more or less, each majority of the old members shares a node with each majority of the new
// ones, and leaders need a majority as long as anything is unsettled. A node that keeps newer members promises nothing to a
// candidate with older ones. The first step makes sure that no unfinished change of an older leadership is still on enough nodes
// to matter. The new quorum has everything that is committed before it counts, and before it is settled.

import NexaStorage

/// A change that a leader carries out.
struct MemberChangeUnderWay: Sendable {
    /// The configurations that are left to adopt; the first one is being sent to the members.
    var steps: [ClusterConfiguration]
    /// The configuration whose quorum counts as well, until the members keep the new one.
    var previous: ClusterConfiguration
    /// The first one is on this node's disk.
    var isWritten = false
    /// Members that keep it.
    var kept: [NodeID] = []
    var nextTry: Microseconds = 0
    let deadline: Microseconds
    /// The administrator has an answer.
    var isReported: Bool
}

extension ClusterConfiguration {
    /// The same members with one more, or one less.
    func changed(adding member: Member?, removing name: NodeID?) -> ClusterConfiguration {
        ClusterConfiguration(members: members.filter { $0.id != name } + (member.map { [$0] } ?? []))
    }

    /// By this leadership, and not known to a quorum yet.
    func unsettled(epoch: Epoch, version: UInt64) -> ClusterConfiguration {
        var next = self
        next.epoch = epoch
        next.version = version
        next.isSettled = false
        return next
    }

    var majority: Int { voterCount / 2 + 1 }
}

extension ReplicaNode {
    // MARK: - The leader

    mutating func changeMembers(_ request: MemberChange, into effects: inout [NodeEffect]) {
        if let refusal = refusal(of: request) {
            effects.append(.membersChanged(refusal))
            return
        }
        let member = request.action == .add ? Member(name: request.name, address: request.address) : nil
        let target = configuration.changed(adding: member, removing: request.action == .remove ? NodeID(name: request.name) : nil)
        let version = configuration.version
        begin(
            [
                configuration.unsettled(epoch: promise.epoch, version: version + 1),
                target.unsettled(epoch: promise.epoch, version: version + 2),
            ], isAsked: true, into: &effects)
    }

    private func refusal(of request: MemberChange) -> MemberChangeReply? {
        func refuse(_ reason: String, isPassing: Bool = false) -> MemberChangeReply {
            MemberChangeReply(isDone: false, reason: reason, isPassing: isPassing)
        }
        guard role == .leader, let leading, leading.isOpen else { return refuse("this node does not lead", isPassing: true) }
        if setup.hasThirdParty { return refuse("with coordination the members are what the settings say") }
        if configuration.commitQuorum != configuration.majority {
            return refuse("with commit-quorum the members are what the settings say")
        }
        if leading.members != nil || leading.handover != nil { return refuse("another change is under way", isPassing: true) }
        let id = NodeID(name: request.name)
        switch request.action {
        case .add:
            if configuration.member(id) != nil { return refuse("\(request.name) is a member already") }
            if configuration.members.count >= ClusterConfiguration.memberCountMax {
                return refuse("a cluster has at most \(ClusterConfiguration.memberCountMax) members")
            }
            guard let reached = durable(on: id), reached >= leading.firstLSN!,
                downstreams.first(where: { $0.node == id })?.isNewcomer != true
            else { return refuse("\(request.name) does not follow this node yet, or has not caught up", isPassing: true) }
            if let known = downstreams.first(where: { $0.node == id }), known.address != request.address {
                return refuse("\(request.name) says that it is reached at \(known.address), not at \(request.address)")
            }
            if let own = configuration.member(setup.id)?.address, own.hasPrefix("0.0.0.0:") || own.hasPrefix("[::]:") {
                return refuse("this node is known as \(own), where nobody reaches it: set advertise")
            }
        case .remove:
            if configuration.member(id) == nil { return refuse("\(request.name) is no member") }
            if id == setup.id { return refuse("\(request.name) leads: hand the leadership over first") }
        }
        if let old = downstreams.first(where: { !$0.knowsMembers && configuration.member($0.node) != nil }) {
            return refuse("\(old.name) is of a version that does not know members that change: upgrade it first")
        }
        // If the change began without a majority, the cluster would need the missing members to elect its next leader.
        let there = configuration.members.count { $0.isVoter && ($0.id == setup.id || isThere($0.id)) }
        guard there >= configuration.majority else {
            return refuse(
                "only \(there) of \(configuration.voterCount) members are there, and a majority has to know of the change")
        }
        return nil
    }

    private func isThere(_ node: NodeID) -> Bool {
        // A member that was just added has not acknowledged anything as a voter yet.
        if downstreams.contains(where: { $0.node == node && $0.phase == .streaming && !$0.isNewcomer }) { return true }
        guard let voter = leading?.commit.voters.first(where: { $0.node == node }) else { return false }
        return voter.lastHeard > 0 && now - voter.lastHeard < setup.options.deadAfter
    }

    private mutating func begin(_ steps: [ClusterConfiguration], isAsked: Bool, into effects: inout [NodeEffect]) {
        leading!.members = MemberChangeUnderWay(
            steps: steps, previous: configuration, deadline: now + setup.options.deadAfter, isReported: !isAsked)
        write(steps[0], for: nil, into: &effects)
    }

    /// A change that an older leadership has left half done is finished first.
    mutating func stepMembers(into effects: inout [NodeEffect]) {
        guard leading!.isOpen else { return }
        guard let change = leading!.members else {
            if !configuration.isSettled {
                let again = configuration.unsettled(epoch: promise.epoch, version: configuration.version + 1)
                begin([again], isAsked: false, into: &effects)
            }
            return
        }
        guard change.isWritten else { return }
        let next = change.steps[0]
        func isKept(_ members: ClusterConfiguration) -> Bool {
            members.members.count { $0.isVoter && ($0.id == setup.id || change.kept.contains($0.id)) } >= members.majority
        }
        // A quorum of the new members needs everything twice: before they are written, and before they are settled, because the
        // old quorum alone may have committed more meanwhile. Once they are settled, less than a majority can make a leader.
        if (isKept(next) && isKept(change.previous)) || !setup.rules.contains(.settlesMembers),
            durable(onQuorumOf: change.steps.last!) >= max(log.committed, leading!.firstLSN!)
        {
            return finishStep(into: &effects)
        }
        // The members are changed all the same as soon as enough of them answer.
        if now >= change.deadline && !change.isReported {
            leading!.members!.isReported = true
            effects.append(
                .membersChanged(MemberChangeReply(isDone: false, reason: "too few members have answered; the change goes on")))
        }
        guard now >= change.nextTry else { return }
        leading!.members!.nextTry = now + setup.options.fenceRetry
        tell(next, except: change.kept, previous: change.previous, into: &effects)
    }

    private func tell(
        _ members: ClusterConfiguration, except kept: [NodeID], previous: ClusterConfiguration, into effects: inout [NodeEffect]
    ) {
        let notice = MembersNotice(clusterID: clusterID, sender: setup.id, configuration: members)
        let everybody = members.members + previous.members.filter { members.member($0.id) == nil }
        for member in everybody where member.id != setup.id && !kept.contains(member.id) {
            effects.append(.sendPeer(member.id, .members(notice)))
        }
    }

    private mutating func finishStep(into effects: inout [NodeEffect]) {
        var change = leading!.members!
        change.previous = change.steps.removeFirst()
        if let next = change.steps.first {
            change.kept = []
            change.isWritten = false
            leading!.members = change
            return write(next, for: nil, into: &effects)
        }
        leading!.commit.adopt(configuration, beside: nil, own: setup.id)
        leading!.members = nil
        var settled = configuration
        settled.isSettled = true
        write(settled, for: nil, into: &effects)
        if !change.isReported { effects.append(.membersChanged(MemberChangeReply(isDone: true))) }
        positionsMoved(into: &effects)
    }

    private func durable(onQuorumOf members: ClusterConfiguration) -> LSN {
        let durable = members.voterIDs.map { $0 == setup.id ? log.durable : min(log.durable, self.durable(on: $0) ?? 0) }
        return durable.sorted(by: >)[members.commitQuorum - 1]
    }

    mutating func take(_ reply: MembersKept, into effects: inout [NodeEffect]) {
        guard role == .leader, let change = leading?.members, change.isWritten, reply.stamp == change.steps[0].stamp,
            !change.kept.contains(reply.node)
        else { return }
        leading!.members!.kept.append(reply.node)
        stepMembers(into: &effects)
    }

    /// A member, or one that still counts until a change is done.
    package func member(_ id: NodeID) -> Member? {
        configuration.member(id) ?? leading?.members?.previous.member(id)
    }

    // MARK: - Every node

    private mutating func write(_ members: ClusterConfiguration, for asker: NodeID?, into effects: inout [NodeEffect]) {
        pendingMembers = (members, asker)
        effects.append(.persistMembers(members))
    }

    mutating func noteMembers(_ members: ClusterConfiguration, into effects: inout [NodeEffect]) {
        guard let pending = pendingMembers, pending.configuration == members else { return }
        pendingMembers = nil
        let previous = configuration
        configuration = members
        if previous.members != members.members { effects.append(.note(.newMembers(members))) }
        if let asker = pending.asker { confirmMembers(to: asker, into: &effects) }
        if role == .candidate { return giveUp(.busy, into: &effects) }
        guard role == .leader, leading != nil else { return }
        if members.isSettled { return tell(members, except: [], previous: previous, into: &effects) }
        guard leading!.members?.steps.first == members else { return }
        leading!.members!.isWritten = true
        leading!.commit.adopt(members, beside: previous, own: setup.id)
        leading!.presence.adopt(members, beside: previous, own: setup.id, at: now)
        stepMembers(into: &effects)
    }

    /// The leader says who belongs to the cluster.
    mutating func take(_ notice: MembersNotice, from peer: NodeID, into effects: inout [NodeEffect]) {
        let members = notice.configuration
        guard notice.clusterID == clusterID, clusterID != .none, role != .leader, isReachable(members.epoch),
            pendingMembers == nil
        else { return }
        if members.stamp > configuration.stamp
            || (members.stamp == configuration.stamp && members.isSettled && !configuration.isSettled)
        {
            // If the old members elected this node, it might lead a cluster to which it does not belong any more.
            if role == .candidate { giveUp(.busy, into: &effects) }
            write(members, for: peer, into: &effects)
        } else {
            confirmMembers(to: peer, into: &effects)
        }
    }

    /// Not to a deposed leader: it may change the members no more, because the promise of a newer epoch ends its changes, too.
    private mutating func confirmMembers(to leader: NodeID, into effects: inout [NodeEffect]) {
        guard configuration.epoch >= promise.epoch, pendingPromise == nil else { return }
        effects.append(.sendPeer(leader, .membersKept(MembersKept(node: setup.id, stamp: configuration.stamp))))
    }

    /// A node that is no member any more is not told who leads, and may not know that it was removed: it asks one member after
    /// the other.
    mutating func lookForMember(into effects: inout [NodeEffect]) {
        let isMember = configuration.member(setup.id) != nil
        let isForgotten = now - max(following.leaderStreamedAt, bornAt) > 4 * setup.options.deadAfter
        guard following.phase == .idle, now >= following.nextMemberAt, configuration.members.count > 1,
            isForgotten || following.isSearching || (!isMember && configuration.epoch > 0 && following.address == nil)
        else { return }
        askNextMember(into: &effects)
    }

    mutating func askNextMember(into effects: inout [NodeEffect]) {
        following.nextMemberAt = now + setup.options.deadAfter
        following.askedMemberCount += 1
        let member = configuration.members[following.askedMemberCount % configuration.members.count]
        guard member.id != setup.id else { return }
        if following.resumeAt != nil { following.resumeAt = now + setup.options.askTimeout }
        follow(member.address, into: &effects)
        following.isSearching = true
    }

    /// A candidate with older members would count the wrong ones, so it gets the newer ones.
    func tellNewerMembers(to peer: NodeID, than stamp: ClusterConfiguration.Stamp, into effects: inout [NodeEffect]) {
        guard stamp < configuration.stamp else { return }
        effects.append(
            .sendPeer(peer, .members(MembersNotice(clusterID: clusterID, sender: setup.id, configuration: configuration))))
    }
}
