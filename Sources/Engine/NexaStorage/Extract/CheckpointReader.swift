import NexaSystem
import NexaTable

/// Reads key ranges of a checkpoint in place. Of its tables it opens only those that meet the
/// ranges, and of their data blocks only those that do. Confined to one thread.
package final class CheckpointReader {
    /// Opening a table reads its index and filter, and most are needed for more than one range.
    private static let openCountMax: Int = 16

    package let state: ManifestState
    private let store: TableStore
    private var recent: [TableReader] = []

    package init(_ state: ManifestState, layout: StoreLayout, fileSystem: any FileSystem) {
        self.state = state
        store = TableStore(
            layout: layout, fileSystem: fileSystem, cache: BlockCache(capacity: 1 << 20), options: TableOptions(),
            nextNumber: state.nextFile)
    }

    /// Visits the live keys of the ranges in order.
    package func forEach(
        in ranges: KeyRanges, _ body: (_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, LSN) -> Void
    ) throws(StorageError) {
        let (source, tombstones): (InternalIterator, [RangeTombstone]) = try entries(in: ranges)
        let live = UserIterator(source: source, tombstones: [RangeTombstoneSet(tombstones)], at: state.flushedLSN)
        try live.seekToFirst()
        while live.isValid {
            body(live.key, live.value, live.lsn)
            try live.next()
        }
    }

    /// All versions of the keys in the ranges, and the range tombstones that may hide some.
    func entries(in ranges: KeyRanges) throws(StorageError) -> (InternalIterator, [RangeTombstone]) {
        let files: [TableFile] = state.files.values.filter { ranges.meets(from: $0.smallestKey, through: $0.largestKey) }
        var tombstones: [RangeTombstone] = []
        for file in files where file.rangeTombstoneCount > 0 {
            tombstones += try open(file).rangeTombstones.tombstones.filter { ranges.meets(from: $0.start, through: $0.end) }
        }
        var runs: [[TableFile]] = files.filter { $0.level == 0 }
            .sorted { ($0.largestLSN, $0.number) > ($1.largestLSN, $1.number) }.map { [$0] }
        for level in 1..<Version.levelCount {
            runs.append(files.filter { $0.level == level }.sorted { isBelow($0.smallestKey, $1.smallestKey) })
        }
        return (MergingIterator(runs.map { RangesIterator($0, in: ranges, open: open) }), tombstones)
    }

    private func open(_ file: TableFile) throws(StorageError) -> TableReader {
        if let known = recent.first(where: { $0.info.fileNumber == file.number }) { return known }
        let reader: TableReader = try store.openTable(file)
        recent = recent.suffix(Self.openCountMax - 1) + [reader]
        return reader
    }
}
