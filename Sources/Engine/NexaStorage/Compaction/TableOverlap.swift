// Which tables of a level meet a range of keys.

import NexaSystem
import NexaTable

extension TableFile {
    func overlaps(_ smallest: [UInt8], _ largest: [UInt8]) -> Bool {
        compareBytes(smallestKey, largest) <= 0 && compareBytes(largestKey, smallest) >= 0
    }
}

extension [TableFile] {
    var byteCount: UInt64 { reduce(0) { $0 + $1.byteCount } }
}

extension [[TableFile]] {
    /// The tables with keys from `smallest` through `largest` (nil: no bound), in the level's order.
    /// A binary search below L0.
    func tables(inLevel level: Int, _ smallest: [UInt8], _ largest: [UInt8]?) -> [TableFile] {
        func beginsInRange(_ table: TableFile) -> Bool { largest.map { compareBytes(table.smallestKey, $0) <= 0 } ?? true }
        func endsInRange(_ table: TableFile) -> Bool { compareBytes(table.largestKey, smallest) >= 0 }
        if level == 0 { return self[0].filter { beginsInRange($0) && endsInRange($0) } }
        return [TableFile](self[level][self[level].partitioningIndex(endsInRange)...].prefix(while: beginsInRange))
    }

    /// The tables that meet the range from the smallest to the largest key of `inputs`.
    func tables(inLevel level: Int, overlapping inputs: [TableFile]) -> [TableFile] {
        guard let smallest = inputs.map(\.smallestKey).min(by: isBelow) else { return [] }
        return tables(inLevel: level, smallest, inputs.map(\.largestKey).max(by: isBelow))
    }
}

extension Version {
    /// What the manifest says of the tables, by level.
    var files: [[TableFile]] { levels.enumerated().map { level, tables in tables.map { $0.file(inLevel: level) } } }

    /// The handles of these files, in their order.
    func handles(of files: [TableFile]) -> [TableHandle] {
        let numbers: Set<UInt64> = Set(files.map(\.number))
        var found: [UInt64: TableHandle] = [:]
        for table in levels.joined() where numbers.contains(table.file.number) { found[table.file.number] = table }
        return files.map { found[$0.number]! }
    }
}
