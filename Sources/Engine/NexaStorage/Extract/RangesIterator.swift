import CSupport
import NexaSystem
import NexaTable

/// Walks forward over the entries of a sorted run that lie in some ranges. It has one table open at
/// a time, and seeks over the gaps between the ranges.
final class RangesIterator: InternalIterator {
    private let files: [TableFile]
    private let ranges: KeyRanges
    private let open: (TableFile) throws(StorageError) -> TableReader
    private var position: Int = 0
    /// Over `files[position]`.
    private var table: LevelIterator?
    /// The end of the range of the current entry; empty after a seek.
    private var upper: [UInt8] = []

    init(_ files: [TableFile], in ranges: KeyRanges, open: @escaping (TableFile) throws(StorageError) -> TableReader) {
        (self.files, self.ranges, self.open) = (files, ranges, open)
        super.init()
    }

    override func seekToFirst() throws(StorageError) { try seek(UnsafeRawBufferPointer(start: nil, count: 0), .max) }

    override func seek(_ key: UnsafeRawBufferPointer, _ lsn: LSN) throws(StorageError) {
        (entry.pointee.valid, upper) = (false, [])
        guard let range = ranges.first(endingAfter: key) else { return }
        let (target, lsn): ([UInt8], LSN) = isBelow(key, range.lower) ? (range.lower, .max) : (Array(key), lsn)
        let found: Int = files.partitioningIndex { !isBelow($0.largestKey, target) }
        if found != position { (position, table) = (found, nil) }
        try enter(at: target, lsn)
        try settle()
    }

    override func next() throws(StorageError) {
        entry.pointee.valid = false
        try table?.next()
        try settle()
    }

    /// Moves to the first entry from the table's current one on that is in a range.
    private func settle() throws(StorageError) {
        while position < files.count {
            if let table, table.isValid {
                if isBelow(table.key, upper) {
                    entry.pointee = table.entry.pointee
                    return
                }
                guard let range = ranges.first(endingAfter: table.key) else { return }
                upper = range.upper
                if isBelow(table.key, range.lower) { try enter(at: range.lower, .max) }
            } else {
                (position, table, upper) = (position + 1, nil, [])
                guard position < files.count, let range = files[position].smallestKey.withUnsafeBytes(ranges.first(endingAfter:))
                else { return }
                try enter(at: range.lower, .max)
            }
        }
    }

    /// Seeks in the current table, or leaves it if it ends before `key`.
    private func enter(at key: [UInt8], _ lsn: LSN) throws(StorageError) {
        guard position < files.count, !isBelow(files[position].largestKey, key) else {
            table = nil
            return
        }
        if table == nil { table = LevelIterator([try open(files[position])], options: TableReadOptions(fillCache: false)) }
        try key.span.withUnsafeBytes { key throws(StorageError) in try table?.seek(key, lsn) }
    }
}
