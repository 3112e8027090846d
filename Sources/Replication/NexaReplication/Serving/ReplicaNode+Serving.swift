// The upstream's side of the handshake, on a leader or on a follower with followers of its own. A node
// serves only a log that is known to be a prefix of its leader's (`verifiedEpoch`), up to `shipLimit`.

import NexaSystem
import NexaWAL
import NexaWire

extension ReplicaNode {
    /// The epoch in which this node may feed followers; 0 for none. A leader may once it has
    /// appended EPOCH_START.
    var servingEpoch: Epoch {
        switch role {
        case .leader: log.verifiedEpoch
        case .follower: log.verifiedEpoch == vote.epoch && !following.isChangingLog && diskStall == nil ? log.verifiedEpoch : 0
        case .candidate, .fenced, .failed: 0
        }
    }

    /// Where the log ends that followers are compared with. A leader's is what it has written: it is lost only with its leadership.
    var servedEnd: LSN { role == .leader ? log.end : min(log.durable, log.leaderDurable) }

    /// The last record that this follower may have. One that knows to wait for the leader's disk syncs together with it.
    func shipLimit(for index: Int) -> LSN {
        guard role == .leader else { return servedEnd }
        return downstreams[index].takesUnsynced ? log.end : log.durable
    }

    /// Whether a follower takes records that are still being synced here.
    package var feedsUnsynced: Bool { role == .leader && downstreams.contains { $0.takesUnsynced && $0.phase == .streaming } }

    private var view: UpstreamView {
        UpstreamView(
            clusterID: clusterID, node: setup.id, epoch: servingEpoch, isLeader: role == .leader, history: log.history,
            end: servedEnd,
            oldestLSN: log.oldestLSN, via: role == .leader ? [] : following.via, chainDepthMax: setup.options.chainDepthMax)
    }

    /// All nodes that follow this one, directly or through others, as far as it knows.
    var downstreamNodes: [NodeID] {
        downstreams.flatMap { [$0.node] + $0.relayed.map(\.node) }.prefix(Ack.downstreamCountMax).map { $0 }
    }

    func index(of session: SessionID) -> Int? { downstreams.firstIndex { $0.session == session } }

    // MARK: - Handshake

    mutating func fromDownstream(_ session: SessionID, _ message: ReplicationMessage, into effects: inout [NodeEffect]) {
        if case .hello(let hello) = message { return receive(postponingRepair(hello), session, into: &effects) }
        guard let index = index(of: session) else { return }
        downstreams[index].lastHeard = now
        switch message {
        case .ack(let ack): handleAck(ack, index, into: &effects)
        case .topology(let topology): handleTopologyResponse(topology, index)
        case .streamStartAt(let start): receive(start, index, into: &effects)
        case .stop(let stop):
            effects.append(.note(.downstreamLost(downstreams[index].node, reason: "\(stop.code.rawValue): \(stop.message)")))
            if stop.code != .badCluster { sawEpoch(stop.epoch) }
            if stop.code == .shutdown, !setup.rules.contains(.countsStoppedVoters) {
                withLeaderState { node, leading in leading.presence.writeOff(node.downstreams[index].node) }
            }
            remove(index, .quiet, into: &effects)
        // The shells transfer snapshots without the core. For the core these messages only show that the follower is alive.
        case .snapshotBegin, .snapshotGet, .snapshotDone: break
        default: close(index, .protocolError, "a follower sent \(message.type.name)", into: &effects)
        }
    }

    private mutating func receive(_ hello: Hello, _ session: SessionID, into effects: inout [NodeEffect]) {
        if let index = index(of: session) { return close(index, .protocolError, "a second hello", into: &effects) }
        let newest = max(hello.votedEpoch, hello.last.epoch)
        guard isReachable(newest) else {
            return refuse(session, ReplicationStop(.protocolError, "no node can have voted in epoch \(newest)"), into: &effects)
        }
        if let reason: String = Self.refusal(of: hello.name, supporting: hello.version, required: requiredVersion) {
            effects.append(.note(.handshake(peer: hello.node, decision: "refuse", reason: reason)))
            return refuse(session, ReplicationStop(.format, reason), into: &effects)
        }
        // The epochs of another cluster say nothing about this one.
        if hello.clusterID == clusterID || hello.last.lsn == 0 { sawEpoch(hello.votedEpoch) }
        if let former = downstreams.firstIndex(where: { $0.node == hello.node }) {
            if let stop = contest(former, by: hello, into: &effects) { return refuse(session, stop, into: &effects) }
            remove(former, .quiet, into: &effects)
        }
        if configuration.isVoter(hello.node) { retractLostAcks(of: hello) }
        guard downstreams.count < room(for: hello.node, of: setup.options.downstreamCountMax) else {
            return refuse(session, ReplicationStop(.tooMany, "too many followers"), into: &effects)
        }
        downstreams.append(
            Downstream(session: session, hello: hello, windowByteCount: window(asked: hello.windowByteCount), now: now))
        if let lsn = HelloDecision.question(view, hello) {
            effects.append(.readChain(.hello(session), lsn: lsn))
        } else {
            respondToHello(session, at: 0, chain: nil, into: &effects)
        }
    }

