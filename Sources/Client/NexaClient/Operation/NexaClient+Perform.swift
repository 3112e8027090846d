import NIOCore
import NexaRouting
import NexaWire

extension NexaClient {
    /// Executes one operation: chooses a node, sends the request, tries again where that is safe, and keeps to the time limit.
    /// Answers a frame that is not an ERROR. `deadline`: set if the operation consists of several requests with one time limit.
    func perform(_ request: Request, deadline given: UInt64? = nil) async throws(NexaError) -> Reply {
        do throws(NexaError) { try request.checkNames() } catch { throw request.isWrite ? failedWrite(error) : error }
        let began = NIODeadline.now().uptimeNanoseconds
        let deadline = given ?? timeoutNanoseconds.map { began &+ $0 } ?? .max
        guard telemetry.isActive || Self.traceparent != nil else {
            return try await carryOut(request, began: began, deadline: deadline)
        }
        let observation = telemetry.begin(request, at: began)
        var request: Request = request
        request.traceparent = telemetry.traceparent(of: observation.span)
        do throws(NexaError) {
            let reply = try await carryOut(request, began: began, deadline: deadline)
            telemetry.end(observation, nil)
            return reply
        } catch {
            telemetry.end(observation, error)
            throw error
        }
    }

    /// The end of the time limit of an operation that begins now.
    var deadlineFromNow: UInt64 { timeoutNanoseconds.map { NIODeadline.now().uptimeNanoseconds &+ $0 } ?? .max }

    /// Returns the error of a write that could not be sent, which aborts its transaction.
    func failedWrite(_ error: NexaError) -> NexaError {
        scope?.fail(error)
        return error
    }

    /// An attempt that has ended.
    private struct Made {
        let connection: Connection
        let attempt: Attempt
        let outcome: Outcome
    }

    /// Handles the usual case, in which a node is connected and does not refuse, apart from all others: every value that is
    /// kept across a suspension costs time.
    @inline(__always)
    private func carryOut(_ request: Request, began: UInt64, deadline: UInt64) async throws(NexaError) -> Reply {
        let need = request.isWrite ? Need.write : .read(configuration.readPreference)
        let cluster: Topology = router.cluster(for: request)
        guard scope == nil, let connection = cluster.choose(need), !request.isWrite || !connection.slowDown.isAsked else {
            return try await tryRepeatedly(request, on: cluster, began: began, deadline: deadline, first: nil)
        }
        let attempt = prepare(request, for: connection, in: cluster, now: began, deadline: deadline, operationID: nil)
        let outcome = await connection.send(
            request, attempt, request.isWrite ? writeFields : readFields, deadline: deadline)
        if case .reply(let reply) = outcome, !reply.isError {
            heard(reply, of: connection, in: cluster, isWrite: request.isWrite)
            return reply
        }
        return try await tryRepeatedly(
            request, on: cluster, began: began, deadline: deadline,
            first: Made(connection: connection, attempt: attempt, outcome: outcome))
    }

    /// The fields that an attempt on `connection` adds to the request.
    private func prepare(
        _ request: Request, for connection: Connection, in cluster: Topology, now: UInt64, deadline: UInt64,
        operationID: OperationID?
    ) -> Attempt {
        var attempt = Attempt()
        if deadline != .max {
            let left = Int((deadline &- min(now, deadline)) / 1_000_000) + 1
            attempt.timeoutMilliseconds = max(1, left - request.answerMilliseconds)
        }
        if request.isWrite {
            if request.takesOperationID { attempt.operationID = operationID ?? operationIDs.next() }
            attempt.wantsToken = configuration.readsOwnWrites
        } else if configuration.readsOwnWrites {
            cluster.position.require(in: &attempt, on: connection)
            // Not `!=`, which is a generic call for an enum of another module.
            attempt.wantsToken = if case .primary = configuration.readPreference { false } else { true }
        }
        return attempt
    }

    /// Evaluates the position and the flag SLOW_DOWN of an answer.
    func heard(_ reply: Reply, of connection: Connection, in cluster: Topology, isWrite: Bool) {
        if let token = reply.token { cluster.position.advance(to: token, by: connection.host, isWrite: isWrite) }
        if isWrite { connection.slowDown.heard(reply.isSlowDown) }
    }

