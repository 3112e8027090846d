// Decides whether, when and where an operation is tried again. Pure: the caller has the clock and
// the random numbers, and keeps to the operation's time limit.
//
// Invariant: a write that may have been executed is sent again only if the node would recognize it.

package enum RetryDecision: Sendable, Equatable {
    case retry(after: Duration)
    /// Try again on a new connection. A pool that reconnects by itself observes the same delay.
    case reconnect(after: Duration)
    /// The node is not the leader; its response may name the leader.
    case findLeader(after: Duration)
    /// The node's data is too old for this read: ask the leader.
    case askPrimary
    /// The member cannot serve the request and may be about to lose its leadership: ask whichever
    /// node leads after the delay.
    case awaitFailover(after: Duration)
    /// The node requires a login now: replace the connection.
    case logInAgain
    /// The last failure is the outcome.
    case fail
    /// The write may or may not have been applied, whatever the last failure suggests.
    case failInDoubt

    /// The time before the next attempt; nil if there is none.
    package var delay: Duration? {
        switch self {
        case .retry(let delay), .reconnect(let delay), .findLeader(let delay), .awaitFailover(let delay): delay
        case .askPrimary, .logInAgain: .zero
        case .fail, .failInDoubt: nil
        }
    }
}

/// What has happened so far in the attempts of one operation. It allocates nothing before a failure.
package struct RetryState: Sendable {
    private let policy: RetryPolicy
    private let isWrite: Bool
    /// An attempt failed on a member of a cluster, so another member may serve the next one.
    private var isClustered: Bool = false
    private var retryCounts: [FailureClass: Int] = [:]
    /// An attempt that the node would not recognize may have had its effect.
    private var isUnrepeatable: Bool = false
    /// An attempt of a write may have had its effect, even if a later one had none.
    package private(set) var isInDoubt: Bool = false

    package init(_ policy: RetryPolicy, isWrite: Bool) { (self.policy, self.isWrite) = (policy, isWrite) }

    /// - Parameter canLogIn: There are credentials, and the node has not rejected them. Repeating a
    ///   rejected login would lock the user out.
    /// - Parameter random: In 0...1.
    package mutating func decide(_ failure: FailedAttempt, isClustered: Bool, canLogIn: Bool, random: Double) -> RetryDecision {
        if isClustered { self.isClustered = true }
        let mayBeApplied: Bool =
            isWrite && (failure.stage == .unanswered || failure.cause.isOutcomeUnknown || failure.cause == .corruption)
        if mayBeApplied, !failure.isRepeatable { isUnrepeatable = true }
        if isWrite, failure.stage == .unanswered { isInDoubt = true }
        let count: Int = retryCounts[failure.cause, default: 0] + 1
        guard count <= policy.retryCountMax(failure.cause, isWrite: isWrite, isClustered: self.isClustered), !isUnrepeatable,
            failure.cause != .unauthenticated || canLogIn
        else { return outcome(of: failure) }
        retryCounts[failure.cause] = count
        if mayBeApplied { isInDoubt = true }
        return remedy(for: failure.cause, count: count, random: random)
    }

    /// A response to a repeated write is the response to its first attempt, and so is believed.
    private func outcome(of failure: FailedAttempt) -> RetryDecision {
        let isUnknown: Bool = failure.stage == .unanswered || failure.cause == .timeout || (isInDoubt && failure.hadNoEffect)
        return isWrite && isUnknown ? .failInDoubt : .fail
    }

    /// - Parameter count: The failures of this class so far, including this one.
    private func remedy(for cause: FailureClass, count: Int, random: Double) -> RetryDecision {
        // At least half of a failover's delays is kept, so that they add up to the time of a hand-over.
        let upperHalf: Double = (1 + random) / 2
        return switch cause {
        case .unreachable, .connectionLost: .reconnect(after: BackOff.connecting.delay(failures: count, random: random))
        case .overloaded, .timeout: .retry(after: BackOff.overloaded.delay(failures: count, random: random))
        case .shuttingDown where !isClustered: .retry(after: BackOff.overloaded.delay(failures: count + 2, random: random))
        case .shuttingDown, .notLeader, .leadershipChanged, .writeConcernTimeout, .subscriptionLost:
            .findLeader(after: count == 1 ? .zero : BackOff.leaderless.delay(failures: count, random: random))
        case .staleRead where count == 1: .askPrimary
        case .staleRead: .awaitFailover(after: BackOff.failover.delay(failures: count - 1, random: upperHalf))
        case .corruption: .awaitFailover(after: BackOff.failover.delay(failures: count, random: upperHalf))
        case .unauthenticated: .logInAgain
        case .permanent: .fail
        }
    }
}
