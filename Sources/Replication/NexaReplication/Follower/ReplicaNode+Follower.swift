// The follower's connection to its upstream, and the handshake that makes its log a prefix of the
// leader's. One comparison of epoch histories replaces the backtracking of Raft's AppendEntries: the
// upstream responds with a stream, a truncation or a snapshot.

import NexaSystem
import NexaWAL
import NexaWire

extension ReplicaNode {
    // MARK: - Connecting

    /// Dials the upstream if there is one, nothing else is under way, and it is time.
    mutating func connect(into effects: inout [NodeEffect]) {
        guard following.phase == .idle else { return }
        if now >= following.retryAt { rotateUpstream() }
        steerUpstream()
        guard role == .follower, pendingVote == nil, now >= following.retryAt, !isBacklogFull, let address = following.address
        else { return }
        let session = nextSession()
        following.session = session
        following.sessionAddress = address
        following.phase = .connecting
        following.lastHeard = now
        following.theirClock = 0
        following.echo = (0, 0)
        following.failedAddress = address
        following.gossip = GossipLink(openedAt: now)
        effects.append(.connectUpstream(session, address: address))
    }

    mutating func follow(_ address: String?, into effects: inout [NodeEffect]) {
        guard role == .follower || role == .fenced else { return }
        following.address = address
        following.failedAddress = nil
        following.isSearching = false
        following.detour = nil
        guard !following.isChangingLog else { return }
        dropUpstream(.quiet, into: &effects)
        following.retryAt = now
        connect(into: &effects)
    }

    /// Ends the upstream connection. A change of the log that is under way goes on without it.
    mutating func dropUpstream(_ reason: CloseReason, into effects: inout [NodeEffect]) {
        if let session = following.session { effects.append(.close(session, reason)) }
        failReads("the upstream is gone", into: &effects)
        leaveUpstream()
    }

    /// Forgets the connection, which has ended.
    mutating func leaveUpstream() {
        following.session = nil
        if !following.isChangingLog { following.phase = .idle }
        following.retryAt = now + setup.options.reconnectDelay
    }

    func isUpstream(_ session: SessionID) -> Bool { following.session == session }

    mutating func stop(_ code: ReplicationStop.Code, _ reason: String, into effects: inout [NodeEffect]) {
        effects.append(.note(.upstreamLost(reason: reason)))
        dropUpstream(.stop(ReplicationStop(code, reason, epoch: vote.epoch)), into: &effects)
    }

    // MARK: - Handshake

    mutating func sendHello(_ session: SessionID, into effects: inout [NodeEffect]) {
        guard isUpstream(session), following.phase == .connecting else { return }
        guard let chain = log.chain else { return stop(.protocolError, "the local chain checksum is unknown", into: &effects) }
        following.phase = .greeting
        following.lastHeard = now
        var hello = Hello(
            clusterID: clusterID, node: setup.id, name: setup.name, address: setup.address, votedEpoch: vote.epoch,
            history: log.history, last: log.endPosition, chain: chain,
            durable: log.durable, committed: min(log.committed, log.end), slot: setup.name,
            want: following.wantsSnapshot ? .snapshot : .stream,
            features: setup.features + (mayBeAheadOfLeader ? [HandshakeFlag.unsynced] : [])
                + (isElectable ? [] : [HandshakeFlag.noCandidate]),
            via: [setup.id] + downstreamNodes,
            depth: 1 + (downstreams.map(\.depth).max() ?? 0),
            windowByteCount: setup.options.windowByteCount)
        hello.versionMax = setup.clusterVersionMax
        hello.incarnation = setup.incarnation
        hello.isProvisional = vote.standing.isProvisional
        addRepair(to: &hello)
        effects.append(.send(session, .hello(hello)))
    }

    /// A leader that loses its last records in a power failure restarts with a shorter log than
    /// this node, which then denies it its vote. So this node accepts unsynced records only if it
    /// can campaign itself, or if no leader needs its vote.
    private var mayBeAheadOfLeader: Bool { hasElections || configuration.voteQuorum == 1 }

    mutating func fromUpstream(_ session: SessionID, _ message: ReplicationMessage, into effects: inout [NodeEffect]) {
        guard isUpstream(session) else { return }
        following.lastHeard = now
        switch message {
        case .welcome(let welcome): handleWelcome(welcome, session, into: &effects)
        case .heartbeat(let heartbeat): handleHeartbeat(heartbeat, into: &effects)
        case .topology(let topology): handleTopology(topology, session, into: &effects)
        case .members(let notice): handleMembers(notice, from: notice.sender, into: &effects)
        case .readIndexReply(let reply): handleReadIndexResponse(reply, into: &effects)
        case .stop(let stop): handleStop(stop, into: &effects)
        default: stop(.protocolError, "an upstream sent \(message.type.name)", into: &effects)
        }
    }

