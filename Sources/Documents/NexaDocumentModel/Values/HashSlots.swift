import CSupport
import NexaWire

/// The slots of a hash table with linear probing, which map hashes to entries elsewhere in memory.
///
/// A large table has 256 segments, chosen by the first byte of the hash, which grow separately. So growth never needs twice the
/// memory, and one insertion rehashes only a small part of the entries.
package struct HashSlots: ~Copyable {
    private struct Slot {
        var hash: UInt64 = 0
        var entry: UnsafeMutableRawPointer?
    }

    private struct Segment: BitwiseCopyable {
        let slots: UnsafeMutablePointer<Slot>
        let capacity: Int
        var count: Int = 0

        init(capacity: Int) {
            self.capacity = capacity
            slots = .allocate(capacity: capacity)
            slots.initialize(repeating: Slot(), count: capacity)
        }

        var byteCount: Int { capacity * MemoryLayout<Slot>.stride }
    }

    private static let capacityMin: Int = 16
    /// The capacity at which the only segment is split.
    private static let splitCapacity: Int = 8192

    private var segments: FlatList<Segment> = FlatList(capacity: 1)
    private var segmentMask: Int = 0
    private var chargedByteCount: Int = 0

    package init() { segments.append(Segment(capacity: Self.capacityMin)) }

    deinit { for index in 0..<segments.count { segments[index].slots.deallocate() } }

    @inline(__always)
    private func segmentIndex(_ hash: UInt64) -> Int { Int(truncatingIfNeeded: hash >> 56) & segmentMask }

    /// The entry with this hash that `isEqual` accepts.
    @inline(__always)
    package func find(_ hash: UInt64, isEqual: (UnsafeMutableRawPointer) -> Bool) -> UnsafeMutableRawPointer? {
        let segment = segments[segmentIndex(hash)]
        var index = Int(truncatingIfNeeded: hash) & (segment.capacity - 1)
        while let entry = segment.slots[index].entry {
            if segment.slots[index].hash == hash, isEqual(entry) { return entry }
            index = (index + 1) & (segment.capacity - 1)
        }
        return nil
    }

    /// Prefetches the slot at which `find` begins.
    @inline(__always)
    package func prefetchSlot(_ hash: UInt64) {
        let segment: Segment = segments[segmentIndex(hash)]
        nexa_block_prefetch_slot(segment.slots + Int(truncatingIfNeeded: hash) & (segment.capacity - 1))
    }

    package mutating func insert(_ entry: UnsafeMutableRawPointer, hash: UInt64, _ memory: TableMemory) throws(DocumentError) {
        let index = segmentIndex(hash)
        if 3 * segments[index].count >= 2 * segments[index].capacity { try grow(index, memory) }
        put(Slot(hash: hash, entry: entry))
    }

    private mutating func put(_ slot: Slot) {
        let number = segmentIndex(slot.hash)
        let segment = segments[number]
        var index = Int(truncatingIfNeeded: slot.hash) & (segment.capacity - 1)
        while segment.slots[index].entry != nil { index = (index + 1) & (segment.capacity - 1) }
        segment.slots[index] = slot
        segments[number].count += 1
    }

    private mutating func grow(_ index: Int, _ memory: TableMemory) throws(DocumentError) {
        let old = segments[index]
        var capacities = [2 * old.capacity]
        if segmentMask == 0, old.capacity == Self.splitCapacity {
            var counts = [Int](repeating: 0, count: 256)
            for slot in 0..<old.capacity where old.slots[slot].entry != nil { counts[Int(old.slots[slot].hash >> 56)] += 1 }
            capacities = counts.map { max(Self.capacityMin, 1 << (Int.bitWidth - (2 * $0).leadingZeroBitCount)) }
        }
        let byteCount = capacities.reduce(0, +) * MemoryLayout<Slot>.stride
        try memory.charge(byteCount)
        segments[index] = Segment(capacity: capacities[0])
        for capacity in capacities.dropFirst() { segments.append(Segment(capacity: capacity)) }
        segmentMask = segments.count - 1
        for slot in 0..<old.capacity where old.slots[slot].entry != nil { put(old.slots[slot]) }
        old.slots.deallocate()
        let freed = min(old.byteCount, chargedByteCount)
        memory.refund(freed)
        chargedByteCount += byteCount - freed
    }

    package mutating func removeAll(_ memory: TableMemory) {
        guard chargedByteCount > 0 else {
            if segments[0].count > 0 { segments[0].slots.update(repeating: Slot(), count: Self.capacityMin) }
            segments[0].count = 0
            return
        }
        for index in 0..<segments.count { segments[index].slots.deallocate() }
        segments.removeAll()
        segments.append(Segment(capacity: Self.capacityMin))
        segmentMask = 0
        memory.refund(chargedByteCount)
        chargedByteCount = 0
    }
}
