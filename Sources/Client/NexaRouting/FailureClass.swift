/// Why an attempt failed. This is the only place that interprets error codes for retries.
package enum FailureClass: Sendable {
    /// There was no connection to send the request on.
    case unreachable
    /// The connection closed or timed out. A write may have been executed.
    case connectionLost
    case shuttingDown
    case notLeader
    /// The write was executed, and its leader was deposed before enough nodes had acknowledged it.
    case leadershipChanged
    /// The write was executed, and not acknowledged by enough nodes in time.
    case writeConcernTimeout
    case overloaded
    /// The node's own TIMEOUT.
    case timeout
    case staleRead
    case corruption
    case subscriptionLost
    /// The node has begun to require a login, or the session's privileges have changed.
    case unauthenticated
    case permanent

    /// Classifies an ERROR response.
    package init(code: String?, message: String) {
        self =
            switch code {
            case "SHUTTING_DOWN": .shuttingDown
            case "NOT_LEADER": .notLeader
            case "WRITE_CONCERN_TIMEOUT": message.contains("leadership changed") ? .leadershipChanged : .writeConcernTimeout
            case "OVERLOADED": .overloaded
            case "TIMEOUT": .timeout
            case "STALE_READ": .staleRead
            case "CORRUPTION": .corruption
            case "SUBSCRIPTION_LOST": .subscriptionLost
            case "UNAUTHENTICATED": .unauthenticated
            default: .permanent
            }
    }

    /// Whether a write that failed in this way may still take effect.
    package var isOutcomeUnknown: Bool { self == .connectionLost || self == .leadershipChanged || self == .writeConcernTimeout }

    /// Whether a transaction may have committed although COMMIT got an ERROR with these fields.
    package static func leavesCommitInDoubt(code: String?, outcome: String?) -> Bool {
        outcome == "unknown" || code == "STORAGE_FAILED" || code == "TIMEOUT"
    }
}

/// A failed attempt of an operation.
package struct FailedAttempt: Sendable {
    /// How far the request got.
    package enum Stage: Sendable {
        case notSent
        case unanswered
        case refused
    }

    let stage: Stage
    let cause: FailureClass
    /// Whether the node would recognize a repetition of this write. It is irrelevant for a read.
    let isRepeatable: Bool

    package init(_ stage: Stage, _ cause: FailureClass, isRepeatable: Bool) {
        (self.stage, self.cause, self.isRepeatable) = (stage, cause, isRepeatable)
    }

    /// Whether this attempt certainly had no effect, and so tells nothing about an earlier one.
    var hadNoEffect: Bool { stage == .notSent || [.notLeader, .overloaded, .shuttingDown, .unauthenticated].contains(cause) }
}
