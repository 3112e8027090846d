// The nodes that a tool may connect to, and the search for their leader.
//
// The seeds come from the user. Members are learned from each new connection and, in a cluster,
// from a monitor thread, so that an idle tool knows the members that were added after its start.
// A stopped process still accepts TCP connections, so every probe has a short time limit.
// Invariant: no connection that it returns leads outside the cluster that the seeds agreed on.

import Glibc
import NexaClientConfiguration
import NexaRouting
import NexaWire
import Synchronization

package final class Topology: Sendable {
    private struct State {
        /// Most recently reported first. Former members stay, because a lagging node reports an old list.
        var members: [Endpoint] = []
        var isMonitored: Bool = false
        var identity: ClusterIdentity
        /// The errors of the seeds that could not be compared.
        var seedFailures: [ClientError] = []
        /// The node that was last rejected as being outside the cluster, until it is accepted.
        var rejected: (endpoint: Endpoint, reason: String)?
    }

    private static let probeTimeout: Duration = .seconds(2)
    private static let livenessTimeout: Duration = .seconds(1)
    private static let monitorIntervalMicroseconds: UInt32 = 1_000_000
    private static let searchInterval: Duration = .milliseconds(100)
    /// Twice the members of the largest cluster.
    private static let memberCountMax: Int = 32

    package let options: ClientConnection.Options
    private let seeds: [Endpoint]
    private let state: Mutex<State>

    package init(_ seeds: [Endpoint], _ options: ClientConnection.Options) {
        precondition(!seeds.isEmpty, "a tool needs an address")
        self.seeds = seeds
        self.options = options
        state = Mutex(State(identity: ClusterIdentity(seeds: seeds.map(\.description))))
    }

    /// The same nodes and cluster with other options.
    package init(_ other: Topology, _ options: ClientConnection.Options) {
        seeds = other.seeds
        self.options = options
        state = Mutex(other.state.withLock { State(members: $0.members, identity: $0.identity) })
    }

    package var isClustered: Bool { state.withLock { !$0.members.isEmpty } }
    package var hasCredentials: Bool { options.username != nil && options.password != nil }
    package var endpoints: [Endpoint] { seeds + state.withLock { $0.members }.filter { !seeds.contains($0) } }

    /// Explains a failed search for the leader if a known address leads to another cluster.
    package var mismatch: ClientError? {
        state.withLock { $0.rejected }.map { .cannotConnect($0.endpoint, reason: $0.reason) }
    }

    func knows(anyOf hosts: [HostAddress]) -> Bool {
        endpoints.contains { hosts.contains(HostAddress(host: $0.host, port: Int($0.port))) }
    }

    /// Adds a node that another one has named.
    package func add(_ endpoint: Endpoint) {
        state.withLock { state in
            state.members = [endpoint] + state.members.filter { $0 != endpoint }.prefix(Self.memberCountMax - 1)
        }
    }

    // MARK: Connecting

    /// Connects to the first node that responds, whatever its role.
    package func connect() throws(ClientError) -> ClientConnection {
        try compareSeeds()
        let connection: ClientConnection = try connectToFirst(options)
        try learn(from: connection)
        return connection
    }

    /// Connects to the leader, or to any node while there is none.
    package func connectPreferringLeader() throws(ClientError) -> ClientConnection {
        let first: ClientConnection = try connect()
        guard first.isClustered, !first.isLeader, let leader = try findLeader() else { return first }
        return leader
    }

    /// Probes all seeds concurrently, until it is decided which cluster to use.
    private func compareSeeds() throws(ClientError) {
        guard seeds.count > 1, !state.withLock({ $0.identity.isSettled }) else { return }
        state.withLock { $0.seedFailures = [] }
        for seed in seeds {
            let compare: @Sendable () -> Void = { [self] in
                do throws(ClientError) { _ = try probe(seed) } catch {
                    state.withLock { state in
                        state.seedFailures.append(error)
                        state.identity.record(nil, from: seed.description, now: .now)
                    }
                }
            }
            if !detachThread(compare) { compare() }
        }
        // Name resolution has no time limit of its own.
        let isDecided = poll(every: .milliseconds(1), until: .now + Self.probeTimeout + options.timeout) {
            state.withLock { state in
                state.identity.settle(now: .now)
                return state.identity.isSettled || state.identity.conflict != nil || state.seedFailures.count == seeds.count
            }
        }
        let (identity, failures) = state.withLock { ($0.identity, $0.seedFailures) }
        if let conflict = identity.conflict { throw .cannotConnect(seeds[0], reason: conflict) }
        guard isDecided else { throw .timedOut(operation: "connecting") }
        if !identity.isSettled { throw failures.first { $0.code != nil } ?? failures[0] }
    }

    /// Connects to one node, unless it is outside the cluster.
    func open(_ endpoint: Endpoint, _ options: ClientConnection.Options) throws(ClientError) -> ClientConnection {
        let connection = try ClientConnection.open(endpoint, options)
        let report: ClusterIdentity.Report = connection.hello.cluster
        let reason = state.withLock { state -> String? in
            state.identity.record(report, from: endpoint.description, now: .now)
            let reason = state.identity.mismatch(report, of: endpoint.description)
            if reason != nil || state.rejected?.endpoint == endpoint { state.rejected = reason.map { (endpoint, $0) } }
            return reason
        }
        if let reason { throw .cannotConnect(endpoint, reason: reason) }
        return connection
    }

    /// Only a sole endpoint gets the whole time limit for CONNECT.
    private func connectToFirst(_ options: ClientConnection.Options) throws(ClientError) -> ClientConnection {
        let endpoints = self.endpoints
        var options: ClientConnection.Options = options
        if endpoints.count > 1 { options.connectTimeout = Self.probeTimeout }
        var failure: ClientError?
        for endpoint in endpoints {
            do throws(ClientError) {
                return try open(endpoint, options)
            } catch {
                if error.code != nil && FailureClass(error) != .shuttingDown { throw error }
                failure = error
            }
        }
        throw mismatch ?? failure!
    }

    /// Connects with the short time limit of a probe.
    package func probe(_ endpoint: Endpoint) throws(ClientError) -> ClientConnection {
        var options: ClientConnection.Options = options
        options.connectTimeout = Self.probeTimeout
        return try open(endpoint, options)
    }

    // MARK: The leader

    /// Probes every node once and returns a connection to the leader of the newest epoch. `suspect`
    /// may be frozen, so it is probed only if no other node leads. Throws if there is no leader and
    /// a node refuses the credentials: repeating that would lock the user out.
    package func findLeader(suspecting suspect: Endpoint? = nil) throws(ClientError) -> ClientConnection? {
        if let leader = try findLeader(among: endpoints.filter { $0 != suspect }) { return leader }
        guard let suspect else { return nil }
        return try findLeader(among: [suspect])
    }

    /// Repeats `findLeader` until the deadline, or until `shouldContinue`, called after each miss, returns false.
    package func waitForLeader(
        until deadline: ContinuousClock.Instant, suspecting suspect: Endpoint? = nil, shouldContinue: () -> Bool = { true }
    ) throws(ClientError) -> ClientConnection? {
        var leader: ClientConnection?
        try poll(every: Self.searchInterval, until: deadline) { () throws(ClientError) in
            leader = try findLeader(suspecting: suspect)
            return leader != nil || !shouldContinue()
        }
        return leader
    }

    /// A leader other than the node of this endpoint and id.
    func findLeader(otherThan endpoint: Endpoint, nodeID: String?) -> ClientConnection? {
        guard let leader = try? findLeader(among: endpoints.filter { $0 != endpoint }) else { return nil }
        return leader.hello.nodeID == nodeID ? nil : leader
    }

    private func findLeader(among endpoints: [Endpoint]) throws(ClientError) -> ClientConnection? {
        var members: [ClientConnection] = []
        var refusal: ClientError?
        for endpoint in endpoints {
            do throws(ClientError) {
                let connection: ClientConnection = try probe(endpoint)
                if let hint = connection.leaderHint { add(hint) }
                if connection.isClustered { members.append(connection) }
            } catch {
                if FailureClass(error) == .unauthenticated { refusal = error }
            }
        }
        let views: [NodeView] = members.map { NodeView(role: $0.hello.role, epoch: $0.hello.epoch) }
        if let leader = ServerSelection.eligible(views, for: .write, threshold: .zero).first { return members[leader] }
        if let refusal { throw refusal }
        return nil
    }

    /// For `ClientConnection.shouldStopWaiting`: true if the node does not respond to a new
    /// connection either and another node leads. A node that is merely slow keeps its request.
    package func failoverCheck(for connection: ClientConnection) -> (() -> Bool)? {
        guard connection.isClustered else { return nil }
        let (endpoint, nodeID): (Endpoint, String?) = (connection.endpoint, connection.hello.nodeID)
        return { [self] in !responds(endpoint) && findLeader(otherThan: endpoint, nodeID: nodeID) != nil }
    }

    /// Sends no credentials: a refusal proves as much, and costs the node no password hash.
    func responds(_ endpoint: Endpoint) -> Bool {
        var options: ClientConnection.Options = options
        (options.username, options.password, options.connectTimeout) = (nil, nil, Self.livenessTimeout)
        do throws(ClientError) {
            _ = try open(endpoint, options)
            return true
        } catch {
            return error.code != nil
        }
    }

    // MARK: Learning members

    private func learn(from connection: ClientConnection) throws(ClientError) {
        guard connection.isClustered else { return }
        add(connection.endpoint)
        for member in try connection.members() { add(member) }
        let isFirst: Bool = state.withLock { state in
            defer { state.isMonitored = true }
            return !state.isMonitored
        }
        if isFirst { detachThread { [weak self] in Self.monitor { self } } }
    }

    /// Polls one node over one connection. It ends with its owner, or when its credentials are refused.
    private static func monitor(_ owner: () -> Topology?) {
        var connection: ClientConnection?
        while true {
            usleep(monitorIntervalMicroseconds)
            guard let topology = owner() else { return }
            do throws(ClientError) {
                var options: ClientConnection.Options = topology.options
                options.timeout = probeTimeout
                if connection == nil { connection = try topology.connectToFirst(options) }
                try topology.learn(from: connection!)
            } catch {
                if connection == nil && FailureClass(error) == .unauthenticated { return }
                connection = nil
            }
        }
    }
}
