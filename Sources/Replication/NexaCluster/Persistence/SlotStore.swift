// Persists replication slots. A created or dropped slot is written at the next tick. Positions and
// inactive times are written at intervals, so the file may lag, but it never claims a position that
// a follower has not reached. Confined to the replication loop.

import Logging
import NIOCore
import NexaReplication

final class SlotStore {
    private static let positionInterval: Microseconds = 5_000_000
    private static let inactiveTimeInterval: Microseconds = 60_000_000

    private let replica: Replica
    private let environment: ReplicationEnvironment
    private let worker: WALWorker
    // What was last handed to the worker, and when.
    private var stored: [KeptSlot]
    private var storedChangeCount: UInt64 = 0
    private var storedAt = Replica.now()

    init(_ replica: Replica, _ environment: ReplicationEnvironment, stored: [KeptSlot], worker: WALWorker) {
        self.replica = replica
        self.environment = environment
        self.stored = stored
        self.worker = worker
    }

    func persistIfDue() {
        let now = Replica.now()
        let current = replica.node.keptSlots(now: now)
        if isDue(current, at: now) { persist(current, at: now) }
    }

    /// Persists created and dropped slots. Calls `completion` at once if there are none.
    func persistChanges(completion: @escaping () -> Void) {
        guard replica.node.slotChangeCount != storedChangeCount else { return completion() }
        persistIfDue()
        worker.run(returningTo: environment.eventLoop, {}, completion: completion)
    }

    func persistAtShutdown() {
        let now = Replica.now()
        let current = replica.node.keptSlots(now: now)
        if current != stored { persist(current, at: now) }
    }

    private func isDue(_ current: [KeptSlot], at now: Microseconds) -> Bool {
        if replica.node.slotChangeCount != storedChangeCount { return true }
        let elapsed = now - min(now, storedAt)
        guard elapsed >= Self.positionInterval else { return false }
        func position(_ slot: KeptSlot) -> [UInt64] { [slot.restartLSN, slot.node?.rawValue ?? 0] }
        if current.map(position) != stored.map(position) { return true }
        return elapsed >= Self.inactiveTimeInterval && current.map(\.away) != stored.map(\.away)
    }

    private func persist(_ slots: [KeptSlot], at now: Microseconds) {
        stored = slots
        storedChangeCount = replica.node.slotChangeCount
        storedAt = now
        worker.run { [environment] in
            do {
                try SlotFile.store(slots, directory: environment.directory, fileSystem: environment.fileSystem)
            } catch {
                environment.logger.warning("the slots cannot be written", metadata: ["error": "\(error)"])
            }
        }
    }
}
