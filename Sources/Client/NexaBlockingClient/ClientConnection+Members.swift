import NexaWire

/// What the node reported about its cluster. Role, leader and epoch are those at the time of CONNECT.
extension ClientConnection {
    package var isClustered: Bool { serverInfo["role_in_cluster"]?.stringValue ?? "single" != "single" }
    package var isLeader: Bool { serverInfo["role_in_cluster"] == "leader" }
    package var leaderHint: Endpoint? { serverInfo["leader"]?.stringValue.flatMap { Endpoint(parsing: $0) } }
    var epoch: Int64 { serverInfo["epoch"]?.intValue ?? 0 }
    var nodeID: String? { serverInfo["node_id"]?.stringValue }

    /// The current members and leader of the node's cluster; empty for a node without a cluster.
    func members() throws(ClientError) -> [Endpoint] {
        guard isClustered else { return [] }
        let replication: MessagePackValue? = try request(.status).payload["replication"]
        let addresses: [MessagePackValue?] = (replication?["members"]?.arrayValue ?? []).map { $0["address"] }
        return (addresses + [replication?["leader"]]).compactMap { $0?.stringValue.flatMap { Endpoint(parsing: $0) } }
    }
}
