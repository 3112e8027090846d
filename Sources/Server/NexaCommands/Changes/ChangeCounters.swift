/// The change stream counters of `/metrics` and STATUS. Events and bytes are counted per loop.

import NexaSystem
import Synchronization

/// Why the server ended a subscription.
package enum SubscriptionEnd: String, CaseIterable, Sendable {
    /// The client read too slowly, and its next records were deleted from the WAL.
    case slow
    /// The position belongs to a history that was lost in a failover.
    case historyChanged = "history changed"
    case shuttingDown = "shutting down"
    /// The node receives no changes: it has lost its leader, or its disk is stalled or full.
    case stale
    /// Its user may not read this any more.
    case forbidden
    /// The log could not be read.
    case logUnreadable = "log unreadable"
}

package final class ChangeCounters: Sendable {
    package let subscriptionCount = Atomic<Int>(0)
    private let lock = NexaLock()
    nonisolated(unsafe) private var ends: [SubscriptionEnd: UInt64] = [:]  // guarded by `lock`

    package func count(_ end: SubscriptionEnd) { lock.withLock { ends[end, default: 0] += 1 } }

    package func ended(_ end: SubscriptionEnd) -> UInt64 { lock.withLock { ends[end] ?? 0 } }
}
