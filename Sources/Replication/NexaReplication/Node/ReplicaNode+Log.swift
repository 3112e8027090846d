// Events of this node's own log. Its durable position drives everything else: the ACKs of a follower,
// the commit point of a leader, and what either may ship.

import NexaSystem

extension ReplicaNode {
    mutating func logAppended(_ end: LSN, _ byteCount: UInt64, _ durable: LSN, into effects: inout [NodeEffect]) {
        guard role == .leader || role == .fenced else { return }
        // `applied` may have reported these records already, but only now can they be shipped.
        log.end = max(log.end, end)
        marks.append(lsn: end, byteCount: byteCount, at: now)
        if durable > log.durable { return logSynced(durable, log.generation, into: &effects) }
        pumpAll(into: &effects)
    }

    /// The hot event of both roles; no allocation but for what `effects` needs to grow.
    mutating func logSynced(_ lsn: LSN, _ generation: UInt64, into effects: inout [NodeEffect]) {
        guard generation == log.generation else { return }
        if role == .leader || role == .fenced { log.end = max(log.end, lsn) }
        let lsn = min(lsn, log.end)
        guard lsn > log.durable else { return }
        let previous = log.durable
        log.durable = lsn
        switch role {
        case .leader:
            withLeaderState { node, leading in
                node.leaderLogSynced(&leading, into: &effects)
                node.compareSync(from: previous, &leading, into: &effects)
            }
        case .follower:
            following.staleness.shown(log.visible)
            updateStanding(into: &effects)
            sendAck(into: &effects)
        case .candidate, .fenced, .failed: break
        }
        pumpAll(into: &effects)
        sendPositions(into: &effects)
    }

    mutating func logApplied(_ lsn: LSN, _ generation: UInt64, into effects: inout [NodeEffect]) {
        guard generation == log.generation else { return }
        if role == .leader || role == .fenced { log.end = max(log.end, lsn) }
        log.applied = max(log.applied, min(lsn, log.end))
        following.staleness.shown(log.visible)
        updateStanding(into: &effects)
    }

    mutating func logTruncated(_ end: LSN, _ chain: UInt64, _ generation: UInt64, into effects: inout [NodeEffect]) {
        guard following.phase == .truncating, generation == log.generation else { return }
        invariant(end >= log.committed, "what is committed is never truncated")
        log.history.truncate(to: end)
        log.end = end
        log.durable = end
        log.applied = end
        log.chain = chain
        forgetOtherEnds(into: &effects)
        marks.restart(at: end, byteCount: marks.byteCount(at: end), now: now)
        resumeStream(into: &effects)
    }

    mutating func snapshotInstalled(
        _ session: SessionID, _ cluster: ClusterID, _ history: EpochHistory, _ end: LSN, _ chain: UInt64, _ generation: UInt64,
        into effects: inout [NodeEffect]
    ) {
        guard following.phase == .installing, generation == log.generation + 1 else { return }
        log.generation = generation
        clusterID = cluster
        log.history = history
        log.history.truncate(to: end)
        log.end = end
        log.durable = end
        log.applied = end
        log.committed = min(log.committed, end)
        log.chain = chain
        show(upTo: end, into: &effects)
        log.oldestLSN = end + 1
        marks.restart(at: end, byteCount: marks.last.byteCount, now: now)
        following.wantsSnapshot = false
        noteRepaired(into: &effects)
        resumeStream(into: &effects)
    }

    mutating func snapshotFailed(_ reason: String, into effects: inout [NodeEffect]) {
        guard following.phase == .installing else { return }
        following.phase = .idle
        noteTransferFailed()
        effects.append(.note(.upstreamLost(reason: reason)))
        if let session = following.session { effects.append(.close(session, .quiet)) }
        leaveUpstream()
    }

    /// Readers see no record after `lsn`, even if this node's disk has more.
    mutating func show(upTo lsn: LSN, into effects: inout [NodeEffect]) {
        let lsn = setup.rules.contains(.showsWhatLeadersHave) ? lsn : .max
        guard lsn != log.leaderDurable else { return }
        log.leaderDurable = lsn
        effects.append(.show(upTo: lsn))
    }

    /// The durable position of an earlier leader does not hold for the records that a new one writes in their place.
    mutating func forgetOtherEnds(into effects: inout [NodeEffect]) {
        if log.leaderDurable > log.end, setup.rules.contains(.forgetsOtherEnds) { show(upTo: log.end, into: &effects) }
    }

    mutating func chainRead(_ question: ChainQuestion, _ lsn: LSN, _ chain: UInt64?, into effects: inout [NodeEffect]) {
        switch question {
        case .hello(let session): respondToHello(session, at: lsn, chain: chain, into: &effects)
        case .start(let session): respondToStreamStart(session, chain: chain, into: &effects)
        case .truncate(let session): compareAndTruncate(session, lsn, chain, into: &effects)
        }
    }
}
