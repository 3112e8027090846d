import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// A segment with its deletions at one snapshot.
struct LiveSegment: Sendable {
    var info: TextManifest.Segment
    let segment: Segment
    var deletions: Deletions?
    /// For a segment in memory, the deltas that it was made from.
    var deltas: DeltaSet?

    /// Opens the segments of a manifest, reusing what `known` has of them.
    static func open(
        _ manifest: TextManifest, _ source: TextSource, reusing known: [LiveSegment], caches: Bool
    ) throws(DocumentError) -> [LiveSegment] {
        let byID: [UInt64: LiveSegment] = Dictionary(known.lazy.map { ($0.info.id, $0) }) { first, _ in first }
        return try manifest.segments.map { info throws(DocumentError) in
            let old: LiveSegment? = byID[info.id]
            let segment: Segment = if let old { old.segment } else { try Segment(info, source, caches: caches) }
            var live = LiveSegment(info: info, segment: segment)
            guard info.deletedCount > 0 else { return live }
            // A segment's deletions only grow, so their count identifies a stored bitmap.
            let stored: Deletions? = old?.deletions?.recent.isEmpty == true ? old?.deletions : old?.deletions?.stored
            live.deletions = stored?.count == info.deletedCount ? stored : try Deletions(info, source)
            return live
        }
    }

    /// Deletes the documents for which a normalized set has a delta.
    mutating func delete(supersededBy deltas: DeltaSet, _ source: TextSource) throws(DocumentError) {
        var keys = KeyCursor(segment)
        var found: [UInt32] = []
        var length: Int = 0
        var isPastEnd: Bool = false
        try deltas.forEachDelta { key, _ throws(DocumentError) in
            if isPastEnd { return }
            let (count, isExact) = try keys.find(key, source)
            isPastEnd = count == info.documentCount
            guard isExact, deletions?.contains(count - 1) != true else { return }
            found.append(UInt32(count - 1))
            length += Int(try keys.document(count - 1, source).length)
        }
        delete(found, length: length)
    }

    private mutating func delete(_ documents: [UInt32], length: Int) {
        guard !documents.isEmpty else { return }
        deletions = Deletions(deletions, adding: documents, documentCount: info.documentCount)
        info.deletedCount += documents.count
        info.deletedLength += length
    }

    /// The postings of live documents in a list of this segment.
    func liveCount(in list: PostingList, _ source: TextSource) throws(DocumentError) -> Int {
        guard let deletions else { return list.count }
        guard let deleted: Int = deletions.count(in: list, documentCount: info.documentCount) else { throw source.index.damage }
        return list.count - deleted
    }
}

/// The whole index at one snapshot: the stored segments, then the unfolded deltas as segments in
/// memory. A key is live in at most one of them.
final class TextView: Sendable {
    let segments: [LiveSegment]
    /// The view holds at all LSNs from this one up to the next write to the index.
    let lsn: LSN
    /// BM25's N: the documents that have at least one term.
    let documentCount: Int
    let meanLength: Double

    init(_ segments: [LiveSegment], at lsn: LSN) {
        self.segments = segments
        self.lsn = lsn
        documentCount = segments.reduce(0) { $0 + $1.info.liveCount }
        let length: Int = segments.reduce(0) { $0 + $1.info.totalLength - $1.info.deletedLength }
        meanLength = Double(max(1, length)) / Double(max(1, documentCount))
    }
}

/// Builds the view at a snapshot in steps, from an earlier view or else from the store.
struct TextViewBuilder {
    /// The deltas of one step, and of one segment in memory.
    private static let stepByteCount: Int = 256 << 10

    private var segments: [LiveSegment]
    /// The keys of the deltas to apply, descending; or else the scan of all deltas.
    private var keys: [[UInt8]] = []
    private var scan: EngineIterator?

    /// `keys`: the engine keys of all deltas written after `base`.
    init(_ base: TextView, keys: [[UInt8]]) {
        segments = base.segments
        self.keys = keys.sorted { $1.lexicographicallyPrecedes($0) }
    }

    /// Starts from the stored manifest. Throws NO_SUCH_INDEX unless the index is usable.
    init(_ source: TextSource, reusing known: [LiveSegment], caches: Bool) throws(DocumentError) {
        let index: TextIndex = source.index
        guard let manifest = try TextManifest.read(index, source.reader, at: source.snapshot.lsn) else {
            throw index.unusable("does not exist")
        }
        guard manifest.fingerprint == index.fingerprint else { throw Self.mismatch(index) }
        guard manifest.buildStart == nil else { throw index.unusable("is still being built: retry when it is ready") }
        segments = try LiveSegment.open(manifest, source, reusing: known, caches: caches)
        let prefix: [UInt8] = TextKey.prefix(.delta, of: index.id)
        scan = try source.entries(from: prefix + manifest.deltaStart, below: KeySpace.upperBound(ofPrefix: prefix))
    }

    /// Returns the view once it is complete.
    mutating func step(_ source: TextSource) throws(DocumentError) -> TextView? {
        var deltas = DeltaSet()
        func add(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) throws(DocumentError) {
            guard try deltas.add(stored: key, value, of: source.index) else { throw Self.mismatch(source.index) }
        }
        while deltas.byteCount < Self.stepByteCount, let scan, scan.isValid {
            try add(scan.key, scan.value)
            try DocumentError.mapping { () throws(StorageError) in try scan.next() }
        }
        while deltas.byteCount < Self.stepByteCount, let key: [UInt8] = keys.popLast() {
            try key.span.withUnsafeBytes { key throws(DocumentError) in
                let stored = try DocumentError.mapping { () throws(StorageError) in
                    try source.reader.get(key, at: source.snapshot.lsn)
                }
                guard let stored else { throw source.index.damage }
                try add(key, stored.bytes)
            }
        }
        if deltas.count > 0 { try apply(deltas, source) }
        return keys.isEmpty && scan?.isValid != true ? TextView(segments, at: source.snapshot.lsn) : nil
    }

    /// Small segments in memory are merged like the digits of a binary counter, so a stream of
    /// single writes inverts each delta O(log n) times.
    private mutating func apply(_ added: consuming DeltaSet, _ source: TextSource) throws(DocumentError) {
        added.normalize()
        for place: Int in segments.indices { try segments[place].delete(supersededBy: added, source) }
        segments.removeAll { $0.deltas != nil && $0.info.liveCount == 0 }
        var deltas: DeltaSet = added
        while let last: LiveSegment = segments.last, let older: DeltaSet = last.deltas, older.byteCount <= 2 * deltas.byteCount,
            older.byteCount + deltas.byteCount <= Self.stepByteCount
        {
            guard source.reader.mayBlock || older.byteCount < 8 << 10 else { throw .mustOffload }
            var number: Int = 0
            older.forEachDelta { key, delta in
                guard !delta.isEmpty else { return }
                if last.deletions?.contains(number) != true { deltas.add(key, delta: delta) }
                number += 1
            }
            deltas.normalize()
            segments.removeLast()
        }
        guard source.reader.mayBlock || deltas.byteCount < 32 << 10 else { throw .mustOffload }
        let writer: SegmentWriter = try deltas.invert(id: 0, source.index)
        guard writer.info.documentCount > 0 else { return }
        let segment = Segment(writer, source.store.engine, extraByteCount: 2 * deltas.byteCount)
        segments.append(LiveSegment(info: writer.info, segment: segment, deltas: deltas))
    }

    private static func mismatch(_ index: TextIndex) -> DocumentError {
        index.unusable(
            "was built with another version of the analyzer: the leader rebuilds it, and only nodes with the leader's version can search it"
        )
    }
}
