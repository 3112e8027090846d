// Check quorum (Ongaro, "Consensus: Bridging Theory and Practice", section 6.2): a leader steps down
// when so many voters are silent that they could have chosen another one.
//
//     last contact with a quorum --(electionTimeout)--> lease expires --(electionTimeout)--> steps down
//
// Followers wait at least `electionTimeout` before they replace a silent leader, so the lease ends
// first and load balancers never see two leaders. Stepping down aborts waiting writes and costs an
// election, so it gets a second timeout. Committed writes depend on neither: quorums protect them.

extension ReplicaNode {
    /// Whether the other members would replace this leader without an operator. They also do so when
    /// only this node has `failover = off`.
    package var hasAutomaticFailover: Bool {
        guard case .leader(let leading) = state else { return hasElections }
        return hasAutomaticFailover(leading)
    }

    /// Whether an election may discard this node's uncommitted records. A follower's own settings do
    /// not tell, so it assumes that they can unless the leader has reported otherwise.
    package var mayRollBack: Bool {
        guard case .leader(let leading) = state else { return hasElections || !leaderHasManualFailover }
        return hasAutomaticFailover(leading)
    }

    func hasAutomaticFailover(_ leading: LeaderState) -> Bool {
        hasElections || (leading.hasElectableFollower && allowsElections)
    }

    /// Until when this leader may present itself as the only one; 0 on any other node.
    package var leaseEnd: Microseconds {
        guard case .leader(let leading) = state else { return 0 }
        let since = quorumSilentSince(leading)
        return since == .max ? .max : since + setup.options.electionTimeout
    }

    /// So many voters have been silent for so long that they may have elected another leader.
    func hasLostQuorum(_ leading: LeaderState) -> Bool { now - min(now, quorumSilentSince(leading)) > stepDownTimeout }

    private var stepDownTimeout: Microseconds { 2 * setup.options.electionTimeout }

    private func quorumSilentSince(_ leading: LeaderState) -> Microseconds {
        guard hasAutomaticFailover(leading) else { return .max }
        return rivalQuorums(leading).map(leading.presence.silentSince).min() ?? .max
    }

    /// The periodic check. Returns false if the leader has to step down.
    func checkQuorum(_ leading: inout LeaderState) -> Bool {
        for downstream in downstreams {
            if downstream.isElectable, configuration.isVoter(downstream.node) {
                leading.hasElectableFollower = true
            }
            // A follower that truncates its log or copies a snapshot sends keep-alives.
            leading.presence.heard(downstream.node, at: downstream.lastHeard, isStreaming: false)
        }
        return !hasLostQuorum(leading)
    }

    /// After a pause of this process the leader gets two heartbeats to read what arrived meanwhile.
    /// That does not renew its lease.
    mutating func allowForPause(until moment: Microseconds) {
        let reprieve = 2 * setup.options.heartbeatInterval
        guard moment > now + reprieve else { return }
        let age = stepDownTimeout - min(reprieve, setup.options.electionTimeout)
        withLeaderState { _, leading in leading.presence.wakeUp(at: moment - min(moment, age)) }
    }
}
