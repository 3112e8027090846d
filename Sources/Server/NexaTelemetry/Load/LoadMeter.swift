import NexaWire
import Synchronization

/// A counter that is kept for each collection.
package enum LoadCell: Int, CaseIterable, Sendable {
    case reads, writes, queries, documentsExamined, keysExamined, busyNanoseconds
}

/// One thread's counters: a direct-mapped cache, by collection id, in front of the node's
/// `CollectionLoad`. A hit costs a comparison, a load and a store, with no locked instruction.
///
/// `@unchecked Sendable`: the words are atomics at a stable address. Only the owning thread writes
/// them, and it reassigns a slot only under the lock of `CollectionLoad`.
package final class LoadMeter: @unchecked Sendable {
    /// A slot is one cache line: the collection's id, then its cells.
    private static var slotWordCount: Int { 8 }

    private let words: UnsafeMutablePointer<Atomic<UInt64>>
    private let slotMask: Int
    private unowned let load: CollectionLoad

    init(_ load: CollectionLoad, slotCount: Int) {
        precondition(slotCount.nonzeroBitCount == 1)
        self.load = load
        slotMask = slotCount - 1
        words = .allocate(capacity: slotCount * Self.slotWordCount)
        for index in 0..<slotCount * Self.slotWordCount { (words + index).initialize(to: Atomic(0)) }
    }

    deinit { words.deallocate() }

    /// Counts a completed request for its collection.
    @inline(__always)
    package func count(_ type: MessageType, of collectionID: UInt32) {
        switch type {
        case .read, .multiRead: add(1, to: .reads, of: collectionID)
        case .create, .update, .delete, .batchWrite, .channelWrite, .updateByFilter, .deleteByFilter, .importToon:
            add(1, to: .writes, of: collectionID)
        case .query, .count, .distinct, .aggregate, .materialize, .explain, .vectorSearch, .textSearch, .hybridSearch, .queryToon,
            .exportToon:
            add(1, to: .queries, of: collectionID)
        default: break
        }
    }

    /// Collection 0 stands for none; it is counted, but never reported.
    @inline(__always)
    package func add(_ amount: UInt64, to cell: LoadCell, of collectionID: UInt32) {
        let slot: UnsafeMutablePointer<Atomic<UInt64>> = words + (Int(collectionID) & slotMask) &* Self.slotWordCount
        if slot.pointee.load(ordering: .relaxed) != UInt64(collectionID) { assign(slot, to: collectionID) }
        let word: UnsafeMutablePointer<Atomic<UInt64>> = slot + 1 + cell.rawValue
        word.pointee.store(word.pointee.load(ordering: .relaxed) &+ amount, ordering: .relaxed)
    }

    @inline(never)
    package func assign(_ slot: UnsafeMutablePointer<Atomic<UInt64>>, to collectionID: UInt32) {
        load.update { totals in
            Self.add(slot, to: &totals)
            for index in 1..<Self.slotWordCount { slot[index].store(0, ordering: .relaxed) }
            slot.pointee.store(UInt64(collectionID), ordering: .relaxed)
        }
    }

    /// Under the lock of `CollectionLoad`.
    func add(to totals: inout [UInt32: LoadCounts]) {
        for index in 0...slotMask { Self.add(words + index * Self.slotWordCount, to: &totals) }
    }

    private static func add(_ slot: UnsafeMutablePointer<Atomic<UInt64>>, to totals: inout [UInt32: LoadCounts]) {
        let id = UInt32(truncatingIfNeeded: slot.pointee.load(ordering: .relaxed))
        guard id != 0 else { return }
        var counts = LoadCounts()
        for index in 0..<slotWordCount - 1 { counts.cells[index] = slot[1 + index].load(ordering: .relaxed) }
        totals[id, default: LoadCounts()].cells &+= counts.cells
    }
}
