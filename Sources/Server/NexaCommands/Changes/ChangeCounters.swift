/// The limits on a node's change streams, and their counters in `/metrics` and STATUS. Events and
/// bytes are counted per loop.

import NexaDocumentModel
import NexaSystem
import NexaWire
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
    /// A subscription that has been admitted.
    package struct Place {
        fileprivate let id: UInt64
        fileprivate let tenant: Tenant
        fileprivate let byteCount: Int
    }

    /// WAL files that subscriptions keep open between their turns.
    private static let fileCountMax: Int = 128
    private static let loanStepByteCount: Int = 1 << 20

    package let subscriptionCount = Atomic<Int>(0)
    private let shares = TenantShares()
    private let lastID = Atomic<UInt64>(0)
    private let fileCount = Atomic<Int>(0)
    private let byteCountMax: Int
    private let lend: @Sendable (Int) -> Void
    private let byteCount = Mutex<Int>(0)
    private let ends = Mutex<[SubscriptionEnd: UInt64]>([:])

    /// `lend` takes the memory of subscriptions from the block cache, or returns it.
    init(byteCountMax: Int, lend: @escaping @Sendable (Int) -> Void) { (self.byteCountMax, self.lend) = (byteCountMax, lend) }

    package var memoryByteCount: Int { byteCount.withLock { $0 } }

    /// Counts one more subscription of this size, or throws OVERLOADED. At a limit it displaces those
    /// of a tenant that has more, which count until their `revoke` has reached their event loops.
    package func admit(
        byteCount added: Int, of tenant: Tenant, countMax: Int, revoke: @escaping @Sendable () -> Void
    ) throws(DocumentError) -> Place {
        let place = Place(id: lastID.add(1, ordering: .relaxed).newValue, tenant: tenant, byteCount: added)
        let (count, total): (Int, Int) = (subscriptionCount.add(1, ordering: .relaxed).newValue, charge(added))
        let hasRoom: Bool =
            total > byteCountMax
            ? shares.reclaim(added, by: .byteCount, for: tenant) : count <= countMax || shares.reclaim(1, by: .count, for: tenant)
        if hasRoom {
            shares.add(place.id, of: tenant, byteCount: added, revoke: revoke)
            return place
        }
        leave(place)
        throw DocumentError(
            .overloaded,
            count > countMax
                ? "This node has \(countMax) subscriptions already (max-node-subscriptions)"
                : "The subscriptions of this node and their filters would use more than \(byteCountMax >> 20) MiB (memory)")
    }

    package func leave(_ place: Place) {
        shares.remove(place.id, of: place.tenant)
        subscriptionCount.subtract(1, ordering: .relaxed)
        _ = charge(-place.byteCount)
    }

    private func charge(_ added: Int) -> Int {
        let total: Int = byteCount.withLock { total in
            total += added
            return total
        }
        let steps: Int = total / Self.loanStepByteCount - (total - added) / Self.loanStepByteCount
        if steps != 0 { lend(steps * Self.loanStepByteCount) }
        return total
    }

    /// Whether one more file may stay open; if so, `closeFile` has to follow.
    func openFile() -> Bool {
        if fileCount.add(1, ordering: .relaxed).newValue <= Self.fileCountMax { return true }
        closeFile()
        return false
    }

    func closeFile() { fileCount.subtract(1, ordering: .relaxed) }

    package func count(_ end: SubscriptionEnd) { ends.withLock { $0[end, default: 0] += 1 } }

    package func ended(_ end: SubscriptionEnd) -> UInt64 { ends.withLock { $0[end] ?? 0 } }
}