    private mutating func handleStop(_ stop: ReplicationStop, into effects: inout [NodeEffect]) {
        effects.append(.note(.upstreamLost(reason: "\(stop.code.rawValue): \(stop.message)")))
        sawEpoch(stop.epoch)
        switch stop.code {
        case .committedTruncation:
            effects.append(
                .alarm(.committedTruncationRefused(peer: leader?.node ?? setup.id, commonPoint: 0, committed: log.committed)))
            following.isDiverged = true
        case .chainMismatch where following.phase == .streaming, .aheadOfLeader: markLogAsForeign(into: &effects)
        case .duplicateName: if let address = stop.duplicateAddress { yieldToDuplicate(at: address, into: &effects) }
        case .notLeader:
            if let address = stop.leaderAddress, stop.epoch >= vote.epoch, stop.leader != setup.id {
                following.address = address
            }
        case .staleEpoch:
            // The leader has to learn of this node's epoch, so that it acquires a higher one.
            if let address = stop.leaderAddress, stop.leader != setup.id { following.address = address }
        default: break
        }
        dropUpstream(.quiet, into: &effects)
        let delay = following.isDiverged ? .max : stop.retryAfter
        following.retryAt = now + max(setup.options.reconnectDelay, min(delay, setup.options.deadAfter))
    }

    private mutating func handleWelcome(_ welcome: Welcome, _ session: SessionID, into effects: inout [NodeEffect]) {
        guard following.phase == .greeting else { return stop(.protocolError, "a second welcome", into: &effects) }
        effects.append(.note(.handshake(peer: welcome.node, decision: welcome.decision.rawValue, reason: welcome.reason)))
        guard clusterID == welcome.clusterID || (clusterID == .none && log.end == 0) else {
            return stop(.badCluster, "the upstream is of another cluster", into: &effects)
        }
        guard welcome.epoch > 0, welcome.epoch < .tooHigh, welcome.history.lastEpoch <= welcome.epoch else {
            return stop(.protocolError, "a welcome without an epoch", into: &effects)
        }
        if let reason: String = Self.refusal(of: "the upstream", supporting: welcome.version, required: .oldestPeer) {
            return stop(.format, reason, into: &effects)
        }
        sawEpoch(welcome.epoch)
        guard welcome.epoch >= vote.epoch else {
            return stop(.staleEpoch, "epoch \(welcome.epoch) is below the voted epoch \(vote.epoch)", into: &effects)
        }
        // During a membership change two nodes may campaign in the same epoch. Only one gets a
        // majority, and a vote for the other is void. The one that this node voted for did win if
        // its records are here or this node followed it.
        let hasLed =
            log.history.lastEpoch == vote.epoch || (leader?.epoch == vote.epoch && leader?.node == vote.leader)
        if welcome.epoch == vote.epoch, let votedFor = vote.leader, votedFor != welcome.leader, hasLed {
            effects.append(.alarm(.duplicateEpoch(welcome.epoch)))
            return stop(.staleEpoch, "voted for another leader in epoch \(welcome.epoch)", into: &effects)
        }
        if welcome.decision != .wait { following.failedAddress = nil }
        if moveToLeader(of: welcome, into: &effects) { return }
        let isNew = clusterID != welcome.clusterID
        clusterID = welcome.clusterID
        following.welcome = welcome
        following.phase = .adopting
        suspendIfBehind(welcome.observed, into: &effects)
        let wanted = Vote(epoch: welcome.epoch, leader: welcome.leader, standing: standingUnderAnother)
        if vote == wanted && !isNew && !hasUnpersistedStanding { return adopted(session, into: &effects) }
        if welcome.epoch > vote.epoch { closeDownstreams(ReplicationStop(.roleChanged), into: &effects) }
        guard persist(wanted, for: .welcome(session), into: &effects) else {
            return stop(.protocolError, "another vote is being persisted", into: &effects)
        }
    }

    /// The welcome's epoch is persisted: carry out its decision.
    mutating func adopted(_ session: SessionID, into effects: inout [NodeEffect]) {
        guard role == .follower, isUpstream(session), following.phase == .adopting, let welcome = following.welcome else {
            return
        }
        guard welcome.epoch == vote.epoch else { return stop(.staleEpoch, "voted in a newer epoch", into: &effects) }
        // The positions of an earlier leader do not show how far readers here are behind the present one.
        if following.epoch != welcome.epoch {
            following.staleness = Staleness()
            forgetOtherEnds(into: &effects)
        }
        following.epoch = welcome.epoch
        following.via = [welcome.node] + welcome.via
        leader = LeaderHint(node: welcome.leader, address: welcome.leaderAddress, epoch: welcome.epoch)
        noteForRepair(welcome, into: &effects)
        switch welcome.decision {
        case .wait:
            dropUpstream(.quiet, into: &effects)
            following.retryAt = now + max(setup.options.reconnectDelay, min(welcome.retryAfter, setup.options.deadAfter))
        case .stream:
            guard welcome.from == log.end + 1 else {
                return stop(.outOfOrder, "offered LSN \(welcome.from), expected \(log.end + 1)", into: &effects)
            }
            if let chain = welcome.chain, chain != log.chain { return mismatch(welcome, at: log.end, into: &effects) }
            beginStreaming(into: &effects)
        case .truncate:
            guard welcome.truncateTo < log.end else {
                return stop(.protocolError, "a truncation at or past the log end", into: &effects)
            }
            guard welcome.truncateTo >= log.committed else {
                return refuseTruncation(welcome, at: welcome.truncateTo, into: &effects)
            }
            following.phase = .comparing
            updateRetention(into: &effects)
            effects.append(.readChain(.truncate(session), lsn: welcome.truncateTo))
        case .snapshot:
            let common = log.history.commonPoint(end: log.end, other: welcome.history, otherEnd: welcome.end)
            guard common >= log.committed else { return refuseTruncation(welcome, at: common, into: &effects) }
            // A salvaged log may have lost its chain, which is no evidence of another history.
            if welcome.reason == HelloDecision.SnapshotReason.chain.rawValue, log.chain != LogChain.start {
                markLogAsForeign(into: &effects)
                if following.isDiverged { return refuseTruncation(welcome, at: 0, into: &effects) }
            }
            beginChange(.installing, into: &effects)
            effects.append(.installSnapshot(session, generation: log.generation + 1))
        }
    }

