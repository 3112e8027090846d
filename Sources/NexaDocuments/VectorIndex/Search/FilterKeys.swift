import NexaStorage

/// The documents that other indexes lead to for the filter of a vector search, as a set of the hashes of their keys. Vectors of other
/// documents are passed over without a look-up, which costs a hundred times as much. Confined to one thread at a time.
final class FilterKeys {
    private let scan: IndexScan
    private let countMax: Int
    private var hashes: [UInt64] = []
    /// Open addressing, at most a quarter full; 0 is a free slot.
    private var slots: UnsafeMutableBufferPointer<UInt64>?

    /// No more than `countMax` entries are read.
    init(_ scan: IndexScan, countMax: Int) {
        self.scan = scan
        self.countMax = countMax
    }

    deinit { slots?.deallocate() }

    /// Entries that were read.
    var count: Int { hashes.count }

    /// Reads the entries; false: the step's time is up.
    func read(_ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Bool {
        if slots != nil { return true }
        defer { scan.park() }
        guard try scan.forEachKey(countMax: countMax, &clock, context, { hashes.append(Self.hash($0)) }) else {
            return false
        }
        let slots = UnsafeMutableBufferPointer<UInt64>.allocate(capacity: 4 << (Int.bitWidth - count.leadingZeroBitCount))
        slots.initialize(repeating: 0)
        for hash in hashes { slots[Self.slot(of: hash, in: slots)] = hash }
        self.slots = slots
        return true
    }

    /// Once the entries were read.
    @inline(__always)
    func contains(_ documentKey: UnsafeRawBufferPointer) -> Bool {
        guard let slots else { preconditionFailure("the entries were not read") }
        return slots[Self.slot(of: Self.hash(documentKey), in: slots)] != 0
    }

    @inline(__always)
    private static func hash(_ documentKey: UnsafeRawBufferPointer) -> UInt64 { DocumentWorker.hash(documentKey) | 1 << 63 }

    /// The slot that has the hash, or the free one where it belongs.
    @inline(__always)
    private static func slot(of hash: UInt64, in slots: UnsafeMutableBufferPointer<UInt64>) -> Int {
        let mask = slots.count - 1
        var slot = Int(truncatingIfNeeded: hash) & mask
        while slots[slot] != 0, slots[slot] != hash { slot = (slot + 1) & mask }
        return slot
    }
}
