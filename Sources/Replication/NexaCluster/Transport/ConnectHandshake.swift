// The payloads of CONNECT and of its response between two nodes.

import NexaReplication
import NexaSettings
import NexaWire

enum ConnectHandshake {
    static func request(_ setup: NodeSetup, _ identity: NodeIdentity, credentials: NodeCredentials?) -> MessagePackValue {
        var fields: [MessagePackValue.Entry] = [
            .init("client", .string("nexadb-node")), .init("version", .string(identity.version)),
            .init("dialect", .string("plain")), .init("purpose", .string("replication")),
            .init("node", .uint(setup.id.rawValue)), .init("name", .string(setup.name)), .init("seals", .bool(true)),
        ]
        if let credentials {
            fields.append(.init("username", .string(credentials.user)))
            if let password = credentials.password { fields.append(.init("password", .string(password))) }
        }
        return .map(fields)
    }

    static func response(_ setup: NodeSetup, _ identity: NodeIdentity, role: NodeRole, isSealed: Bool, hasUsers: Bool)
        -> MessagePackValue
    {
        .map([
            .init("status", .string("connected")), .init("server", .string("NexaDB")),
            .init("version", .string(identity.version)), .init("node_id", .string(identity.id)),
            .init("node", .uint(setup.id.rawValue)), .init("name", .string(setup.name)),
            .init("role_in_cluster", .string(role.rawValue)), .init("seals", .bool(isSealed)),
            .init("has_users", .bool(hasUsers)),
        ])
    }
}

extension MessagePackValue {
    /// The value as a node ID, in either integer encoding.
    var nodeID: NodeID? {
        switch self {
        case .uint(let number): NodeID(rawValue: number)
        case .int(let number): NodeID(rawValue: UInt64(bitPattern: number))
        default: nil
        }
    }
}
