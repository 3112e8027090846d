import NexaRouting
import NexaWire

/// An open transaction, pinned to the connection on which it began.
///
/// Its requests are sent once and never fail over: the node aborts the transaction when that
/// connection closes. Only BEGIN and the resolution of a COMMIT follow the leader. It runs on the
/// cluster of its first statement's database, and begins again if that is another one: nothing has
/// been read by then. Confined to one thread.
package final class BlockingTransaction {
    package enum Outcome {
        case committed(MessagePackValue)
        /// No node could tell within the time limit. A later COMMIT with this `op_id` can.
        case unknown(operationID: MessagePackValue?, cause: ClientError)
    }

    package let number: MessagePackValue
    package let isReadOnly: Bool
    private let failover: FailoverConnection
    private let options: MessagePackValue
    /// The cluster on which it is open. No other knows the outcome of its COMMIT.
    package private(set) var cluster: FailoverConnection
    private var connection: ClientConnection
    /// That of the first statement.
    private var database: String?

    /// Sends BEGIN with `options`, to the leader unless the transaction is read-only.
    /// - Parameter database: The one that the first statement is likely to name.
    package init(on failover: FailoverConnection, database: String, options: MessagePackValue) throws(ClientError) {
        number = options["txn"] ?? 1
        isReadOnly = options["read_only"] == true
        self.failover = failover
        let options: MessagePackValue = Self.setting("txn", to: number, in: options)
        self.options = options
        (cluster, connection) = try failover.following(database) { owner throws(ClientError) in
            (owner, try Self.begin(options, on: owner))
        }
    }

    private static func begin(_ options: MessagePackValue, on cluster: FailoverConnection) throws(ClientError) -> ClientConnection
    {
        _ = try cluster.requestHere(.begin, options)
        return try cluster.usable()
    }

    package func request(_ type: MessageType, _ payload: MessagePackValue) throws(ClientError) -> Reply {
        try routing(payload) { () throws(ClientError) in try send(type, payload) }
    }

    /// Returns the number of documents that were passed to `body`.
    package func query(
        _ payload: MessagePackValue, type: MessageType, _ body: (MessagePackValue) -> Void
    ) throws(ClientError) -> Int {
        try routing(payload) { () throws(ClientError) in
            try watched().query(Self.setting("txn", to: number, in: payload), type: type, body)
        }
    }

    private func send(_ type: MessageType, _ payload: MessagePackValue) throws(ClientError) -> Reply {
        try watched().request(type, Self.setting("txn", to: number, in: payload))
    }

    /// Runs a statement, unless its database is on another cluster than that of the first.
    private func routing<R>(_ payload: MessagePackValue, _ statement: () throws(ClientError) -> R) throws(ClientError) -> R {
        let named: String = payload["database"]?.stringValue ?? "default"
        guard let database else {
            self.database = named
            var isRedirected: Bool = false
            return try failover.following(named) { owner throws(ClientError) in
                if isRedirected || owner !== cluster {
                    abort()
                    (cluster, connection) = (owner, try Self.begin(options, on: owner))
                }
                isRedirected = true
                return try statement()
            }
        }
        if named != database, cluster !== failover, failover.owner(of: named) !== cluster {
            guard try failover.commonCluster(of: database, named, for: "A transaction") === cluster else {
                throw .refused(Refusal(code: "TRANSACTION_LOST", "Database '\(database)' has moved: repeat the transaction"))
            }
        }
        do throws(ClientError) {
            return try statement()
        } catch {
            guard let redirect = Redirect(error) else { throw error }
            guard redirect.database == database else { throw .spanningClusters("A transaction", database, redirect.database) }
            // For the user's next attempt, which reports it if that cluster cannot be reached.
            _ = try? failover.remember(redirect)
            throw error
        }
    }

    /// Cannot fail: if ABORT does, the connection is closed, which has the same effect.
    package func abort() {
        if (try? send(.abort, [:])) == nil { _ = connection.violated("no response to ABORT") }
    }

    /// Commits, and resolves an unknown outcome by `op_id`. If it throws, nothing was committed.
    package func commit(options: MessagePackValue) throws(ClientError) -> Outcome {
        let random: MessagePackValue = .binary((0..<24).map { _ in UInt8.random(in: .min ... .max) })
        let operationID: MessagePackValue? = isReadOnly ? .none : options["op_id"] ?? random
        let payload: MessagePackValue = .map(
            (options.mapValue ?? []).filter { $0.key != "txn" && $0.key != "op_id" }
                + (operationID.map { [.init("op_id", $0)] } ?? []))
        let wasBroken: Bool = connection.isBroken
        let expiry: ContinuousClock.Instant = .now + (connection.hello.operationIDWindow ?? .zero)
        do throws(ClientError) {
            return .committed(try send(.commit, payload).payload)
        } catch {
            guard !wasBroken, !isReadOnly, Self.leavesOutcomeUnknown(error) else {
                // A COMMIT that was rejected unread leaves the transaction open.
                abort()
                throw error
            }
            // After the user's own `wtimeout_ms`, WRITE_CONCERN_TIMEOUT is the requested result.
            let isRequested: Bool = error.code == "WRITE_CONCERN_TIMEOUT" && options["wtimeout_ms"] != nil
            guard !isRequested else { return .unknown(operationID: operationID, cause: error) }
        }
        return try resolve(payload, before: expiry)
    }

    /// Unlike other requests, this one also waits for a single node to restart. After `expiry` the
    /// node may have forgotten the `op_id`, so that TRANSACTION_LOST proves nothing.
    private func resolve(_ payload: MessagePackValue, before expiry: ContinuousClock.Instant) throws(ClientError) -> Outcome {
        do throws(ClientError) {
            let reply: Reply = try RetryPolicy.bulkWrite.run(for: failover.topology.options.timeout) {
                () throws(ClientError) in try cluster.requestHere(.commit, payload)
            }
            return .committed(reply.payload)
        } catch {
            guard .now < expiry else { return .unknown(operationID: .none, cause: .timedOut(operation: "resolving a COMMIT")) }
            guard error.code != "TRANSACTION_LOST" else { throw error }
            return .unknown(operationID: payload["op_id"], cause: error)
        }
    }

    private static func leavesOutcomeUnknown(_ error: ClientError) -> Bool {
        guard case .refused(let refusal) = error else { return true }
        return FailureClass.leavesCommitInDoubt(code: refusal.code, outcome: refusal.payload["outcome"]?.stringValue)
    }

    /// The connection, set to stop waiting for a frozen leader once another node leads.
    private func watched() -> ClientConnection {
        failover.lastUsed = cluster
        connection.shouldStopWaiting = cluster.topology.failoverCheck(for: connection)
        return connection
    }

    private static func setting(_ field: String, to value: MessagePackValue, in payload: MessagePackValue) -> MessagePackValue {
        .map((payload.mapValue ?? []).filter { $0.key.stringValue != field } + [.init(key: .string(field), value: value)])
    }
}
