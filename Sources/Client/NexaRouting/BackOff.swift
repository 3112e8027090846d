/// How long to wait before another attempt. The upper bound doubles with every failure up to a limit, and the delay is a random
/// part of it ("full jitter"), so that many clients do not try again at the same time.
package struct BackOff: Sendable {
    package var base: Duration
    package var limit: Duration

    package init(base: Duration, limit: Duration) {
        self.base = base
        self.limit = limit
    }

    /// Between attempts to connect: the limit is low, so that the client reconnects to a restarted node within a second.
    package static let connecting = BackOff(base: .milliseconds(20), limit: .milliseconds(800))
    /// Between attempts of an operation that a node refused because it was overloaded.
    package static let overloaded = BackOff(base: .milliseconds(10), limit: .seconds(1))
    /// Between attempts of an operation that reached a node that is not the leader.
    package static let leaderless = BackOff(base: .milliseconds(10), limit: .milliseconds(250))
    /// Between attempts of an operation that the leader cannot serve, while it hands over its leadership.
    package static let failover = BackOff(base: .milliseconds(250), limit: .milliseconds(1500))
    /// Between attempts of the first read in a `StreamQueue`, unless a stream ends sooner.
    package static let streams = BackOff(base: .milliseconds(20), limit: .seconds(1))
    /// Between attempts of a transaction.
    package static let transaction = BackOff(base: .milliseconds(1), limit: .milliseconds(50))

    /// The delay after `failures` failures, counted from 1; `random` is in 0..<1.
    package func delay(failures: Int, random: Double) -> Duration {
        let doubled = base * (1 << min(max(failures - 1, 0), 20))
        return min(doubled, limit) * random
    }
}
