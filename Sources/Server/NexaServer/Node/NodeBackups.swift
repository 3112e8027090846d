/// Scheduled backups and WAL archiving, whose module depends on this one. They start when the node
/// listens, and stop after its last write.
package protocol NodeBackups: Sendable {
    /// Archives the remaining WAL until `deadline` (in `MonotonicClock`), and ends all threads.
    func stop(deadline: UInt64) async
}

/// Starts the backups of a node; nil if its configuration has no repository.
package typealias NodeBackupsStarter = @Sendable (NexaNode) throws -> (any NodeBackups)?
