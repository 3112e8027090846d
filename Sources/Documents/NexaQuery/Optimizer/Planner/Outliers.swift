import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import Synchronization

/// The few documents that have an array in an indexed field where the others have one value, or a
/// string in a field whose index has another collation than the query. A scan handles them apart
/// (`Exclusions`), so that the field's bounds and order hold for all the rest.
struct Outliers: Sendable {
    /// The most in one field. The planner reads each.
    static let countMax = 32

    private(set) var keys: [[UInt8]] = []
    /// Those that may match the filter.
    private(set) var matches: [[UInt8]] = []

    var isEmpty: Bool { keys.isEmpty }

    mutating func add(_ found: [[UInt8]]) { for key in found where !keys.contains(key) { keys.append(key) } }

    /// Finds the matches among those in `range`, and forgets the others. A filter whose expressions
    /// may fail or be random is left to the scan, unless exact bounds stand for it.
    mutating func evaluate(_ filter: CompiledFilter, isExact: Bool, in range: KeyRange, _ data: IndexStatistics)
        throws(DocumentError)
    {
        keys.removeAll { !$0.withUnsafeBytes(range.contains) }
        matches.removeAll()
        let isDeferred = !isExact && (filter.expressions != nil || filter.text != nil)
        for key in keys where try isDeferred ? true : data.withDocument(key, filter.evaluate) == true { matches.append(key) }
    }
}

extension IndexStatistics {
    /// Among fewer entries for each outlier, handling them apart saves nothing.
    private static let entriesPerOutlier = 64
    /// The most distinct values of the preceding fields under which a field is probed.
    private static let prefixCountMax = 200
    private static let assumedPlanCount = 64

    /// The keys of some documents, which include all that have an array in a field among the entries
    /// within `bounds`. Nil: there are too many.
    func arrays(_ index: PlannedIndex, field: Int, within bounds: IndexBounds) throws(DocumentError) -> [[UInt8]]? {
        // Under fixed values, a seek finds only the documents that matter.
        let isFixed = bounds.pointCount == field
        // In an index on arrays the probe would fail for every query, at the cost of `countMax` entries.
        if field == 0, index.index?.takeAssumedArrays() == true { return nil }
        if isFixed, let keys = try outliers(index, field: field, .arrays, within: bounds) { return keys }
        if field > 0, let keys = try fanOuts(index, list: FanOut.arrays(in: field)) { return keys }
        return isFixed ? nil : try outliers(index, field: field, .arrays, within: bounds)
    }

    /// The keys of the documents that have a value of these kinds in a field, among the entries
    /// within `bounds`, which cover the fields before it. Nil: there are too many, or finding out
    /// would take too long. An array has an entry of its own, so one seek for each prefix tells.
    func outliers(_ index: PlannedIndex, field: Int, _ kinds: ValueRange, within bounds: IndexBounds) throws(DocumentError)
        -> [[UInt8]]?
    {
        guard bounds.intervals.count <= Self.prefixCountMax, let stored = index.index else { return nil }
        let range = index.keys[field].isDescending ? kinds.inverted : kinds
        do throws(StorageError) {
            var mayExist = bounds.pointCount < field
            for prefix in bounds.intervals where !mayExist {
                mayExist = try hasEntries(in: KeyInterval(range.behind(prefix.lower.bytes), in: stored))
            }
            guard mayExist else { return [] }
            // A transaction would come to depend on all entries within the bounds.
            if bounds.pointCount < field, snapshot.isValidated { return nil }
            var entryCount = 0
            for interval in bounds.intervals { entryCount += try count(KeyInterval(interval, in: stored)) }
            // One branch of a union may be short, and still decide the order of all.
            let isLarge = engine.entryCount(under: collection.id, at: snapshot.lsn)?.count ?? 0 >= 4 * Self.entriesPerOutlier
            let countMax = min(Outliers.countMax, max(entryCount / Self.entriesPerOutlier - 1, isLarge ? 2 : 0))
            guard countMax > 0 else { return nil }
            let run = IndexRun(
                IndexPath(index: index, bounds: bounds.probing(field, for: range), keyRange: KeyRange()), collection)
            // Without the order of the field, a scan reads the entries of one prefix: the probe
            // gives up once the prefixes are more than those.
            let seekCountMax = max(bounds.intervals.count, min(Self.prefixCountMax, Int(Double(entryCount).squareRoot())))
            let found = try keys(of: run, countMax: countMax, seekCountMax: seekCountMax + 8)
            if found == nil, field == 0, kinds == .arrays, countMax == Outliers.countMax, snapshot.transaction == nil {
                stored.assumedArrayCount.store(Self.assumedPlanCount, ordering: .relaxed)
            }
            return found
        } catch { throw DocumentError(error) }
    }

