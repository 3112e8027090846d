// The status of a node, as tools and metrics see it.

import NexaSystem

extension ReplicaNode {
    /// Whether this node is a follower that receives its leader's log.
    package var isStreaming: Bool { role == .follower && following.phase == .streaming }

    /// Bounds the staleness of reads on this node, now and later. A leader is stale once it has not
    /// heard a commit quorum for so long that there may be another leader.
    package var freshness: Freshness {
        guard case .leader(let leading) = state else { return Freshness(at: following.staleness.freshAt) }
        let grace = hasElections ? setup.options.electionTimeout - setup.options.heartbeatInterval : setup.options.deadAfter
        return Freshness(at: leading.quorumHeardAt, grace: grace)
    }

    /// An upper bound at `now`; nil when the node cannot tell.
    package func staleness(now: Microseconds) -> Microseconds? { freshness.staleness(now: now) }

    /// This node leads, and fewer voters are connected than a commit needs.
    private var isDegraded: Bool {
        guard case .leader(let leading) = state else { return false }
        return leading.liveVoterCount(at: now, timeout: setup.options.deadAfter) < configuration.commitQuorum
    }

    package func status() -> NodeStatus {
        let end = marks.last.byteCount
        let peers = downstreams.map { downstream -> NodeStatus.Peer in
            let lag = end - min(end, marks.byteCount(at: downstream.durable))
            var peer = NodeStatus.Peer(
                node: downstream.node, name: downstream.name, state: downstream.stateName, written: downstream.written,
                durable: downstream.durable, applied: downstream.applied, lagByteCount: downstream.durable >= log.end ? 0 : lag,
                lag: marks.passed(downstream.durable).map { now - min(now, $0) } ?? 0,
                isVoter: configuration.isVoter(downstream.node))
            peer.isElectable = downstream.isElectable
            return peer
        }
        var status = NodeStatus(
            node: setup.id, name: setup.name, role: role.rawValue, clusterID: clusterID, votedEpoch: vote.epoch,
            history: log.history,
            end: log.end, durable: log.durable, applied: log.applied, committed: log.committed, oldest: log.oldestLSN,
            leader: leader?.node, leaderAddress: leader?.address, staleness: staleness(now: now), isDegraded: isDegraded,
            peers: peers,
            slots: slots.statuses(endByteCount: end, options: setup.options, now: now))
        status.members = clusterMembers
        status.isReadReplica = isReadReplica
        status.replicas = Array(readReplicas(ageMax: 2 * setup.options.deadAfter).prefix(setup.options.downstreamCountMax))
        status.clockOffsets = Dictionary(clockOffsets) { first, _ in first }
        status.problems = problems
        status.isStreaming = isStreaming
        status.isNewcomer = vote.standing.isProvisional
        if role == .leader { status.unconnectedPeers = unconnectedPeers(slots: status.slots) }
        return status
    }

    /// The lag of a disconnected peer is that of its slot: the log retained for it, and the time since it left.
    private func unconnectedPeers(slots: [ReplicationSlot.Status]) -> [NodeStatus.Peer] {
        let members: [String] = configuration.members.map(\.name)
        let names: [String] = members + slots.filter { !$0.isActive && !members.contains($0.name) }.map(\.name)
        let end: UInt64 = marks.last.byteCount
        return names.sorted().compactMap { name -> NodeStatus.Peer? in
            let node = NodeID(name: name)
            guard node != setup.id, !downstreams.contains(where: { $0.node == node }) else { return nil }
            guard let durable = durable(on: node) else {
                let slot: ReplicationSlot.Status? = slots.first { $0.name == name }
                return NodeStatus.Peer(
                    node: node, name: name, state: "disconnected", written: 0, durable: 0, applied: 0,
                    lagByteCount: slot?.retainedByteCount ?? 0, lag: slot?.away ?? 0, isVoter: configuration.isVoter(node))
            }
            return NodeStatus.Peer(
                node: node, name: name, state: "relayed", written: durable, durable: durable, applied: 0,
                lagByteCount: durable >= log.end ? 0 : end - min(end, marks.byteCount(at: durable)),
                lag: marks.passed(durable).map { now - min(now, $0) } ?? 0, isVoter: configuration.isVoter(node))
        }
    }

    /// The last LSN that this log shares with the upstream that has ordered a snapshot; nil if none has.
    package var snapshotCommonLSN: LSN? {
        guard let welcome = following.welcome, welcome.decision == .snapshot else { return nil }
        // The logs differ at an unknown LSN, so every record may be the only copy.
        if welcome.reason == HelloDecision.SnapshotReason.chain.rawValue { return 0 }
        // The leader has every record of its own epoch, also those beyond the end in the welcome.
        if log.history.lastEpoch == welcome.epoch { return log.end }
        return log.history.commonPoint(end: log.end, other: welcome.history, otherEnd: welcome.end)
    }
}

extension Downstream {
    /// For status and metric labels.
    var stateName: String {
        switch phase {
        case .asked: "asking"
        case .preparing: "preparing"
        case .starting: "starting"
        case .streaming: "streaming"
        }
    }
}

extension ReplicaNode {
    /// In words, for traces.
    package var situation: String {
        "upstream \(following.address ?? "-") \(following.phase) downstreams \(downstreams.map { "\($0.name):\($0.stateName)" })"
    }
}
