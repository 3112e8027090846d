// Which failures the tools retry. `FailureClass` is the only place that interprets error codes
// for this purpose; a `RetryPolicy` is the set of classes that one kind of operation retries.
// All of it is pure. `Backoff` paces the retries and `Topology` finds the leader.

import NexaWire

package enum FailureClass: Sendable, CaseIterable {
    /// The node cannot be reached or is shutting down. The request was not executed.
    case unavailable
    /// NOT_LEADER. The request was not executed.
    case notLeader
    /// The connection closed or timed out. A write may have been executed.
    case connectionLost
    /// The write was executed, but not acknowledged by enough nodes.
    case writeConcernTimeout
    /// OVERLOADED, or the node's own TIMEOUT.
    case overloaded
    case staleRead
    case corruption
    case subscriptionLost
    /// The node has begun to require a login, or the session's privileges have changed.
    case unauthenticated
    case permanent

    package init(_ error: ClientError) {
        switch error {
        case .cannotConnect: self = .unavailable
        case .timedOut, .disconnected: self = .connectionLost
        case .protocolViolation: self = .permanent
        case .refused(let refusal):
            switch refusal.code {
            case "UNAUTHENTICATED": self = .unauthenticated
            case _ where refusal.payload["reason"] == "forbidden": self = .unauthenticated
            case "SHUTTING_DOWN": self = .unavailable
            case "NOT_LEADER": self = .notLeader
            case "WRITE_CONCERN_TIMEOUT": self = .writeConcernTimeout
            case "OVERLOADED", "TIMEOUT": self = .overloaded
            case "STALE_READ": self = .staleRead
            case "CORRUPTION": self = .corruption
            case "SUBSCRIPTION_LOST": self = .subscriptionLost
            default: self = .permanent
            }
        }
    }

    /// Whether a write that failed in this way may still take effect.
    package var isOutcomeUnknown: Bool { self == .connectionLost || self == .writeConcernTimeout }
}

package enum RetryDecision: Sendable, Equatable {
    case fail
    /// Open a new connection to the same node, which logs in, and retry.
    case logIn
    /// Back off and retry on a new connection. `leader` is the hint of a NOT_LEADER response.
    case retry(leader: Endpoint?)
}

package struct RetryPolicy: Sendable {
    private let retried: Set<FailureClass>
    /// Retry only in a cluster, where another node can take over. A single node fails at once.
    private let needsCluster: Bool
    /// The first delay, which may be zero, and the range in which the later ones double.
    let firstDelay: Duration
    let delays: ClosedRange<Duration>

    /// An interactive request. Only an idempotent one (a read, or a write with an `op_id`) is
    /// retried when its outcome is unknown. Overload is reported to the user.
    package static func request(isIdempotent: Bool) -> RetryPolicy {
        let idempotent: Set<FailureClass> = isIdempotent ? [.connectionLost, .writeConcernTimeout, .corruption] : []
        return failover(idempotent.union([.unavailable, .notLeader, .staleRead]))
    }

    package static let changeStream: RetryPolicy = failover([
        .unavailable, .notLeader, .connectionLost, .overloaded, .staleRead, .subscriptionLost,
    ])

    /// The batches of an import, which carry `op_id`s.
    package static let bulkWrite: RetryPolicy = exponential(
        [.unavailable, .notLeader, .connectionLost, .writeConcernTimeout, .overloaded], .milliseconds(50)...(.seconds(1)))

    /// The transfer of a checkpoint.
    package static let backup: RetryPolicy = exponential(
        [.unavailable, .connectionLost, .overloaded], .milliseconds(50)...(.seconds(2)))

    /// Waiting for a node to start.
    package static let startup: RetryPolicy = exponential(
        [.unavailable, .connectionLost, .overloaded], .milliseconds(100)...(.milliseconds(100)))

    /// Only the pace of redirects, which `Redirect` recognizes.
    static let redirect: RetryPolicy = RetryPolicy(
        retried: [], needsCluster: false, firstDelay: .zero, delays: .milliseconds(10)...(.milliseconds(250)))

    private static func failover(_ retried: Set<FailureClass>) -> RetryPolicy {
        RetryPolicy(retried: retried, needsCluster: true, firstDelay: .zero, delays: .milliseconds(50)...(.milliseconds(50)))
    }

    private static func exponential(_ retried: Set<FailureClass>, _ delays: ClosedRange<Duration>) -> RetryPolicy {
        RetryPolicy(retried: retried, needsCluster: false, firstDelay: delays.lowerBound, delays: delays)
    }

    /// - Parameter canLogIn: There are credentials and the node has not rejected them. Repeating a
    ///   rejected login would lock the user out.
    package func decision(after error: ClientError, isClustered: Bool = false, canLogIn: Bool = false) -> RetryDecision {
        let failure = FailureClass(error)
        if failure == .unauthenticated { return canLogIn ? .logIn : .fail }
        guard retried.contains(failure), isClustered || !needsCluster else { return .fail }
        guard failure == .notLeader, case .refused(let refusal) = error else { return .retry(leader: nil) }
        return .retry(leader: refusal.payload["leader"]?.stringValue.flatMap { Endpoint(parsing: $0) })
    }
}
