import CSupport
import NexaSystem

/// The index of an open table, decoded once: which data block may hold a key, and where each block lies.
///
/// A search compares prefixes: the 16 bytes of a separator behind those that all have in common. Fewer would be equal for most
/// blocks of a table with several collections or indexes. It finds the group of rows by `groupEnds`, which is small enough to stay
/// in the processor's cache, and loads the whole group at once: one wait for memory instead of one for each step of a bisection.
///
/// Immutable after `init`. `@unchecked Sendable`: its memory is not written afterwards.
package final class TableIndex: @unchecked Sendable {
    /// Two halves, because a `UInt128` would pad the row to 32 bytes.
    private struct Row {
        var high: UInt64
        var low: UInt64
        var offset: UInt64

        var prefix: UInt128 { UInt128(high) << 64 | UInt128(low) }
    }

    /// `countBelow` relies on four quarters of four.
    private static var groupRowCount: Int { 16 }

    /// Data blocks.
    package let count: Int
    let byteCount: Int
    private let block: UnsafeMutablePointer<nexa_block>
    private let raw: UnsafeMutablePointer<UInt8>
    /// One for each block, then rows with the highest prefix and the end of the last block, up to a whole group.
    private let rows: UnsafeMutablePointer<Row>
    /// The last prefix of each group.
    private let groupEnds: UnsafeMutableBufferPointer<UInt128>
    /// What all separators begin with.
    private var common = UnsafeRawBufferPointer(start: nil, count: 0)

    /// Nil: the bytes are not an index of blocks that lie behind each other from 0 to `dataEnd`.
    init?(raw bytes: UnsafeRawBufferPointer, blockCount: UInt64, dataEnd: UInt64) {
        var shape = nexa_block_shape()
        guard nexa_block_read_shape(bytes.bytePointer, bytes.count, &shape) == NEXA_OK, UInt64(shape.entry_count) == blockCount,
            shape.restart_count == shape.entry_count
        else { return nil }
        count = Int(blockCount)
        block = .allocate(capacity: 1)
        block.initialize(to: nexa_block())
        raw = .allocate(capacity: bytes.count)
        groupEnds = .allocate(capacity: count / Self.groupRowCount + 1)
        rows = .allocate(capacity: groupEnds.count * Self.groupRowCount)
        byteCount = bytes.count + groupEnds.count * (MemoryLayout<UInt128>.stride + Self.groupRowCount * MemoryLayout<Row>.stride)
        UnsafeMutableRawPointer(raw).copyMemory(from: bytes.baseAddress!, byteCount: bytes.count)
        guard openRawBlock(raw, bytes.count, nil, 0, block), readRows(dataEnd) else { return nil }
    }

    deinit {
        block.deallocate()
        raw.deallocate()
        rows.deallocate()
        groupEnds.deallocate()
    }

    private func readRows(_ dataEnd: UInt64) -> Bool {
        common = UnsafeRawBufferPointer(rebasing: separator(0).key.prefix(Int(block.pointee.common_len)))
        rows.initialize(repeating: Row(high: .max, low: .max, offset: dataEnd), count: groupEnds.count * Self.groupRowCount)
        var entry = nexa_entry()
        var end: UInt64 = 0
        for ordinal in 0..<count {
            nexa_block_entry_at(block, UInt32(ordinal), &entry)
            guard let handle = BlockHandle(UnsafeRawBufferPointer(start: entry.value, count: Int(entry.value_len))),
                handle.offset == end, handle.lies(from: end, to: dataEnd)
            else { return false }
            rows[ordinal] = row(UnsafeRawBufferPointer(start: entry.key, count: Int(entry.key_len)), offset: end)
            end = handle.end
        }
        for group in groupEnds.indices { groupEnds[group] = rows[(group + 1) * Self.groupRowCount - 1].prefix }
        return end == dataEnd
    }

    /// `key` begins with `common`. A short one is filled with zeros, so a lower key never has a higher prefix.
    @inline(__always)
    private func row(_ key: UnsafeRawBufferPointer, offset: UInt64 = 0) -> Row {
        let count = key.count - common.count
        guard count > 0, let start = key.baseAddress else { return Row(high: 0, low: 0, offset: offset) }
        let rest = start.assumingMemoryBound(to: UInt8.self) + common.count
        return Row(
            high: nexa_load_be64_padded(rest, count), low: count > 8 ? nexa_load_be64_padded(rest + 8, count - 8) : 0,
            offset: offset)
    }

    /// Ordinal of the only block that can hold the first entry at or behind (key, lsn) with that key; `count` when none can.
    package func ordinal(_ key: UnsafeRawBufferPointer, _ lsn: LSN) -> Int {
        guard nexa_common_prefix(key.bytePointer, key.count, common.bytePointer, common.count) == common.count else {
            return compareKeys(key, common) < 0 ? 0 : count
        }
        let found: Search = search(for: row(key).prefix)
        found.prefetch()
        return ordinal(key, lsn, found)
    }

    /// A key's prefix and the group of rows that it belongs to.
    package struct Search {
        fileprivate var prefix: UInt128 = 0
        fileprivate var firstRow: Int = 0
        fileprivate var group: UnsafeRawPointer?

        package init() {}

        fileprivate init(prefix: UInt128, firstRow: Int, group: UnsafeRawPointer) {
            self.prefix = prefix
            self.firstRow = firstRow
            self.group = group
        }

        /// Prefetches the rows that the second half of the search reads.
        @inline(__always)
        package func prefetch() {
            guard let group else { return }
            for line in 0...groupRowCount * MemoryLayout<Row>.stride / 64 { nexa_block_prefetch_slot(group + 64 * line) }
        }
    }

    /// The first half of `ordinal`. Nil: the key does not begin as all separators do.
    @inline(__always)
    package func beginSearch(_ key: UnsafeRawBufferPointer) -> Search? {
        guard nexa_common_prefix(key.bytePointer, key.count, common.bytePointer, common.count) == common.count else { return nil }
        return search(for: row(key).prefix)
    }

    @inline(__always)
    package func ordinal(_ key: UnsafeRawBufferPointer, _ lsn: LSN, _ search: Search) -> Int {
        var low = countBelow(search)
        guard rows[low].prefix == search.prefix else { return low }
        var high: Int = count
        if search.prefix != .max {
            // The rows with this prefix mostly end in the same group.
            var next: Search = search
            next.prefix &+= 1
            if rows[search.firstRow &+ Self.groupRowCount &- 1].prefix < next.prefix { next = self.search(for: next.prefix) }
            high = countBelow(next)
        }
        while low < high {
            let middle = (low + high) / 2
            let other = separator(middle)
            let order = nexa_internal_compare(other.key.bytePointer, other.key.count, other.lsn, key.bytePointer, key.count, lsn)
            if order < 0 { low = middle + 1 } else { high = middle }
        }
        return low
    }

    @inline(__always)
    private func search(for prefix: UInt128) -> Search {
        // The last group ends with the highest prefix, so there is one whose end is not lower.
        var (group, left) = (0, groupEnds.count)
        while left > 1 {
            let half = left &>> 1
            group &+= half & (0 &- Self.bit(groupEnds[group &+ half &- 1] < prefix))
            left &-= half
        }
        let firstRow: Int = group &* Self.groupRowCount
        return Search(prefix: prefix, firstRow: firstRow, group: UnsafeRawPointer(rows + firstRow))
    }

    /// The number of blocks whose prefix is lower. It finds the quarter of the group, then the row;
    /// the last row of either is known not to be lower. No branch depends on a comparison.
    @inline(__always)
    private func countBelow(_ search: Search) -> Int {
        let quarter: Int = search.firstRow &+ 4 &* countOfThree(below: search.prefix, from: rows + search.firstRow + 3, stride: 4)
        return quarter &+ countOfThree(below: search.prefix, from: rows + quarter, stride: 1)
    }

    @inline(__always)
    private func countOfThree(below prefix: UInt128, from first: UnsafeMutablePointer<Row>, stride: Int) -> Int {
        Self.bit(first[0].prefix < prefix) &+ Self.bit(first[stride].prefix < prefix)
            &+ Self.bit(first[2 &* stride].prefix < prefix)
    }

    /// 1 or 0. The compiler turns `condition ? 1 : 0` into a branch.
    @inline(__always)
    private static func bit(_ condition: Bool) -> Int { Int(unsafeBitCast(condition, to: UInt8.self)) }

    @inline(__always)
    package func offset(_ ordinal: Int) -> UInt64 { rows[ordinal].offset }

    package func handle(_ ordinal: Int) -> BlockHandle {
        BlockHandle(offset: offset(ordinal), byteCount: UInt32(offset(ordinal + 1) - offset(ordinal)))
    }

    /// The separator of a block: at or above its last entry, below the first one of the next block.
    package func separator(_ ordinal: Int) -> (key: UnsafeRawBufferPointer, lsn: LSN) {
        var entry = nexa_entry()
        nexa_block_entry_at(block, UInt32(ordinal), &entry)
        return (UnsafeRawBufferPointer(start: entry.key, count: Int(entry.key_len)), entry.lsn)
    }
}

