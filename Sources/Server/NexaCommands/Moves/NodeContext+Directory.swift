import Glibc
import NexaCluster
import NexaDirectory
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import Synchronization

/// What a node tells the directory about its cluster.
extension NodeContext {
    /// `port` and `gatewayPort` are those that the node listens on.
    package func joinDirectory(port: Int, gatewayPort: Int?) {
        guard let directory = membership.directory else { return }
        let own: String = configuration.advertisedAddress ?? "\(HostText.bracketed(configuration.host)):\(port)"
        let host: String = HostText.bracketed(ClusterMember.hostAndPort(own)?.host ?? configuration.host)
        let gateway: String? = gatewayPort.map { "\(tls == nil ? "http" : "https")://\(host):\($0)" }
        directory.start(
            DirectoryAgent.Host(
                id: { self.membership.directoryID }, leading: { self.asLeader(at: own, gateway: gateway) },
                owned: { self.store.catalog.view.ownedGenerations }, version: { self.store.catalog.view.lsn }))
    }

    private func asLeader(at own: String, gateway: String?) -> DirectoryCluster? {
        guard replicationState.holdsLease, !isDraining, let id = membership.directoryID else { return nil }
        let members: [String] = replicationState.status?.members.map(\.address).sorted() ?? []
        var disk: statvfs = statvfs()
        let hasRoom: Bool = !engine.isLowOnSpace && !logHasFailed && statvfs(configuration.dataDirectory, &disk) == 0
        // Network file systems report sizes beyond `Int.max`.
        let free: UInt64 = hasRoom ? UInt64(min(0x1p60, Double(disk.f_bavail) * Double(disk.f_frsize))) : 0
        return DirectoryCluster(id: id, addresses: members.isEmpty ? [own] : members, gateway: gateway, freeByteCount: free)
    }

    func writeDirectory(_ text: inout PrometheusText) {
        guard let directory = membership.directory else { return }
        text.gauge("nexadb_directory_reachable", "1 while the directory in etcd can be used.", directory.isReachable ? 1 : 0)
        text.gauge(
            "nexadb_directory_leased", "1 on a leader whose cluster holds its lease in the directory.",
            directory.isLeased.load(ordering: .relaxed) ? 1 : 0)
        text.gauge(
            "nexadb_directory_conflicts", "Databases whose name the directory assigns to another cluster.",
            directory.conflictCount.load(ordering: .relaxed))
    }
}
