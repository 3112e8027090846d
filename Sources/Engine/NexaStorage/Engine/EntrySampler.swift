// Uniform random access to a key range, by acceptance/rejection sampling (Olken and Rotem, "Random
// Sampling from B+ Trees", 1989), applied to all runs of the LSM tree at once.
//
// Each memtable leaf and each table block has as many slots as it can have entries, and a draw
// picks one of all slots. It is rejected unless the slot holds the version of a key that the
// snapshot sees. Every visible key is in exactly one slot, so all are equally likely, whatever
// their distribution, the sizes of their values and their numbers of versions.
//
// The exception: a leaf that a concurrent insert splits loses half of its entries to a new one,
// which only the next sampler knows.

import CSupport
import NexaSystem
import NexaTable

/// Draws from the view that the engine had when it was made. Confined to one thread at a time.
package final class EntrySampler {
    private enum Pages {
        case leaves(MemTable, [UInt32])
        case blocks(TableReader, TableIndex, first: Int)
    }

    /// A memtable or table, and its part of all slots.
    private struct Part {
        let pages: Pages
        let slotsPerPage: Int
        let slots: Range<Int>
    }

    private let view: View
    private let reader: Reader
    private let lower: [UInt8]
    private let upper: [UInt8]
    private let lsn: LSN
    private var parts: [Part] = []
    private var seed = UInt64.random(in: 0 ... .max)
    private var drawnKey = ByteBuffer()

    /// Samples `lower..<upper` at `lsn`, which a snapshot must pin. No value in the range is
    /// shorter than `valueByteCountMin`. Opens the tables of the range, but reads no data block.
    package init(_ engine: Engine, from lower: [UInt8], below upper: [UInt8], at lsn: LSN, valueByteCountMin: Int)
        throws(StorageError)
    {
        (view, reader) = (engine.views.load().view, engine.makeReader())
        (self.lower, self.upper, self.lsn) = (lower, upper, lsn)
        for slot in view.memTables where !slot.table.isEmpty && slot.firstLSN <= lsn {
            let leaves = slot.table.leaves(from: lower, below: upper)
            add(.leaves(slot.table, leaves), count: leaves.count, slotsPerPage: MemTable.leafSlotCount)
        }
        for level in 0..<Version.levelCount {
            for handle in view.version.tables(inLevel: level, lowerBound: lower, upperBound: upper) {
                let table = try handle.reader(mayBlock: true)
                guard let index = table.index else { continue }
                let first = lower.withUnsafeBytes { index.ordinal($0, .max) }
                let end = min(upper.withUnsafeBytes { index.ordinal($0, .max) } + 1, index.count)
                let slotCount = Self.putCountMax(
                    table.info, blockCount: index.count, blockByteCount: engine.options.blockByteCount, valueByteCountMin)
                add(.blocks(table, index, first: first), count: end - first, slotsPerPage: slotCount)
            }
        }
    }

    private func add(_ pages: Pages, count: Int, slotsPerPage: Int) {
        guard count > 0, slotsPerPage > 0 else { return }
        parts.append(Part(pages: pages, slotsPerPage: slotsPerPage, slots: slotCount..<slotCount + count * slotsPerPage))
    }

    /// An upper bound of the puts of the range in one block. A block ends with the entry that fills
    /// it to the configured size, or to the larger one of a node that is short of memory. A table
    /// does not record which, but all its blocks except the last have reached that size.
    private static func putCountMax(_ table: TableInfo, blockCount: Int, blockByteCount: Int, _ valueByteCountMin: Int) -> Int {
        let (entryCount, large) = (Int(table.entryCount), blockByteCount * TableOptions.scarceFactor)
        // An entry's header takes 4 to 20 bytes, with its share of the restarts; a block's tail 40.
        let byteCountMax = Int(table.rawKeyByteCount + table.rawValueByteCount) + 20 * entryCount + 40 * blockCount
        let target = byteCountMax < large * (blockCount - 1) ? blockByteCount : large
        return min(target / (valueByteCountMin + 4) + 1, entryCount - blockCount + 1, entryCount - Int(table.tombstoneCount))
    }

    /// Divided by the number of visible keys, this is the expected number of draws for one of them.
    package var slotCount: Int { parts.last?.slots.upperBound ?? 0 }

    /// One trial, which reads one block at most before it looks the key up. Nil: rejected. The
    /// result is valid until the next call.
    package func draw() throws(StorageError) -> (key: UnsafeRawBufferPointer, value: StoredValue)? {
        guard slotCount > 0 else { return nil }
        seed &+= 1
        let number = Int(withUnsafeBytes(of: seed) { filterHash($0) }.multipliedFullWidth(by: UInt64(slotCount)).high)
        let part = parts[parts.partitioningIndex { number < $0.slots.upperBound }]
        let (page, slot) = (number - part.slots.lowerBound).quotientAndRemainder(dividingBy: part.slotsPerPage)
        switch part.pages {
        case .leaves(let table, let leaves):
            guard let entry = table.entry(inLeaf: leaves[page], slot: slot), isCandidate(entry) else { return nil }
            let key = UnsafeRawBufferPointer(start: entry.key, count: Int(entry.key_len))
            // Compares addresses, because a batch that writes a key twice leaves two entries with
            // one LSN.
            guard let value = try reader.get(key, at: lsn), value.bytes.baseAddress == UnsafeRawPointer(entry.value)
            else { return nil }
            return (key, value)
        case .blocks(let table, let index, let first):
            var pin = BlockPin()
            let found = findCandidate(
                slot, in: try table.block(first + page, of: index, promote: false, mayBlock: true, pin: &pin))
            pin.release()
            guard let found, let value = try reader.get(drawnKey.bytes, at: lsn), value.lsn == found else { return nil }
            return (drawnKey.bytes, value)
        }
    }

    private func isCandidate(_ entry: nexa_entry) -> Bool {
        let key = UnsafeRawBufferPointer(start: entry.key, count: Int(entry.key_len))
        return entry.kind == OpKind.put.rawValue && !isBelow(key, lower) && isBelow(key, upper)
    }

    /// The LSN of the candidate with this number in a block. Copies its key to `drawnKey`.
    private func findCandidate(_ number: Int, in block: UnsafePointer<nexa_block>) -> LSN? {
        guard number < block.pointee.entry_count else { return nil }
        let capacity = Int(block.pointee.key_len_max) + Int(NEXA_KEY_BUFFER_SLACK)
        return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: capacity) { buffer in
            var cursor = nexa_block_cursor()
            (cursor.key_buffer, cursor.key_capacity) = (buffer.baseAddress, buffer.count)
            let status = nexa_block_cursor_attach(&cursor, block)
            precondition(status == NEXA_OK, "the key buffer has room for the block's longest key")
            var remaining = number
            nexa_block_cursor_first(&cursor)
            while cursor.entry.valid {
                if isCandidate(cursor.entry) { remaining -= 1 }
                if remaining < 0 {
                    drawnKey.set(UnsafeRawBufferPointer(start: cursor.entry.key, count: Int(cursor.entry.key_len)))
                    return cursor.entry.lsn
                }
                nexa_block_cursor_next(&cursor)
            }
            return nil
        }
    }
}
