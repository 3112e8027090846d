// The follower's side of the stream, Raft's AppendEntries: it appends batches, learns the commit point
// from them and from heartbeats, and acknowledges what is durable.

import NexaSystem

extension ReplicaNode {
    mutating func handleBatch(_ batch: BatchArrival, _ session: SessionID, into effects: inout [NodeEffect]) {
        guard isUpstream(session) else { return }
        following.lastHeard = now
        guard following.phase == .streaming, following.epoch == vote.epoch, log.verifiedEpoch == following.epoch else {
            return stop(.protocolError, "records before the stream began", into: &effects)
        }
        switch BatchVerdict.check(batch, log: log, epoch: following.epoch, rules: setup.rules) {
        case .refuse(let code, let reason):
            if code == .chainMismatch { effects.append(.alarm(.chainMismatch(leader?.node ?? setup.id, lsn: log.end))) }
            stop(code, reason, into: &effects)
        case .accept:
            let header = batch.header
            effects.append(.append(session, first: header.first, last: header.last))
            if header.recordEpoch > log.history.lastEpoch { log.history.begin(header.recordEpoch, at: header.first) }
            log.end = header.last
            log.chain = batch.lastChain
            marks.append(lsn: header.last, byteCount: marks.last.byteCount + batch.byteCount, at: now)
            handleStamp(header.stamp, into: &effects)
            if !setup.rules.contains(.acknowledgesOnlyDurable) { sendAck(into: &effects) }
        }
    }

    mutating func refuseDamaged(_ session: SessionID, _ reason: String, into effects: inout [NodeEffect]) {
        guard isUpstream(session) else { return }
        effects.append(.alarm(.damagedRecord(reason)))
        stop(.damagedRecord, reason, into: &effects)
    }

    mutating func handleHeartbeat(_ heartbeat: Heartbeat, into effects: inout [NodeEffect]) {
        guard following.phase == .streaming else { return }
        guard heartbeat.stamp.epoch == following.epoch, heartbeat.stamp.epoch == vote.epoch else {
            return stop(.staleEpoch, "a heartbeat of epoch \(heartbeat.stamp.epoch)", into: &effects)
        }
        handleStamp(heartbeat.stamp, into: &effects)
        sendAck(into: &effects)
    }

    private mutating func handleStamp(_ stamp: FrameStamp, into effects: inout [NodeEffect]) {
        if stamp.echo != following.echo.value { following.echo = (stamp.echo, stamp.sentAt) }
        let age = stamp.endAge + ackOverdue(stamp)
        following.leaderStreamedAt = max(following.leaderStreamedAt, now - min(now, age))
        following.leaderSeenAt = max(following.leaderSeenAt, now - min(now, age))
        election.reset(at: now - min(now, age))
        following.theirClock = stamp.sentAt
        if following.via.count == 1 {
            following.leaderPosition = (following.via[0], LogPosition(epoch: stamp.epoch, lsn: stamp.end))
        }
        let isNews = stamp.end > log.leaderDurable
        if isNews { show(upTo: stamp.end, into: &effects) }
        if stamp.echo > 0 { following.staleness.note(end: stamp.end, since: stamp.echo - min(stamp.echo, stamp.endAge)) }
        if isNews || stamp.echo > 0 {
            following.staleness.shown(log.visible)
            updateStanding(into: &effects)
        }
        learnCommitted(stamp.committed, into: &effects)
        if isNews { pumpAll(into: &effects) }
    }

    /// How long the leader has been missing an ACK from this node. A leader that receives nothing
    /// cannot commit and counts as silent. Its frames echo the last ACK; the next is due a
    /// heartbeat later. This is measured on the leader's clock, so that the time for which frames
    /// queue on a slow link does not count.
    private func ackOverdue(_ stamp: FrameStamp) -> Microseconds {
        // Only for a direct connection: nodes in between report how old their own knowledge of the leader is.
        guard following.via.count == 1, stamp.echo > 0 else { return 0 }
        let unchanged = stamp.sentAt - min(stamp.sentAt, following.echo.since)
        return unchanged - min(unchanged, setup.options.heartbeatInterval)
    }

