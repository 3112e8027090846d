// TOPOLOGY as gossip. An upstream sends it when a stream begins and every second heartbeat: the
// leader, the members and its `NodeDirectory`. The follower responds with its own directory. So every
// node learns the addresses, clocks and versions of all others, and still has them when it is elected.

extension ReplicaNode {
    /// A report of this age says only that the node exists.
    static let reportAgeMax: Microseconds = 3_600_000_000

    /// The members of the cluster. A node that is not in its own configuration, or alone there, has
    /// them from its upstream.
    package var clusterMembers: [Member] {
        let isConfigured = role == .leader || configuration.members.count > 1 && configuration.member(setup.id) != nil
        return isConfigured || learnedMembers.isEmpty ? configuration.members : learnedMembers
    }

    // MARK: - Messages

    mutating func sendTopology(_ index: Int, into effects: inout [NodeEffect]) {
        guard downstreams[index].phase == .streaming, servingEpoch != 0, let leader else { return }
        downstreams[index].gossip.timer.restart(at: now, interval: 2 * setup.options.heartbeatInterval)
        effects.append(.send(downstreams[index].session, .topology(topology(of: leader, over: downstreams[index].gossip))))
    }

    mutating func handleTopology(_ topology: Topology, _ session: SessionID, into effects: inout [NodeEffect]) {
        guard following.phase == .streaming, topology.epoch == following.epoch else { return }
        let hint = LeaderHint(node: topology.leader, address: topology.leaderAddress, epoch: topology.epoch)
        leader = hint
        leaderHasManualFailover = topology.hasManualFailover
        // An upstream that has not learned the members yet sends its own configuration.
        if topology.members.contains(where: { $0.id == topology.leader }) { learnedMembers = topology.members }
        if let timestamps = topology.timestamps {
            merge(topology.nodes, transit: following.gossip.receive(timestamps, at: now))
            effects.append(.send(session, .topology(self.topology(of: hint, over: following.gossip))))
        }
        persistTopologyIfChanged(into: &effects)
    }

    mutating func handleTopologyResponse(_ topology: Topology, _ index: Int) {
        guard let timestamps = topology.timestamps else { return }
        merge(topology.nodes, transit: downstreams[index].gossip.receive(timestamps, at: now))
    }

    private func topology(of leader: LeaderHint, over link: GossipLink) -> Topology {
        var topology = Topology(
            epoch: leader.epoch, leader: leader.node, leaderAddress: leader.address, version: configuration.version,
            members: clusterMembers, commitQuorum: configuration.commitQuorum)
        topology.nodes = [ownReport] + directory.reports(at: now).prefix(NodeDirectory.entryCountMax)
        topology.timestamps = link.timestamps(at: now)
        topology.hasManualFailover = !mayRollBack
        return topology
    }

    var ownReport: NodeReport {
        var report = NodeReport(name: setup.name, address: setup.address, allowedVersion: setup.clusterVersionMax)
        report.clock = host.wallClockOffset.map { $0 + Int64(now)...$0 + Int64(now) }
        report.isLowOnSpace = host.isLowOnSpace
        report.hasOwner = setup.incarnation != 0
        return report
    }

    // MARK: - The directory

    package func name(of node: NodeID) -> String? { configuration.member(node)?.name ?? directory[node]?.report.name }

    /// Records what this node has seen for itself, at most `transit` ago. A new node is passed
    /// on at the next tick, because the next leader announces itself only to replicas it knows.
    mutating func record(_ report: NodeReport, transit: Microseconds = 0) {
        let count = directory.entries.count
        merge([report], transit: transit)
        guard directory.entries.count > count else { return }
        for index in downstreams.indices { downstreams[index].gossip.timer = RetryTimer() }
    }

    private mutating func merge(_ reports: [NodeReport], transit: Microseconds) {
        let members = clusterMembers.map(\.id)
        for report in reports where report.name != setup.name {
            directory.merge(report, transit: transit, at: now, isMember: members.contains)
        }
    }

    /// A read replica that has not been heard of for this long is forgotten.
    var replicaAgeMax: Microseconds { 12 * setup.options.deadAfter }

    /// Sends what is due, and forgets the read replicas that have been gone for long.
    mutating func tickGossip(into effects: inout [NodeEffect]) {
        for index in downstreams.indices where downstreams[index].gossip.timer.isDue(at: now) {
            sendTopology(index, into: &effects)
        }
        let (members, now, ageMax) = (clusterMembers.map(\.id), now, replicaAgeMax)
        directory.removeAll { $0.age(at: now) > ageMax && !members.contains($0.id) }
        persistTopologyIfChanged(into: &effects)
    }

    // MARK: - Persistence

    mutating func restore(_ stored: StoredTopology?) {
        guard let stored, stored.clusterID == clusterID else { return }
        storedTopology = stored
        learnedMembers = stored.members
        merge(stored.nodes, transit: Self.reportAgeMax)
    }

    private mutating func persistTopologyIfChanged(into effects: inout [NodeEffect]) {
        let members = clusterMembers
        guard role == .leader || following.phase == .streaming, members.count > 1 || storedTopology != nil else { return }
        let nodes = members.compactMap { member in
            directory[member.id].map { entry in
                var report = NodeReport(name: member.name, address: member.address, allowedVersion: entry.report.allowedVersion)
                report.hasOwner = entry.report.hasOwner
                return report
            }
        }
        let topology = StoredTopology(clusterID: clusterID, members: members, nodes: nodes)
        guard topology != storedTopology else { return }
        storedTopology = topology
        effects.append(.persistTopology(topology))
    }
}