    /// Makes attempts until one succeeds or no further one is safe. `first`: an attempt that was made already.
    /// Only a MOVED of its own takes a write in doubt to another cluster: no other knows its `op_id`.
    private func tryRepeatedly(
        _ request: Request, on cluster: Topology, began: UInt64, deadline: UInt64, first: Made?
    ) async throws(NexaError) -> Reply {
        if let scope { return try await scope.perform(request, deadline: deadline) }
        var need = request.isWrite ? Need.write : .read(configuration.readPreference)
        var (request, cluster, redirects): (Request, Topology, Redirects) = (request, cluster, Redirects())
        var now = began
        var made = first
        var retries: OperationRetries?
        var operationID: OperationID?
        var mayFallBack: Bool = request.followsRedirects
        while true {
            let connection: Connection
            if let made {
                connection = made.connection
            } else if let ready = cluster.choose(need) {
                connection = ready
            } else {
                do throws(NexaError) {
                    connection = try await router.acquire(need, on: cluster, deadline: deadline)
                } catch {
                    if retries?.isInDoubt == true, error.kind != .cancelled { throw NexaError.inDoubt(error) }
                    guard mayFallBack, router.fallsBack(from: cluster, after: error, deadline: deadline) else { throw error }
                    (cluster, retries, now) = (router.configured, nil, NIODeadline.now().uptimeNanoseconds)
                    continue
                }
                now = NIODeadline.now().uptimeNanoseconds
            }
            if made == nil, request.isWrite {
                let pause = connection.slowDown.pause
                if pause > .zero { try await rest(pause, deadline: deadline, isInDoubt: retries?.isInDoubt == true) }
                if let retries, retries.isInDoubt, !request.isIdempotent, !connection.hello.remembersOperation(since: began) {
                    throw .inDoubt(NexaError(.connection, "\(connection.host) would not recognize a retry"))
                }
            }
            let attempt =
                made?.attempt
                ?? prepare(request, for: connection, in: cluster, now: now, deadline: deadline, operationID: operationID)
            operationID = operationID ?? attempt.operationID
            let outcome: Outcome
            if let made {
                outcome = made.outcome
            } else {
                outcome = await connection.send(
                    request, attempt, request.isWrite ? writeFields : readFields, deadline: deadline)
            }
            made = nil
            // The node remembers operation ids only for a limited time: after that it would execute a repeated request as a new
            // write.
            let isRemembered =
                request.isIdempotent || (attempt.operationID != nil && connection.hello.remembersOperation(since: began))
            let failure: (error: NexaError, stage: FailedAttempt.Stage)
            switch outcome {
            case .reply(let reply):
                heard(reply, of: connection, in: cluster, isWrite: request.isWrite)
                guard reply.type == .error else { return reply }
                let refusal = reply.refusal
                if refusal.code == "TOKEN_LOST" {
                    cluster.position.forget(attempt.after)
                    if attempt.followsRead { continue }
                }
                if let moved = refusal.movedDatabase, let owner = router.learn(refusal, from: connection.host),
                    request.followsRedirects, moved == router.name(of: request.database)
                {
                    try await redirects.wait(after: refusal, deadline: deadline)
                    // The node would have recognized an earlier attempt, so none is in doubt.
                    (cluster, retries, now) = (owner, nil, NIODeadline.now().uptimeNanoseconds)
                    mayFallBack = false
                    // A target holds a request for up to its time limit before it redirects it.
                    request.answerMilliseconds = max(request.answerMilliseconds, Redirects.responseMilliseconds)
                    continue
                }
                failure = (refusal, .refused)
            case .notSent(let error): failure = (error, .notSent)
            case .unanswered(let error): failure = (error, .unanswered)
            case .timedOut(let sent):
                let isInDoubt = request.isWrite && (sent || retries?.isInDoubt == true)
                throw timeOver(isInDoubt: isInDoubt, connection.host.description)
            case .cancelled(let sent):
                throw request.isWrite && (sent || retries?.isInDoubt == true) ? .cancelledWrite : .cancelled
            }
            var state: OperationRetries = retries ?? OperationRetries(isWrite: request.isWrite, configuration)
            let decision: RetryDecision = try state.decide(
                after: failure.error, failure.stage, isRepeatable: isRemembered, isClustered: connection.hello.isInCluster)
            retries = state
            let delay: Duration = cluster.apply(decision, after: failure.error, on: connection, need: &need)
            try await rest(delay, deadline: deadline, isInDoubt: state.isInDoubt)
            now = NIODeadline.now().uptimeNanoseconds
        }
    }

    /// Waits for `delay`, but not beyond the deadline.
    func rest(_ delay: Duration, deadline: UInt64, isInDoubt: Bool) async throws(NexaError) {
        let now = NIODeadline.now().uptimeNanoseconds
        guard now < deadline else { throw timeOver(isInDoubt: isInDoubt, "the node") }
        guard delay > .zero else { return }
        let left = deadline == .max ? delay : min(delay, .nanoseconds(Int64(clamping: deadline - now)))
        do { try await Task.sleep(for: left) } catch { throw .cancelled }
    }

    func timeOver(isInDoubt: Bool, _ host: String) -> NexaError {
        let budget = configuration.timeout.map { "\($0)" } ?? "its limit"
        guard isInDoubt else { return NexaError(.timeout, "\(host) did not respond within \(budget)") }
        return NexaError(
            .unknownOutcome, "No response from \(host) within \(budget): the write may have been applied", isTimeout: true)
    }
}

extension SessionPosition {
    /// The role is the one from the answer to CONNECT: a node that rolls back records ends its connections.
    func require(in attempt: inout Attempt, on connection: Connection) {
        let leads: Bool = if case .primary = connection.hello.role { true } else { false }
        guard let token = needed(on: connection.host, leads: leads) else { return }
        attempt.after = token
        attempt.followsRead = isFromRead(token)
    }
}
