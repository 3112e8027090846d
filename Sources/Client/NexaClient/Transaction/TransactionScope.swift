import Logging
import NIOConcurrencyHelpers
import NIOCore
import NexaRouting
import NexaWire
import Synchronization

/// One attempt of a transaction; see "Transactions" in docs/reference/protocol.md.
///
/// Invariants: all its requests go to one connection, behind BEGIN, and none is repeated. Its first
/// fatal error is kept, so the outcome does not depend on what the application does with that error.
/// COMMIT is sent only if no request is running, and no request starts after that.
final class TransactionScope: Sendable {
    private struct State {
        /// Set when BEGIN is sent.
        var connection: Connection?
        /// The database of the first statement, and its cluster.
        var route: (database: String, cluster: Topology)?
        /// Whether BEGIN required a position that only a read had returned.
        var followsRead = false
        var after: PositionToken?
        var failure: (error: NexaError, isRetryable: Bool)?
        var cursors: [(stream: AnswerStream, ticket: UInt64)] = []
        var runningCount = 0
        var hasWrites = false
        var hasEnded = false
    }

    private static let numbers = Atomic<Int>(0)

    private let client: NexaClient
    private let plan: TransactionPlan
    private let number = numbers.add(1, ordering: .relaxed).newValue
    /// Receives the response to BEGIN, which precedes those of the statements.
    private let begun = AnswerStream()
    private let state = NIOLockedValueBox(State())

    init(client: NexaClient, plan: TransactionPlan) {
        self.client = client
        self.plan = plan
    }

    /// The error that ended this attempt, if another attempt may succeed.
    var retryableFailure: NexaError? { state.withLockedValue { $0.failure?.isRetryable == true ? $0.failure?.error : nil } }

    /// The cluster on which this attempt runs.
    var cluster: Topology { state.withLockedValue { $0.route?.cluster } ?? client.topology }

    // MARK: Statements

    /// Sends a statement that has one response. Returns a frame that is not an ERROR.
    func perform(_ request: Request, deadline: UInt64) async throws(NexaError) -> Reply {
        let request = try statement(request)
        try enter(isWrite: request.isWrite)
        defer { leave() }
        do throws(NexaError) {
            let connection = try await connect(for: request.database)
            let reply = try await exchange(request, on: connection, deadline: min(deadline, plan.deadline))
            if request.isWrite, reply.type == .duplicate { fail(reply.refusal) }
            return reply
        } catch {
            if request.isWrite { fail(error) }
            throw error
        }
    }

    /// The request as a statement of this transaction.
    func statement(_ request: Request) throws(NexaError) -> Request {
        switch request.type {
        case .read, .multiRead, .query, .count, .distinct, .aggregate, .explain, .create, .update, .delete, .batchWrite,
            .updateByFilter, .deleteByFilter:
            var request = request
            request.add("txn", scalar: number)
            return request
        default:
            let error: NexaError = .unsupportedInTransaction(request.type.name)
            if request.isWrite { fail(error) }
            throw error
        }
    }

    /// Counts a request as running, until `leave`.
    func enter(isWrite: Bool) throws(NexaError) {
        let refusal: NexaError? = state.withLockedValue { state in
            if state.hasEnded { return .transactionEnded }
            if let refusal = Self.refusal(state) { return refusal }
            state.runningCount += 1
            if isWrite { state.hasWrites = true }
            return nil
        }
        guard let refusal else { return }
        // Nobody may be awaiting the task that made this call.
        if isWrite, refusal.kind == .validation { client.logger.warning("A write was refused: its transaction has ended") }
        throw refusal
    }

    func leave() { state.withLockedValue { $0.runningCount -= 1 } }

    func checkOpen() throws(NexaError) {
        if state.withLockedValue({ $0.hasEnded }) { throw .transactionEnded }
    }

    /// Registers a cursor's stream, which is closed at the end.
    func adopt(_ stream: AnswerStream, ticket: UInt64) { state.withLockedValue { $0.cursors.append((stream, ticket)) } }

    /// Records an error after which this attempt must not commit.
    func fail(_ error: NexaError, isRetryable: Bool = false) {
        state.withLockedValue { $0.failure = $0.failure ?? (error, isRetryable) }
    }

    private static func refusal(_ state: State) -> NexaError? {
        state.failure.map { $0.isRetryable ? $0.error : .transactionAborted("an earlier request failed: \($0.error)") }
    }