/// The filter of an open table. `@unchecked Sendable`: as the index.
package final class TableFilter: @unchecked Sendable {
    let byteCount: Int
    private let memory: UnsafeMutableRawPointer
    /// Valid as long as the filter.
    package let bloom: UnsafePointer<nexa_bloom>

    /// Nil: the bytes are not a filter.
    init?(raw bytes: UnsafeRawBufferPointer) {
        byteCount = bytes.count
        // The lines behind the header start on a cache line.
        let lead = 64 - Int(NEXA_BLOOM_HEADER_BYTE_COUNT)
        memory = .allocate(byteCount: lead + bytes.count, alignment: 64)
        let copy = memory + lead
        if let base = bytes.baseAddress { copy.copyMemory(from: base, byteCount: bytes.count) }
        let view = UnsafeMutablePointer<nexa_bloom>.allocate(capacity: 1)
        view.initialize(to: nexa_bloom())
        bloom = UnsafePointer(view)
        guard nexa_bloom_open(copy.assumingMemoryBound(to: UInt8.self), bytes.count, view) == NEXA_OK else { return nil }
    }

    deinit {
        bloom.deallocate()
        memory.deallocate()
    }

    @inline(__always)
    package func mayContain(_ hash: UInt64) -> Bool { nexa_bloom_may_contain(bloom, hash) }
}
