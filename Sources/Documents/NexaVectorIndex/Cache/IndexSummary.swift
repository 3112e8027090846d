import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// The document key hashes of a secondary index, in index order and divided into equi-depth
/// buckets: 4 bytes per entry. It yields `FilterKeys` for any key range at about a nanosecond per
/// key, a fiftieth of reading the entries, so a filter need not recur to be fast.
///
/// Invariant: for every LSN from `start` on, a range's hashes are a superset of its entries', and
/// its `countMin` is at most their number. Writes only add to a log and to counts of deletes, so
/// there are no versions. When writes amount to an eighth of the entries, the summary is stale and
/// is rebuilt.
final class IndexSummary: Sendable {
    private static let bucketCountMax: Int = 4_096
    private static let stepEntryCount: Int = 1 << 15
    /// The limit of the bucket bounds, and of the writes that are held back during the build.
    private static let keyByteCountMax: Int = 4 << 20

    private struct Write {
        var key: [UInt8]
        /// Nil: a delete.
        var hash: UInt32?
    }

    private let lock = NexaLock()
    private let share: CacheShare
    private let bucketSize: Int
    private let writeCountMax: Int
    // Written by `step` until `start` is set, then immutable.
    nonisolated(unsafe) private var build: (snapshot: Snapshot, entries: EngineIterator)?
    nonisolated(unsafe) private var reservedByteCount: Int
    nonisolated(unsafe) private var hashes: ContiguousArray<UInt32> = []
    /// The first key of each bucket but the first.
    nonisolated(unsafe) private var bounds = ByteArena()
    nonisolated(unsafe) private var boundEnds: ContiguousArray<UInt32> = [0]
    nonisolated(unsafe) private var watch: KeyWatch?
    // Guarded by `lock`.
    nonisolated(unsafe) private var start: LSN?
    nonisolated(unsafe) private var heldBack: [Write] = []
    nonisolated(unsafe) private var heldBackByteCount: Int = 0
    nonisolated(unsafe) private var added: ContiguousArray<(bucket: UInt32, hash: UInt32)> = []
    nonisolated(unsafe) private var deletedCounts: ContiguousArray<Int32> = []
    nonisolated(unsafe) private var writeCount: Int = 0

    /// Begins the build; nil if the summary does not fit in the share.
    init?(_ engine: Engine, _ index: Index, _ share: CacheShare) throws(DocumentError) {
        guard let count: Int = engine.entryCount(under: index.id, at: engine.appliedLSN)?.count else { return nil }
        self.share = share
        bucketSize = max(8, count / Self.bucketCountMax + 1)
        writeCountMax = count / 8 + 1_024
        reservedByteCount = 0
        // A write takes 4 bytes if the build reads it, and 8 in the log, which grows by doubling.
        guard share.reserve(4 * count + 20 * writeCountMax) else { return nil }
        reservedByteCount = 4 * count + 20 * writeCountMax
        hashes.reserveCapacity(count + writeCountMax)
        watch = engine.watchValues(prefix: index.id) { [weak self] key, value, _ in self?.note(key, value) }
        let snapshot: Snapshot = engine.makeSnapshot(atLeast: try engine.settledLSN())
        let prefix: [UInt8] = withUnsafeBytes(of: index.id.bigEndian) { Array($0) }
        // The index's notes begin with 0.
        let entries: EngineIterator = engine.makeReader().makeIterator(
            lowerBound: prefix + [1], upperBound: KeySpace.upperBound(ofPrefix: prefix), at: snapshot.lsn, fillCache: false)
        try DocumentError.mapping { () throws(StorageError) in try entries.seekToFirst() }
        build = (snapshot, entries)
    }

    deinit { share.release(reservedByteCount) }

    var isStale: Bool { lock.withLock { writeCount > writeCountMax } }

    // MARK: Build

