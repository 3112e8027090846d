import NexaRouting
import NexaWire

/// A connection for one request at a time that is opened again after a failure.
///
/// In a cluster it stays with the first node until a write is refused or the node fails. Then it
/// retries on the leader for up to the time limit of a request. Writes carry an `op_id`, so they
/// are executed once. A read that times out on a responsive node is not retried: it would only
/// repeat the load. A request that names a database follows MOVED. Confined to one thread.
package final class FailoverConnection {
    let topology: Topology
    let notify: (String) -> Void
    let limit: Duration
    private let readsFromLeader: Bool
    private var current: ClientConnection
    private var interruption: Interruption?
    /// 16 random bytes, which together with `writeCount` identify each write.
    private let name: [UInt8] = (0..<16).map { _ in UInt8.random(in: .min ... .max) }
    private var writeCount: UInt64 = 0
    /// The connections to other clusters, and the databases that they have. Those are numbered from 1.
    var others: [FailoverConnection] = []
    var owners: DatabaseOwners = DatabaseOwners()
    weak var lastUsed: FailoverConnection?

    /// - Parameter notify: Receives a line for the user when the connection waits for a leader or moves to one.
    /// - Parameter limit: For how long a failure is retried; by default as long as a request.
    /// - Parameter readsFromLeader: For reads that decide what is written, as a follower may lag.
    package init(
        _ topology: Topology, limit: Duration? = nil, readsFromLeader: Bool = false, notify: @escaping (String) -> Void = { _ in }
    ) throws(ClientError) {
        self.readsFromLeader = readsFromLeader
        self.topology = topology
        self.notify = notify
        self.limit = limit ?? topology.options.timeout
        current = try topology.connect()
    }

    /// A connection to another cluster, with the settings of `first`.
    init(_ topology: Topology, like first: FailoverConnection) throws(ClientError) {
        self.topology = topology
        (notify, limit, readsFromLeader, interruption) = (first.notify, first.limit, first.readsFromLeader, first.interruption)
        current = try topology.connectPreferringLeader()
        current.interruption = interruption
    }

    /// The connection to this cluster, opened again if it is known to be closed.
    package func usable() throws(ClientError) -> ClientConnection {
        if current.isBroken { move(to: try topology.connect()) }
        return current
    }

    /// The node of this cluster that was used last.
    package var endpoint: Endpoint { current.endpoint }

    /// Whether that node redirects the databases that it has never had.
    package var hasDirectory: Bool { current.hello.hasDirectory }

    /// The user has interrupted the last request.
    package var isCancelled: Bool { (lastUsed ?? self).current.isCancelled }

    /// From now on, Ctrl-C cancels requests.
    package func heed(_ interruption: Interruption) {
        for other in others { other.heed(interruption) }
        self.interruption = interruption
        current.interruption = interruption
    }

    private func move(to connection: ClientConnection) {
        current = connection
        current.interruption = interruption
    }

    // MARK: Requests

    /// Sends a request whose response is one frame.
    package func request(_ type: MessageType, _ payload: MessagePackValue = .map([])) throws(ClientError) -> Reply {
        var payload: MessagePackValue = payload
        let database: String? = payload["database"]?.stringValue
        let destination: String? = (type == .renameDatabase ? payload["to"] : payload["to_database"])?.stringValue
        return try following(database) { owner throws(ClientError) in
            var cluster: FailoverConnection = owner
            if owner !== self, let database, let destination {
                cluster = try commonCluster(of: database, destination, for: "A rename")
            }
            payload = cluster.addingOperationID(type, payload)
            return try cluster.requestHere(type, payload)
        }
    }

    /// Sends a request to this cluster, whichever database it names.
    func requestHere(_ type: MessageType, _ payload: MessagePackValue) throws(ClientError) -> Reply {
        try retrying(payload, isRead: !type.isWrite) { connection throws(ClientError) in try connection.request(type, payload) }
    }

    /// Sends a QUERY or a similar search. Returns the number of documents that were passed to `body`.
    package func query(
        _ payload: MessagePackValue, type: MessageType = .query, _ body: (MessagePackValue) -> Void
    ) throws(ClientError) -> Int {
        var count: Int = 0
        return try following(payload["database"]?.stringValue, hasOutput: count > 0) { cluster throws(ClientError) in
            try cluster.retrying(payload, isRead: true, hasOutput: count > 0) { connection throws(ClientError) in
                try connection.query(payload, type: type) { document in
                    count += 1
                    body(document)
                }
            }
        }
    }

    /// Runs a long read of a database on a connection, and again from its start after a failover or
    /// a move, unless `hasOutput`.
    package func read<R>(
        _ database: String, hasOutput: @autoclosure () -> Bool, _ body: (ClientConnection) throws(ClientError) -> R
    )
        throws(ClientError) -> R
    {
        try following(database, hasOutput: hasOutput()) { cluster throws(ClientError) in
            try cluster.retrying(.map([]), isRead: true, hasOutput: hasOutput(), body)
        }
    }

    private func addingOperationID(_ type: MessageType, _ payload: MessagePackValue) -> MessagePackValue {
        guard topology.isClustered, type.takes(.opID), case .map(let entries) = payload, payload["op_id"] == nil,
            current.hello.operationIDWindow != nil
        else { return payload }
        writeCount += 1
        return .map(entries + [.init("op_id", .binary(name + withUnsafeBytes(of: writeCount.bigEndian) { Array($0) }))])
    }

    /// After the user's own `wtimeout_ms`, WRITE_CONCERN_TIMEOUT is the requested result and is not retried.
    private static func concernDeadline(_ payload: MessagePackValue) -> ContinuousClock.Instant? {
        guard let milliseconds = payload["wtimeout_ms"]?.intValue, milliseconds > 0 else { return nil }
        // The node's timer may fire slightly before this clock has advanced as far.
        return .now + .milliseconds(min(milliseconds, 86_400_000)) * 0.9
    }

    // MARK: Retries

    /// - Parameter hasOutput: Whether a part of the result was delivered, so that the request cannot start again.
    private func retrying<R>(
        _ payload: MessagePackValue, isRead: Bool, hasOutput: @autoclosure () -> Bool = false,
        _ body: (ClientConnection) throws(ClientError) -> R
    ) throws(ClientError) -> R {
        let isIdempotent: Bool = isRead || payload["op_id"] != nil
        let concernDeadline = Self.concernDeadline(payload)
        var retries: Retries = Retries(.interactive, limit: limit, isWrite: !isRead)
        // Reported in preference to a later refusal, which would suggest that nothing was written.
        var unknownOutcome: ClientError?
        // After this the node may have forgotten the `op_id`, and would apply the write again.
        let expiry: ContinuousClock.Instant? = isRead ? nil : current.hello.operationIDWindow.map { .now + $0 }
        var restartCount: Int = 0
        while true {
            let failure: ClientError
            var wasSent: Bool = false
            var isFrozen: Bool = false
            let start: ContinuousClock.Instant = .now
            do throws(ClientError) {
                let connection: ClientConnection = try usable()
                if isRead, readsFromLeader, connection.isClustered, !connection.isLeader {
                    throw .refused(Refusal(code: "NOT_LEADER", "The node \(connection.endpoint) is not the leader"))
                }
                let check: (() -> Bool)? = isIdempotent ? topology.failoverCheck(for: connection) : nil
                connection.shouldStopWaiting = check.map { check in
                    {
                        isFrozen = check()
                        return isFrozen
                    }
                }
                wasSent = true
                return try body(connection)
            } catch {
                failure = error
            }
            guard !current.isCancelled, !hasOutput() else { throw failure }
            // A read that ran for so long has met a new failure.
            if isRead, start.duration(to: .now) > limit * 2, restartCount < 3 {
                restartCount += 1
                retries.reset()
            }
            let decision: RetryDecision = retries.decide(
                after: failure, isRepeatable: isIdempotent, isClustered: topology.isClustered,
                canLogIn: topology.hasCredentials && !current.isBroken)
            switch decision {
            case .fail: throw failure
            case .failInDoubt: throw unknownOutcome ?? failure
            case .logInAgain: move(to: try topology.open(current.endpoint, topology.options))
            case .retry, .reconnect, .findLeader, .askPrimary, .awaitFailover:
                let isSlowRead = isRead && wasSent && !isFrozen
                guard failoverHelps(failure, payload, isSlowRead: isSlowRead, concernDeadline: concernDeadline) else {
                    throw failure
                }
                if FailureClass(failure).isOutcomeUnknown { unknownOutcome = failure }
                guard let deadline = retries.wait(for: decision), try moveToLeader(until: deadline) else {
                    if unknownOutcome != nil, let mismatch = topology.mismatch { notify(mismatch.description) }
                    throw unknownOutcome ?? topology.mismatch ?? failure
                }
                if let unknownOutcome, let expiry, .now >= expiry { throw unknownOutcome }
            }
        }
    }

    /// Some failures are retried only if the node is at fault, which takes a probe or the clock to tell.
    private func failoverHelps(
        _ failure: ClientError, _ payload: MessagePackValue, isSlowRead: Bool, concernDeadline: ContinuousClock.Instant?
    ) -> Bool {
        if case .timedOut = failure, isSlowRead { return !topology.responds(current.endpoint) }
        switch FailureClass(failure) {
        case .writeConcernTimeout, .leadershipChanged: return concernDeadline.map { .now < $0 } ?? true
        // With a bound on staleness the user asked for this error, unless the node has lost its leadership.
        case .staleRead:
            let isBounded = payload["after"] != nil || payload["max_staleness_ms"] != nil
            guard current.isLeader || !isBounded else { return false }
            return topology.findLeader(otherThan: current.endpoint, nodeID: current.hello.nodeID) != nil
        default: return true
        }
    }

    /// False if there is no leader before the deadline, or if the user presses Ctrl-C.
    private func moveToLeader(until deadline: ContinuousClock.Instant) throws(ClientError) -> Bool {
        var hasNotified: Bool = false
        let leader: ClientConnection? = try topology.waitForLeader(until: deadline, suspecting: current.endpoint) {
            if !hasNotified { notify("there is no leader: waiting for the next leader") }
            hasNotified = true
            return interruption?.take() != true
        }
        guard let leader else { return false }
        if hasNotified || leader.endpoint != current.endpoint { notify("the leader is \(leader.endpoint)") }
        move(to: leader)
        return true
    }
}
