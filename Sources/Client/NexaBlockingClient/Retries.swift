// Applies the decisions of `NexaRouting` to the tools' errors, under a time limit. There is no
// jitter, because a tool has only a few connections.

import Glibc
@_exported import NexaRouting
import NexaWire

/// The attempts of one operation of a tool.
package struct Retries: Sendable {
    private let policy: RetryPolicy
    private let limit: Duration
    private let isWrite: Bool
    private var state: RetryState
    private var redirects: Redirects = Redirects()
    private var redirectDeadline: ContinuousClock.Instant?
    /// `limit` after the first failure since the last success or redirect; nil before that failure.
    package private(set) var deadline: ContinuousClock.Instant?

    package init(_ policy: RetryPolicy, limit: Duration, isWrite: Bool = false) {
        (self.policy, self.limit, self.isWrite) = (policy, limit, isWrite)
        state = RetryState(policy, isWrite: isWrite)
    }

    /// Records a failure. The decision does not consider the time limit.
    package mutating func decide(
        after error: ClientError, isRepeatable: Bool = true, isClustered: Bool, canLogIn: Bool,
        now: ContinuousClock.Instant = .now
    ) -> RetryDecision {
        deadline = deadline ?? now + limit
        let stage: FailedAttempt.Stage =
            switch error {
            case .cannotConnect: .notSent
            case .timedOut, .disconnected, .protocolViolation: .unanswered
            case .refused: .refused
            }
        let failure: FailedAttempt = FailedAttempt(stage, FailureClass(error), isRepeatable: isRepeatable)
        return state.decide(failure, isClustered: isClustered, canLogIn: canLogIn, random: 1)
    }

    /// The delay before the next attempt; nil if there is none, or the time is over.
    private func delay(of decision: RetryDecision, now: ContinuousClock.Instant) -> Duration? {
        guard let deadline, now < deadline else { return nil }
        // Half of the remaining time at most, so that the attempt begins before the deadline.
        return decision.delay.map { min($0, max(now.duration(to: deadline) / 2, .milliseconds(10))) }
    }

    /// Sleeps until the next attempt and returns the deadline; nil if there is no attempt before it.
    func wait(for decision: RetryDecision) -> ContinuousClock.Instant? {
        guard let delay = delay(of: decision, now: .now) else { return nil }
        sleep(for: delay)
        return deadline
    }

    /// Records a failure, for a caller that always tries again on a new connection to the leader.
    /// Returns the delay before that; nil if the failure is final.
    package mutating func nextDelay(after error: ClientError, canLogIn: Bool = false, now: ContinuousClock.Instant = .now)
        -> Duration?
    {
        let decision: RetryDecision = decide(after: error, isClustered: false, canLogIn: canLogIn, now: now)
        return delay(of: decision, now: now)
    }

    /// Records a redirect. Returns the delay before it is followed; nil if the time is over. The
    /// failures on the previous cluster do not count on the next.
    package mutating func nextRedirectDelay(now: ContinuousClock.Instant = .now) -> Duration? {
        let end: ContinuousClock.Instant = redirectDeadline ?? now + limit
        guard let delay = redirects.nextDelay(timeLeft: now.duration(to: end), random: 1) else { return nil }
        (state, deadline, redirectDeadline) = (RetryState(policy, isWrite: isWrite), nil, end)
        return delay
    }

    /// Records a success.
    package mutating func reset() { self = Retries(policy, limit: limit, isWrite: isWrite) }
}

extension FailureClass {
    package init(_ error: ClientError) {
        switch error {
        case .cannotConnect: self = .unreachable
        case .timedOut, .disconnected: self = .connectionLost
        case .protocolViolation: self = .permanent
        case .refused(let refusal) where refusal.payload["reason"] == "forbidden": self = .unauthenticated
        case .refused(let refusal): self.init(code: refusal.code, message: refusal.message)
        }
    }
}

extension RetryPolicy {
    /// Whether a first failure of this kind is retried without a login.
    package func retries(_ error: ClientError) -> Bool {
        var retries: Retries = Retries(self, limit: .zero)
        return retries.decide(after: error, isClustered: false, canLogIn: false).delay != nil
    }

    /// Calls `attempt`, which connects to one node, until it succeeds. Throws its last error if that
    /// is not retried or `limit` has passed.
    package func run<R>(for limit: Duration, _ attempt: () throws(ClientError) -> R) throws(ClientError) -> R {
        var retries: Retries = Retries(self, limit: limit)
        while true {
            do throws(ClientError) {
                return try attempt()
            } catch {
                guard let delay = retries.nextDelay(after: error) else { throw error }
                sleep(for: delay)
            }
        }
    }
}

/// Calls `isDone` until it returns true. Returns false if the deadline passes first.
@discardableResult
package func poll<Failure>(
    every interval: Duration, until deadline: ContinuousClock.Instant, _ isDone: () throws(Failure) -> Bool
) throws(Failure) -> Bool {
    while .now < deadline {
        if try isDone() { return true }
        sleep(for: interval)
    }
    return false
}

/// A signal ends the sleep early, so that the caller can check for an interruption.
func sleep(for duration: Duration) {
    guard duration > .zero else { return }
    let (seconds, attoseconds): (Int64, Int64) = duration.components
    var time: timespec = timespec(tv_sec: Int(seconds), tv_nsec: Int(attoseconds / 1_000_000_000))
    nanosleep(&time, nil)
}