    mutating func respondToHello(_ session: SessionID, at lsn: LSN, chain: UInt64?, into effects: inout [NodeEffect]) {
        guard let index = index(of: session), case .asked(let hello) = downstreams[index].phase else { return }
        let view = view
        // The chain in front of the first record is known without reading the log.
        let common = view.history.commonPoint(end: view.end, other: hello.history, otherEnd: hello.last.lsn)
        let chain = common == 0 ? LogChain.start : common == lsn ? chain : nil
        let decision = HelloDecision.decide(view, hello, chain: chain)
        switch decision {
        case .stream(let from):
            guard reserve(index, from: from, into: &effects) else { return }
            welcome(index, .stream, reason: "", from: from, chain: chain, into: &effects)
            beginStream(index, from: from, into: &effects)
        case .truncate(let lsn):
            guard reserve(index, from: lsn + 1, into: &effects) else { return }
            downstreams[index].phase = .preparing
            welcome(index, .truncate, reason: "diverged", truncateTo: lsn, chain: chain, into: &effects)
        case .snapshot where isDamaged:
            welcome(index, .wait, reason: Self.damagedReason, into: &effects)
            remove(index, .quiet, into: &effects)
        case .snapshot(let reason, let common):
            if reason == .chain { effects.append(.alarm(.chainMismatch(hello.node, lsn: common))) }
            guard reserve(index, from: log.durable + 1, into: &effects) else { return }
            downstreams[index].phase = .preparing
            welcome(index, .snapshot, reason: reason.rawValue, into: &effects)
        case .wait(let reason):
            if view.epoch == 0 { return refuseWithHint(index, reason, into: &effects) }
            welcome(index, .wait, reason: reason, into: &effects)
            remove(index, .quiet, into: &effects)
        case .refuse(let code, let reason, let alarm):
            if let alarm { effects.append(.alarm(alarm)) }
            close(index, code, reason, into: &effects)
        case .stepDown(let epoch):
            sawEpoch(epoch)
            let reason = "voted in epoch \(epoch)"
            guard role == .leader else { return refuseWithHint(index, reason, .staleEpoch, into: &effects) }
            close(index, .staleEpoch, reason, into: &effects)
            stepDown(to: nil, reason: "a follower voted in epoch \(epoch)", resumeAfter: 0, into: &effects)
        }
    }

    private mutating func refuseWithHint(
        _ index: Int, _ reason: String, _ code: ReplicationStop.Code = .notLeader, into effects: inout [NodeEffect]
    ) {
        var stop = ReplicationStop(code, reason, epoch: vote.epoch, retryAfter: setup.options.reconnectDelay)
        if let leader, leader.node != setup.id, leader.epoch == vote.epoch {
            stop.leader = leader.node
            stop.leaderAddress = leader.address
        }
        remove(index, .stop(stop), into: &effects)
    }

    private mutating func welcome(
        _ index: Int, _ decision: Welcome.Decision, reason: String, from: LSN = 0, truncateTo: LSN = 0, chain: UInt64? = nil,
        into effects: inout [NodeEffect]
    ) {
        let downstream = downstreams[index]
        record(downstream.report)
        decideVersion()
        effects.append(.note(.handshake(peer: downstream.node, decision: decision.rawValue, reason: reason)))
        // The follower repeats the comparison of the logs, and must find the same common point.
        var history = log.history
        history.truncate(to: servedEnd)
        var welcome = Welcome(
            decision: decision, reason: reason, clusterID: clusterID, node: setup.id, epoch: servingEpoch,
            leader: leader?.node ?? setup.id, leaderAddress: leader?.address ?? setup.address, history: history, from: from,
            truncateTo: truncateTo, chain: chain, end: servedEnd, committed: log.committed,
            windowByteCount: downstream.windowByteCount, heartbeatInterval: setup.options.heartbeatInterval,
            retryAfter: setup.options.reconnectDelay,
            features: setup.features + (isDamaged ? [HandshakeFlag.damaged] : []),
            via: role == .leader ? [] : following.via)
        welcome.observed = observedPosition(of: downstream.node)
        welcome.needsConfirmation = demandsConfirmation
        effects.append(.send(downstream.session, .welcome(welcome)))
    }

