// Linearizable reads that wait for a read index, by the ID under which the state machine knows
// them. Confined to the replication loop.

import NexaReplication
import NexaSystem

struct ReadIndexWaiters {
    private var reads: [WaiterID: @Sendable (LSN?) -> Void] = [:]
    private var count: UInt64 = 0

    mutating func add(_ completion: @escaping @Sendable (LSN?) -> Void) -> WaiterID {
        count += 1
        reads[WaiterID(count)] = completion
        return WaiterID(count)
    }

    mutating func complete(_ id: WaiterID, _ outcome: ReadIndexOutcome) {
        guard let completion = reads.removeValue(forKey: id) else { return }
        switch outcome {
        case .read(let lsn): completion(lsn)
        case .failed: completion(nil)
        }
    }

    mutating func failAll() {
        for completion in reads.values { completion(nil) }
        reads.removeAll()
    }
}
