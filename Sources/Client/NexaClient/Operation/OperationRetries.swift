// Applies the decisions of `NexaRouting` to the client's errors.

import NexaClientConfiguration
import NexaRouting

/// The attempts of one operation on one cluster.
package struct OperationRetries: Sendable {
    private var state: RetryState
    private let hasCredentials: Bool

    package init(isWrite: Bool, _ configuration: ClientConfiguration) {
        let retriesLost: Bool = isWrite ? configuration.retriesWrites : configuration.retriesReads
        state = RetryState(.application(retriesLost: retriesLost), isWrite: isWrite)
        hasCredentials = configuration.hasCredentials
    }

    package var isInDoubt: Bool { state.isInDoubt }

    /// Records a failure, and throws the operation's error if it is final.
    /// - Parameter isRepeatable: The node would recognize a repetition of this write.
    package mutating func decide(
        after error: NexaError, _ stage: FailedAttempt.Stage, isRepeatable: Bool = false, isClustered: Bool = false,
        random: Double = .random(in: 0..<1)
    ) throws(NexaError) -> RetryDecision {
        // After a violation of the protocol or with a full queue, a further attempt would fail as well.
        let cause: FailureClass =
            switch stage {
            case .notSent: error.kind == .connection ? .unreachable : .permanent
            case .unanswered: error.kind == .connection ? .connectionLost : .permanent
            case .refused: FailureClass(code: error.code, message: error.message)
            }
        let attempt: FailedAttempt = FailedAttempt(stage, cause, isRepeatable: isRepeatable)
        switch state.decide(attempt, isClustered: isClustered, canLogIn: hasCredentials, random: random) {
        case .fail: throw error
        case .failInDoubt: throw .inDoubt(error)
        case let decision: return decision
        }
    }
}

extension Topology {
    /// Passes on what a decision implies for the node of `connection`. Returns the delay before the
    /// next attempt, whose `need` it may change.
    func apply(_ decision: RetryDecision, after error: NexaError, on connection: Connection, need: inout Need) -> Duration {
        switch decision {
        // The pool paces its connections, and the next attempt waits for one.
        case .reconnect: return .zero
        case .askPrimary: need = .read(.primary)
        case .logInAgain: logInAgain(connection)
        case .awaitFailover:
            if case .read = need { need = .read(.primary) }
            refreshRoles()
        case .findLeader: isNotLeader(connection.host, leader: error.leaderHint)
        case .retry, .fail, .failInDoubt: break
        }
        return decision.delay ?? .zero
    }
}

extension NexaError {
    /// The error of a write that ended with `error`, and of which an attempt may have been applied.
    static func inDoubt(_ error: NexaError) -> NexaError {
        NexaError(
            .unknownOutcome, "The write may or may not have been applied: \(error.message)", code: error.code,
            isTimeout: error.isTimeout, details: error.details)
    }

    /// The leader that a NOT_LEADER response names.
    package var leaderHint: HostAddress? { HostAddress(reported: details?["leader"]?.stringValue) }
}
