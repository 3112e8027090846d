// The choice of a target when a leader transfers its leadership without an operator (Ongaro,
// "Consensus: Bridging Theory and Practice", section 3.10). The transfer itself is a switchover.

extension ReplicaNode {
    /// The follower that can take over soonest: a candidate that has responded within the election
    /// timeout, with the longest log.
    var successor: NodeID? {
        guard let leading, let first = leading.firstLSN else { return nil }
        return downstreams.filter {
            $0.isCandidate && !$0.isNewcomer && $0.phase == .streaming && configuration.isVoter($0.node)
                && $0.durable >= first && now - $0.lastHeard <= setup.options.electionTimeout
                && (!setup.hasThirdParty || leading.voters.allows($0.node))
        }.max { ($0.durable, $0.lastHeard) < ($1.durable, $1.lastHeard) }?.node
    }

    /// The node to which a leader that shuts down transfers its leadership. Nil where an operator
    /// chooses leaders, or where the members that remain could not commit.
    package var successorAtShutdown: NodeID? {
        let remaining = configuration.voterIDs.count { durable(on: $0) != nil }
        guard hasElections, setup.hasThirdParty || remaining >= configuration.commitQuorum else { return nil }
        return successor
    }

    /// Whether a switchover is under way that can still succeed.
    package var isTransferring: Bool {
        leading?.handover.map { $0.isHandedOver || durable(on: $0.target) != nil } ?? false
    }
}
