// Read replicas: followers that are not members. They find a new leader in two ways.
//
//     push   the leader announces itself to every replica in its directory that is not connected
//     pull   a replica whose upstream gives it no stream, or has lost the leader, tries the members
//
// Push takes one message, however the old leader failed. Pull covers replicas that the members
// cannot reach, and those that were down for the election.

extension ReplicaNode {
    package var isReadReplica: Bool { !clusterMembers.contains { $0.id == setup.id } }

    /// The read replicas in the directory, this node included, that were heard within `ageMax` and
    /// advertise an address that others can dial.
    func readReplicas(ageMax: Microseconds) -> [Member] {
        let members = clusterMembers.map(\.id)
        var nodes = directory.entries.filter { $0.age(at: now) <= ageMax }.map { ($0.report.name, $0.report.address) }
        if following.phase == .streaming { nodes.append((setup.name, setup.address)) }
        return nodes.map { Member(name: $0, address: $1, isVoter: false) }.filter { !members.contains($0.id) && $0.isDialable }
            .sorted { $0.name < $1.name }
    }

    /// The upstream is the configured one, and the node has never followed a leader directly.
    var isAtConfiguredUpstream: Bool { following.directEpoch == 0 && following.address == setup.follow }

    /// Whether the node follows another follower because it was configured so. It then waits for
    /// that one to find the leader, so that a failover does not flatten a cascade. Before its
    /// first stream it knows that only of an upstream that is not a member.
    var keepsCascade: Bool {
        let isCascade =
            following.leaderStreamedAt > 0
            ? following.isConfiguredCascade : !clusterMembers.contains { $0.address == setup.follow }
        return isReadReplica && isCascade && following.address == setup.follow && setup.follow != nil
            && now - max(following.leaderStreamedAt, startedAt) < setup.options.deadAfter
    }

    /// Unless it is in a configured cascade, a replica goes on to the leader instead of depending on
    /// the follower that it found first. It tries once per epoch, because it may not reach that leader.
    mutating func moveToLeader(of welcome: Welcome, into effects: inout [NodeEffect]) -> Bool {
        guard isReadReplica, !isAtConfiguredUpstream, welcome.epoch > following.directEpoch, welcome.node != welcome.leader,
            !needsRepair, setup.rules.contains(.replicasFindLeader)
        else { return false }
        following.directEpoch = welcome.epoch
        follow(welcome.leaderAddress, into: &effects)
        return true
    }

    /// A replica that has settled for a follower keeps trying the leader's port, on a separate
    /// connection so that its stream continues.
    mutating func probeLeaderIfRelayed(into effects: inout [NodeEffect]) {
        guard isRelayedReplica, let leader, following.peerProbe.fire(at: now, interval: setup.options.deadAfter) else { return }
        probe(leader.node, into: &effects)
    }

    mutating func returnToLeader(ifItIs peer: NodeID, into effects: inout [NodeEffect]) {
        guard isRelayedReplica, let leader, leader.node == peer, following.address != leader.address else { return }
        follow(leader.address, into: &effects)
    }

    private var isRelayedReplica: Bool {
        role == .follower && following.phase == .streaming && following.via.count > 1 && isReadReplica
            && !isAtConfiguredUpstream && !needsRepair && setup.rules.contains(.replicasFindLeader)
    }

    /// Before a connection: moves on to the next member if the last attempt at this address failed.
    mutating func rotateUpstream() {
        guard following.address == nil || following.address == following.failedAddress, !keepsCascade else { return }
        following.address = nextUpstream() ?? following.address
    }

    /// Leaves an upstream that is alive but has lost the leader.
    mutating func leaveOrphanedUpstream(into effects: inout [NodeEffect]) {
        guard following.phase == .streaming, now - following.leaderStreamedAt > setup.options.deadAfter + leaderTimeout,
            let next = nextUpstream()
        else { return }
        follow(next, into: &effects)
    }

    /// The members and the configured upstream in turn; nil if there is no choice.
    private mutating func nextUpstream() -> String? {
        guard setup.rules.contains(.replicasFindLeader), isReadReplica, clusterMembers.count > 1 else { return nil }
        var addresses = clusterMembers.filter(\.isDialable).map(\.address)
        if let configured = setup.follow, !addresses.contains(configured) { addresses.append(configured) }
        for _ in addresses {
            following.triedMemberCount += 1
            let address = addresses[following.triedMemberCount % addresses.count]
            if address != following.address { return address }
        }
        return nil
    }
}
