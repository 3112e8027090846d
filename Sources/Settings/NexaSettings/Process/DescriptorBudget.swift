/// Divides the process's limit on open files. Clients get what the other uses leave:
///
///     limit = in use at startup + tables + engine reserve + reserved connections + clients
///
/// The engine reserve covers WAL segments, new tables, snapshots, backups and temporary files.

import NexaSystem

package struct DescriptorBudget: Sendable {
    package let limit: Int

    package init(limit: Int = ProcessSetup.fileLimit) { self.limit = limit }

    package var engineCount: Int { DescriptorShortage.reserve(of: limit) }

    /// The size of each pool of reserved connections.
    package var poolCount: Int { min(64, max(8, limit / 64)) }

    /// The connections beyond the limit that may wait for their first request on the NEXA port.
    /// Each TLS handshake among them takes a round trip, and members queue behind them.
    package var overflowCount: Int { 4 * poolCount }

    /// The replication connections that nodes other than members, and tools, may have.
    package var nonMemberCount: Int { max(8, limit / 32) }

    /// The descriptors that clients never get.
    package func reservedCount(_ configuration: ServerConfiguration) -> Int {
        // An accepted replication connection over TLS also takes a socket pair.
        let replicationPools = !configuration.replicates ? 0 : configuration.tlsFiles == nil ? 4 : 8
        // Tools, the admin port and the overflow of the HTTP port have a pool each.
        return engineCount + overflowCount + poolCount * (3 + replicationPools)
    }

    /// The client connections of both ports together. `usedCount` is for tables and for what was
    /// open at startup. A few are always allowed, so that a limit that is too low still serves.
    package func clientCount(_ configuration: ServerConfiguration, usedCount: Int) -> Int {
        max(poolCount, limit - reservedCount(configuration) - usedCount)
    }

    /// Whether the next descriptor comes from the engine reserve. Costs two system calls.
    package var isExhausted: Bool { Descriptors.takenCount.map { $0 >= limit - engineCount } ?? true }
}
