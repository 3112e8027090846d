import NexaSystem
import NexaTable
import Synchronization

/// Bytes in table files by key prefix, from the indexes of the tables: no data block is read. It
/// pins the tables of one version, so it must not be kept.
package struct TableSizes {
    fileprivate let version: Version

    /// The bytes of the keys that begin with `id` (big-endian), with old versions, tombstones and a
    /// proportional share of each table's index and filter. Accurate to one block for each table that
    /// also has other keys; only those tables are opened, or throw `wouldBlock`.
    package func byteCount(under id: UInt32, mayBlock: Bool = true) throws(StorageError) -> UInt64 {
        let lower: [UInt8] = withUnsafeBytes(of: id.bigEndian) { Array($0) }
        let upper: [UInt8]? = id == .max ? nil : withUnsafeBytes(of: (id + 1).bigEndian) { Array($0) }
        var byteCount: UInt64 = 0
        for level in 0..<Version.levelCount where !version.levels[level].isEmpty {
            for table in version.tables(inLevel: level, lowerBound: lower, upperBound: upper) {
                let end: UInt64 = try table.byteCount(below: upper, mayBlock: mayBlock)
                byteCount += end - min(end, try table.byteCount(below: lower, mayBlock: mayBlock))
            }
        }
        return byteCount
    }
}

extension TableHandle {
    /// The part of the file that belongs to the keys below `key`; nil: to all keys.
    fileprivate func byteCount(below key: [UInt8]?, mayBlock: Bool) throws(StorageError) -> UInt64 {
        guard let key, compareBytes(key, file.largestKey) <= 0 else { return file.byteCount }
        guard compareBytes(key, file.smallestKey) > 0, let index = try reader(mayBlock: mayBlock).index else { return 0 }
        let offset: UInt64 = index.offset(key.withUnsafeBytes { index.ordinal($0, .max) })
        return UInt64(UInt128(offset) * UInt128(file.byteCount) / UInt128(max(1, index.offset(index.count))))
    }
}

extension Engine {
    /// The sizes of the current tables. What is only in memtables and the log has no part in them.
    package var tableSizes: TableSizes { TableSizes(version: views.load().view.version) }

    /// Changes at least whenever the set of tables does.
    package var viewGeneration: UInt64 { views.generation.load(ordering: .relaxed) }
}
