// Repair: a node with a damaged table replaces its store by a snapshot from a healthy member.
//
//     leader --(transfers leadership)--> follower --(hello: repair)--> installing --> repaired
//                                           ^              |
//                                           +--(backoff)---+ the upstream is damaged, or the commit quorum needs this node
//
// The log of such a node is intact. So until a snapshot is granted the node streams, acknowledges and votes as before. It is not
// electable, and it serves no snapshot. It accepts only a snapshot that is at least as new as its log: a repair never takes
// back an acknowledgement, and never weakens a vote.

import NexaSystem

/// What a node keeps about its own repair, and about upstreams that failed to supply a snapshot.
struct RepairState: Sendable {
    var isDamaged = false
    /// An operator has asked for a resync.
    var isRequested = false
    /// When the node reconnects, to ask for a snapshot or to announce that it is electable again.
    var dueAt: Microseconds?
    var attemptCount = 0
    /// After a failed transfer the node streams until then.
    var pausedUntil: Microseconds = 0
    /// The next attempt goes to another member.
    var needsOtherSource = false
    /// When the current transfer began, and how many in a row have failed at once.
    var beganAt: Microseconds = 0
    var failureCount = 0
    /// Upstreams that are not dialled before `avoidedUntil`.
    var avoided: [String] = []
    var avoidedUntil: Microseconds = 0
    /// Position in the round robin over the members.
    var sourceCount = 0
}

extension ReplicaNode {
    /// The reason in the welcome of a node that cannot serve a snapshot.
    static let damagedReason = "damaged"
    /// After this many immediate failures in a row, a snapshot is requested elsewhere.
    private static let failureCountMax = 3

    package var isDamaged: Bool { repair.isDamaged }
    package var needsRepair: Bool { repair.isDamaged || repair.isRequested }

    /// Whether the node campaigns when its election timeout expires, and may be the target of an automatic leadership transfer.
    var isElectable: Bool { setup.options.failover == .auto && !avoidsLeadership }
    var avoidsLeadership: Bool { needsRepair && setup.rules.contains(.yieldsWhenDamaged) }

    /// Why a resync cannot begin; nil if it can.
    package var resyncRefusal: String? {
        if role == .failed { return "its log has failed, or it is stopping" }
        if following.isDiverged {
            return "its log has diverged, and it keeps committed records that the leader may lack; see docs/operating/failover.md"
        }
        guard role == .leader, !downstreams.contains(where: { $0.isElectable && configuration.isVoter($0.node) }) else {
            return nil
        }
        return "it leads, and no healthy member with failover = auto follows it; transfer leadership first (nexadb switchover)"
    }

    /// Whether a snapshot that ends at `position` may replace the store. In the order of elections: a snapshot of a later epoch
    /// has every committed record of the earlier ones.
    package func acceptsSnapshot(at position: LogPosition) -> Bool {
        position >= log.endPosition || !setup.rules.contains(.installsNoOlderSnapshot)
    }

    mutating func setRepair(isDamaged: Bool, isRequested: Bool) {
        guard (isDamaged, isRequested) != (repair.isDamaged, repair.isRequested) else { return }
        repair = RepairState(isDamaged: isDamaged, isRequested: isRequested, dueAt: now)
        withLeaderState { node, leading in
            if node.avoidsLeadership { leading.resignAt = node.now }
            if node.isElectable { leading.resignAt = nil }
        }
    }

    /// Doubles from two heartbeats up to 20 s by default.
    private func backoff(_ count: Int) -> Microseconds {
        min(2 * setup.options.heartbeatInterval << UInt64(min(count, 16)), 4 * setup.options.deadAfter)
    }

    /// How long a leader waits for an absent voter before it grants a repair.
    private var absentVoterTimeout: Microseconds { 12 * setup.options.deadAfter }

    // MARK: - The follower

    /// Adds what a repair needs to a hello, and schedules the next attempt.
    mutating func addRepair(to hello: inout Hello) {
        let isPaused = now < repair.pausedUntil
        repair.dueAt = !needsRepair ? nil : isPaused ? repair.pausedUntil : now + backoff(repair.attemptCount)
        guard needsRepair, hello.want == .stream, !isPaused, !following.isDiverged else { return }
        hello.want = .snapshot
        hello.features.append(HandshakeFlag.repair)
    }

