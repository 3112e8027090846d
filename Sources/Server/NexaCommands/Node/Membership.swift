import NexaCluster
import NexaDirectory
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import Synchronization

/// Who this node is, and its place in its cluster and in the directory of clusters.
package final class Membership: Sendable {
    package let identity: NodeIdentity
    /// Whether writes are taken; always open on a standalone node.
    let replicationState: ReplicationState
    /// Nil on a standalone node.
    let replication: ReplicationService?
    /// Nil without `directory`.
    package let directory: DirectoryAgent?
    private let draining = Atomic<Bool>(false)

    package init(
        identity: NodeIdentity, replicationState: ReplicationState, replication: ReplicationService?, directory: DirectoryAgent?
    ) {
        self.identity = identity
        self.replicationState = replicationState
        self.replication = replication
        self.directory = directory
    }

    /// `single` on a standalone node.
    package var role: String { replication == nil ? "single" : replicationState.status?.role ?? NodeRole.follower.rawValue }

    /// Clients pin this id for life, so it is nil while it is tentative: an empty node that does
    /// not lead may still join another cluster.
    var settledClusterID: String? {
        guard replication != nil, let status = replicationState.status, status.clusterID != .none,
            status.end > 0 || status.role == NodeRole.leader.rawValue
        else { return nil }
        return Hex.string(status.clusterID.high) + Hex.string(status.clusterID.low)
    }

    var directoryID: String? { replication == nil ? identity.id : settledClusterID }

    /// The node is shutting down, and takes no new requests.
    var isDraining: Bool { draining.load(ordering: .acquiring) }

    func beginDraining() { draining.store(true, ordering: .releasing) }
}
