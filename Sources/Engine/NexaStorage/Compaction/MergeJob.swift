// Writes one merged run of entries as tables: the work that flush and compaction share.
//
// Retention. Boundaries (pinned snapshots, and what is visible) cut history into stripes. In a stripe only the newest version
// of a key is observable, so it is the only one kept; above the last boundary everything is kept. A deletion in the oldest
// stripe is dropped when bounds and filters show that no table under the output has its key; a version that a range tombstone of its own stripe
// hides is dropped; the tombstone itself goes when nothing under the output can be hidden by it. So the data of a dropped
// collection leaves the disk with the compactions that meet its range tombstone.
//
// Cuts. Tables end between two user keys only. Range tombstones are clipped to `cut ..< next cut`, so tables of one level stay
// disjoint.

import NexaSystem
import NexaTable

/// What a merge has to know beside its source.
struct MergePlan {
    /// Level that the tables will be in.
    var outputLevel: Int
    var boundaries: RetentionBoundaries
    /// Range tombstones of all inputs.
    var tombstones: [RangeTombstone]
    /// Tables under the output, in sorted runs: what deletions may still have to hide. Nil: assume that there is
    /// something everywhere.
    var below: [[TableHandle]]?
    /// Tables of the next level that outputs are aligned with; empty cuts by size alone.
    var alignment: [TableFile]
    /// Bytes of a table, about.
    var tableByteCount: UInt64
    var splitPoints = SplitPoints()
    var effort: CompressionEffort = .fast
    /// New blocks go into the cache while it has room.
    var fillsCache: Bool = true
}

/// Runs one merge. Confined to its thread.
struct MergeJob {
    private let store: TableStore
    private let plan: MergePlan
    private let hiding: RangeTombstoneSet
    /// Tables under the output may be opened for their filters.
    private let opensTables: Bool = Descriptors.areSpare
    private var keptTombstones: [RangeTombstone] = []
    private var outputs: [TableFile] = []
    private var paths: [String] = []
    private var open: (writer: TableWriter, file: any File, number: UInt64)?
    /// Where the open table begins; nil before the first cut.
    private var cutKey: [UInt8]?
    private var overlap: NextLevelOverlap
    /// The split points that are still ahead.
    private var splitPoints: ArraySlice<UInt32>
    /// The open table's writer, for calls that count no reference.
    private var writer: Unmanaged<TableWriter>?

    init(store: TableStore, plan: MergePlan) {
        self.store = store
        self.plan = plan
        hiding = RangeTombstoneSet(plan.tombstones)
        overlap = NextLevelOverlap(plan.alignment)
        splitPoints = plan.splitPoints.prefixes[...]
    }

    /// Writes everything in `source`; `pause` is called about every mebibyte with the number of entries read, and
    /// stops the merge by throwing. The tables are durable on return, their names too. After an error
    /// nothing of them is left.
    static func run(
        _ source: InternalIterator, store: TableStore, plan: MergePlan, pause: (Int) throws(StorageError) -> Void
    ) throws(StorageError) -> [TableFile] {
        var job = MergeJob(store: store, plan: plan)
        do throws(StorageError) {
            try job.merge(source, pause: pause)
            try job.finish()
            return job.outputs
        } catch {
            job.abandon()
            throw error
        }
    }

    /// The same for a merge that is never stopped.
    static func run(_ source: InternalIterator, store: TableStore, plan: MergePlan, pause: () -> Void) throws(StorageError)
        -> [TableFile]
    {
        try run(source, store: store, plan: plan) { (_: Int) in pause() }
    }

    // MARK: - Entries

