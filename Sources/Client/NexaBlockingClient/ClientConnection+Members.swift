import NexaRouting
import NexaWire

/// What the node reported about its cluster. Role, leader and epoch are those at the time of CONNECT.
extension ClientConnection {
    package var isClustered: Bool { hello.isInCluster }
    package var isLeader: Bool { hello.isInCluster && hello.role == .primary }
    package var leaderHint: Endpoint? { hello.leader.map { Endpoint($0) } }

    /// The current members and leader of the node's cluster; empty for a node without a cluster.
    func members() throws(ClientError) -> [Endpoint] {
        guard isClustered else { return [] }
        let replication: MessagePackValue? = try request(.status).payload["replication"]
        let addresses: [MessagePackValue?] = (replication?["members"]?.arrayValue ?? []).map { $0["address"] }
        return (addresses + [replication?["leader"]]).compactMap { Endpoint(reported: $0) }
    }
}
