// The stream to one follower: which records are sent, what the follower acknowledges, and what every frame carries. One ship
// order at a time, as long as the follower's window has room; see `Downstream`.

import NexaSystem

extension ReplicaNode {
    // MARK: - The stream

    mutating func pumpAll(into effects: inout [NodeEffect]) {
        for index in downstreams.indices { pump(index, into: &effects) }
    }

    /// Orders the next part of the log for one follower, if there are records that it may have and its window has room.
    mutating func pump(_ index: Int, into effects: inout [NodeEffect]) {
        guard downstreams[index].phase == .streaming, !downstreams[index].isShipping,
            downstreams[index].sentThrough < shipLimit(for: index),
            downstreams[index].hasRoom, servingEpoch != 0
        else { return }
        let room =
            downstreams[index].windowByteCount - min(downstreams[index].windowByteCount, downstreams[index].inFlight.byteCount)
        downstreams[index].isShipping = true
        let order = ShipOrder(
            first: downstreams[index].sentThrough + 1, limit: shipLimit(for: index),
            byteCountMax: Int(min(UInt64(setup.options.shipByteCountMax), max(1, room))), stamp: stamp(for: index))
        effects.append(.ship(downstreams[index].session, order))
    }

    mutating func shipped(_ session: SessionID, _ last: LSN, _ byteCount: UInt64, into effects: inout [NodeEffect]) {
        guard let index = index(of: session), downstreams[index].isShipping else { return }
        downstreams[index].isShipping = false
        guard last > downstreams[index].sentThrough, last <= shipLimit(for: index) else { return }
        downstreams[index].sentThrough = last
        if downstreams[index].idleSince.take() != nil { downstreams[index].busySince = now }
        downstreams[index].lastSent = now
        if downstreams[index].inFlight.byteCount == 0 { downstreams[index].lastProgress = now }
        downstreams[index].inFlight.shipped(last: last, byteCount: byteCount)
        pump(index, into: &effects)
        sendPositions(index, into: &effects)
    }

    mutating func shipGone(_ session: SessionID, _ oldest: LSN, into effects: inout [NodeEffect]) {
        log.oldestLSN = max(log.oldestLSN, oldest)
        guard let index = index(of: session) else { return }
        close(index, .slotLost, "the log begins with LSN \(oldest)", into: &effects)
    }

    mutating func handleAck(_ ack: Ack, _ index: Int, into effects: inout [NodeEffect]) {
        // A follower that still prepares acknowledges, too, but only to show that it is there.
        guard downstreams[index].phase == .streaming else { return }
        guard ack.epoch == servingEpoch else {
            return close(index, .staleEpoch, "an acknowledgement for epoch \(ack.epoch)", into: &effects)
        }
        // The follower may have had more records when it came than this disk has by now.
        guard ack.durable <= ack.written, ack.written <= max(shipLimit(for: index), downstreams[index].sentThrough) else {
            effects.append(
                .alarm(.followerAheadOfLeader(downstreams[index].node, LogPosition(epoch: ack.epoch, lsn: ack.written))))
            return close(index, .aheadOfLeader, "LSN \(ack.written) was never sent", into: &effects)
        }
        if ack.written > downstreams[index].written || ack.isReceiving { downstreams[index].lastProgress = now }
        downstreams[index].noteSynced(ack.synced, at: now)
        downstreams[index].written = max(downstreams[index].written, ack.written)
        downstreams[index].durable = max(downstreams[index].durable, ack.durable)
        downstreams[index].applied = max(downstreams[index].applied, ack.applied)
        downstreams[index].isNewcomer = ack.isNewcomer
        downstreams[index].recordEpoch = ack.recordEpoch
        downstreams[index].theirClock = max(downstreams[index].theirClock, ack.sentAt)
        // A stamp that this node has not sent confirms nothing.
        if ack.echo <= lastStamp { downstreams[index].echoed = max(downstreams[index].echoed, ack.echo) }
        if !(ack.downstream.isEmpty && downstreams[index].relayed.isEmpty) { downstreams[index].relayed = ack.downstream }
        downstreams[index].inFlight.acknowledged(ack.written)
        advanceSlot(downstreams[index].slot, durable: ack.durable)
        for relayed in ack.downstream {
            if let member = configuration.member(relayed.node) { advanceSlot(member.name, durable: relayed.durable) }
        }
        // A newcomer that has everything learns so at once: only then it counts.
        if ack.isNewcomer && ack.durable >= min(log.durable, servedEnd) { sendHeartbeat(index, into: &effects) }
        if role == .leader {
            withLeaderState { node, leading in
                leading.recordAck(from: node.downstreams[index], at: node.now)
                node.advanceCommit(&leading, into: &effects)
            }
        } else {
            sendAck(into: &effects)
        }
        // The leader may remove followers because of an acknowledgement, but never changes their order.
        if index < downstreams.count { pump(index, into: &effects) }
    }

    /// What is durable on the members behind this one: its own upstream counts it.
    var relayedPositions: [Ack.Downstream] {
        guard !downstreams.isEmpty else { return [] }
        var positions: [Ack.Downstream] = []
        for downstream in downstreams where downstream.phase == .streaming {
            if !downstream.isNewcomer { positions.append(Ack.Downstream(node: downstream.node, durable: downstream.durable)) }
            positions += downstream.relayed.map { Ack.Downstream(node: $0.node, durable: min($0.durable, log.durable)) }
        }
        return positions.count > Ack.downstreamCountMax ? Array(positions.prefix(Ack.downstreamCountMax)) : positions
    }

    // MARK: - What goes with every frame

    private mutating func stamp(for index: Int) -> FrameStamp {
        let isLeader = role == .leader
        let heardAt = following.staleness.leaderEndAt
        let end = isLeader ? log.durable : log.leaderDurable
        downstreams[index].toldCommitted = log.committed
        downstreams[index].toldEnd = end
        return FrameStamp(
            epoch: servingEpoch, committed: log.committed, end: end,
            endAge: isLeader ? 0 : now - min(now, heardAt ?? 0), sentAt: nextStamp(),
            echo: isLeader || heardAt != nil ? downstreams[index].theirClock : 0)
    }

    mutating func sendHeartbeat(_ index: Int, into effects: inout [NodeEffect]) {
        guard downstreams[index].phase == .streaming, servingEpoch != 0, let leader else { return }
        downstreams[index].lastSent = now
        let heartbeat = Heartbeat(
            stamp: stamp(for: index), leader: leader.node, topologyVersion: configuration.version)
        effects.append(.send(downstreams[index].session, .heartbeat(heartbeat)))
    }

    /// A new commit point is sent with the next records, and so is the news that the leader's disk has earlier ones. A follower
    /// that has all records is told at once.
    mutating func sendPositions(into effects: inout [NodeEffect]) {
        for index in downstreams.indices { sendPositions(index, into: &effects) }
    }

    private mutating func sendPositions(_ index: Int, into effects: inout [NodeEffect]) {
        guard downstreams[index].phase == .streaming, !downstreams[index].isShipping else { return }
        let told = downstreams[index].toldEnd
        let shows = told < downstreams[index].sentThrough && told < (role == .leader ? log.durable : log.leaderDurable)
        guard shows || downstreams[index].toldCommitted < log.committed else { return }
        sendHeartbeat(index, into: &effects)
    }
}
