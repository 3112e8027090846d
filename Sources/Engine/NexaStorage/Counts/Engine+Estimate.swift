/// Estimates how many entries a range of keys has, to compare ways of reading them. Uses the towers of the memtables, the
/// indexes of the tables and at most one block of each table.

import CSupport
import NexaSystem
import NexaTable

extension Engine {
    /// Deletions and old versions count as well; range deletions are not considered. Exact for a few new entries, else within a
    /// factor of two or so. With `mayBlock` false it throws `wouldBlock` where it needs the disk.
    package func estimatedEntryCount(
        from lower: [UInt8], below upper: [UInt8], mayBlock: Bool = true
    ) throws(StorageError) -> Int {
        guard isBelow(lower, upper) else { return 0 }
        let view = views.load().view
        // The view keeps its tables, which are used below without counting references.
        defer { withExtendedLifetime(view) {} }
        return try lower.withBytes { (lower) throws(StorageError) in
            try upper.withBytes { (upper) throws(StorageError) in
                var count = 0
                for slot in view.memTables where !slot.table.isEmpty { count += slot.table.estimatedCount(lower, upper) }
                for level in 0..<Version.levelCount {
                    let slots = view.version.bounds.level(level)
                    let first = level == 0 ? 0 : TableBounds.firstIndex(in: slots, notBelow: lower)
                    for slot in slots[first...] {
                        if level > 0 && compareKeys(upper, slot.smallest) <= 0 { break }
                        count += try slot.estimatedCount(lower, upper, mayBlock)
                    }
                }
                return count
            }
        }
    }
}

extension TableBounds.Slot {
    fileprivate func estimatedCount(
        _ lower: UnsafeRawBufferPointer, _ upper: UnsafeRawBufferPointer, _ mayBlock: Bool
    ) throws(StorageError) -> Int {
        if compareKeys(upper, smallest) <= 0 || compareKeys(lower, largest) > 0 { return 0 }
        let table = table.takeUnretainedValue()
        let entryCount = Int(table.file.entryCount)
        if compareKeys(lower, smallest) <= 0 && compareKeys(upper, largest) > 0 { return entryCount }
        return try table.reader(mayBlock: mayBlock).estimatedCount(lower, upper, entryCount: entryCount, mayBlock)
    }
}

extension TableReader {
    /// Half of each of the two blocks at the ends is counted, or a quarter of the block when both ends lie in one. If a whole block
    /// lies between them, it tells the entries of a block: one of index entries has far more than one of documents in the same table.
    fileprivate func estimatedCount(
        _ lower: UnsafeRawBufferPointer, _ upper: UnsafeRawBufferPointer, entryCount: Int, _ mayBlock: Bool
    ) throws(StorageError) -> Int {
        guard let index else { return 0 }
        let first = index.ordinal(lower, .max)
        let blockCount = index.ordinal(upper, .max) - first
        if blockCount < 2 { return max(1, entryCount / (blockCount == 1 ? 1 : 4) / index.count) }
        var pin = BlockPin()
        let second = try block(first + 1, of: index, promote: false, mayBlock: mayBlock, pin: &pin)
        let count = blockCount * Int(second.pointee.entry_count)
        pin.release()
        return min(entryCount, count)
    }
}