    mutating func noteForRepair(_ welcome: Welcome, into effects: inout [NodeEffect]) {
        if welcome.features.contains(HandshakeFlag.damaged) { repair.needsOtherSource = true }
        // Healthy members behind this node can neither take over from a damaged leader nor supply this
        // node with a snapshot. Their ACKs pass through it, so its repair would never be granted.
        if needsRepair { redirectFollowers("this node needs a repair", into: &effects) }
        switch welcome.decision {
        case .snapshot: (repair.beganAt, repair.attemptCount) = (now, 0)
        case .wait where welcome.reason == Self.damagedReason: avoidUpstream(for: setup.options.deadAfter)
        case .wait, .stream, .truncate: break
        }
    }

    /// A transfer that ran for a while is resumed from the same node, which keeps what has arrived.
    mutating func noteTransferFailed() {
        repair.failureCount = now - repair.beganAt < setup.options.deadAfter ? repair.failureCount + 1 : 0
        let excess = repair.failureCount - Self.failureCountMax
        if needsRepair, following.welcome?.reason == HelloDecision.SnapshotReason.requested.rawValue, !following.wantsSnapshot {
            repair.pausedUntil = now + backoff(repair.failureCount)
            repair.dueAt = repair.pausedUntil
            repair.needsOtherSource = excess >= 0
        } else if excess >= 0 {
            avoidUpstream(for: min(backoff(excess), setup.options.deadAfter))
        }
    }

    /// A repaired node returns to the leader, with a hello that makes it electable again.
    mutating func noteRepaired(into effects: inout [NodeEffect]) {
        if needsRepair {
            dropUpstream(.quiet, into: &effects)
            following.address = leader?.address ?? following.address
        }
        repair = RepairState()
    }

    /// Reconnects when the next attempt is due. Not while the leader is missed: a new stream would postpone the election.
    mutating func stepRepair(into effects: inout [NodeEffect]) {
        guard let dueAt = repair.dueAt, now >= dueAt, following.phase == .streaming,
            now - following.leaderStreamedAt < leaderTimeout
        else { return }
        let other = repair.needsOtherSource && needsRepair ? nextSource(except: following.address.map { [$0] } ?? []) : nil
        repair.attemptCount += 1
        repair.needsOtherSource = false
        follow(other ?? following.address, into: &effects)
    }

    private mutating func avoidUpstream(for duration: Microseconds) {
        guard let address = following.address else { return }
        if now >= repair.avoidedUntil { repair.avoided = [] }
        if !repair.avoided.contains(address) { repair.avoided.append(address) }
        repair.avoidedUntil = now + duration
    }

    /// Replaces an avoided upstream by another member, or postpones the connection where there is none.
    mutating func steerUpstream() {
        guard now < repair.avoidedUntil, let address = following.address, repair.avoided.contains(address) else { return }
        if let other = nextSource(except: repair.avoided) {
            following.address = other
        } else {
            following.retryAt = max(following.retryAt, repair.avoidedUntil)
        }
    }

    private mutating func nextSource(except addresses: [String]) -> String? {
        let others = configuration.members.filter { $0.id != setup.id && !addresses.contains($0.address) }
        guard !others.isEmpty else { return nil }
        repair.sourceCount += 1
        return others[repair.sourceCount % others.count].address
    }

    // MARK: - The upstream

    /// The hello as it is decided: a repair that cannot be granted now is a request for the stream.
    func postponingRepair(_ hello: Hello) -> Hello {
        guard hello.features.contains(HandshakeFlag.repair), isDamaged || quorumNeeds(hello.node) else { return hello }
        var hello = hello
        hello.want = .stream
        return hello
    }

    /// A node acknowledges nothing while it installs a snapshot. True if that would stall commits, and waiting can help: another
    /// voter is installing one, or was heard not long ago.
    private func quorumNeeds(_ node: NodeID) -> Bool {
        guard case .leader(let leading) = state, configuration.isVoter(node) else { return false }
        let others = configuration.voterIDs.filter { $0 != node && $0 != setup.id }
        let absent = others.filter { durable(on: $0) == nil }
        guard 1 + others.count - absent.count < configuration.commitQuorum else { return false }
        return absent.contains { voter in
            let heardAt = leading.commit.index(of: voter).map { leading.commit.voters[$0].lastHeard } ?? 0
            return now - max(heardAt, leading.since) < absentVoterTimeout || downstreams.contains { $0.node == voter }
        }
    }
}
