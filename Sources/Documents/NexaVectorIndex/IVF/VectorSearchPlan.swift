import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem

/// Plans a vector search: gathers the inputs of `VectorSearchChoice` and prepares what it chooses.
struct VectorSearchPlan {
    /// A vector index that is complete at the search's LSN.
    struct FoundIndex {
        let index: VectorIndex
        let partitions: IVFPartitions
        let table: CentroidTable
    }

    private(set) var choice: VectorSearchChoice
    /// The index with the field, dimensions and metric of the search.
    private(set) var found: FoundIndex?
    /// An index on the field whose metric or dimensions differ from those of the search.
    private(set) var unusable: VectorIndex?
    private(set) var caches: VectorCache.IndexCaches?
    /// The filter's index entries, if they are summarised.
    private var summarised: IndexSummary.Selection?
    /// The unstarted scan of `filterPlan`.
    private var scan: MatchScan?

    init(_ source: VectorSource, wantedCount: Int) throws(DocumentError) {
        let (engine, collection, lsn) = (source.store.engine, source.collection, source.snapshot.lsn)
        let documentCount = engine.entryCount(under: collection.id, at: lsn)?.count
        choice = VectorSearchChoice(documentCount: documentCount ?? .max)
        choice.documentCountMin = source.store.vectorOptions.vectorCountMin
        choice.isExact = source.isExact
        choice.wantedCount = wantedCount
        choice.index = .missing
        guard !source.isExact else { return }
        let reader: VectorReader = source.vectorReader
        guard let index = collection.vectorIndex(where: { $0.serves(reader, source.metric) }) else {
            let onField: [VectorIndex] = collection.vectorIndexes.filter { $0.definition.path == reader.path }
            let fitting: VectorIndex? = onField.first { $0.definition.dimensions == reader.dimensions }
            unusable = fitting ?? onField.first
            if unusable != nil { choice.index = fitting == nil ? .otherDimensions : .otherMetric }
            return
        }
        choice.index = .unbuilt
        guard let partitions = index.current else { return }
        try engine.waitUntilApplied(lsn, mayBlock: source.mayBlock)
        defer { source.reader.release() }
        guard let table = try partitions.centroids(engine, source.reader, at: lsn) else { return }
        let found = FoundIndex(index: index, partitions: partitions, table: table)
        self.found = found
        choice.index = .ready
        choice.documentCount = documentCount ?? table.trainedCount
        guard choice.reason == .index else { return }
        if lsn <= engine.appliedLSN { caches = source.cache?.caches(of: found, in: collection) }
        if source.isFiltered { try planFilter(source) }
    }

    private mutating func planFilter(_ source: VectorSource) throws(DocumentError) {
        let scan: MatchScan = try source.makeScan()
        self.scan = scan
        choice.isFilterIndexed = scan.indexScan != nil
        choice.isEstimated = choice.isFilterIndexed
        choice.filteredCount = try scan.documentCount(source.store.engine, source.collection, mayBlock: source.mayBlock)
        if caches != nil, let entries: IndexRanges = scan.indexRanges, choice.wantsSummary(of: entries.estimate),
            let found: IndexSummary.Selection = source.cache?.summaries.select(
                entries, in: source.collection, at: source.snapshot.lsn),
            // Whether the filter is narrow must not depend on the cache, so in doubt the entries
            // decide.
            found.countMin > choice.narrowCountMax
        {
            (summarised, choice.summarisedCount) = (found, found.count)
        }
        if summarised == nil, choice.readsFilterKeys, try scan.hasFewEntries() {
            choice.filteredCount = min(choice.filteredCount ?? 0, IndexBatch.countMax)
            choice.isEstimated = false
        }
    }

    /// Returns the cheapest scan of the filter's matches.
    mutating func takeScan(_ source: VectorSource) throws(DocumentError) -> MatchScan {
        if let scan = scan.take() { scan } else { try source.makeScan() }
    }

    /// For an IVF search.
    mutating func takeFilterKeys(_ source: VectorSource) throws(DocumentError) -> FilterKeys? {
        if let summarised { return FilterKeys(.summary(summarised), source.context) }
        guard choice.readsFilterKeys else { return nil }
        return try takeScan(source).indexScan.map { FilterKeys(.entries($0), source.context) }
    }
}

extension VectorIndex {
    func serves(_ reader: VectorReader, _ metric: VectorMetric) -> Bool {
        definition.dimensions == reader.dimensions && definition.metric == metric && definition.path == reader.path
    }
}

extension MatchScan {
    /// The estimated number of documents or entries read; nil: the whole collection.
    fileprivate func documentCount(_ engine: Engine, _ collection: Collection, mayBlock: Bool) throws(DocumentError) -> Int? {
        switch plan.access {
        case .nothing: return 0
        case .keys(let count): return count
        case .collection: return nil
        case .indexes, .keyIndex: return plan.estimate ?? 1
        case .range(let lower, let upper):
            let space = collection.keySpace
            do throws(StorageError) {
                return try engine.estimatedEntryCount(
                    from: space.lower + (lower ?? []), below: upper.map { space.lower + $0 } ?? space.upper, mayBlock: mayBlock)
            } catch { throw DocumentError(error) }
        }
    }
}
