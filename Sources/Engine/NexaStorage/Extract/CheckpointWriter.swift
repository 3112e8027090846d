import NexaSystem
import NexaTable
import NexaWAL

/// Writes a checkpoint that has only some key ranges of another one, and what the WAL after that
/// has written to them. Entries keep their LSNs. Confined to one thread.
///
///     source's tables ── merged ──► the last level
///     WAL records ── filtered ──► a memtable ──► L0
///
/// The keys are not counted; the engine that opens the checkpoint does that.
package final class CheckpointWriter {
    package typealias Entry = (key: [UInt8], value: [UInt8], lsn: LSN)

    private static let memTableByteCount: Int = 64 << 20

    private let store: TableStore
    private let ranges: KeyRanges
    private let expander = PayloadExpander()
    private var tables: [TableFile] = []
    private var memTable: MemTable?
    private var clusterVersion: ClusterVersion?

    /// The directory must have its subdirectories, and no files of a store.
    package init(_ ranges: KeyRanges, into layout: StoreLayout, fileSystem: any FileSystem, storeUUID: StoreUUID) {
        var options = TableOptions()
        options.storeUUID = storeUUID
        store = TableStore(
            layout: layout, fileSystem: fileSystem, cache: BlockCache(capacity: 1 << 20), options: options, nextNumber: 1)
        self.ranges = ranges
    }

    /// Adds entries that precede all ranges.
    package func put(_ entries: [Entry]) throws(StorageError) {
        let byteCount: Int = entries.reduce(MemTable.capacityMin) {
            $0 + MemTable.insertByteCountMax(keyByteCount: $1.key.count, valueByteCount: $1.value.count)
        }
        let table = try MemTable(capacity: 2 * byteCount, id: 0)
        for (key, value, lsn) in entries {
            precondition(ranges.all.first.map { isBelow(key, $0.lower) } ?? true, "the tables of the last level are disjoint")
            let isInserted: Bool = key.withUnsafeBytes { key in
                value.withUnsafeBytes { table.insert(kind: .put, key: key, value: $0, lsn: lsn) }
            }
            invariant(isInserted, "the memtable was sized for the entries")
        }
        try write(table.makeIterator(), [], level: Version.levelCount - 1) {}
    }

    /// Copies the ranges. `poll` is called about every mebibyte, and may throw to end the copy.
    package func copy(from source: CheckpointReader, poll: () throws(StorageError) -> Void) throws(StorageError) {
        let (entries, tombstones): (InternalIterator, [RangeTombstone]) = try source.entries(in: ranges)
        try write(entries, tombstones, level: Version.levelCount - 1, poll: poll)
        clusterVersion = source.state.clusterVersion
    }

    /// Applies the record's operations on the ranges. False: its payload is not a batch.
    package func apply(_ record: ReplicatedRecord) throws(StorageError) -> Bool {
        guard record.header.type == .batch || record.header.type == .ddl else { return true }
        guard let payload = expander.expand(record.stored, record.header), BatchPayload.counts(payload) != nil else {
            return false
        }
        var cursor = BatchCursor(payload)
        while let operation = try? cursor.next() {
            let isWanted: Bool =
                operation.kind == .rangeDelete
                ? ranges.meets(from: Array(operation.key), through: Array(operation.value)) : ranges.contains(operation.key)
            guard isWanted, !insert(operation, at: record.header.lsn) else { continue }
            try flush()
            let byteCount: Int = MemTable.insertByteCountMax(
                keyByteCount: operation.key.count, valueByteCount: operation.value.count)
            memTable = try MemTable(capacity: max(Self.memTableByteCount, 2 * byteCount), id: 0)
            let isInserted: Bool = insert(operation, at: record.header.lsn)
            invariant(isInserted, "an empty memtable has room for one operation")
        }
        return true
    }

    /// Makes the directory a store whose log continues after `point`.
    package func finish(at point: LogPoint, epochs: [EpochStart]) throws(StorageError) -> CheckpointManifest {
        try flush()
        var edit = VersionEdit()
        (edit.added, edit.nextFile, edit.epochs) = (tables, store.nextFileNumber, epochs)
        edit.clusterVersion = clusterVersion
        return try CheckpointManifest.write(
            edit, of: store.options.storeUUID, at: point, in: store.layout.directory, store.fileSystem)
    }

    private func insert(_ operation: BatchOperation, at lsn: LSN) -> Bool {
        guard let memTable else { return false }
        return operation.kind == .rangeDelete
            ? memTable.insertRangeTombstone(start: operation.key, end: operation.value, lsn: lsn)
            : memTable.insert(kind: operation.kind, key: operation.key, value: operation.value, lsn: lsn)
    }

    private func flush() throws(StorageError) {
        guard let table = memTable.take() else { return }
        try write(table.makeIterator(), table.rangeTombstones.tombstones, level: 0) {}
    }

    private func write(
        _ entries: InternalIterator, _ tombstones: [RangeTombstone], level: Int, poll: () throws(StorageError) -> Void
    ) throws(StorageError) {
        let plan = MergePlan(
            outputLevel: level, boundaries: RetentionBoundaries(pinned: [], visible: .max), tombstones: tombstones,
            below: level == 0 ? nil : [], alignment: [],
            tableByteCount: level == 0 ? .max / 64 : UInt64(EngineOptions(memoryByteCount: 1 << 30).tableByteCount),
            fillsCache: false)
        tables += try MergeJob.run(entries, store: store, plan: plan) { (_: Int) throws(StorageError) in try poll() }
    }
}