    private mutating func receive(_ start: StreamStartAt, _ index: Int, into effects: inout [NodeEffect]) {
        guard downstreams[index].phase == .preparing else {
            return close(index, .protocolError, "unexpected stream start", into: &effects)
        }
        guard start.epoch == servingEpoch else { return close(index, .staleEpoch, "the leadership changed", into: &effects) }
        guard start.from <= servedEnd + 1, start.from >= log.oldestLSN else {
            return close(index, .slotLost, "LSN \(start.from) is not in the log", into: &effects)
        }
        downstreams[index].phase = .starting(start)
        if start.from == 1 {
            respondToStreamStart(downstreams[index].session, chain: LogChain.start, into: &effects)
        } else {
            effects.append(.readChain(.start(downstreams[index].session), lsn: start.from - 1))
        }
    }

    mutating func respondToStreamStart(_ session: SessionID, chain: UInt64?, into effects: inout [NodeEffect]) {
        guard let index = index(of: session), case .starting(let start) = downstreams[index].phase else { return }
        guard let chain else { return close(index, .slotLost, "LSN \(start.from) is not in the log", into: &effects) }
        guard chain == start.chain else {
            effects.append(.alarm(.chainMismatch(downstreams[index].node, lsn: start.from - 1)))
            return close(index, .chainMismatch, "chain checksum mismatch before LSN \(start.from)", into: &effects)
        }
        downstreams[index].windowByteCount = window(asked: start.windowByteCount)
        guard reserve(index, from: start.from, into: &effects) else { return }
        beginStream(index, from: start.from, into: &effects)
    }

    private mutating func beginStream(_ index: Int, from: LSN, into effects: inout [NodeEffect]) {
        downstreams[index].phase = .streaming
        downstreams[index].sentThrough = from - 1
        downstreams[index].written = from - 1
        sendTopology(index, into: &effects)
        if configuration.epoch > 0 {
            // It may have been away while they changed.
            let notice = MembersNotice(clusterID: clusterID, sender: setup.id, configuration: configuration)
            effects.append(.send(downstreams[index].session, .members(notice)))
        }
        sendHeartbeat(index, into: &effects)
        pump(index, into: &effects)
    }

    /// A follower says how much it wants on its way; 0 leaves it to this node.
    private func window(asked: UInt64) -> UInt64 {
        asked == 0 ? setup.options.windowByteCount : min(asked, setup.options.windowByteCount)
    }

    // MARK: - Closing

    func refuse(_ session: SessionID, _ stop: ReplicationStop, into effects: inout [NodeEffect]) {
        effects.append(.close(session, .stop(stop)))
    }

    mutating func close(_ index: Int, _ code: ReplicationStop.Code, _ reason: String, into effects: inout [NodeEffect]) {
        effects.append(.note(.downstreamLost(downstreams[index].node, reason: "\(code.rawValue): \(reason)")))
        remove(
            index, .stop(ReplicationStop(code, reason, epoch: vote.epoch, retryAfter: setup.options.reconnectDelay)),
            into: &effects)
    }

    mutating func remove(_ index: Int, _ reason: CloseReason, into effects: inout [NodeEffect]) {
        let downstream = downstreams.remove(at: index)
        slots.release(downstream.slot, now: now)
        withLeaderState { _, leading in leading.reads.forget(downstream.session) }
        following.reads.forget(downstream.session)
        effects.append(.close(downstream.session, reason))
    }

    mutating func closeDownstreams(_ stop: ReplicationStop, into effects: inout [NodeEffect]) {
        while !downstreams.isEmpty { remove(downstreams.count - 1, .stop(stop), into: &effects) }
    }

    /// Sends this node's followers to the leader.
    mutating func redirectFollowers(_ reason: String, into effects: inout [NodeEffect]) {
        guard let leader, leader.node != setup.id else { return }
        let stop = ReplicationStop(.notLeader, reason, epoch: leader.epoch, leader: leader.node, leaderAddress: leader.address)
        closeDownstreams(stop, into: &effects)
    }

    mutating func connectionClosed(_ session: SessionID, into effects: inout [NodeEffect]) {
        if isUpstream(session) {
            effects.append(.note(.upstreamLost(reason: "the connection ended")))
            failReads("the upstream is gone", into: &effects)
            let wasStreaming = following.phase == .streaming
            leaveUpstream()
            // The next attempt shows whether the upstream's process is gone.
            if wasStreaming { following.retryAt = now }
        } else if let index = index(of: session) {
            effects.append(.note(.downstreamLost(downstreams[index].node, reason: "the connection ended")))
            remove(index, .quiet, into: &effects)
        }
    }
}
