import NexaReplication
import NexaStorage
import NexaSystem

/// Whose data a backup or a WAL segment is. A repository holds one store or one cluster.
package struct Origin: Equatable, Sendable {
    package var store: StoreUUID
    /// `none` for a standalone node.
    package var cluster: ClusterID

    package init(store: StoreUUID, cluster: ClusterID) {
        self.store = store
        self.cluster = cluster
    }

    func isRelated(to other: Origin) -> Bool { store == other.store || (cluster != .none && cluster == other.cluster) }
}

extension BackupManifest {
    var origin: Origin { Origin(store: checkpoint.storeUUID, cluster: clusterID) }
}
