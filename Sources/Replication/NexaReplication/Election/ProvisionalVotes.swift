// The votes of newcomers and suspended members. They count only in a unanimous election: if all
// voters agree, the candidate has every record that is left on any of their disks, and no earlier
// leader can commit. A cluster whose directories were all copied or moved starts this way.

struct ProvisionalVotes: Sendable {
    private(set) var voters: [NodeID] = []
    private(set) var suspended: [NodeID] = []

    mutating func add(_ response: VoteResponse) {
        if !voters.contains(response.node) { voters.append(response.node) }
        if response.isSuspended, !suspended.contains(response.node) { suspended.append(response.node) }
    }
}

extension ReplicaNode {
    /// Whether these votes and the node's own elect it.
    func isElected(by votes: [NodeID], _ provisional: ProvisionalVotes, quorum: VoteQuorum) -> Bool {
        let votes = votes + [setup.id]
        if vote.standing != .suspended, quorum.isReached(by: votes) { return true }
        // Empty disks never make up a quorum: only an operator accepts that loss.
        return quorum.isReached(by: votes + provisional.suspended)
            && configuration.voterIDs.allSatisfy { votes.contains($0) || provisional.voters.contains($0) }
    }

    /// Why these votes do not elect the node.
    func shortfall(of votes: [NodeID], _ provisional: ProvisionalVotes, quorum: VoteQuorum) -> PromotionFailure {
        let votes = votes + [setup.id]
        guard quorum.isReached(by: votes + provisional.suspended) else {
            return .noQuorum(votes: quorum.count(of: votes), needed: quorum.needed)
        }
        return .notUnanimous(configuration.voterIDs.filter { !votes.contains($0) && !provisional.voters.contains($0) })
    }
}
