import Synchronization

/// The repair state that survives the restarts of a node within its process.
package final class RepairLedger: Sendable {
    private let requested = Atomic<Bool>(false)
    private let completed = Atomic<UInt64>(0)
    /// Damaged tables that were found before the store was last reopened.
    package let earlierFoundCount = Atomic<Int>(0)

    /// An operator has requested a resync, and no snapshot has been installed since.
    package var isRequested: Bool { requested.load(ordering: .acquiring) }
    package var count: UInt64 { completed.load(ordering: .acquiring) }

    func recordRequest() { requested.store(true, ordering: .releasing) }

    package func recordSnapshotInstalled(wasDamaged: Bool) {
        guard wasDamaged || isRequested else { return }
        completed.add(1, ordering: .releasing)
        requested.store(false, ordering: .releasing)
    }
}