    /// The pinned connection. The first call selects it and sends BEGIN, without waiting for the response.
    func connect(for database: String?) async throws(NexaError) -> Connection {
        let cluster: Topology = try await route(client.router.name(of: database))
        if let connection = state.withLockedValue({ $0.connection }) { return connection }
        let chosen: Connection
        do throws(NexaError) {
            chosen = cluster.leastLoaded(beside: try await client.router.acquire(plan.need, on: cluster, deadline: plan.deadline))
            let pause = chosen.slowDown.pause
            if !plan.isReadOnly, pause > .zero { try await client.rest(pause, deadline: plan.deadline, isInDoubt: false) }
        } catch {
            let fallsBack: Bool = client.router.fallsBack(from: cluster, after: error, deadline: plan.deadline)
            fail(error, isRetryable: fallsBack && plan.mayFallBack)
            throw error
        }
        var attempt = try prepare(deadline: plan.deadline)
        if client.configuration.readsOwnWrites { cluster.position.require(in: &attempt, on: chosen) }
        let staleness = plan.isReadOnly ? client.configuration.staleness : nil
        let begin = Request.begin(
            txn: number, readOnly: plan.isReadOnly.trueOrNil, requireLeader: (plan.need == .read(.primary)).trueOrNil,
            retry: plan.retryToken(on: cluster),
            maxStalenessMilliseconds: staleness.map { Int($0.milliseconds) })
        // Under the lock, so that the statements of other tasks follow BEGIN.
        let pinned: Result<Connection, NexaError> = state.withLockedValue { state in
            if state.hasEnded { return .failure(.transactionEnded) }
            if let connection = state.connection { return .success(connection) }
            if let refusal = chosen.open(begun, begin, attempt, StandingFields(), ticket: chosen.nextTicket(), deadline: .max) {
                return .failure(refusal)
            }
            (state.connection, state.followsRead, state.after) = (chosen, attempt.followsRead, attempt.after)
            return .success(chosen)
        }
        do throws(NexaError) { return try pinned.get() } catch { throw failed(error, on: chosen) }
    }

    /// The cluster of the first statement's database. Throws if `database` is on another one.
    private func route(_ database: String) async throws(NexaError) -> Topology {
        let owner: Topology = client.router.owner(of: database)
        let (first, cluster): (String, Topology) = state.withLockedValue { state in
            let route: (String, Topology) = state.route ?? (database, owner)
            state.route = route
            return route
        }
        guard database != first, owner !== cluster, cluster !== client.topology else { return cluster }
        let common: Topology? = try await client.commonCluster(of: first, database, deadline: plan.deadline)
        guard common !== cluster else { return cluster }
        let error: NexaError =
            common == nil
            ? .spanningClusters("A transaction", first, database)
            : NexaError(.server, "Database '\(first)' has moved", code: "MOVED")
        fail(error, isRetryable: common != nil)
        throw error
    }

    private func prepare(deadline: UInt64) throws(NexaError) -> Attempt {
        let now = NIODeadline.now().uptimeNanoseconds
        guard now < deadline else { throw .transactionOutOfTime }
        var attempt = Attempt()
        if deadline != .max { attempt.timeoutMilliseconds = Int((deadline - now) / 1_000_000) + 1 }
        return attempt
    }

    private func exchange(_ request: Request, on connection: Connection, deadline: UInt64) async throws(NexaError) -> Reply {
        let attempt = try prepare(deadline: deadline)
        switch await connection.send(request, attempt, StandingFields(), deadline: deadline) {
        case .reply(let reply) where !reply.isError: return reply
        case .reply(let reply): throw failed(reply.refusal, on: connection)
        case .notSent(let error), .unanswered(let error): throw failed(error, on: connection)
        case .timedOut: throw NexaError(.timeout, "\(connection.host) did not respond to \(request.type.name) in time")
        case .cancelled: throw .cancelled
        }
    }

    /// Records the error of a request, and returns the one to throw.
    func failed(_ error: NexaError, on connection: Connection) -> NexaError {
        // If BEGIN failed, the statements behind it report only that the transaction is not open.
        let beginError = begun.peek().flatMap { $0.isError ? $0.refusal : nil }
        let error = beginError ?? error
        observe(error, on: connection)
        if let moved = error.movedDatabase, let first = state.withLockedValue({ $0.route?.database }) {
            let isFollowed: Bool = client.router.learn(error, from: connection.host) != nil
            let failure: NexaError = moved == first ? error : .spanningClusters("A transaction", first, moved)
            fail(failure, isRetryable: isFollowed && moved == first)
            return failure
        }
        let isRetryable =
            switch error.kind {
            case .connection, .transactionConflict, .transactionLost, .notLeader, .overloaded: true
            case .staleRead: error.code != "TOKEN_LOST" || state.withLockedValue { $0.followsRead }
            case .authentication: client.configuration.hasCredentials
            // An unparsable write aborts all transactions of its connection. The one that sent it
            // has failed with BAD_PAYLOAD before.
            case .transactionAborted: error.details?["cause"]?.stringValue == "BAD_PAYLOAD"
            default: error.code == "SHUTTING_DOWN"
            }
        if isRetryable || beginError != nil { fail(error, isRetryable: isRetryable) }
        return error
    }

