// Estimates which share of some tables' bytes no reader can see any more. It draws entries, each
// with a probability in proportion to its size, and looks each key up.
//
// So the cost does not depend on the size of the store, and nothing has to be counted at writes or
// kept across a restart. A tiny tombstone weighs as much as the value that it hides, whether it is
// a point or a range tombstone, in a table or still in a memtable.

import CSupport
import NexaSystem
import NexaTable

/// Draws from the tables of one view. Confined to one thread.
struct GarbageSampler {
    struct Sample {
        let table: TableFile
        /// A compaction would drop the entry.
        let isGarbage: Bool
        /// That needs a flush first.
        let needsFlush: Bool
    }

    /// The standard error of a share of 1/5 is then 0.035.
    static let sampleCount: Int = 128

    private let view: View
    /// No reader is below this LSN.
    private let horizon: LSN
    private var seed: UInt64
    /// The lookup of an index entry would end the deferred ordering of a bulk load's memtables.
    var readsMemTables = true

    init(view: View, horizon: LSN, seed: UInt64) {
        self.view = view
        self.horizon = horizon
        self.seed = seed
    }

    /// One entry from each of `sampleCount` equal parts of the tables' bytes, fewer if `mustStop`.
    /// What cannot be read counts as live.
    mutating func draw(from files: [TableFile], mustStop: () -> Bool) -> [Sample] {
        let tables: [TableHandle] = view.version.handles(of: files)
        let part = Double(files.byteCount) / Double(Self.sampleCount)
        var samples: [Sample] = []
        var (index, start): (Int, UInt64) = (0, 0)
        while !files.isEmpty, samples.count < Self.sampleCount, !mustStop() {
            let position = UInt64(part * (Double(samples.count) + random()))
            while index + 1 < files.count, position >= start + files[index].byteCount {
                start += files[index].byteCount
                index += 1
            }
            let share = Double(position - start) / Double(max(files[index].byteCount, 1))
            // An unreadable table gives no reason to compact. Reads and the scrub report it.
            let found = (try? judge(tables[index], at: share)) ?? (isGarbage: false, needsFlush: false)
            samples.append(Sample(table: files[index], isGarbage: found.isGarbage, needsFlush: found.needsFlush))
        }
        return samples
    }

    private mutating func judge(_ table: TableHandle, at share: Double) throws(StorageError) -> (
        isGarbage: Bool, needsFlush: Bool
    ) {
        let reader: TableReader = try table.reader(mayBlock: true)
        guard let index = reader.index else { return (false, false) }
        let offset = UInt64(Double(index.offset(index.count)) * share)
        let ordinal: Int = min((0..<index.count).partitioningIndex { index.offset($0 + 1) > offset }, index.count - 1)
        var pin = BlockPin()
        let block = try reader.block(ordinal, of: index, promote: false, mayBlock: true, pin: &pin)
        let (key, entry) = drawEntry(of: block)
        pin.release()
        guard entry.lsn <= horizon else { return (false, false) }
        guard entry.kind == OpKind.put.rawValue else { return (true, false) }
        return try key.withBytes { (key) throws(StorageError) -> (isGarbage: Bool, needsFlush: Bool) in
            var pin = BlockPin()
            let hash: UInt64 = filterHash(key)
            let stored: StoredValue? = try view.version.get(key, hash: hash, at: horizon, pin: &pin, mayBlock: true)
            guard stored?.lsn == entry.lsn else { return (true, false) }
            guard readsMemTables else { return (false, false) }
            switch view.find(key, hash: hash, at: horizon) {
            case .absent: return (false, false)
            case .deleted: return (true, true)
            // To replace a value by one of its size frees nothing.
            case .value(let value, _): return value.count < entry.value_len / 2 ? (true, true) : (false, false)
            }
        }
    }

    /// Weighted reservoir sampling. The pointers of the returned entry are not valid.
    private mutating func drawEntry(of block: UnsafePointer<nexa_block>) -> (key: [UInt8], entry: nexa_entry) {
        let capacity = Int(block.pointee.key_len_max) + Int(NEXA_KEY_BUFFER_SLACK)
        return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: capacity) { buffer in
            var cursor = nexa_block_cursor()
            cursor.key_buffer = buffer.baseAddress
            cursor.key_capacity = buffer.count
            let status = nexa_block_cursor_attach(&cursor, block)
            precondition(status == NEXA_OK, "the key buffer has room for the block's longest key")
            var drawn: (key: [UInt8], entry: nexa_entry) = ([], nexa_entry())
            var total: Double = 0
            nexa_block_cursor_first(&cursor)
            while cursor.entry.valid {
                let weight = Double(cursor.entry.key_len) + Double(cursor.entry.value_len) + 1
                total += weight
                if random() * total < weight {
                    drawn = (Array(UnsafeBufferPointer(start: cursor.entry.key, count: Int(cursor.entry.key_len))), cursor.entry)
                }
                nexa_block_cursor_next(&cursor)
            }
            return drawn
        }
    }

    /// In `0..<1`; a function of the seed, so that simulations repeat.
    private mutating func random() -> Double {
        seed &+= 1
        return Double(withUnsafeBytes(of: seed) { filterHash($0) } >> 11) / Double(1 << 53)
    }
}