    private mutating func mismatch(_ welcome: Welcome, at lsn: LSN, into effects: inout [NodeEffect]) {
        effects.append(.alarm(.chainMismatch(welcome.node, lsn: lsn)))
        markLogAsForeign(into: &effects)
        stop(.chainMismatch, "chain checksum mismatch at LSN \(lsn)", into: &effects)
        if following.isDiverged { following.retryAt = now + setup.options.deadAfter }
    }

    private mutating func refuseTruncation(_ welcome: Welcome, at lsn: LSN, into effects: inout [NodeEffect]) {
        effects.append(.alarm(.committedTruncationRefused(peer: welcome.node, commonPoint: lsn, committed: log.committed)))
        stop(.committedTruncation, "LSN \(log.committed) is committed, the common point is \(lsn)", into: &effects)
        following.isDiverged = true
        following.retryAt = now + setup.options.deadAfter
    }

    mutating func compareAndTruncate(_ session: SessionID, _ lsn: LSN, _ chain: UInt64?, into effects: inout [NodeEffect]) {
        guard isUpstream(session), following.phase == .comparing, let welcome = following.welcome, welcome.truncateTo == lsn
        else { return }
        // The truncation point precedes the retained log, so the tables would have to be rolled
        // back too.
        guard let chain, lsn + 1 >= log.oldestLSN else {
            following.wantsSnapshot = true
            return stop(.chainMismatch, "the log does not reach back to LSN \(lsn)", into: &effects)
        }
        if let theirs = welcome.chain, theirs != chain { return mismatch(welcome, at: lsn, into: &effects) }
        invariant(lsn >= log.committed, "committed records are never truncated")
        effects.append(.note(.truncating(from: log.end, to: lsn)))
        beginChange(.truncating, into: &effects)
        log.generation += 1
        effects.append(.truncate(to: lsn, generation: log.generation))
    }

    /// The records at some LSNs are going to change: followers of this node must not go on reading the old ones.
    private mutating func beginChange(_ phase: FollowerState.Phase, into effects: inout [NodeEffect]) {
        closeDownstreams(ReplicationStop(.roleChanged, "the log is being truncated"), into: &effects)
        log.verifiedEpoch = 0
        following.phase = phase
    }

    /// The truncation or snapshot is complete: request the stream, if the connection is still open.
    mutating func resumeStream(into effects: inout [NodeEffect]) {
        following.staleness = Staleness()
        following.leaderSeenAt = now
        following.phase = .idle
        if following.session != nil, following.address != following.sessionAddress {
            dropUpstream(.quiet, into: &effects)
            following.retryAt = now
        }
        guard let session = following.session, role == .follower, following.epoch == vote.epoch, let chain = log.chain else {
            return connect(into: &effects)
        }
        following.phase = .streaming
        let start = StreamStartAt(
            slot: setup.name, epoch: following.epoch, from: log.end + 1, chain: chain,
            windowByteCount: setup.options.windowByteCount)
        effects.append(.send(session, .streamStartAt(start)))
        beginStreaming(into: &effects)
    }

    private mutating func beginStreaming(into effects: inout [NodeEffect]) {
        following.phase = .streaming
        following.acknowledged = log.end
        following.lastHeard = now
        following.leaderStreamedAt = now
        following.directAddress = following.via.count == 1 ? following.address : nil
        if following.via.count == 1 { following.directEpoch = following.epoch }
        following.isConfiguredCascade = isAtConfiguredUpstream
        following.isSearching = false
        following.isDiverged = false
        following.duplicateAddress = nil
        election.streamBegan(at: now)
        log.verifiedEpoch = following.epoch
        effects.append(
            .gate(.closed(leader: leader?.node, address: leader?.address, epoch: vote.epoch)))
        if let welcome = following.welcome { learnCommitted(welcome.committed, into: &effects) }
        sendAck(into: &effects)
    }
}
