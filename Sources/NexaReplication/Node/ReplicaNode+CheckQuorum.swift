// Check quorum (Ongaro, "Consensus: Bridging Theory and Practice", section 6.2): a leader steps down
// when so many voters are silent that they could have chosen another one.
//
//     last contact with a quorum --(electionTimeout)--> lease expires --(electionTimeout)--> steps down
//
// Followers wait at least `electionTimeout` before they replace a silent leader, so the lease ends
// first and load balancers never see two leaders. Stepping down aborts waiting writes and costs an
// election, so it gets a second timeout. Committed writes depend on neither: quorums protect them.

import NexaStorage

extension ReplicaNode {
    /// Whether the other members would replace this leader without an operator. They also do so when
    /// only this node has `failover = off`.
    package var hasAutomaticFailover: Bool {
        hasElections || (leading?.hasCandidates == true && allowsElections)
    }

    /// Until when this leader may present itself as the only one; 0 on any other node.
    package var leaseEnd: Microseconds {
        guard role == .leader else { return 0 }
        let since = quorumSilentSince
        return since == .max ? .max : since + setup.options.electionTimeout
    }

    /// So many voters have been silent for so long that they may have elected another leader.
    var mayBeReplaced: Bool { now - min(now, quorumSilentSince) > stepDownTimeout }

    private var stepDownTimeout: Microseconds { 2 * setup.options.electionTimeout }

    private var quorumSilentSince: Microseconds {
        guard hasAutomaticFailover, let leading else { return .max }
        return ballots(leading.voters).map(leading.presence.silentSince).min() ?? .max
    }

    /// The leader's periodic check.
    mutating func checkQuorum(into effects: inout [NodeEffect]) {
        for downstream in downstreams {
            if downstream.isCandidate, downstream.knowsMembers, configuration.isVoter(downstream.node) {
                leading!.hasCandidates = true
            }
            // A follower that truncates its log or copies a snapshot sends keep-alives.
            leading!.presence.heard(downstream.node, at: downstream.lastHeard, isStreaming: false)
        }
        guard mayBeReplaced else { return }
        stepDown(to: nil, reason: "no quorum has responded: there may be another leader", resumeAfter: 0, into: &effects)
    }

    /// After a pause of this process the leader gets two heartbeats to read what arrived meanwhile.
    /// That does not renew its lease.
    mutating func notePause(until moment: Microseconds) {
        let reprieve = 2 * setup.options.heartbeatInterval
        guard leading != nil, moment > now + reprieve else { return }
        let age = stepDownTimeout - min(reprieve, setup.options.electionTimeout)
        leading!.presence.wakeUp(at: moment - min(moment, age))
    }
}
