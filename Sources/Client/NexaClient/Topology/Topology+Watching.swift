import NIOConcurrencyHelpers
import NIOCore
import NexaRouting
import NexaWire
import Synchronization

// Keeps the roles of the nodes up to date. The nodes are asked at intervals, while no suitable node is known, and while a node
// owes answers and is silent.
extension Topology {
    /// When another node leads instead of a silent leader, the connection to the silent one ends after a PING was not answered
    /// for this time.
    private static let unansweredMax = TimeAmount.milliseconds(900)

    /// The polling interval while the cluster has one member: if that one fails before the client has
    /// heard of a second, no address leads to the new leader.
    private static let pollInterval = TimeAmount.milliseconds(500)

    /// The polling interval for the leader while the client is in use, because a deposed leader
    /// still serves reads.
    private static let roleInterval: TimeAmount = .seconds(1)

    private static let replicaCountMax = 64

    func scheduleHeartbeat(after previous: NIODeadline = .now()) {
        let due = previous + .nanoseconds(configuration.heartbeat.nanoseconds)
        group.any().scheduleTask(deadline: min(due, .now() + Self.pollInterval)) { [weak self] in
            guard let self, !state.withLockedValue(\.isClosed) else { return }
            let isDue = NIODeadline.now() >= due || state.withLockedValue { $0.members.map { $0.count < 2 } ?? false }
            if isDue { Task { [weak self] in await self?.check(includesReplicas: true) } }
            updateReplicas()
            scheduleHeartbeat(after: isDue ? .now() : previous)
        }
    }

    func scheduleRolePoll() {
        group.any().scheduleTask(in: Self.roleInterval) { [weak self] in
            guard let self, !state.withLockedValue(\.isClosed) else { return }
            let leaders: [Connection] = state.withLockedValue { state in
                defer { state.isInUse = false }
                return state.isInUse ? state.nodes.filter { $0.role == .primary }.compactMap(\.connections.first) : []
            }
            for leader in leaders where leader.hello.isInCluster { Task { [weak self] in await self?.check(leader) } }
            scheduleRolePoll()
        }
    }

    /// A connection to the leader, for a request that a deposed leader would serve too.
    func acquireConfirmedLeader(deadline: UInt64) async throws(NexaError) -> Connection {
        let connection: Connection = try await acquire(.read(.primary), deadline: deadline)
        guard connection.hello.isInCluster else { return connection }
        await check(connection, deadline: .uptimeNanoseconds(min(deadline, UInt64(Int64.max))))
        return try await acquire(.read(.primary), deadline: deadline)
    }

    /// Asks every node for its role, unless that was done less than 75 ms ago.
    func refreshRoles() {
        let now = NIODeadline.now().uptimeNanoseconds
        let isDue = state.withLockedValue { state -> Bool in
            guard now >= state.lastRefresh &+ 75_000_000, state.nodes.contains(where: { !$0.connections.isEmpty }) else {
                return false
            }
            state.lastRefresh = now
            return true
        }
        if isDue { Task { [weak self] in await self?.check(includesReplicas: false) } }
    }

    /// Measures the latency of every node and learns its role.
    func check(includesReplicas: Bool) async {
        let connections = state.withLockedValue { state in
            state.nodes.filter { includesReplicas || !$0.isReplica }.compactMap(\.connections.first)
        }
        await withDiscardingTaskGroup { group in
            for connection in connections { group.addTask { await self.check(connection) } }
        }
    }