    /// Reads the next entries. Returns true once the summary is complete or stale. Confined to one
    /// thread.
    func step() throws(DocumentError) -> Bool {
        guard let (snapshot, entries) = build else { return true }
        let end: Int = hashes.count + Self.stepEntryCount
        while entries.isValid, hashes.count < end {
            guard let documentKey: UnsafeRawBufferPointer = IndexEntry.documentKey(entries.key, entries.value) else {
                throw DocumentError(.corruption, "An index entry is damaged; run `nexadb check`")
            }
            if !hashes.isEmpty, hashes.count % bucketSize == 0 {
                _ = bounds.append(entries.key)
                boundEnds.append(UInt32(bounds.byteCount))
            }
            hashes.append(FilterKeys.hash(documentKey))
            try DocumentError.mapping { () throws(StorageError) in try entries.next() }
        }
        if entries.isValid, bounds.byteCount <= Self.keyByteCountMax, !isStale { return false }
        let byteCount: Int = 2 * bounds.byteCount + 12 * boundEnds.count
        let fits: Bool = !entries.isValid && share.reserve(byteCount)
        if fits { reservedByteCount += byteCount }
        lock.withLock {
            if !fits { writeCount = .max / 2 }
            (start, deletedCounts) = (snapshot.lsn, ContiguousArray(repeating: 0, count: boundEnds.count))
            for write in heldBack { write.key.withUnsafeBytes { record($0, write.hash) } }
            heldBack = []
        }
        build = nil
        return true
    }

    // MARK: Writes

    private func note(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer?) {
        guard key.count > IndexEntry.prefixByteCount, key[IndexEntry.prefixByteCount] != 0 else { return }
        let hash: UInt32? = value.flatMap { IndexEntry.documentKey(key, $0) }.map(FilterKeys.hash)
        lock.withLock {
            writeCount += 1
            guard writeCount <= writeCountMax else { return }
            guard start == nil else { return record(key, hash) }
            heldBack.append(Write(key: Array(key), hash: hash))
            heldBackByteCount += key.count + 64
            if heldBackByteCount > Self.keyByteCountMax { writeCount = .max / 2 }
        }
    }

    private func record(_ key: UnsafeRawBufferPointer, _ hash: UInt32?) {
        let bucket: Int = bucket(of: key)
        if let hash { added.append((UInt32(bucket), hash)) } else { deletedCounts[bucket] += 1 }
    }

    private func bucket(of key: UnsafeRawBufferPointer) -> Int {
        var (lower, upper): (Int, Int) = (0, boundEnds.count - 1)
        while lower < upper {
            let middle: Int = (lower + upper) / 2
            let bound: UnsafeRawBufferPointer = bounds.bytes(
                at: Int(boundEnds[middle]), count: Int(boundEnds[middle + 1] - boundEnds[middle]))
            if isBelow(key, bound) { upper = middle } else { lower = middle + 1 }
        }
        return lower
    }

    // MARK: Searches

    /// A superset of the entries in some key ranges.
    struct Selection {
        /// Shares the summary's memory.
        var slices: [ArraySlice<UInt32>] = []
        /// At least so many entries are in the ranges.
        var countMin: Int = 0

        var count: Int { slices.reduce(0) { $0 + $1.count } }
    }

    /// Adds the entries in the ascending, disjoint `ranges` to `selection`. Returns false if the
    /// summary does not cover `lsn`, which is applied.
    func select(_ ranges: [(lower: [UInt8], upper: [UInt8])], at lsn: LSN, into selection: inout Selection) -> Bool {
        guard lock.withLock({ lsn >= start ?? .max }) else { return false }
        let spans: [ClosedRange<Int>] = ranges.map { range in
            let first: Int = range.lower.withUnsafeBytes(bucket)
            return first...max(first, range.upper.withUnsafeBytes(bucket))
        }
        var isSelected: ContiguousArray<Bool> = ContiguousArray(repeating: false, count: boundEnds.count)
        var end: Int = 0
        for span in spans {
            for bucket in span { isSelected[bucket] = true }
            let start: Int = max(end, span.lowerBound * bucketSize)
            end = max(start, min(hashes.count, (span.upperBound + 1) * bucketSize))
            if start < end { selection.slices.append(hashes[start..<end]) }
        }
        return lock.withLock {
            guard writeCount <= writeCountMax else { return false }
            // The first and last buckets of a span are only partly in its range.
            for span in spans {
                for bucket in span.dropFirst().dropLast() {
                    selection.countMin += max(0, bucketSize - Int(deletedCounts[bucket]))
                }
            }
            var recent: ArraySlice<UInt32> = []
            for (bucket, hash) in added where isSelected[Int(bucket)] { recent.append(hash) }
            selection.slices.append(recent)
            return true
        }
    }
}
