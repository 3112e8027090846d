// The pacing of retries: truncated exponential backoff within a time limit, and the two loops that
// sleep. There is no jitter, because a tool has only a few connections.

import Glibc

/// Pure: the caller reads the clock and sleeps.
package struct Backoff: Sendable {
    private let policy: RetryPolicy
    private let limit: Duration
    private var delay: Duration
    /// `limit` after the first failure since the last `reset`; nil before that failure.
    package private(set) var deadline: ContinuousClock.Instant?

    package init(_ policy: RetryPolicy, limit: Duration) {
        self.policy = policy
        self.limit = limit
        delay = policy.firstDelay
    }

    /// Records a failure. Returns the delay before the next attempt, or nil once the deadline has passed.
    package mutating func nextDelay(now: ContinuousClock.Instant) -> Duration? {
        let end: ContinuousClock.Instant = deadline ?? now + limit
        deadline = end
        guard now < end else { return nil }
        defer { delay = min(max(delay * 2, policy.delays.lowerBound), policy.delays.upperBound) }
        return delay
    }

    /// Records a success.
    package mutating func reset() {
        (deadline, delay) = (nil, policy.firstDelay)
    }
}

extension Backoff {
    /// Sleeps for the next delay and returns the deadline; nil once that has passed.
    mutating func wait() -> ContinuousClock.Instant? {
        guard let delay = nextDelay(now: .now) else { return nil }
        sleep(for: delay)
        return deadline
    }
}

extension RetryPolicy {
    /// Calls `attempt`, which connects to one node, until it succeeds. Throws its last error if that
    /// is not retried or `limit` has passed.
    package func run<R>(for limit: Duration, _ attempt: () throws(ClientError) -> R) throws(ClientError) -> R {
        var backoff = Backoff(self, limit: limit)
        while true {
            do throws(ClientError) {
                return try attempt()
            } catch {
                guard decision(after: error) != .fail, backoff.wait() != nil else { throw error }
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
private func sleep(for duration: Duration) {
    guard duration > .zero else { return }
    let (seconds, attoseconds): (Int64, Int64) = duration.components
    var time: timespec = timespec(tv_sec: Int(seconds), tv_nsec: Int(attoseconds / 1_000_000_000))
    nanosleep(&time, nil)
}
