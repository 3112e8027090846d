import Logging
import NIOCore
import NexaDocuments
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTLS

/// What the components of replication share with the rest of the node. Immutable.
struct ReplicationEnvironment: Sendable {
    /// The replication loop, a thread of its own, to which the components are confined.
    let eventLoop: any EventLoop
    let engine: Engine
    let accessMethods: IndexAccessMethods
    let replicationState: ReplicationState
    let logger: Logger
    let directory: String
    let fileSystem: any FileSystem
    let identity: NodeIdentity
    let counters: ReplicationCounters
    let compression: ReplicationCompression
    let credentials: NodeCredentials?
    let users: ClusterUsers
    /// Nil if connections to other nodes are plaintext.
    let tls: ClientTLS?
    /// Nil if the members elect a leader without a witness or etcd.
    let coordinator: ExternalCoordinator?
    let checkpoints: HeldCheckpoints
}

/// The user as which this node authenticates to other nodes.
package struct NodeCredentials: Sendable {
    package let user: String
    /// Nil: its certificate names the user.
    package let password: String?

    /// Returns nil if no user is configured.
    package init?(_ configuration: ServerConfiguration) throws(StartError) {
        guard let user = configuration.replicationUser else { return nil }
        password = try configuration.replicationPasswordFile.map { path throws(StartError) in
            try ProcessSetup.password(in: path, setting: "replication-password-file")
        }
        self.user = user
    }
}
