import NIOConcurrencyHelpers
import NexaWire
import Synchronization

/// Remembers which cluster has each database: see "Moved databases" in docs/reference/protocol.md.
///
/// Invariant: a cluster keeps its `Topology` until the client is closed, and so its session
/// position. Until the first MOVED, routing costs one atomic load.
final class Router: Sendable {
    private struct State {
        var others: [Topology] = []
        var owners: [String: (cluster: Topology, generation: Int)] = [:]
        var isClosed: Bool = false
    }

    /// Limits on what nodes can make a client keep.
    private static let clusterCountMax: Int = 256
    private static let databaseCountMax: Int = 100_000
    private static let addressCountMax: Int = 128

    /// The cluster of the client's configuration.
    let configured: Topology
    private let hasOwners: Synchronization.Atomic<Bool> = .init(false)
    private let state: Mutex<State> = Mutex(State())

    init(_ configured: Topology) { self.configured = configured }

    /// The database that a request with this field addresses.
    func name(of database: String?) -> String { database ?? configured.configuration.database ?? "default" }

    /// The cluster that is believed to have a database; nil: the client's database.
    func owner(of database: String?) -> Topology {
        guard hasOwners.load(ordering: .acquiring) else { return configured }
        let name: String = name(of: database)
        return state.withLock { $0.owners[name]?.cluster } ?? configured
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
                state.withLock { $0.owners = $0.owners.filter { $0.value.cluster !== cluster } }
            }
            throw error
        }
    }

    /// The next request for the database asks the configured cluster.
    func forget(_ database: String) { state.withLock { $0.owners[database] = nil } }

    /// Learns from MOVED, and returns the cluster that it names; nil if it cannot be followed.
    /// - Parameter sender: Nil if the news may be old, as at the end of a change stream.
    @discardableResult
    func learn(_ moved: NexaError, from sender: HostAddress?) -> Topology? {
        guard let details = moved.details, let database = moved.movedDatabase else { return nil }
        let hosts: [HostAddress] = (details["cluster"]?.arrayValue ?? []).prefix(Self.addressCountMax)
            .compactMap { ServerHello.address($0.stringValue) }
        guard let cluster = cluster(at: hosts) else { return nil }
        if cluster !== configured {
            cluster.start()
            for host in hosts { cluster.learn(host) }
        }
        guard details["history"]?.boolValue != true else { return cluster }
        // Before the owner is published, so that no read goes there without this position.
        if let epoch = details["epoch"]?.intValue, let lsn = details["lsn"]?.intValue {
            cluster.position.advance(to: PositionToken(epoch: UInt64(clamping: epoch), lsn: UInt64(clamping: lsn)), by: nil)
        }
        let generation: Int = details["generation"]?.intValue ?? 0
        state.withLock { state in
            if let known = state.owners[database] {
                // Older news counts only if the leader of the supposed owner tells it.
                guard generation >= known.generation || known.cluster.isLed(by: sender) else { return }
            } else if state.owners.count >= Self.databaseCountMax {
                state.owners.remove(at: state.owners.startIndex)
            }
            state.owners[database] = (cluster, generation)
        }
        hasOwners.store(true, ordering: .releasing)
        return cluster
    }

    /// The known cluster that shares an address with `hosts`, or else a new one.
    private func cluster(at hosts: [HostAddress]) -> Topology? {
        state.withLock { state -> Topology? in
            guard !hosts.isEmpty, !state.isClosed else { return nil }
            if let known = ([configured] + state.others).first(where: { $0.knows(anyOf: hosts) }) { return known }
            guard state.others.count < Self.clusterCountMax else { return nil }
            var configuration: ClientConfiguration = configured.configuration
            configuration.hosts = []
            for host in hosts where !configuration.hosts.contains(host) { configuration.hosts.append(host) }
            let cluster = Topology(configuration, group: configured.group, home: configured.home, logger: configured.logger)
            state.others.append(cluster)
            return cluster
        }
    }

    /// Closes the connections to all clusters.
    func close() {
        let others: [Topology] = state.withLock { state in
            state.isClosed = true
            return state.others
        }
        configured.close()
        for cluster in others { cluster.close() }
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
