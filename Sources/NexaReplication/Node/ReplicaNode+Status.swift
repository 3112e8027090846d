// The ticks of the clock, and the status of a node.

import NexaStorage

extension ReplicaNode {
    mutating func tick(into effects: inout [NodeEffect]) {
        tickedAt = now
        settle(into: &effects)
        switch role {
        case .follower:
            let isIdle = following.address == nil || following.isSearching && following.phase == .idle
            if let resumeAt = following.resumeAt, now >= resumeAt, isIdle {
                following.resumeAt = nil
                following.address = nil
                following.isSearching = false
                beginResume(into: &effects)
                return
            }
            if !stepElection(into: &effects) { tickFollower(into: &effects) }
        case .candidate: stepCandidacy(into: &effects)
        case .leader: tickLeader(into: &effects)
        case .fenced, .failed: break
        }
        tickServing(into: &effects)
    }

    /// When the next `tick` is due at the latest. Counted from the last tick, not from the last event: under load the log causes
    /// events all the time, and time limits have to be checked all the same.
    package var nextDeadline: Microseconds {
        var due = tickedAt + setup.options.heartbeatInterval
        switch role {
        case .candidate: due = min(due, candidacy?.nextTry ?? due, candidacy?.deadline ?? due)
        case .follower:
            if following.phase == .idle && following.address != nil { due = min(due, max(now, following.retryAt)) }
            if let resumeAt = following.resumeAt { due = min(due, max(now, resumeAt)) }
            due = min(due, following.reads.earliestDeadline ?? due)
            if let inquiry = following.inquiry {
                due = min(due, inquiry.nextTry, inquiry.deadline, max(now, inquiry.graceEnd))
            } else if mayStand {
                due = min(due, max(now, electionDueAt))
            }
        case .leader:
            due = min(due, leading?.reads.earliestDeadline ?? due)
            if let handover = leading?.handover { due = min(due, handover.deadline, max(now, handover.nextTry)) }
        case .fenced, .failed: break
        }
        for downstream in downstreams { due = min(due, downstream.lastSent + setup.options.heartbeatInterval) }
        return max(due, now + 1)
    }

    /// What tells how stale a read of this node is, now and later. A leader that has not heard a commit quorum for so long that
    /// there may be another one says so.
    package var freshness: Freshness {
        guard role == .leader else { return Freshness(at: following.staleness.freshAt) }
        let grace = hasElections ? setup.options.electionTimeout - setup.options.heartbeatInterval : setup.options.deadAfter
        return Freshness(at: quorumHeardAt, grace: grace)
    }

    /// An upper bound at `now`; nil when the node cannot tell.
    package func staleness(now: Microseconds) -> Microseconds? { freshness.staleness(now: now) }

    /// The node as tools see it.
    package func status() -> NodeStatus {
        let end = marks.last.byteCount
        let peers = downstreams.map { downstream -> NodeStatus.Peer in
            let lag = end - min(end, marks.byteCount(at: downstream.durable))
            var peer: NodeStatus.Peer = NodeStatus.Peer(
                node: downstream.node, name: downstream.name, state: downstream.stateName, written: downstream.written,
                durable: downstream.durable, applied: downstream.applied, lagByteCount: downstream.durable >= log.end ? 0 : lag,
                lag: marks.passed(downstream.durable).map { now - min(now, $0) } ?? 0,
                isVoter: configuration.isVoter(downstream.node))
            peer.isCandidate = downstream.isCandidate
            return peer
        }
        var status = NodeStatus(
            node: setup.id, name: setup.name, role: role.rawValue, clusterID: clusterID, promised: promise.epoch,
            history: log.history,
            end: log.end, durable: log.durable, applied: log.applied, committed: log.committed, oldest: log.oldestLSN,
            leader: leader?.node, leaderAddress: leader?.address, staleness: staleness(now: now), isDegraded: isDegraded,
            peers: peers,
            slots: slots.statuses(endByteCount: end, options: setup.options, now: now))
        status.members = configuration.members
        status.isStreaming = role == .follower && following.phase == .streaming
        status.isNewcomer = promise.standing == .newcomer
        if role == .leader { status.unconnectedPeers = unconnectedPeers(slots: status.slots) }
        return status
    }

    /// The lag of a disconnected peer is that of its slot: the log retained for it, and the time since it left.
    private func unconnectedPeers(slots: [ReplicationSlot.Status]) -> [NodeStatus.Peer] {
        let members: [String] = configuration.members.map(\.name)
        let names: [String] = members + slots.filter { !$0.isActive && !members.contains($0.name) }.map(\.name)
        let end: UInt64 = marks.last.byteCount
        return names.sorted().compactMap { name -> NodeStatus.Peer? in
            let node: NodeID = NodeID(name: name)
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
        // The leader has every record of its own epoch, also those beyond the durable end in the welcome.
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
