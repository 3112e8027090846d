import NexaClientConfiguration
import NexaWire

/// What a node says about itself in the response to CONNECT.
package struct ServerHello: Sendable {
    package enum Role: Sendable, Hashable {
        /// Accepts writes: the leader, or a node without a cluster.
        case primary
        case secondary
        /// A member of a cluster that is neither leader nor follower at the moment.
        case other

        /// From the field `role_in_cluster`.
        package init(_ text: String?) {
            switch text {
            case "single", "leader", nil: self = .primary
            case "follower": self = .secondary
            default: self = .other
            }
        }
    }

    package let role: Role
    package let isInCluster: Bool
    package let cluster: ClusterIdentity.Report
    package let nodeID: String?
    package let leader: HostAddress?
    package let epoch: Int
    /// Those of the requested features that the node has granted.
    package let features: [String]
    /// Whether the node redirects the databases that it has never had.
    package let hasDirectory: Bool
    /// How long the node remembers operation ids; nil without the feature `op_id`.
    package let operationIDWindow: Duration?
    /// The largest frame that the node accepts.
    package let frameByteCountMax: Int
    private let version: String?

    package init(_ response: MessagePackValue) {
        let roleName: String? = response["role_in_cluster"]?.stringValue
        role = Role(roleName)
        cluster = ClusterIdentity.Report(role: roleName, clusterID: response["cluster_id"]?.stringValue)
        isInCluster = cluster != .standalone
        nodeID = response["node_id"]?.stringValue
        leader = HostAddress(reported: response["leader"]?.stringValue)
        epoch = Int(response["epoch"]?.intValue ?? 0)
        features = response["features"]?.arrayValue?.compactMap(\.stringValue) ?? []
        hasDirectory = response["directory"] == true
        operationIDWindow = response["op_id_window_s"]?.intValue.map { .seconds(max(0, min($0, 1 << 31))) }
        frameByteCountMax = max(1024, min(Int(response["max_frame"]?.intValue ?? 16 << 20), Int(UInt32.max)))
        version = response["version"]?.stringValue
    }

    /// Why the node at `address` is too old to be used; nil if it is not. A suffix such as `-rc.1`
    /// is ignored.
    package func versionRefusal(of address: String) -> String? {
        let release: Substring = (version ?? "").prefix { $0 != "-" && $0 != "+" }
        let numbers: [Int] = release.split(separator: ".").map { Int($0) ?? 0 }
        guard numbers.lexicographicallyPrecedes(Self.oldestRelease) else { return nil }
        let (found, oldest): (String, String) = (
            String(version?.prefix(40) ?? "unknown"), Self.oldestRelease.map { String($0) }.joined(separator: ".")
        )
        return "The node \(address) has version \(found), and this client needs \(oldest) or later: upgrade the nodes first"
    }
}

extension HostAddress {
    /// An address that a node has named; nil if there is none or it cannot be parsed.
    package init?(reported text: String?) {
        guard let text, let address = try? HostAddress(parsing: Substring(text)) else { return nil }
        self = address
    }
}
