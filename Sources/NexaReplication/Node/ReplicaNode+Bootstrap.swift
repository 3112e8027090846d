// A member that starts with an empty data directory and no `follow` is either the founder of a new
// cluster, or a member of an existing one that has lost its disk. It cannot tell which, so the cluster
// ID that it draws stays tentative until it has written a record. If it hears from a member with the
// records of another cluster before that, it drops the ID and joins as a newcomer.

import NexaStorage

extension ReplicaNode {
    /// Handles a message from a member of another cluster. Returns false for any other message.
    mutating func takeForeign(_ message: ReplicationMessage, from peer: NodeID, into effects: inout [NodeEffect]) -> Bool {
        func isForeign(_ id: ClusterID) -> Bool { id != .none && clusterID != .none && id != clusterID }
        switch message {
        case .promoted(let promoted) where isForeign(promoted.clusterID): join(through: peer, into: &effects)
        case .fenced(let reply) where reply.otherCluster != .none:
            if isForeign(reply.otherCluster) { join(through: reply.leader ?? peer, into: &effects) }
        case .fence(let fence) where isForeign(fence.clusterID):
            guard fence.isDry, log.end > 0, configuration.member(peer) != nil else { break }
            var reply = Fenced(
                node: setup.id, epoch: fence.epoch, isGranted: false, isDry: true, promised: 0,
                last: log.durablePosition, committed: 0, leader: livingLeader?.node)
            reply.otherCluster = clusterID
            effects.append(.sendPeer(peer, .fenced(reply)))
        default: return false
        }
        return true
    }

    private mutating func join(through node: NodeID, into effects: inout [NodeEffect]) {
        guard promise.standing == .founder, log.end == 0, role == .follower || role == .candidate, pendingPromise == nil,
            node != setup.id, let member = configuration.member(node)
        else { return }
        effects.append(.note(.joinsExistingCluster(through: node)))
        // Both reach the disk with the first promise. After a crash before it the node asks again.
        clusterID = .none
        promise.standing = .newcomer
        candidacy = nil
        following.resumeAt = nil
        setRole(.follower, into: &effects)
        follow(member.address, into: &effects)
    }
}
