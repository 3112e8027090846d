import NexaSystem
import NexaTable

extension Engine {
    /// The end of a piece of `lower..<upper` that begins at `lower` and has about `blockCount`
    /// blocks of each memtable, L0 table and level at most. It is above `lower`, and `upper` for the
    /// last piece. Reads no data block, but may open a table; one that fails to open is ignored,
    /// and left to the scan that reaches it.
    package func splitKey(from lower: [UInt8], below upper: [UInt8], blockCount: Int) -> [UInt8] {
        let view: View = views.load().view
        defer { withExtendedLifetime(view) {} }
        return lower.withUnsafeBytes { lower in
            var end: [UInt8] = upper
            func consider(_ key: UnsafeRawBufferPointer) {
                if compareBytes(lower, key) < 0, compareBytes(key, end) < 0 { end = Array(key) }
            }
            func walk(_ run: ArraySlice<TableHandle>) {
                var remaining: Int = blockCount
                for table in run {
                    guard compareBytes(table.file.smallestKey, end) < 0 else { return }
                    // An unreadable table only makes the part larger; its scan throws the error.
                    guard compareBytes(lower, table.file.largestKey) <= 0, let index = try? table.reader(mayBlock: true).index
                    else { continue }
                    let ordinal: Int = index.ordinal(lower, .max) + remaining
                    if ordinal < index.count { return consider(index.separator(ordinal).key) }
                    remaining = ordinal - index.count
                }
            }
            for (level, tables) in view.version.levels.enumerated().reversed() {
                if level > 0 {
                    walk(tables[Version.firstIndex(in: tables, notBelow: lower)...])
                } else {
                    for place in tables.indices { walk(tables[place...place]) }
                }
            }
            // A leaf has about as many documents as four blocks.
            for slot in view.memTables where !slot.table.isEmpty {
                if let key = slot.table.keyAfter(lower, leafCount: 1 + blockCount / 4) { consider(key) }
            }
            return end
        }
    }

    /// The same for a backward scan: the start of a piece that ends at `upper`. It is below
    /// `upper`, and `lower` for the last piece.
    package func splitKey(below upper: [UInt8], downTo lower: [UInt8], blockCount: Int) -> [UInt8] {
        let view = views.load().view
        defer { withExtendedLifetime(view) {} }
        return upper.withUnsafeBytes { upper in
            var start = lower
            func consider(_ key: UnsafeRawBufferPointer) {
                if compareBytes(key, start) > 0, compareKeys(key, upper) < 0 { start = Array(key) }
            }
            func walk(_ run: ArraySlice<TableHandle>) {
                var remaining = blockCount
                for table in run.reversed() {
                    guard !isBelow(table.file.largestKey, start) else { return }
                    // An unreadable table only makes the part larger; its scan throws the error.
                    guard compareBytes(upper, table.file.smallestKey) > 0, let index = try? table.reader(mayBlock: true).index
                    else { continue }
                    let ordinal = index.ordinal(upper, .max) - remaining
                    if ordinal >= 0 { return consider(index.separator(ordinal).key) }
                    remaining = -ordinal
                }
            }
            for (level, tables) in view.version.levels.enumerated().reversed() {
                if level > 0 {
                    walk(tables.prefix(Version.firstIndex(in: tables, notBelow: upper) + 1))
                } else {
                    for place in tables.indices { walk(tables[place...place]) }
                }
            }
            for slot in view.memTables where !slot.table.isEmpty {
                if let key = slot.table.keyBefore(upper, leafCount: 1 + blockCount / 4) { consider(key) }
            }
            return start
        }
    }
}
