/// Authenticates a CONNECT with credentials. A login thread verifies them, after a delay if earlier
/// logins of this user or address failed (`LoginThrottle`). The CONNECT is then re-executed as that
/// user.
///
/// Until then no later request on the connection executes, whether or not the CONNECT has an id: it
/// would run as the wrong user.

import NIOCore
import NexaAccess
import NexaCluster
import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaLoginThrottle
import NexaWire

/// `Sendable`: it travels to the log-in thread and back.
struct LogInAttempt: Sendable {
    let credentials: Credentials
    let address: [UInt8]
    let requestID: UInt32?
    let wantsToken: Bool
    let payload: [UInt8]
    /// In `MonotonicClock`.
    let arrival: UInt64
}

extension ConnectionHandler {
    func begin(_ credentials: Credentials, _ frame: Frame, _ payload: UnsafeRawBufferPointer, wantsToken: Bool) {
        // Until the new credentials are accepted the connection has no user, not even the one who
        // was logged in before.
        session.principal = nil
        session.usersVersion = 0
        changes?.usersVersion = 0
        let attempt = LogInAttempt(
            credentials: credentials, address: remoteAddress, requestID: frame.requestID, wantsToken: wantsToken,
            payload: Array(payload), arrival: arrival)
        logIn = attempt
        machine.offload(holds: true)
        if !look(attempt) { conclude(attempt, .refused(Self.tooManyLogIns)) }
    }

    /// Submits the attempt to a login thread. Returns false if the queue is full.
    private func look(_ attempt: LogInAttempt) -> Bool {
        let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
        let eventLoop = loop.eventLoop
        return loop.node.authenticator.verify(attempt.credentials, address: attempt.address) { verdict in
            eventLoop.execute {
                bound.value.conclude(attempt, verdict)
                bound.value.resume()
            }
        }
    }

    private func conclude(_ attempt: LogInAttempt, _ verdict: Authenticator.Verdict) {
        // Also if the client has left: it may have learned the result from the time.
        switch verdict {
        case .wait: break
        case .refused(let error): audit(attempt, as: nil, error: error.code)
        case .accepted(let principal): audit(attempt, as: principal, error: nil)
        }
        guard machine.phase != .closed else { return }
        switch verdict {
        // Clients with a stale password must not keep members waiting for reserved slots.
        case .wait where isReserved && slot?.isContended == true: conclude(attempt, .refused(Self.tooManyLogIns))
        case .wait(let until): wait(attempt, until)
        case .refused(let error):
            end(attempt)
            // A member with an empty disk knows no account until it has caught up. A client that
            // believed its refusal would give up instead of asking the other members.
            let lacksUsers: Bool = loop.node.store.catalog.view.users.isEmpty && !loop.node.replicationState.leads
            let early = DocumentError(
                .overloaded, "This node cannot verify the login: it has received no users from a leader",
                details: [.init("retryable", .bool(true))])
            refuse(lacksUsers ? early : error, requestID: attempt.requestID)
            if isReserved { drain() }
        case .accepted(let principal) where isReserved && !ReserveClaim.admits(principal.user.role):
            end(attempt)
            refuseConnection()
        case .accepted(let principal):
            end(attempt)
            connect(attempt, principal)
        }
    }

    private func wait(_ attempt: LogInAttempt, _ until: UInt64) {
        let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
        let left = Int64(clamping: until &- min(until, BootTime.nanoseconds()))
        loop.eventLoop.scheduleTask(in: .nanoseconds(left)) {
            let handler = bound.value
            guard handler.machine.phase != .closed, !handler.look(attempt) else { return }
            handler.conclude(attempt, .refused(Self.tooManyLogIns))
            handler.resume()
        }
    }

    private func connect(_ attempt: LogInAttempt, _ principal: Principal) {
        attempt.payload.withUnsafeBytes { payload in
            var concern: PendingConcern?
            let outcome = loop.executor.execute(
                type: .connect, requestID: attempt.requestID, wantsToken: attempt.wantsToken, payload: payload, session: &session,
                floor: floor, principal: principal, into: machine.responses.bytes, concern: &concern)
            switch outcome {
            case .responded:
                if loop.executor.audits { audit(.connect, payload, loop.executor) }
                connected()
            case .replicate(let principal): handOver(payload, principal)
            case .offload, .wait, .waitForMemory, .work, .disconnect, .cancel, .credit, .logIn, .subscribe, .unsubscribe:
                preconditionFailure("CONNECT is answered at once")
            }
        }
    }

    private func end(_ attempt: LogInAttempt) {
        logIn = nil
        machine.complete(holds: true)
        recordLatency(since: attempt.arrival)
    }

    private static var tooManyLogIns: DocumentError {
        DocumentError(.overloaded, "Too many logins are queued", details: [.init("retryable", .bool(true))])
    }

    /// The key for counting failed logins: the client's IPv4 address or IPv6 network prefix.
    private var remoteAddress: [UInt8] {
        switch outlet?.address {
        // The address follows the family and the port, in IPv6 also the flow label.
        case .v4(let address): withUnsafeBytes(of: address.address) { Array($0[4..<8]) }
        case .v6(let address): withUnsafeBytes(of: address.address) { Array($0[8..<16]) }
        default: []
        }
    }
}
