// Whether a node is fit to serve.

extension ReplicaNode {
    var problems: [NodeProblem] {
        [
            diskStall.map(NodeProblem.diskStalled), host.isPaused ? .replicationPaused : nil,
            following.isDiverged ? .diverged : nil, following.duplicateAddress.map(NodeProblem.duplicateNode),
            awaitedVoters.map(NodeProblem.notAdmitted), leaderSilence.map(NodeProblem.noLeader),
            clockSkew.map(NodeProblem.clockSkew),
        ].compactMap { $0 }
    }

    /// Nil for as long as an election may take, so that a failover fails no check.
    private var leaderSilence: Microseconds? {
        guard role != .leader, role != .failed, !following.isChangingLog else { return nil }
        let silence = now - max(following.leaderSeenAt, startedAt)
        return silence > setup.options.deadAfter ? silence : nil
    }

    /// False until a node that started with an empty disk has caught up with a leader, or leads.
    /// It would otherwise report existing documents as missing.
    package var holdsClusterData: Bool {
        switch vote.standing {
        case .member, .suspended: true
        case .newcomer: following.staleness.freshAt != nil
        case .founder: log.end > 0 && vote.leader != nil || configuration.members.count == 1
        }
    }
}
