// Passes damage and resync requests to the core, which decides about the repair (ReplicaNode+Repair.swift).

import Logging
import NexaReplication
import NexaStorage
import NexaWire
import Synchronization

/// The state of repairs that outlives the restarts of a node within its process.
final class RepairLedger: Sendable {
    private let requested = Atomic<Bool>(false)
    private let completed = Atomic<UInt64>(0)
    /// Damaged tables that were found before the store was last reopened.
    let earlierFoundCount = Atomic<Int>(0)

    /// An operator has asked for a resync, and no snapshot has arrived since.
    var isRequested: Bool { requested.load(ordering: .acquiring) }
    var count: UInt64 { completed.load(ordering: .acquiring) }

    func noteRequest() { requested.store(true, ordering: .releasing) }

    /// A snapshot has replaced the store.
    func noteInstalled(wasDamaged: Bool) {
        guard wasDamaged || isRequested else { return }
        completed.add(1, ordering: .releasing)
        requested.store(false, ordering: .releasing)
    }
}

extension ReplicationShell {
    func checkDamage() {
        let isDamaged = !engine.damagedTables.isEmpty
        if isDamaged != node.isDamaged { handle(.damage(isPresent: isDamaged)) }
    }

    /// RESYNC. The response means that the repair has begun; STATUS shows when `integrity.repairs` exceeds the returned count.
    func resync(for connection: ReplicationConnection) {
        if let reason = node.resyncRefusal {
            return connection.refuse(WireError(.conflict, "The node cannot resync: \(reason)"))
        }
        logger.notice("resync requested")
        connection.answer(.success, .map([.init("repairs", .uint(counters.repairs.count))]))
        counters.repairs.noteRequest()
        handle(.resync)
    }
}
