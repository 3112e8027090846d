import Glibc
import Logging
import NexaCluster
import NexaDirectory
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem

extension NodeContext {
    /// `port` and `gatewayPort` are those that the node listens on.
    package func joinDirectory(port: Int, gatewayPort: Int?) {
        if configuration.leavesDirectory { jobs.scheduler.add(DirectoryDeparture(jobs.indexes.host)) }
        guard let directory = membership.directory else {
            guard !configuration.leavesDirectory, let joined = store.catalog.view.directoryMembership else { return }
            return logger.warning(
                "the cluster has joined a directory, and this node lacks the setting: it refuses the databases that it does not have",
                metadata: ["directory": "\(joined.address)"])
        }
        let own: String = configuration.advertisedAddress ?? "\(HostText.bracketed(configuration.host)):\(port)"
        let host: String = HostText.bracketed(ClusterMember.hostAndPort(own)?.host ?? configuration.host)
        let gateway: String? = gatewayPort.map { "\(tls == nil ? "http" : "https")://\(host):\($0)" }
        directory.start(NodeInDirectory(node: self, address: own, gateway: gateway))
    }

    /// A node without the setting reports them too, once its cluster has joined.
    func writeDirectory(_ text: inout PrometheusText) {
        let status: DirectoryAgent.Status? = membership.directory?.status
        guard status != nil || store.catalog.view.directoryMembership != nil else { return }
        text.gauge(
            "nexadb_directory_reachable", "1 while the directory in etcd can be read and written.",
            status?.isReachable == true ? 1 : 0)
        guard let status else { return }
        text.gauge(
            "nexadb_directory_leased", "1 on a leader whose cluster holds its lease in the directory.", status.isLeased ? 1 : 0)
        text.gauge(
            "nexadb_directory_serving", "0 while the node serves no database, because it waits for the directory.",
            status.isServing ? 1 : 0)
        text.gauge(
            "nexadb_directory_awaited_clusters", "Clusters for which a rebuild of the directory waits.", status.awaitedCount)
        text.gauge(
            "nexadb_directory_conflicts", "Databases whose name the directory assigns to another cluster.", status.conflictCount)
        text.gauge(
            "nexadb_directory_withheld_databases", "Databases that are not served, because the directory names another copy.",
            status.withheldCount)
    }
}

/// What a node tells the directory about its cluster.
private struct NodeInDirectory: DirectoryHost {
    let node: NodeContext
    let address: String
    let gateway: String?

    var clusterID: String? { node.membership.directoryID }
    var holdsClusterData: Bool { node.replicationState.leads || !node.replicationState.refusesReads }
    var catalog: Catalog { node.store.catalog }

    var leading: DirectoryCluster? {
        guard node.replicationState.holdsLease, !node.isDraining, let id = clusterID else { return nil }
        let members: [String] = node.replicationState.status?.members.map(\.address).sorted() ?? []
        var disk: statvfs = statvfs()
        let hasRoom: Bool =
            !node.engine.isLowOnSpace && !node.logHasFailed && statvfs(node.configuration.dataDirectory, &disk) == 0
        // Network file systems report sizes beyond `Int.max`.
        let free: UInt64 = hasRoom ? UInt64(min(0x1p60, Double(disk.f_bavail) * Double(disk.f_frsize))) : 0
        return DirectoryCluster(id: id, addresses: members.isEmpty ? [address] : members, gateway: gateway, freeByteCount: free)
    }
}