    /// On a slow link one frame may take longer than any timeout, with heartbeats queued behind it.
    mutating func notePartialFrame(_ session: SessionID) {
        guard isUpstream(session), setup.rules.contains(.countsPartialFrames) else { return }
        following.lastHeard = now
        following.isReceiving = true
        guard following.phase == .streaming else { return }
        (following.leaderStreamedAt, following.leaderSeenAt) = (now, now)
        election.reset(at: now)
    }

    /// Records wait in memory until the disk takes them. When there are too many, ACKs stop opening
    /// the upstream's window. One record of any size is never too many.
    var isBacklogFull: Bool {
        let limit = setup.options.backlogWindowCountMax * setup.options.windowByteCount
        return log.end > log.durable + 1 && marks.last.byteCount - marks.byteCount(at: log.durable) > limit
            && setup.rules.contains(.boundsBacklog)
    }

    mutating func learnCommitted(_ committed: LSN, into effects: inout [NodeEffect]) {
        let known = min(committed, log.end)
        guard known > log.committed else { return }
        log.committed = known
        effects.append(.committed(known))
        sendPositions(into: &effects)
    }

    /// Acknowledges what is durable and visible here, so that a client whose write this node
    /// acknowledged can read it here. Only in an epoch whose leader's log is known to extend this
    /// one.
    mutating func sendAck(into effects: inout [NodeEffect]) {
        guard role == .follower, following.phase == .streaming, let session = following.session,
            following.epoch == vote.epoch, log.verifiedEpoch == vote.epoch, pendingVote == nil
        else { return }
        following.lastAck = now
        let durable = setup.rules.contains(.acknowledgesOnlyDurable) ? min(log.durable, log.leaderDurable) : log.end
        following.acknowledged = isBacklogFull ? max(following.acknowledged, log.durable, durable) : log.end
        var ack = Ack(
            epoch: vote.epoch, written: following.acknowledged, durable: durable, applied: log.applied, sentAt: max(1, now),
            echo: following.theirClock, downstream: relayedPositions, isNewcomer: vote.standing.isProvisional,
            recordEpoch: following.recordEpoch)
        ack.synced = log.durable
        ack.isReceiving = exchange(&following.isReceiving, with: false)
        effects.append(.send(session, .ack(ack)))
    }

    // MARK: - Time

    mutating func tickFollower(into effects: inout [NodeEffect]) {
        expireRelayedReads(into: &effects)
        // A follower passes on only what it has synced.
        if diskStall != nil || host.isPaused { redirectFollowers("this node's disk is stalled or full", into: &effects) }
        if following.session != nil, now - following.lastHeard > setup.options.deadAfter, !following.isChangingLog {
            following.failedAddress = following.address
            return stop(.silent, "no message received for \(setup.options.deadAfter / 1000) ms", into: &effects)
        }
        lookForMember(into: &effects)
        leaveOrphanedUpstream(into: &effects)
        probePeersIfCutOff(into: &effects)
        probeLeaderIfOnDetour(into: &effects)
        probeLeaderIfRelayed(into: &effects)
        stepRepair(into: &effects)
        verifyCoordinator(into: &effects)
        if now - following.lastAck >= setup.options.heartbeatInterval {
            if following.isChangingLog { sendKeepAlive(into: &effects) } else { sendAck(into: &effects) }
        }
        connect(into: &effects)
    }

    /// An ACK of nothing, so that check quorum counts a follower that is busy with a snapshot.
    private mutating func sendKeepAlive(into effects: inout [NodeEffect]) {
        guard let session = following.session else { return }
        following.lastAck = now
        let ack = Ack(epoch: vote.epoch, written: 0, durable: 0, applied: 0, sentAt: max(1, now), echo: 0, isNewcomer: true)
        effects.append(.send(session, .ack(ack)))
    }
}
