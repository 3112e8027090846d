// Decides when an operation is tried again. Pure.

/// What has happened so far in the attempts of one operation.
package struct RetryState: Sendable {
    package enum Failure: Sendable {
        /// The request was not sent.
        case notSent(NexaError)
        /// The request was sent, but the connection ended before the answer.
        case unanswered(NexaError, hadOperationID: Bool)
        /// The node refused the request.
        case refused(NexaError, hadOperationID: Bool)

        package var error: NexaError {
            switch self {
            case .notSent(let error), .unanswered(let error, _), .refused(let error, _): error
            }
        }
    }

    package enum Decision: Sendable {
        case retry(after: Duration)
        /// The node is not the leader; its answer may name the leader.
        case findLeader(HostAddress?, after: Duration)
        /// The node's data is too old for this read: ask the leader.
        case askPrimary
        /// The member cannot serve the request and may be about to lose its leadership: ask whichever
        /// node leads after the delay.
        case awaitFailover(Duration)
        /// The node requires a login now: replace the connection.
        case logInAgain
        case fail(NexaError)
    }

    private let isWrite: Bool
    private let retriesLost: Bool
    private let hasCredentials: Bool
    /// An attempt failed on a member of a cluster, so another member may serve the next one.
    private var isClustered = false
    private var unsentCount = 0
    private var lostCount = 0
    private var busyCount = 0
    private var redirectCount = 0
    private var loginCount = 0
    private var failoverCount = 0
    private var hasAskedPrimary = false
    /// An attempt without an operation id may have had its effect: no further attempt is safe.
    private var mayHaveHappened = false
    /// An attempt of a write was sent and not answered. If a later attempt had no effect, the first may still have had one.
    package private(set) var isInDoubt = false

    /// Limit of attempts that were not sent. Time limits them as well, because each waits for a connection.
    private static let unsentCountMax = 10
    private static let lostWriteCountMax = 5
    private static let busyCountMax = 4
    private static let loginCountMax = 40
    private static let failoverCountMax = 5
    private static let staleCountMax = 2
    private var lostReadCountMax: Int { isClustered ? 3 : 1 }
    private var redirectCountMax: Int { isClustered ? 40 : 8 }

    package init(isWrite: Bool, _ configuration: ClientConfiguration) {
        self.isWrite = isWrite
        retriesLost = isWrite ? configuration.retriesWrites : configuration.retriesReads
        hasCredentials = configuration.hasCredentials
    }

    /// Codes of refusals after which this attempt certainly had no effect.
    private static let nothingDone: Set<String> = ["NOT_LEADER", "OVERLOADED", "SHUTTING_DOWN", "UNAUTHENTICATED"]

    /// `random` is in 0..<1.
    package mutating func decide(_ failure: Failure, random: Double, isClustered: Bool = false) -> Decision {
        if isClustered { self.isClustered = true }
        let decision = next(after: failure, random)
        guard isInDoubt, case .fail(let error) = decision else { return decision }
        switch failure {
        case .notSent: return .fail(.inDoubt(error))
        case .refused(let refusal, _) where refusal.code.map(Self.nothingDone.contains) == true: return .fail(.inDoubt(error))
        default: return decision
        }
    }

    private mutating func next(after failure: Failure, _ random: Double) -> Decision {
        switch failure {
        case .notSent(let error):
            guard error.kind == .connection, unsentCount < Self.unsentCountMax else { return .fail(error) }
            unsentCount += 1
            return .retry(after: .zero)
        case .unanswered(let error, let hadOperationID): return lost(error, hadOperationID)
        case .refused(let error, let hadOperationID): return refused(error, hadOperationID, random)
        }
    }

    private mutating func lost(_ error: NexaError, _ hadOperationID: Bool) -> Decision {
        // If the node violates the protocol (another kind than `connection`), a further attempt would fail as well.
        guard isWrite else {
            guard error.kind == .connection, retriesLost, lostCount < lostReadCountMax else { return .fail(error) }
            lostCount += 1
            return .retry(after: .zero)
        }
        isInDoubt = true
        if !hadOperationID { mayHaveHappened = true }
        guard error.kind == .connection, retriesLost, !mayHaveHappened, lostCount < Self.lostWriteCountMax else {
            return .fail(NexaError(.unknownOutcome, "The write may or may not have been applied: \(error.message)"))
        }
        lostCount += 1
        return .retry(after: .zero)
    }

    private mutating func refused(_ error: NexaError, _ hadOperationID: Bool, _ random: Double) -> Decision {
        switch error.code {
        case "NOT_LEADER": return redirect(error, random)
        case "SHUTTING_DOWN" where isClustered: return redirect(error, random)
        case "WRITE_CONCERN_TIMEOUT" where error.message.contains("leadership changed"):
            // The retry is the same request, so the next leader waits for the same write concern.
            return countFailover(hadOperationID) ? .findLeader(nil, after: .zero) : .fail(error)
        case "CORRUPTION" where isClustered: return countFailover(hadOperationID) ? awaitFailover(random) : .fail(error)
        case "UNAUTHENTICATED" where hasCredentials && loginCount < Self.loginCountMax:
            loginCount += 1
            return .logInAgain
        case "OVERLOADED":
            guard busyCount < Self.busyCountMax else { return .fail(error) }
            busyCount += 1
            return .retry(after: BackOff.overloaded.delay(failures: busyCount, random: random))
        case "SHUTTING_DOWN":
            guard busyCount < Self.busyCountMax else { return .fail(error) }
            busyCount += 1
            return .retry(after: BackOff.overloaded.delay(failures: busyCount + 2, random: random))
        case "STALE_READ" where !isWrite:
            guard hasAskedPrimary else {
                hasAskedPrimary = true
                return .askPrimary
            }
            guard isClustered, failoverCount < Self.staleCountMax, countFailover(hadOperationID) else { return .fail(error) }
            return awaitFailover(random)
        case "TIMEOUT" where isWrite:
            return .fail(
                NexaError(
                    .unknownOutcome, "The write may or may not have been applied: \(error.message)", code: error.code,
                    isTimeout: true,
                    details: error.details))
        default: return .fail(error)
        }
    }

    private mutating func redirect(_ error: NexaError, _ random: Double) -> Decision {
        guard redirectCount < redirectCountMax else { return .fail(error) }
        redirectCount += 1
        let leader = ServerHello.address(error.details?["leader"]?.stringValue)
        return .findLeader(
            leader, after: redirectCount == 1 ? .zero : BackOff.leaderless.delay(failures: redirectCount, random: random))
    }

    /// Counts a retry of a request that may have been executed; false if none is allowed.
    private mutating func countFailover(_ hadOperationID: Bool) -> Bool {
        guard retriesLost, !isWrite || hadOperationID, failoverCount < Self.failoverCountMax else { return false }
        failoverCount += 1
        if isWrite { isInDoubt = true }
        return true
    }

    /// At least half of each delay is kept, so that the delays add up to the time of a hand-over.
    private func awaitFailover(_ random: Double) -> Decision {
        .awaitFailover(BackOff.failover.delay(failures: failoverCount, random: (1 + random) / 2))
    }
}

extension NexaError {
    /// The error of a write that ended with `error` after an earlier attempt was sent and not answered.
    static func inDoubt(_ error: NexaError) -> NexaError {
        NexaError(
            .unknownOutcome, "A write was sent and no response arrived: \(error.message)", code: error.code,
            isTimeout: error.isTimeout, details: error.details)
    }
}
