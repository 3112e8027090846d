/// Which nodes lack one of `ReplicationFeature.formats`.
///
/// Only a handshake shows that. Such a member is remembered while it is down, until it returns
/// upgraded or is removed. One that this process has never talked to counts as upgraded: otherwise
/// a failed member would block these writes after each restart of the leader.
extension ReplicaNode {
    /// The name of such a member or direct follower.
    package var olderNode: String? {
        for node in olderNodes {
            if let name = nameIfInvolved(node) { return name }
        }
        return nil
    }

    mutating func noteFeatures(_ features: [String], of node: NodeID) {
        olderNodes = olderNodes.filter { $0 != node && nameIfInvolved($0) != nil }
        if !ReplicationFeature.formats.allSatisfy(features.contains) { olderNodes.append(node) }
    }

    private func nameIfInvolved(_ node: NodeID) -> String? {
        configuration.member(node)?.name ?? downstreams.first { $0.node == node }?.name
    }
}