    private mutating func merge(_ source: InternalIterator, pause: (Int) throws(StorageError) -> Void) throws(StorageError) {
        let boundaries = plan.boundaries
        let oldest: LSN = boundaries.positions[0]
        let hasTombstones: Bool = !hiding.isEmpty
        keptTombstones = plan.tombstones.filter { !isUseless($0) }
        var lastKey = ByteBuffer()
        var lastPrefix: UInt32 = 0
        var lastStripe = -1
        var lastLSN: LSN = 0
        var (readCount, sincePause, sinceCheck): (Int, Int, Int) = (0, 0, 0)
        // Small tables are checked more often, so that they keep their size.
        let checkByteCount = Int(min(plan.tableByteCount / 256, 32 << 10))
        try source.seekToFirst()
        while source.isValid {
            let (key, lsn, value) = (source.key, source.lsn, source.value)
            let stripe: Int = lsn <= oldest ? 0 : boundaries.stripe(of: lsn)
            let isNewKey = readCount == 0 || compareKeys(key, lastKey.bytes) != 0
            if isNewKey {
                lastKey.set(key)
                let prefix: UInt32 = keyPrefix(key)
                if prefix != lastPrefix || sinceCheck >= checkByteCount || overlap.isDue(at: key) {
                    try cutIfDue(before: key, beginsPrefix: prefix != lastPrefix)
                    (lastPrefix, sinceCheck) = (prefix, 0)
                }
            }
            let isHidden =
                !isNewKey && (lsn == lastLSN || (stripe == lastStripe && !boundaries.isAboveAll(stripe)))
            let kind: OpKind = source.kind
            if !isHidden && !(hasTombstones && isCovered(key, lsn: lsn, stripe: stripe))
                && !(kind == .delete && lsn <= oldest && !mayLieBelow(key))
            {
                if writer == nil { try openTable() }
                try writer.unsafelyUnwrapped.add(key: key, lsn: lsn, kind: kind, value: value)
            }
            lastStripe = stripe
            lastLSN = lsn
            readCount += 1
            sinceCheck += key.count + value.count + 16
            sincePause += key.count + value.count + 16
            if sincePause > 1 << 20 {
                sincePause = 0
                try pause(readCount)
            }
            try source.next()
        }
    }

    private func isCovered(_ key: UnsafeRawBufferPointer, lsn: LSN, stripe: Int) -> Bool {
        guard !hiding.isEmpty, !plan.boundaries.isAboveAll(stripe) else { return false }
        return hiding.covering(key, at: plan.boundaries.positions[stripe]) > lsn
    }

    /// False: no table under the output has an entry of `key`.
    private func mayLieBelow(_ key: UnsafeRawBufferPointer) -> Bool {
        guard let below = plan.below else { return true }
        let hash: UInt64 = filterHash(key)
        for tables in below where !tables.isEmpty {
            // More than one table only where a range tombstone ends at the next table's first key.
            for table in tables[Version.firstIndex(in: tables, notBelow: key)...] {
                if compareBytes(key, table.file.smallestKey) < 0 { break }
                if table.mayHaveEntry(hash: hash, opens: opensTables) { return true }
            }
        }
        return false
    }

    private func isUseless(_ tombstone: RangeTombstone) -> Bool {
        guard plan.boundaries.isOldestStripe(tombstone.lsn), let below = plan.below else { return false }
        for tables in below {
            for table in tables
            where compareBytes(table.file.smallestKey, tombstone.end) < 0
                && compareBytes(table.file.largestKey, tombstone.start) >= 0
            {
                return false
            }
        }
        return true
    }

    // MARK: - Tables

    private mutating func cutIfDue(before key: UnsafeRawBufferPointer, beginsPrefix: Bool) throws(StorageError) {
        let crossed = overlap.advance(to: key)
        if beginsPrefix { try split(through: keyPrefix(key)) }
        guard let writer = open?.writer else { return overlap.restart() }
        let byteCount = writer.estimatedByteCount
        let isDue =
            byteCount >= plan.tableByteCount + plan.tableByteCount / 2
            || (byteCount >= plan.tableByteCount && plan.alignment.isEmpty)
            || (byteCount >= plan.tableByteCount / 2 && crossed)
            || (byteCount >= plan.tableByteCount / 4 && beginsPrefix)
            || overlap.byteCount > 10 * plan.tableByteCount
        if isDue { try cut(before: Array(key)) }
    }

    /// Cuts at each split point up to `prefix`, also where only range tombstones lie between two.
    private mutating func split(through prefix: UInt32) throws(StorageError) {
        while let point = splitPoints.first, point <= prefix {
            splitPoints.removeFirst()
            // No key lies before prefix 0, whose first keys may be written already.
            if point > 0 { try cut(before: SplitPoints.key(point)) }
        }
    }

    private mutating func cut(before key: [UInt8]) throws(StorageError) {
        try finishTable(before: key)
        cutKey = key
        overlap.restart()
    }

