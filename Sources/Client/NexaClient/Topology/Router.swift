import NIOConcurrencyHelpers
import NIOCore
import NexaRouting
import NexaWire
import Synchronization

/// Remembers which cluster has each database: see "Moved databases" in docs/reference/protocol.md.
///
/// Invariant: a cluster keeps its `Topology` until the client is closed, and so its session
/// position. Until the first MOVED, routing costs one atomic load.
final class Router: Sendable {
    private struct State {
        /// By their numbers in `owners`.
        var clusters: [Topology]
        var owners: DatabaseOwners = DatabaseOwners()
        var isClosed: Bool = false
    }

    /// The cluster of the client's configuration.
    let configured: Topology
    private let hasOwners: Synchronization.Atomic<Bool> = .init(false)
    private let state: Mutex<State>

    init(_ configured: Topology) {
        self.configured = configured
        state = Mutex(State(clusters: [configured]))
    }

    /// The database that a request with this field addresses.
    func name(of database: String?) -> String { database ?? configured.configuration.database ?? "default" }

    /// The cluster that is believed to have a database; nil: the client's database.
    func owner(of database: String?) -> Topology {
        guard hasOwners.load(ordering: .acquiring) else { return configured }
        let name: String = name(of: database)
        return state.withLock { $0.clusters[$0.owners.owner(of: name)] }
    }

    /// The cluster on which a request starts.
    @inline(__always)
    func cluster(for request: Request) -> Topology {
        guard hasOwners.load(ordering: .acquiring) else { return configured }
        switch request.type {
        case .ping, .status, .listDatabases, .createUser, .alterUser, .deleteUser, .listUsers, .changePassword: return configured
        default: return owner(of: request.database)
        }
    }

    /// Acquires a connection. A cluster that cannot be reached is forgotten, so that the next
    /// request asks the configured one again.
    func acquire(_ need: Need, on cluster: Topology, deadline: UInt64) async throws(NexaError) -> Connection {
        do throws(NexaError) {
            return try await cluster.acquire(need, deadline: deadline)
        } catch {
            if cluster !== configured, error.kind != .cancelled, cluster.connectionCount == 0 {
                state.withLock { state in
                    if let number = state.clusters.firstIndex(where: { $0 === cluster }) { state.owners.forget(cluster: number) }
                }
            }
            throw error
        }
    }

    /// Whether a request asks the configured cluster after `acquire` has thrown `error`. The caller
    /// rules out a write in doubt, and a request that was redirected: it would go in a circle.
    func fallsBack(from cluster: Topology, after error: NexaError, deadline: UInt64) -> Bool {
        guard cluster !== configured, error.kind == .serverSelection, cluster.connectionCount == 0 else { return false }
        return NIODeadline.now().uptimeNanoseconds < deadline
    }

    /// The next request for the database asks the configured cluster.
    func forget(_ database: String) { state.withLock { $0.owners.forget(database) } }

    /// Learns from MOVED, and returns the cluster that it names; nil if it cannot be followed.
    /// - Parameter sender: Nil if the news may be old, as at the end of a change stream.
    @discardableResult
    func learn(_ moved: NexaError, from sender: HostAddress?) -> Topology? {
        guard moved.code == "MOVED", let details = moved.details, let payload = try? MessagePackValue(decoding: details.bytes),
            let redirect = Redirect(payload: payload), let (number, cluster) = cluster(at: redirect.hosts)
        else { return nil }
        if cluster !== configured {
            cluster.start()
            for host in redirect.hosts { cluster.learn(host) }
        }
        guard !redirect.isHistory else { return cluster }
        // Before the owner is published, so that no read goes there without this position.
        if let position = redirect.position { cluster.position.advance(to: position, by: nil) }
        state.withLock { state in
            let isFromOwner: Bool = state.clusters[state.owners.owner(of: redirect.database)].isLed(by: sender)
            state.owners.learn(redirect, naming: number, isFromOwner: isFromOwner)
        }
        hasOwners.store(true, ordering: .releasing)
        return cluster
    }

    /// The known cluster that shares an address with `hosts`, or else a new one.
    private func cluster(at hosts: [HostAddress]) -> (number: Int, cluster: Topology)? {
        state.withLock { state -> (number: Int, cluster: Topology)? in
            guard !state.isClosed else { return nil }
            if let known = state.clusters.firstIndex(where: { $0.knows(anyOf: hosts) }) { return (known, state.clusters[known]) }
            guard state.clusters.count <= DatabaseOwners.clusterCountMax else { return nil }
            var configuration: ClientConfiguration = configured.configuration
            configuration.hosts = hosts
            let cluster = Topology(configuration, group: configured.group, home: configured.home, logger: configured.logger)
            state.clusters.append(cluster)
            return (state.clusters.count - 1, cluster)
        }
    }

    /// Closes the connections to all clusters.
    func close() {
        let clusters: [Topology] = state.withLock { state in
            state.isClosed = true
            return state.clusters
        }
        for cluster in clusters { cluster.close() }
    }
}

extension Topology {
    fileprivate func isLed(by host: HostAddress?) -> Bool {
        state.withLockedValue { $0.nodes.contains { $0.host == host && $0.role == .primary } }
    }

    fileprivate func knows(anyOf hosts: [HostAddress]) -> Bool {
        state.withLockedValue { $0.nodes.contains { hosts.contains($0.host) } }
    }
}

extension NexaError {
    /// The database that is on another cluster, if this is MOVED.
    var movedDatabase: String? { code == "MOVED" ? details?["database"]?.stringValue : nil }
}