    /// The keys of the documents in a list of `FanOut`. Nil: they are too many, or not known.
    func fanOuts(_ index: PlannedIndex, list: Int) throws(DocumentError) -> [[UInt8]]? {
        guard snapshot.transaction == nil, let stored = index.index,
            try list < FanOut.singletons(in: 0) ? index.marksFanOut : listsSingletons(stored)
        else { return nil }
        let prefix = stored.fanOut.prefix(of: list)
        let markers = reader.makeIterator(lowerBound: prefix, upperBound: KeySpace.upperBound(ofPrefix: prefix), at: snapshot.lsn)
        var keys: [[UInt8]] = []
        do throws(StorageError) {
            try markers.seekToFirst()
            while markers.isValid {
                guard markers.key.count > prefix.count, keys.count < Outliers.countMax else { return nil }
                keys.append(Array(markers.key[prefix.count...]))
                try markers.next()
            }
        } catch { throw DocumentError(error) }
        if keys.isEmpty { return [] }
        return try keys.count < documentCount(in: KeyRange()) / Self.entriesPerOutlier ? keys : nil
    }

    func listsSingletons(_ index: Index) throws(DocumentError) -> Bool {
        try index.note(.listsSingletons, reader, at: snapshot.lsn) != nil
    }

    private func keys(of run: IndexRun, countMax: Int, seekCountMax: Int) throws(StorageError) -> [[UInt8]]? {
        let source = EntrySource(reader: reader, lsn: snapshot.lsn, collection: collection)
        var cursor = EntryCursor(run)
        var batch = IndexBatch()
        while !cursor.isAtEnd {
            guard batch.count <= countMax, cursor.seekCount <= seekCountMax,
                cursor.rejectedCount < IndexBatch.countMax + 4 * cursor.seekCount - 8
            else { return nil }
            try cursor.fill(&batch, countMax: countMax + 1 - batch.count, source)
        }
        return batch.count > countMax ? nil : (0..<batch.count).map { Array(DocumentWorker.documentKey(batch[$0].document)) }
    }

    /// Nil if there is no such document.
    func withDocument(_ key: [UInt8], _ test: (DocumentView) throws(DocumentError) -> Bool) throws(DocumentError) -> Bool? {
        try (collection.keySpace.lower + key).span.withUnsafeBytes { key throws(DocumentError) in
            guard let document = try reader.document(key, at: snapshot.lsn) else { return nil }
            // An event loop cannot pause within a document.
            if !reader.mayBlock, document.bytes.count > 16 << 10 { throw .mustOffload }
            return try test(document.rebased(on: collection.revisionBase))
        }
    }
}

extension Index {
    /// Threads may lose a decrement, which only delays the next probe.
    fileprivate func takeAssumedArrays() -> Bool {
        let count = assumedArrayCount.load(ordering: .relaxed)
        if count > 0 { assumedArrayCount.store(count - 1, ordering: .relaxed) }
        return count > 0
    }
}

extension ValueRange {
    static let arrays = ValueRange(NEXA_ORDER_ARRAY, through: NEXA_ORDER_ARRAY)
    /// The kinds whose encoding depends on the collation.
    static let collated = ValueRange(NEXA_ORDER_STRING, through: NEXA_ORDER_ARRAY)
}