    private mutating func openTable() throws(StorageError) {
        let number = store.takeFileNumber()
        let path = store.layout.tablePath(number)
        let file = try store.fileSystem.open(path, .createNew)
        paths.append(path)
        let writer = try TableWriter(
            file: file, path: path, fileNumber: number, fileContext: .random(in: .min ... .max),
            options: store.options.forLevel(plan.outputLevel, memoryIsScarce: store.cache.isScarce, effort: plan.effort),
            cache: plan.fillsCache ? store.cache : nil)
        open = (writer, file, number)
        self.writer = .passUnretained(writer)
    }

    /// Closes the open table at `end` (exclusive; nil: the end of all keys), with the range tombstones of its interval.
    private mutating func finishTable(before end: [UInt8]?) throws(StorageError) {
        let clipped = keptTombstones.compactMap { clip($0, from: cutKey, to: end) }
        if open == nil {
            guard !clipped.isEmpty else { return }
            try openTable()
        }
        guard let (writer, file, number) = open else { return }
        for tombstone in clipped { try writer.addRangeTombstone(tombstone) }
        let info = try writer.finish()
        try file.close()
        (open, self.writer) = (nil, nil)
        outputs.append(TableFile(info, number: number, level: plan.outputLevel))
    }

    private func clip(_ tombstone: RangeTombstone, from start: [UInt8]?, to end: [UInt8]?) -> RangeTombstone? {
        var clipped = tombstone
        if let start, compareBytes(clipped.start, start) < 0 { clipped.start = start }
        if let end, compareBytes(clipped.end, end) > 0 { clipped.end = end }
        return compareBytes(clipped.start, clipped.end) < 0 ? clipped : nil
    }

    private mutating func finish() throws(StorageError) {
        try split(through: .max)
        try finishTable(before: nil)
        if !outputs.isEmpty { try store.fileSystem.syncDirectory(store.layout.tableDirectory) }
    }

    private mutating func abandon() {
        open?.file.closeOrLog()
        (open, writer) = (nil, nil)
        for path in paths { store.fileSystem.removeOrLog(path) }
    }
}

extension Unmanaged<TableWriter> {
    @inline(__always)
    fileprivate func add(key: UnsafeRawBufferPointer, lsn: LSN, kind: OpKind, value: UnsafeRawBufferPointer) throws(StorageError)
    {
        let failure: StorageError? = _withUnsafeGuaranteedRef { writer in
            do throws(StorageError) { try writer.add(key: key, lsn: lsn, kind: kind, value: value) } catch { return error }
            return nil
        }
        if let failure { throw failure }
    }
}

extension TableHandle {
    /// False: the table has no put and no deletion of a key with this hash. True where that is not known,
    /// which is safe: whoever needs the table gets its error.
    fileprivate func mayHaveEntry(hash: UInt64, opens: Bool) -> Bool {
        if file.entryCount == 0 { return false }
        return (try? reader(mayBlock: opens))?.filter?.mayContain(hash) ?? true
    }
}

/// How many bytes of the next level lie under the table being written: bounds what its own compaction will have to rewrite.
struct NextLevelOverlap {
    private let tables: [TableFile]
    private var index = 0
    private(set) var byteCount: UInt64 = 0

    init(_ tables: [TableFile]) { self.tables = tables }

    /// `advance` would cross the end of a table.
    @inline(__always)
    func isDue(at key: UnsafeRawBufferPointer) -> Bool {
        index < tables.count && compareBytes(key, tables[index].largestKey) > 0
    }

    /// Moves up to `key`. True when that crossed the end of a table.
    @inline(__always)
    mutating func advance(to key: UnsafeRawBufferPointer) -> Bool {
        var crossed = false
        while isDue(at: key) {
            byteCount += tables[index].byteCount
            index += 1
            crossed = true
        }
        return crossed
    }

    mutating func restart() { byteCount = 0 }
}

extension TableFile {
    /// What the manifest records of a finished table.
    init(_ info: TableInfo, number: UInt64, level: Int) {
        self.init(
            level: level, number: number, byteCount: info.byteCount, smallestKey: info.smallest, largestKey: info.largest,
            smallestLSN: info.lsnMin, largestLSN: info.lsnMax, entryCount: info.entryCount,
            tombstoneCount: info.tombstoneCount + info.rangeTombstoneCount, rangeTombstoneCount: info.rangeTombstoneCount,
            fileContext: info.fileContext, digest: info.digest)
        formatVersion = info.formatVersion
    }
}
