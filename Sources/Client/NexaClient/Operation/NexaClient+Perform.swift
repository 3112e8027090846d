import NIOCore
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
        guard scope == nil, !request.hasGuards, !request.hasCollation, let connection = cluster.choose(need),
            !request.isWrite || !connection.slowDown.isAsked
        else {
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
        attempt.sendsTraceparent = connection.hello.takesTraceparent
        if deadline != .max {
            let left = Int((deadline &- min(now, deadline)) / 1_000_000) + 1
            attempt.timeoutMilliseconds = max(1, left - request.answerMilliseconds)
        }
        if request.isWrite {
            if connection.hello.hasOperationIDs, request.takesOperationID {
                attempt.operationID = operationID ?? operationIDs.next()
            }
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
    /// Only a MOVED of its own takes a request to another cluster: no other knows the `op_id` of a
    /// write in doubt.
    private func tryRepeatedly(
        _ request: Request, on cluster: Topology, began: UInt64, deadline: UInt64, first: Made?
    ) async throws(NexaError) -> Reply {
        if let scope { return try await scope.perform(request, deadline: deadline) }
        var need = request.isWrite ? Need.write : .read(configuration.readPreference)
        var (request, cluster, redirects): (Request, Topology, Redirects) = (request, cluster, Redirects())
        var now = began
        var made = first
        var retries: RetryState?
        var operationID: OperationID?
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
                    throw retries?.isInDoubt == true && error.kind != .cancelled ? .inDoubt(error) : error
                }
                now = NIODeadline.now().uptimeNanoseconds
            }
            if made == nil, request.isWrite {
                let pause = connection.slowDown.pause
                if pause > .zero { try await rest(pause, deadline: deadline, isInDoubt: retries?.isInDoubt == true) }
                if let retries, retries.isInDoubt, !request.isIdempotent, !connection.takesForRepetition(since: began) {
                    throw .inDoubt(NexaError(.connection, "\(connection.host) would not recognize a retry"))
                }
                if request.hasGuards, !connection.hello.hasGuards {
                    let message: String = "The node \(connection.host) is too old for a guard on an operation of a batch"
                    let error = NexaError(.server, message, code: "UNSUPPORTED")
                    throw retries?.isInDoubt == true ? .inDoubt(error) : error
                }
            }
            if let error: NexaError = request.refusal(by: connection) {
                throw retries?.isInDoubt == true ? .inDoubt(error) : error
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
            let isRemembered = request.isIdempotent || (attempt.operationID != nil && connection.takesForRepetition(since: began))
            let failure: RetryState.Failure
            switch outcome {
            case .reply(let reply):
                heard(reply, of: connection, in: cluster, isWrite: request.isWrite)
                guard reply.type == .error else { return reply }
                let refusal = reply.refusal.naming(request.type)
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
                    // A target holds a request for up to its time limit before it redirects it.
                    request.answerMilliseconds = max(request.answerMilliseconds, Redirects.responseMilliseconds)
                    continue
                }
                failure = .refused(refusal, hadOperationID: isRemembered)
            case .notSent(let error): failure = .notSent(error)
            case .unanswered(let error): failure = .unanswered(error, hadOperationID: isRemembered)
            case .timedOut(let sent):
                let isInDoubt = request.isWrite && (sent || retries?.isInDoubt == true)
                throw timeOver(isInDoubt: isInDoubt, connection.host.description)
            case .cancelled(let sent):
                throw request.isWrite && (sent || retries?.isInDoubt == true) ? .cancelledWrite : .cancelled
            }
            var state = retries ?? RetryState(isWrite: request.isWrite, configuration)
            let decision = state.decide(failure, random: .random(in: 0..<1), isClustered: connection.hello.isInCluster)
            retries = state
            switch decision {
            case .fail(let error): throw error
            case .retry(let delay): try await rest(delay, deadline: deadline, isInDoubt: state.isInDoubt)
            case .askPrimary: need = .read(.primary)
            case .logInAgain: cluster.logInAgain(connection)
            case .awaitFailover(let delay):
                if !request.isWrite { need = .read(.primary) }
                cluster.refreshRoles()
                try await rest(delay, deadline: deadline, isInDoubt: state.isInDoubt)
            case .findLeader(let leader, let delay):
                cluster.isNotLeader(connection.host, leader: leader)
                try await rest(delay, deadline: deadline, isInDoubt: state.isInDoubt)
            }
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

extension NexaError {
    /// The same error; if the node does not know `type`, the message says so.
    func naming(_ type: MessageType) -> NexaError {
        guard code == "UNKNOWN_TYPE" else { return self }
        return NexaError(kind, "The node is too old for this call: it lacks \(type.name)", code: code, details: details)
    }
}

extension Connection {
    /// Whether the node would still recognise, by its operation id, a repetition of a write that was first sent at
    /// `nanoseconds` or later.
    fileprivate func takesForRepetition(since nanoseconds: UInt64) -> Bool {
        hello.hasOperationIDs && hello.remembersOperation(since: nanoseconds)
    }
}
