import Logging
import NIOConcurrencyHelpers
import NIOCore
import NexaRouting
import NexaWire
import Synchronization

/// The nodes of one cluster that a client knows, and its connections to them.
///
/// Invariant: every known node has `poolSize` connections, and those that `widen` has added, or the client is connecting to it, or
/// a new attempt is scheduled. So an operation that finds no suitable node only has to wait until it is resumed. One lock guards
/// all state; it is held for short accesses and never during I/O. `ServerSelection` and `BackOff` make the decisions.
package final class Topology: Sendable {
    struct Node {
        let host: HostAddress
        /// Named in the client's configuration: never removed.
        let isSeed: Bool
        /// Known only from the list of read replicas.
        var isReplica = false
        var cluster: ClusterIdentity.Report = .unknown
        var connections: [Connection] = []
        var connecting = 0
        /// Connections beyond `poolSize`, for change streams.
        var furtherCount = 0
        var role: ServerHello.Role = .other
        var epoch = 0
        var latency = LatencyAverage()
        var failures = 0
        var lastError: NexaError?

        /// The connections that serve any request. Those behind them are overflow connections.
        func pool(size: Int) -> ArraySlice<Connection> { connections.prefix(size + furtherCount) }
    }

    struct State {
        var nodes: [Node]
        var identity: ClusterIdentity
        var hasStarted = false
        var isClosed = false
        /// Operations that wait for a suitable node: resumed when a connection or a role changes.
        var sleepers: [UInt64: UnsafeContinuation<Void, Never>] = [:]
        var nextSleeper: UInt64 = 0
        var rotation: UInt64 = 0
        var lastRefresh: UInt64 = 0
        /// The latest member list; nil outside a cluster. These nodes are kept, however long they are unreachable.
        var members: [HostAddress]?
        /// The latest list of read replicas. They are in `nodes` only once a read may use them.
        var replicas: [HostAddress] = []
        var usesReplicas = false
        /// Whether an operation has looked for a node since the leader's role was polled.
        var isInUse: Bool = false
        /// Connections that are not in `nodes` any more, until they close.
        var retired: [Connection] = []
    }

    /// Limit of known nodes, because nodes name others.
    private static let nodeCountMax = 128
    /// Limit of connections to a node beyond its pool.
    private static let overflowCountMax = 64
    /// A connection that ends sooner than this counts as a failure to connect.
    private static let shortLife = TimeAmount.seconds(1)
    /// A node that was named by another node is removed after this many failures.
    private static let learnedFailuresMax = 20

    let configuration: ClientConfiguration
    let state: NIOLockedValueBox<State>
    let group: any EventLoopGroup
    /// Serves the first connection to every node; further connections of a pool are distributed over the group.
    let home: any EventLoop
    private let opener: ConnectionOpener
    let logger: Logger
    let position: SessionPosition = SessionPosition()

    init(_ configuration: ClientConfiguration, group: any EventLoopGroup, home: any EventLoop, logger: Logger) {
        self.configuration = configuration
        self.group = group
        self.home = home
        self.logger = logger
        opener = ConnectionOpener(configuration)
        let identity = ClusterIdentity(seeds: configuration.hosts.map(\.description))
        state = NIOLockedValueBox(State(nodes: configuration.hosts.map { Node(host: $0, isSeed: true) }, identity: identity))
    }

    // MARK: Choosing

    /// A connection that may serve `need` now; nil if there is none.
    @inline(__always)
    package func choose(_ need: Need) -> Connection? {
        state.withLockedValue { state in
            state.isInUse = true
            if need.acceptsFollower { state.usesReplicas = true }
            // The usual case, handled without allocating a list: one known node with one connection.
            if state.nodes.count == 1, case .primary = state.nodes[0].role, need.acceptsPrimary,
                min(state.nodes[0].connections.count, configuration.poolSize + state.nodes[0].furtherCount) == 1
            {
                return state.nodes[0].connections[0]
            }
            return choose(need, &state)
        }
    }

    private func choose(_ need: Need, _ state: inout State) -> Connection? {
        let connected = state.nodes.indices.filter { !state.nodes[$0].connections.isEmpty }
        guard !connected.isEmpty, state.identity.isSettled else { return nil }
        let views = connected.map { index in
            let node = state.nodes[index]
            return NodeView(
                role: node.role, epoch: node.epoch, latencyNanoseconds: node.latency.nanoseconds,
                inFlight: node.connections.reduce(0) { $0 + $1.inFlightCount } / node.connections.count,
                isStandalone: !node.connections[0].hello.isInCluster)
        }
        let eligible = ServerSelection.eligible(views, for: need, threshold: configuration.localThreshold)
        state.rotation &+= 0x9E37_79B9_7F4A_7C15
        guard let picked = ServerSelection.pick(eligible, views, random: state.rotation >> 17) else { return nil }
        return state.nodes[connected[picked]].pool(size: configuration.poolSize).min { $0.inFlightCount < $1.inFlightCount }
    }

    /// The least loaded connection to the node of `connection`, including its overflow connections.
    func leastLoaded(beside connection: Connection) -> Connection {
        state.withLockedValue { state in
            state.nodes.first { $0.host == connection.host }?.connections.min { $0.inFlightCount < $1.inFlightCount }
        } ?? connection
    }

    /// Waits for a connection that may serve `need`, until `deadline` or the end of `serverSelectionTimeout`.
    func acquire(_ need: Need, deadline: UInt64) async throws(NexaError) -> Connection {
        let began = NIODeadline.now().uptimeNanoseconds
        let limit = min(deadline, began &+ UInt64(configuration.serverSelectionTimeout.nanoseconds))
        while true {
            if let connection = choose(need) { return connection }
            rejectingForeignNodes { _ in }
            start()
            if Task.isCancelled { throw .cancelled }
            if let refusal = refusal() { throw refusal }
            let now = NIODeadline.now().uptimeNanoseconds
            guard now < limit else {
                throw selectionFailure(need.description, within: .nanoseconds(Int64(clamping: limit &- min(limit, began))))
            }
            // A node does not announce a change of its role. No connected node is suitable, so ask them all.
            refreshRoles()
            await sleep(need, until: min(limit, now &+ 100_000_000))
        }
    }

    /// Like `acquire`, for exactly the node `host`. An unknown host is not added: it could belong to another cluster.
    func acquire(node host: HostAddress, deadline: UInt64) async throws(NexaError) -> Connection {
        let began: UInt64 = NIODeadline.now().uptimeNanoseconds
        let limit: UInt64 = min(deadline, began &+ UInt64(configuration.serverSelectionTimeout.nanoseconds))
        start()
        while true {
            if let refusal = refusal() { throw refusal }
            let connection = state.withLockedValue { state in
                state.identity.isSettled ? state.nodes.first { $0.host == host }?.connections.first : nil
            }
            if let connection { return connection }
            rejectingForeignNodes { $0.usesReplicas = true }
            guard NIODeadline.now().uptimeNanoseconds < limit else {
                throw selectionFailure("\(host)", within: .nanoseconds(Int64(clamping: limit &- min(limit, began))))
            }
            do { try await Task.sleep(for: .milliseconds(20)) } catch { throw .cancelled }
        }
    }

    /// A connection to any known node that is not in `asked`; nil if there is none. Adds the nodes
    /// to `asked` whose next attempt to connect fails.
    func acquire(otherThan asked: inout Set<HostAddress>) async throws(NexaError) -> Connection? {
        let replicas = state.withLockedValue { state in
            state.usesReplicas = true
            return state.replicas
        }
        for host in replicas { learn(host, isReplica: true) }
        let limit = ContinuousClock.now + max(configuration.connectTimeout, configuration.serverSelectionTimeout)
        var failures: [HostAddress: Int] = [:]
        while true {
            if let refusal = refusal() { throw refusal }
            let nodes = state.withLockedValue(\.nodes).filter { !asked.contains($0.host) }
            let connections = nodes.flatMap { $0.pool(size: configuration.poolSize) }
            if let connection = connections.min(by: { $0.inFlightCount < $1.inFlightCount }) { return connection }
            guard !nodes.isEmpty, ContinuousClock.now < limit else { return nil }
            for node in nodes where failures.updateValue(node.failures, forKey: node.host) ?? .max < node.failures {
                asked.insert(node.host)
            }
            do { try await Task.sleep(for: .milliseconds(20)) } catch { throw .cancelled }
        }
    }

    /// The reason why waiting cannot succeed; nil if it can.
    private func refusal() -> NexaError? {
        state.withLockedValue { state in
            if state.isClosed { return NexaError(.connection, "The client was closed") }
            let isHopeless = state.nodes.allSatisfy {
                $0.connections.isEmpty && ($0.lastError?.kind == .authentication || $0.lastError?.code == "UNSUPPORTED")
            }
            return isHopeless ? state.nodes.first?.lastError : nil
        }
    }

    private func selectionFailure(_ need: String, within time: Duration) -> NexaError {
        let hosts = state.withLockedValue { state -> [String] in
            if let conflict = state.identity.conflict { return [conflict] }
            return state.nodes.map { node in
                let what =
                    node.connections.isEmpty
                    ? node.lastError?.message ?? "connecting"
                    : "connected, \(node.role == .secondary ? "a follower" : "not a leader")"
                return "\(node.host): \(what)"
            }
        }
        return NexaError(
            .serverSelection,
            "No node for \(need) within \(time). \(hosts.joined(separator: "; "))")
    }

    private func sleep(_ need: Need, until deadline: UInt64) async {
        let id = state.withLockedValue { state in
            state.nextSleeper += 1
            return state.nextSleeper
        }
        let timer = group.any().scheduleTask(deadline: .uptimeNanoseconds(deadline)) { [weak self] in self?.wake(id) }
        await withTaskCancellationHandler {
            await withUnsafeContinuation { continuation in
                let isAwake = state.withLockedValue { state in
                    // A suitable node may have appeared after the caller's check.
                    if Task.isCancelled || state.isClosed || choose(need, &state) != nil { return true }
                    state.sleepers[id] = continuation
                    return false
                }
                if isAwake { return continuation.resume() }
                if Task.isCancelled || deadline <= NIODeadline.now().uptimeNanoseconds { wake(id) }
            }
        } onCancel: {
            wake(id)
        }
        timer.cancel()
    }

    private func wake(_ id: UInt64) {
        state.withLockedValue { $0.sleepers.removeValue(forKey: id) }?.resume()
    }

    private func wakeAll() {
        let sleepers = state.withLockedValue { state in
            let sleepers = state.sleepers
            state.sleepers = [:]
            return sleepers
        }
        for sleeper in sleepers.values { sleeper.resume() }
    }

    // MARK: Connecting

    /// Starts to connect to all nodes of the configuration, and to keep these connections open. Only the first call has an
    /// effect.
    func start() {
        let isFirst = state.withLockedValue { state in
            guard !state.hasStarted, !state.isClosed else { return false }
            state.hasStarted = true
            return true
        }
        guard isFirst else { return }
        for host in configuration.hosts { connect(host) }
        scheduleHeartbeat()
        scheduleRolePoll()
    }

    /// Opens the connections to a node that are missing from its pool.
    private func connect(_ host: HostAddress) {
        let missing = state.withLockedValue { state -> Range<Int> in
            guard !state.isClosed, let index = state.nodes.firstIndex(where: { $0.host == host }) else { return 0..<0 }
            let present = state.nodes[index].connections.count + state.nodes[index].connecting
            let missing = present..<max(present, configuration.poolSize + state.nodes[index].furtherCount)
            state.nodes[index].connecting += missing.count
            return missing
        }
        open(missing, to: host)
    }

    /// Opens an overflow connection, unless one is being opened or the limit is reached. It is not
    /// replaced when it ends.
    func overflow(_ host: HostAddress) {
        let numbers = state.withLockedValue { state -> Range<Int> in
            guard !state.isClosed, let index = state.nodes.firstIndex(where: { $0.host == host }) else { return 0..<0 }
            let node = state.nodes[index]
            let count = node.connections.count
            // Nodes count failed logins.
            guard node.connecting == 0, node.lastError?.kind != .authentication,
                count < configuration.poolSize + node.furtherCount + Self.overflowCountMax
            else { return 0..<0 }
            state.nodes[index].connecting += 1
            return count..<count + 1
        }
        open(numbers, to: host)
    }

    /// `numbers`: their places among the node's connections.
    private func open(_ numbers: Range<Int>, to host: HostAddress) {
        for number in numbers {
            let loop = number == 0 ? home : group.next()
            opener.open(
                host, on: loop, onSilence: { [weak self] connection, time in self?.isSilent(connection, unanswered: time) },
                onClose: { [weak self] connection, error in self?.closed(connection, error) }
            ).whenComplete { [weak self] result in
                guard let self else {
                    if case .success(let connection) = result {
                        connection.close(NexaError(.connection, "The client was closed"))
                    }
                    return
                }
                switch result {
                case .success(let connection):
                    connected(connection)
                case .failure(let error):
                    failed(host, error as? NexaError ?? NexaError(.connection, "\(error)"))
                }
            }
        }
    }

    /// Opens another connection to a node that takes no more change streams on those that it has, unless one of them has none yet:
    /// then the node itself is at its limit.
    func widen(_ host: HostAddress) {
        let isUseful = state.withLockedValue { state -> Bool in
            guard let index = state.nodes.firstIndex(where: { $0.host == host }), state.nodes[index].connecting == 0,
                state.nodes[index].pool(size: configuration.poolSize).allSatisfy({
                    $0.subscriptionCount.load(ordering: .relaxed) > 0
                })
            else { return false }
            state.nodes[index].furtherCount += 1
            return true
        }
        if isUseful { connect(host) }
    }

    private func connected(_ connection: Connection) {
        var isWanted = false
        let rejected = rejectingForeignNodes { state in
            guard !state.isClosed, let index = state.nodes.firstIndex(where: { $0.host == connection.host }) else { return }
            state.record(connection.hello.cluster, from: connection.host)
            state.nodes[index].connecting -= 1
            state.nodes[index].connections.append(connection)
            state.nodes[index].role = connection.hello.role
            state.nodes[index].epoch = connection.hello.epoch
            state.nodes[index].lastError = nil
            isWanted = true
        }
        guard isWanted else { return connection.close(NexaError(.connection, "The client was closed")) }
        guard !rejected.contains(connection.host) else { return wakeAll() }
        logger.debug("connected", metadata: ["host": "\(connection.host)", "role": "\(connection.hello.role)"])
        if let leader = connection.hello.leader { learn(leader) }
        wakeAll()
        // Asks for the other members of the cluster: if this node fails, one of them becomes the leader.
        if connection.hello.isInCluster { Task { [weak self] in await self?.check(connection) } }
    }

    private func failed(_ host: HostAddress, _ error: NexaError) {
        logger.debug("cannot connect", metadata: ["host": "\(host)", "error": "\(error)"])
        var isChange = error.kind == .authentication
        rejectingForeignNodes { state in
            guard let index = state.nodes.firstIndex(where: { $0.host == host }) else { return }
            if !state.identity.isSettled { isChange = true }
            if state.nodes[index].connections.isEmpty { state.identity.record(nil, from: host.description, now: .now) }
            state.nodes[index].connecting -= 1
            state.nodes[index].failures += 1
            state.nodes[index].lastError = error
            let node = state.nodes[index]
            let isKept = node.isSeed || node.isReplica || state.members?.contains(host) == true
            if !isKept, node.connections.isEmpty, node.failures > Self.learnedFailuresMax { state.nodes.remove(at: index) }
        }
        connectLater(host)
        if isChange { wakeAll() }
    }

    /// Replaces a connection to a node that now requires a login. Its requests in flight finish first.
    func logInAgain(_ connection: Connection) {
        guard configuration.hasCredentials, !connection.isRetired.exchange(true, ordering: .relaxed) else { return }
        state.withLockedValue { state in
            state.retired.append(connection)
            guard let index = state.nodes.firstIndex(where: { $0.host == connection.host }) else { return }
            state.nodes[index].connections.removeAll { $0 === connection }
        }
        connect(connection.host)
    }

    private func closed(_ connection: Connection, _ error: NexaError) {
        if connection.isRetired.load(ordering: .relaxed) {
            return state.withLockedValue { $0.retired.removeAll { $0 === connection } }
        }
        logger.debug("connection ended", metadata: ["host": "\(connection.host)", "error": "\(error)"])
        state.withLockedValue { state in
            guard let index = state.nodes.firstIndex(where: { $0.host == connection.host }) else { return }
            state.nodes[index].connections.removeAll { $0 === connection }
            state.nodes[index].lastError = error
            // A node that accepts CONNECT and then closes counts like one that refuses connections.
            let isShort = NIODeadline.now() - connection.opened < Self.shortLife
            state.nodes[index].failures = isShort ? state.nodes[index].failures + 1 : 0
        }
        connectLater(connection.host)
    }

    /// Connects after a delay that depends on the node's failures; without failures at once.
    private func connectLater(_ host: HostAddress) {
        let failures = state.withLockedValue { state in
            state.isClosed ? nil : state.nodes.first { $0.host == host }?.failures
        }
        guard let failures else { return }
        guard failures > 0 else { return connect(host) }
        let delay = BackOff.connecting.delay(failures: failures, random: .random(in: 0..<1))
        group.any().scheduleTask(in: .nanoseconds(delay.nanoseconds)) { [weak self] in self?.connect(host) }
    }

    /// A node has named another one: connects to that one too.
    func learn(_ host: HostAddress, isReplica: Bool = false) {
        let isNew = state.withLockedValue { state -> Bool in
            if let index = state.nodes.firstIndex(where: { $0.host == host }) {
                if !isReplica { state.nodes[index].isReplica = false }
                return false
            }
            guard state.nodes.count < Self.nodeCountMax else { return false }
            state.nodes.append(Node(host: host, isSeed: false, isReplica: isReplica))
            return true
        }
        if isNew { connect(host) }
    }

    /// A node has refused a write: it is not the leader, whatever role is known. `leader`: the leader that it named.
    func isNotLeader(_ host: HostAddress, leader: HostAddress?) {
        setRole(.secondary, of: host)
        guard let leader, leader != host else { return }
        learn(leader)
    }

    /// `epoch`: nil if it is not known.
    func setRole(_ role: ServerHello.Role, epoch: Int? = nil, of host: HostAddress) {
        let isChange = state.withLockedValue { state -> Bool in
            guard let index = state.nodes.firstIndex(where: { $0.host == host }) else { return false }
            let epoch = epoch ?? state.nodes[index].epoch
            guard state.nodes[index].role != role || state.nodes[index].epoch != epoch else { return false }
            state.nodes[index].role = role
            state.nodes[index].epoch = epoch
            return true
        }
        if isChange { wakeAll() }
    }

    // MARK: The end

    /// Closes all connections; waiting operations fail. The client cannot be used after that.
    func close() {
        let connections = state.withLockedValue { state -> [Connection] in
            guard !state.isClosed else { return [] }
            state.isClosed = true
            return state.nodes.flatMap(\.connections) + state.retired
        }
        for connection in connections { connection.close(NexaError(.connection, "The client was closed")) }
        wakeAll()
    }

    /// Number of open connections.
    package var connectionCount: Int { state.withLockedValue { $0.nodes.reduce(0) { $0 + $1.connections.count } } }
}

extension Need {
    @inline(__always)
    fileprivate var acceptsFollower: Bool {
        switch self {
        case .write, .read(.primary): false
        default: true
        }
    }

    /// Whether the leader may serve it.
    @inline(__always)
    fileprivate var acceptsPrimary: Bool {
        switch self {
        case .read(.secondary): false
        default: true
        }
    }
}