    /// Updates the topology and the session position.
    private func observe(_ error: NexaError, on connection: Connection) {
        switch error.code {
        case "NOT_LEADER": cluster.isNotLeader(connection.host, leader: error.leaderHint)
        case "WRITE_CONCERN_TIMEOUT", "STALE_READ", "STORAGE_FAILED": cluster.refreshRoles()
        case "UNAUTHENTICATED" where client.configuration.hasCredentials: cluster.logInAgain(connection)
        case "OVERLOADED" where error.isStreamLimit: cluster.overflow(connection.host)
        case "TOKEN_LOST": cluster.position.forget(state.withLockedValue { $0.after })
        default: break
        }
    }

    // MARK: The end

    /// Refuses further requests and closes the cursors. Returns the state at that moment.
    private func end() -> State {
        let final = state.withLockedValue { state in
            defer { (state.hasEnded, state.cursors) = (true, []) }
            return state
        }
        for (stream, ticket) in final.cursors where !stream.isFinished {
            stream.finish(.transactionEnded)
            final.connection?.giveUp(ticket)
        }
        return final
    }

    func abort() {
        let final = end()
        // COMMIT has ended a transaction that conflicted.
        guard let connection = final.connection, !(final.hasEnded && final.failure?.error.kind == .transactionConflict) else {
            return
        }
        _ = connection.open(
            AnswerStream(), .abort(txn: number), Attempt(), StandingFields(), ticket: connection.nextTicket(), deadline: .max)
    }

    func commit() async throws(NexaError) {
        let final = end()
        if let refusal = Self.refusal(final) { throw refusal }
        guard final.runningCount == 0 else { throw .transactionAborted("its closure returned while requests were still running") }
        guard let connection = final.connection else { return }
        let operationID = final.hasWrites ? client.operationIDs.next() : nil
        let sent = NIODeadline.now().uptimeNanoseconds
        let doubt: NexaError
        switch try await sendCommit(.commit(txn: number), operationID, on: connection) {
        case .reply(let reply) where !reply.isError: return
        case .reply(let reply):
            doubt = reply.refusal
            let isUnknown = FailureClass.leavesCommitInDoubt(code: doubt.code, outcome: doubt.details?["outcome"]?.stringValue)
            guard isUnknown else { throw failed(doubt, on: connection) }
            observe(doubt, on: connection)
        case .notSent(let error): throw failed(error, on: connection)
        case .unanswered(let error): doubt = error
        case .timedOut: doubt = NexaError(.timeout, "\(connection.host) did not respond in time")
        case .cancelled(let wasSent): throw wasSent && final.hasWrites ? .cancelledWrite : .cancelled
        }
        guard let operationID else {
            throw failed(NexaError(.connection, "The commit was not confirmed: \(doubt.message)"), on: connection)
        }
        try await resolve(operationID, sent: sent, hello: connection.hello, doubt)
    }

    private func sendCommit(
        _ request: Request, _ operationID: OperationID?, on connection: Connection
    ) async throws(NexaError) -> Outcome {
        var attempt = try prepare(deadline: plan.deadline)
        (attempt.operationID, attempt.wantsToken) = (operationID, client.configuration.readsOwnWrites)
        var request = request
        request.traceparent = client.telemetry.traceparent(of: nil)
        let outcome = await connection.send(request, attempt, plan.commitFields, deadline: plan.deadline)
        if case .reply(let reply) = outcome { client.heard(reply, of: connection, in: cluster, isWrite: operationID != nil) }
        return outcome
    }

    /// Returns if an unanswered COMMIT has committed. Throws `transactionLost` if it never will.
    private func resolve(_ id: OperationID, sent: UInt64, hello: ServerHello, _ doubt: NexaError) async throws(NexaError) {
        var last = doubt
        for failures in 1... {
            guard NIODeadline.now().uptimeNanoseconds < plan.deadline, hello.remembersOperation(since: sent) else { break }
            do throws(NexaError) {
                let leader = try await cluster.acquire(.write, deadline: plan.deadline)
                // A node that has forgotten the `op_id` would report a loss.
                guard leader.hello.remembersOperation(since: sent) else { break }
                switch try await sendCommit(.commit(), id, on: leader) {
                case .reply(let reply) where !reply.isError: return
                case .reply(let reply): last = reply.refusal
                case .notSent(let error), .unanswered(let error): last = error
                case .timedOut, .cancelled: break
                }
                observe(last, on: leader)
            } catch {
                last = error
                // The client was closed, or no node accepts its login.
                if error.kind == .connection || error.kind == .authentication { break }
            }
            if last.kind == .transactionLost {
                fail(last, isRetryable: true)
                throw last
            }
            let delay = BackOff.leaderless.delay(failures: failures, random: .random(in: 0..<1))
            try? await client.rest(delay, deadline: plan.deadline, isInDoubt: true)
            if Task.isCancelled { throw .cancelledWrite }
        }
        throw NexaError(
            .unknownOutcome, "The outcome of the transaction is unknown: an error followed COMMIT: \(last.message)",
            isTimeout: NIODeadline.now().uptimeNanoseconds >= plan.deadline)
    }
}
