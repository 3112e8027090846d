// Whether the cluster has users, even if none has reached this node.
//
// A follower gets the users through the WAL, after the documents that were written before them, and
// never if its upstream refuses its login. Its own catalog therefore cannot tell whether its
// documents are public. The handshake with the upstream can, and an empty file keeps that knowledge
// across restarts. Only a leader without users takes it back, because its catalog is the cluster's.

import Logging
import NexaDocuments
import NexaReplication
import NexaSystem
import NexaWire
import Synchronization

package final class ClusterUsers: Sendable {
    private let catalog: Catalog
    private let replicationState: ReplicationState
    private let directory: String
    private let path: String
    private let fileSystem: any FileSystem
    private let logger: Logger
    private let reported: Mutex<Bool> = Mutex(false)
    /// Held while the file changes, so that no request waits for the disk.
    private let changing: NexaLock = NexaLock()

    init(
        _ catalog: Catalog, replicationState: ReplicationState, directory: String, fileSystem: any FileSystem, logger: Logger
    ) {
        let path: String = Path.join(directory, "login-required")
        self.catalog = catalog
        self.replicationState = replicationState
        self.directory = directory
        self.path = path
        self.fileSystem = fileSystem
        self.logger = logger
        let exists: Bool? = IOErrorLog.attempt("looking for login-required") { () throws(StorageError) -> Bool in
            try fileSystem.exists(path)
        }
        reported.withLock { $0 = exists ?? true }
    }

    /// An upstream has users, or had them when this node last heard of it.
    package var areReported: Bool { reported.withLock { $0 } }

    var exist: Bool { areReported || !catalog.view.users.isEmpty }

    /// Takes the upstream's response to CONNECT, whether a success or an error.
    func learn(from response: MessagePackValue) {
        let code: ErrorCode? = response["code"]?.stringValue.flatMap { ErrorCode(rawValue: $0) }
        let isRefused: Bool = code == .unauthenticated || code == .forbidden
        if response["has_users"]?.boolValue ?? isRefused {
            if catalog.view.users.isEmpty { report(true) }
        } else if response["has_users"] != nil, response["role_in_cluster"]?.stringValue == NodeRole.leader.rawValue {
            report(false)
        }
    }

    /// Call periodically. The first user may have been rolled back in the failover that made this
    /// node the leader.
    package func review() {
        if areReported, replicationState.leads, catalog.view.users.isEmpty { report(false) }
    }

    private func report(_ hasUsers: Bool) {
        changing.lock()
        defer { changing.unlock() }
        guard hasUsers != areReported else { return }
        reported.withLock { $0 = hasUsers }
        // Open connections check their login again.
        catalog.noteKeyExpiry()
        if hasUsers { logger.notice("the upstream has users that have not reached this node") }
        IOErrorLog.attempt("changing login-required") { () throws(StorageError) -> Void in
            if hasUsers { return try fileSystem.replace(path, with: []) }
            try fileSystem.remove(path)
            try fileSystem.syncDirectory(directory)
        }
    }
}