    func check(_ connection: Connection, deadline: NIODeadline = .distantFuture) async {
        let limit = min(deadline, NIODeadline.now() + .seconds(2))
        let began = NIODeadline.now()
        let pong = await connection.send(.ping(), Attempt(), StandingFields(), deadline: limit.uptimeNanoseconds)
        guard case .reply = pong else { return }
        let took = UInt64(max(0, (NIODeadline.now() - began).nanoseconds))
        let resamples = state.withLockedValue { state -> Bool in
            guard let index = state.nodes.firstIndex(where: { $0.host == connection.host }) else { return false }
            let inFlight = state.nodes[index].connections.reduce(0) { $0 + $1.inFlightCount }
            state.nodes[index].latency.add(nanoseconds: took, inFlight: inFlight)
            return state.nodes[index].latency.takeResample(threshold: configuration.localThreshold)
        }
        guard connection.hello.isInCluster else { return }
        if resamples {
            Task { [weak self] in
                try? await Task.sleep(for: .milliseconds(100))
                if let self, !state.withLockedValue(\.isClosed) { await check(connection) }
            }
        }
        let answer = await connection.send(.status(), Attempt(), StandingFields(), deadline: limit.uptimeNanoseconds)
        guard case .reply(let reply) = answer else { return }
        if reply.isError, reply.refusal.kind == .authentication { return logInAgain(connection) }
        guard reply.type == .success, let status = try? reply.document() else { return }
        let replication = status["replication"]?.documentValue
        // An id is tentative in epoch 0.
        if let id = replication?["cluster_id"]?.stringValue, id.contains(where: { $0 != "0" }),
            replication?["epoch"]?.intValue != 0
        {
            let rejected = rejectingForeignNodes { $0.record(.cluster(id), from: connection.host) }
            if rejected.contains(connection.host) { return }
        }
        setRole(
            ServerHello.Role(status["role_in_cluster"]?.stringValue), epoch: replication?["epoch"]?.intValue, of: connection.host)
        if let leader = HostAddress(reported: replication?["leader"]?.stringValue) { learn(leader) }
        func addresses(_ name: String) -> [HostAddress] {
            (replication?[name]?.arrayValue ?? []).compactMap { HostAddress(reported: $0.documentValue?["address"]?.stringValue) }
        }
        learn(members: addresses("members"), replicas: addresses("replicas"), from: connection.host)
    }

    private func learn(members: [HostAddress], replicas: [HostAddress], from host: HostAddress) {
        let isTrusted = state.withLockedValue { state -> Bool in
            guard let node = state.nodes.first(where: { $0.host == host }), !node.isReplica || node.role == .primary else {
                return false
            }
            if !members.isEmpty || state.members == nil { state.members = members }
            if node.role == .primary || !state.nodes.contains(where: { $0.role == .primary && !$0.connections.isEmpty }) {
                state.replicas = Array(replicas.prefix(Self.replicaCountMax))
            }
            return true
        }
        guard isTrusted else { return }
        for member in members { learn(member) }
        updateReplicas()
    }

    /// Adds the listed read replicas, and drops the others. Their requests in flight finish first.
    private func updateReplicas() {
        let listed = state.withLockedValue { state -> [HostAddress] in
            guard state.usesReplicas else { return [] }
            let listed = state.replicas
            func isGone(_ node: Node) -> Bool { node.isReplica && !listed.contains(node.host) }
            for connection in state.nodes.filter(isGone).flatMap(\.connections) {
                connection.isRetired.store(true, ordering: .relaxed)
                state.retired.append(connection)
            }
            state.nodes.removeAll(where: isGone)
            return listed
        }
        for host in listed { learn(host, isReplica: true) }
    }

    /// Called while a node owes answers and has not answered a PING for `time`. A leader that hangs keeps its connections open,
    /// and its clients would wait without end. So the other nodes are asked for the leader, and when there is a new one, this
    /// connection ends.
    func isSilent(_ connection: Connection, unanswered time: TimeAmount) {
        let isReplaced = state.withLockedValue { state -> Bool? in
            // There is no other node that could name a new leader.
            guard state.nodes.count > 1 else { return nil }
            guard let silent = state.nodes.first(where: { $0.host == connection.host }), silent.role == .primary else {
                return false
            }
            return state.nodes.contains { $0.role == .primary && $0.epoch > silent.epoch && !$0.connections.isEmpty }
        }
        guard let isReplaced else { return }
        if isReplaced && time >= Self.unansweredMax {
            connection.close(NexaError(.connection, "\(connection.host) is silent, and another node is the leader"))
        } else {
            refreshRoles()
        }
    }
}
