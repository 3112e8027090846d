/// Where the time of one request went, in nanoseconds. The phases add up to its duration.
package struct RequestTimes: Equatable, Sendable {
    /// Waiting for a thread, for memory or for earlier requests.
    package var queue: UInt64
    package var execute: UInt64
    /// Waiting for reads and for the sync of the WAL.
    package var disk: UInt64
    /// Waiting for other nodes: write concern, read concern and flow control.
    package var replication: UInt64

    package init(queue: UInt64 = 0, execute: UInt64 = 0, disk: UInt64 = 0, replication: UInt64 = 0) {
        (self.queue, self.execute, self.disk, self.replication) = (queue, execute, disk, replication)
    }

    package var total: UInt64 { queue &+ execute &+ disk &+ replication }

    /// Attributes the part of `elapsed` that no phase has measured to `queue`.
    package mutating func fill(to elapsed: UInt64) { queue &+= elapsed - min(elapsed, total) }

    /// Adds the wait of a response that was ready at `ready` and released at `end`. Followers
    /// receive a record while the leader syncs it, so only the time after `durable` counts as
    /// replication.
    package mutating func hold(from ready: UInt64, durable: UInt64, until end: UInt64) {
        let ready: UInt64 = min(ready, end)
        let durable: UInt64 = min(max(durable, ready), end)
        disk &+= durable - ready
        replication &+= end - durable
    }
}
