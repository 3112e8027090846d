import NexaWire

/// An open transaction, pinned to the connection on which it began.
///
/// Its requests are sent once and never fail over: the node aborts the transaction when that
/// connection closes. Only BEGIN and the resolution of a COMMIT follow the leader. Confined to one
/// thread.
package struct BlockingTransaction {
    package enum Outcome {
        case committed(MessagePackValue)
        /// No node could tell within the time limit. A later COMMIT with this `op_id` can.
        case unknown(operationID: MessagePackValue?, cause: ClientError)
    }

    package let number: MessagePackValue
    package let isReadOnly: Bool
    private let failover: FailoverConnection
    private let connection: ClientConnection

    /// Sends BEGIN with `options`, to the leader unless the transaction is read-only.
    package init(on failover: FailoverConnection, options: MessagePackValue) throws(ClientError) {
        number = options["txn"] ?? 1
        isReadOnly = options["read_only"] == true
        self.failover = failover
        // A node without transactions rejects BEGIN, so it never gets a `txn` that it would ignore.
        _ = try failover.request(.begin, Self.setting("txn", to: number, in: options))
        connection = try failover.usable()
    }

    package func request(_ type: MessageType, _ payload: MessagePackValue) throws(ClientError) -> Reply {
        try watched().request(type, Self.setting("txn", to: number, in: payload))
    }

    /// Returns the number of documents that were passed to `body`.
    package func query(
        _ payload: MessagePackValue, type: MessageType, _ body: (MessagePackValue) -> Void
    ) throws(ClientError) -> Int {
        try watched().query(Self.setting("txn", to: number, in: payload), type: type, body)
    }

    /// Cannot fail: if ABORT does, the connection is closed, which has the same effect.
    package func abort() {
        if (try? request(.abort, [:])) == nil { _ = connection.violated("no response to ABORT") }
    }

    /// Commits, and resolves an unknown outcome by `op_id`. If it throws, nothing was committed.
    package func commit(options: MessagePackValue) throws(ClientError) -> Outcome {
        let isResolvable: Bool = !isReadOnly && connection.serverInfo["features"]?.arrayValue?.contains("op_id") == true
        let random: MessagePackValue = .binary((0..<24).map { _ in UInt8.random(in: .min ... .max) })
        let operationID: MessagePackValue? = isResolvable ? options["op_id"] ?? random : .none
        let payload: MessagePackValue = .map(
            (options.mapValue ?? []).filter { $0.key != "txn" && $0.key != "op_id" }
                + (operationID.map { [.init("op_id", $0)] } ?? []))
        let wasBroken: Bool = connection.isBroken
        let expiry: ContinuousClock.Instant = .now + .seconds(connection.serverInfo["op_id_window_s"]?.intValue ?? 0)
        do throws(ClientError) {
            return .committed(try request(.commit, payload).payload)
        } catch {
            guard !wasBroken, !isReadOnly, Self.leavesOutcomeUnknown(error) else {
                // A COMMIT that was rejected unread leaves the transaction open.
                abort()
                throw error
            }
            // After the user's own `wtimeout_ms`, WRITE_CONCERN_TIMEOUT is the requested result.
            let isRequested: Bool = FailureClass(error) == .writeConcernTimeout && options["wtimeout_ms"] != nil
            guard isResolvable, !isRequested else { return .unknown(operationID: operationID, cause: error) }
        }
        return try resolve(payload, before: expiry)
    }

    /// Unlike other requests, this one also waits for a single node to restart. After `expiry` the
    /// node may have forgotten the `op_id`, so that TRANSACTION_LOST proves nothing.
    private func resolve(_ payload: MessagePackValue, before expiry: ContinuousClock.Instant) throws(ClientError) -> Outcome {
        do throws(ClientError) {
            let reply: Reply = try RetryPolicy.bulkWrite.run(for: failover.topology.options.timeout) {
                () throws(ClientError) in try failover.request(.commit, payload)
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
        return refusal.payload["outcome"] == "unknown" || ["STORAGE_FAILED", "WRITE_CONCERN_TIMEOUT"].contains(refusal.code)
    }

    /// The connection, set to stop waiting for a frozen leader once another node leads.
    private func watched() -> ClientConnection {
        connection.shouldStopWaiting = failover.topology.failoverCheck(for: connection)
        return connection
    }

    private static func setting(_ field: String, to value: MessagePackValue, in payload: MessagePackValue) -> MessagePackValue {
        .map((payload.mapValue ?? []).filter { $0.key.stringValue != field } + [.init(key: .string(field), value: value)])
    }
}
