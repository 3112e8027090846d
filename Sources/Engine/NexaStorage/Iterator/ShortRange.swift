import CSupport
import NexaSystem
import NexaTable

/// Copies of a few neighbouring entries, as an iterator at one LSN shows them. For so few, making an iterator is most of the
/// work; this is reused from range to range. Confined to one thread.
///
///     each source      the newest version of every key, up to `countMax` of them
///     all together     merged, without deleted keys, as far as every source was read
package final class ShortRange {
    private struct Entry {
        /// Where its key and its value lie in `memory`.
        var key: Int
        var keyByteCount: Int
        var value: Int
        var valueByteCount: Int
        var lsn: LSN
        var isPut: Bool
    }

    /// What a source gives at most, unless one entry alone is larger.
    private static let byteCountMax = 64 << 10
    /// Versions that are read from one source at most; there are more only where a reader is far behind the writers.
    private static let versionCountMax = 2_000
    /// Deletions and other versions in a row that are read at most: an iterator can seek past them.
    private static let skippedCountMax: Int = 12

    private var memory = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    private var byteCount = 0
    private var entries: ContiguousArray<Entry> = []
    /// The first key that not all sources were read for.
    private var end: Entry?

    // Where the entries and the bytes of the current source begin, and how many of its versions were read.
    private var firstPlace = 0
    private var firstByte = 0
    private var versionCount = 0
    private var skippedCount: Int = 0
    private var countMax = 0
    private var lsnMax: LSN = 0

    /// Nothing in the range was written or deleted after this LSN, up to the one that was read.
    package private(set) var newestLSN: LSN = 0

    package init() {}

    deinit { memory.deallocate() }

    /// Entries that were found.
    package var count: Int { entries.count }
    package func key(_ place: Int) -> UnsafeRawBufferPointer { key(entries[place]) }
    package func value(_ place: Int) -> UnsafeRawBufferPointer {
        bytes(entries[place].value, entries[place].valueByteCount)
    }
    package func lsn(_ place: Int) -> LSN { entries[place].lsn }
    /// Where the rest of the range begins; nil: this is all of it.
    package var rest: UnsafeRawBufferPointer? { end.map(key) }

    private func key(_ entry: Entry) -> UnsafeRawBufferPointer { bytes(entry.key, entry.keyByteCount) }

    private func bytes(_ start: Int, _ count: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: memory[start..<start + count])
    }

    package func removeAll() {
        entries.removeAll(keepingCapacity: true)
        byteCount = 0
        end = nil
    }

    /// False: there are range tombstones, or too many deletions or versions: an iterator has to read it.
    func fill(
        _ view: View, from lower: UnsafeRawBufferPointer, below upper: UnsafeRawBufferPointer, countMax: Int, at lsn: LSN,
        mayBlock: Bool
    ) throws(StorageError) -> Bool {
        removeAll()
        self.countMax = max(2, countMax)
        lsnMax = lsn
        // A deletion up to the floor may have left no entry.
        newestLSN = min(view.floor, lsn)
        guard compareKeys(lower, upper) < 0 else { return true }
        entries.reserveCapacity(min(self.countMax, 64))
        var sourceCount = 0
        for table in view.tables {
            beginSource()
            let isRead = table._withUnsafeGuaranteedRef { table in
                if Self.meets(table.rangeTombstones(from: lower, below: upper), lower, upper) { return false }
                table.forEach(from: lower, below: upper) { take($0) }
                return true
            }
            guard isRead, versionCount <= Self.versionCountMax else { return false }
            if entries.count > firstPlace { sourceCount += 1 }
        }
        var pin = BlockPin()
        for level in 0..<Version.levelCount {
            let slots = view.version.bounds.level(level)
            guard slots.count > 0 else { continue }
            beginSource()
            for slot in slots[(level == 0 ? 0 : TableBounds.firstIndex(in: slots, notBelow: lower))...] {
                if compareKeys(upper, slot.smallest) <= 0 {
                    if level == 0 { continue } else { break }
                }
                if level == 0 {
                    if compareKeys(lower, slot.largest) > 0 { continue }
                    beginSource()
                }
                let reader = try slot.table.takeUnretainedValue().reader(mayBlock: mayBlock)
                if Self.meets(reader.rangeTombstones, lower, upper) { return false }
                let isWhole = try read(reader, from: lower, below: upper, mayBlock, &pin)
                guard versionCount <= Self.versionCountMax else { return false }
                if level == 0, entries.count > firstPlace { sourceCount += 1 }
                if level > 0, !isWhole { break }
            }
            if level > 0, entries.count > firstPlace { sourceCount += 1 }
        }
        settle(isMerged: sourceCount > 1)
        return true
    }

    // MARK: Sources

    private func beginSource() { (firstPlace, firstByte, versionCount, skippedCount) = (entries.count, byteCount, 0, 0) }

    /// False: the source was left before `upper`.
    private func read(
        _ table: TableReader, from lower: UnsafeRawBufferPointer, below upper: UnsafeRawBufferPointer, _ mayBlock: Bool,
        _ pin: inout BlockPin
    ) throws(StorageError) -> Bool {
        guard let index = table.index else { return true }
        let first = index.ordinal(lower, .max)
        for ordinal in first..<max(first, index.count) {
            let block = try table.block(ordinal, of: index, promote: true, mayBlock: mayBlock, pin: &pin)
            switch read(block, from: ordinal == first ? lower : nil, below: upper) {
            case .next: continue
            case .whole: return true
            case .enough: return false
            }
        }
        return true
    }

    private enum BlockEnd {
        /// The range may go on in the next block.
        case next
        case whole
        case enough
    }

    private func read(
        _ block: UnsafePointer<nexa_block>, from lower: UnsafeRawBufferPointer?, below upper: UnsafeRawBufferPointer
    ) -> BlockEnd {
        let byteCount = Int(block.pointee.key_len_max) + Int(NEXA_KEY_BUFFER_SLACK)
        return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: byteCount) { buffer in
            var cursor = nexa_block_cursor()
            cursor.key_buffer = buffer.baseAddress
            cursor.key_capacity = buffer.count
            let status = nexa_block_cursor_attach(&cursor, block)
            precondition(status == NEXA_OK, "the key buffer has room for the block's longest key")
            if let lower {
                nexa_block_cursor_seek(&cursor, lower.bytePointer, lower.count, .max)
            } else {
                nexa_block_cursor_first(&cursor)
            }
            while cursor.entry.valid {
                let order = nexa_key_compare(cursor.entry.key, Int(cursor.entry.key_len), upper.bytePointer, upper.count)
                if order >= 0 { return .whole }
                if !take(cursor.entry) { return .enough }
                nexa_block_cursor_next(&cursor)
            }
            return .next
        }
    }

    private static func meets(
        _ tombstones: RangeTombstoneSet, _ lower: UnsafeRawBufferPointer, _ upper: UnsafeRawBufferPointer
    ) -> Bool {
        !tombstones.isEmpty && tombstones.meets(lowerBound: Array(lower), upperBound: Array(upper))
    }

    /// Copies an entry unless it is too new, or older than the one in front of it. False: the source has given enough.
    private func take(_ entry: nexa_entry) -> Bool {
        skippedCount += 1
        versionCount = skippedCount > Self.skippedCountMax ? Self.versionCountMax + 1 : versionCount + 1
        if versionCount > Self.versionCountMax { return false }
        if entry.lsn > lsnMax { return true }
        newestLSN = max(newestLSN, entry.lsn)
        let key = UnsafeRawBufferPointer(start: entry.key, count: Int(entry.key_len))
        if entries.count > firstPlace, compareKeys(self.key(entries[entries.count - 1]), key) == 0 { return true }
        let (keyByteCount, valueByteCount) = (Int(entry.key_len), Int(entry.value_len))
        if memory.count - byteCount < keyByteCount + valueByteCount { grow(by: keyByteCount + valueByteCount) }
        let target = memory.baseAddress! + byteCount
        if keyByteCount > 0 { target.copyMemory(from: entry.key, byteCount: keyByteCount) }
        if valueByteCount > 0 { (target + keyByteCount).copyMemory(from: entry.value, byteCount: valueByteCount) }
        let copy = Entry(
            key: byteCount, keyByteCount: keyByteCount, value: byteCount + keyByteCount, valueByteCount: valueByteCount,
            lsn: entry.lsn, isPut: entry.kind == OpKind.put.rawValue)
        entries.append(copy)
        if copy.isPut { skippedCount = 0 }
        byteCount += keyByteCount + valueByteCount
        // At least two entries: the last one only says where the rest begins, and is left out of the result.
        let count = entries.count - firstPlace
        if count < 2 || (count < countMax && byteCount - firstByte < Self.byteCountMax) { return true }
        if end.map({ compareKeys(self.key(copy), self.key($0)) < 0 }) ?? true { end = copy }
        return false
    }

    private func grow(by count: Int) {
        let larger = UnsafeMutableRawBufferPointer.allocate(
            byteCount: max(4096, 2 * memory.count, byteCount + count), alignment: 16)
        if byteCount > 0 { larger.copyMemory(from: UnsafeRawBufferPointer(rebasing: memory[..<byteCount])) }
        memory.deallocate()
        memory = larger
    }

    // MARK: All together

    /// Of each key the newest version stays, unless it is a deletion.
    private func settle(isMerged: Bool) {
        if isMerged {
            entries.sort { left, right in
                let order = compareKeys(key(left), key(right))
                return order == 0 ? left.lsn > right.lsn : order < 0
            }
        }
        var count = 0
        var last: Entry?
        for place in entries.indices {
            let entry = entries[place]
            if let end, compareKeys(key(entry), key(end)) >= 0 { break }
            if isMerged {
                if let last, compareKeys(key(last), key(entry)) == 0 { continue }
                last = entry
            }
            guard entry.isPut else { continue }
            entries[count] = entry
            count += 1
        }
        entries.removeSubrange(count...)
    }
}
