import NexaDocumentModel

/// What a batch has done so far to each of its keys: later items see earlier ones, as if each had been committed.
///
/// Open addressing by the hash of the engine's key. A state names the place of the key's value in the batch's bytes, which
/// move when the batch grows; offsets do not. Reused from batch to batch by one worker.
struct BatchStates {
    /// The newest value of a key within the batch.
    struct State {
        let hash: UInt64
        /// Counts the keys from 0, in the order of their first write.
        let number: Int
        fileprivate let keyOffset: Int32
        fileprivate let keyByteCount: Int32
        fileprivate var start: Int32 = 0
        fileprivate var byteCount: Int32 = 0

        /// Where the value lies in the batch; nil: deleted.
        var place: Range<Int>? { byteCount == 0 ? nil : Int(start)..<Int(start) + Int(byteCount) }
    }

    /// The memory of one key at most: its state and four slots.
    static let keyByteCount: Int = MemoryLayout<State>.stride + slotsByteCount
    static let slotsByteCount: Int = 16

    /// The size of the versions that the batch has written and a later item has read.
    var rereadByteCount: Int = 0
    private var states: ContiguousArray<State> = []
    /// Index into `states` + 1; 0 is empty.
    private var slots: ContiguousArray<Int32> = []

    /// Prepares for at most `count` distinct keys.
    mutating func begin(count: Int) {
        states.removeAll(keepingCapacity: states.capacity <= 4096)
        states.reserveCapacity(count)
        rereadByteCount = 0
        clearSlots(count: count)
    }

    /// Whether all keys of the plan have different hashes, so that no states are needed. Call `begin`
    /// before any other use.
    mutating func hashesDiffer(in plan: borrowing BatchPlan) -> Bool {
        rereadByteCount = 0
        clearSlots(count: plan.items.count)
        let mask: Int = slots.count - 1
        for place: Int in 0..<plan.items.count {
            let hash: UInt64 = plan.items[place].hash
            var slot = Int(truncatingIfNeeded: hash >> 10) & mask
            while slots[slot] != 0 {
                if plan.items[Int(slots[slot]) - 1].hash == hash { return false }
                slot = (slot + 1) & mask
            }
            slots[slot] = Int32(place + 1)
        }
        return true
    }

    private mutating func clearSlots(count: Int) {
        var capacity = 16
        while capacity < count * 2 { capacity *= 2 }
        slots.removeAll(keepingCapacity: slots.capacity <= 4 * 4096)
        slots.append(contentsOf: repeatElement(0, count: capacity))
    }

    /// The state of an item's key, if an earlier item wrote it.
    @inline(__always)
    func find(_ item: BatchItem, in plan: borrowing BatchPlan) -> State? {
        let slot = slot(of: item, in: plan)
        return slots[slot] == 0 ? nil : states[Int(slots[slot]) - 1]
    }

    /// Notes where the value lies that an item wrote; nil: it deleted its key.
    mutating func set(_ item: BatchItem, _ place: Range<Int>?, in plan: borrowing BatchPlan) {
        let slot = slot(of: item, in: plan)
        if slots[slot] == 0 {
            states.append(
                State(
                    hash: item.hash, number: states.count, keyOffset: Int32(item.keyOffset),
                    keyByteCount: Int32(item.keyByteCount)))
            slots[slot] = Int32(states.count)
        }
        states[Int(slots[slot]) - 1].start = Int32(place?.lowerBound ?? 0)
        states[Int(slots[slot]) - 1].byteCount = Int32(place?.count ?? 0)
    }

    private func slot(of item: BatchItem, in plan: borrowing BatchPlan) -> Int {
        var slot = Int(truncatingIfNeeded: item.hash >> 10) & (slots.count - 1)
        while slots[slot] != 0 {
            let state = states[Int(slots[slot]) - 1]
            if state.hash == item.hash
                && areEqual(plan.keys.bytes(at: Int(state.keyOffset), count: Int(state.keyByteCount)), plan.engineKey(item))
            {
                return slot
            }
            slot = (slot + 1) & (slots.count - 1)
        }
        return slot
    }
}
