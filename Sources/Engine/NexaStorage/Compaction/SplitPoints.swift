// Where flushes and compactions end a table whatever its size: at both ends of each of the largest
// collections and indexes. The first four bytes of a key say which one it belongs to.
//
// Without this, every flushed table spans all of them and overlaps everything. With it, ascending
// keys reach the last level without a rewrite, and a small collection's writes never rewrite a large one.

import NexaSystem

/// Key prefixes before which a table ends.
struct SplitPoints {
    /// Ascending.
    private(set) var prefixes: [UInt32] = []

    /// Each one costs a flush up to two more tables, with a sync each.
    private static let largeCountMax: Int = 8

    /// None.
    init() {}

    /// A prefix is large if tables of its own hold a quarter of `tableByteCount`. In memtables of
    /// that size it is large from a sixteenth of their entries on.
    init(_ version: Version, memTables: [MemTable] = [], tableByteCount: UInt64) {
        var sizes: [UInt32: UInt64] = [:]
        for table in version.levels.joined() {
            let prefix: UInt32 = keyPrefix(table.file.smallestKey)
            if prefix == keyPrefix(table.file.largestKey) { sizes[prefix, default: 0] += table.file.byteCount }
        }
        sizes = sizes.filter { $0.value >= tableByteCount / 4 }
        for table in memTables where table.byteCount >= tableByteCount / 4 {
            for (prefix, count) in Self.entryCounts(in: table) where count * 16 >= table.entryCount {
                sizes[prefix, default: 0] += UInt64(table.byteCount / table.entryCount * count)
            }
        }
        let large = sizes.sorted { ($0.value, $0.key) > ($1.value, $1.key) }.prefix(Self.largeCountMax)
        prefixes = Set(large.flatMap { [$0.key, $0.key &+ 1] }).sorted()
    }

    /// The smallest key with this prefix.
    static func key(_ prefix: UInt32) -> [UInt8] {
        var key: [UInt8] = withUnsafeBytes(of: prefix.bigEndian) { Array($0) }
        while key.last == 0 { key.removeLast() }
        return key
    }

    /// Estimates; one seek for each prefix. The iterator of a memtable does no I/O and never throws.
    private static func entryCounts(in table: MemTable) -> [(prefix: UInt32, count: Int)] {
        var counts: [(prefix: UInt32, count: Int)] = []
        let entries: InternalIterator = table.makeIterator()
        try? entries.seekToFirst()
        while entries.isValid, keyPrefix(entries.key) < .max {
            let prefix: UInt32 = keyPrefix(entries.key)
            key(prefix + 1).withUnsafeBytes { end in
                counts.append((prefix, table.estimatedCount(entries.key, end)))
                try? entries.seek(end, .max)
            }
        }
        return counts
    }
}
