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
    private(set) var partitionCache: PartitionCache?
    /// Nil: the matches of this filter are never cached.
    private(set) var cachedFilter: CachedFilter?
    /// The cached matches at the search's LSN.
    private(set) var cachedMatches: CachedMatches?
    /// The filter's plan without the vector index; nil if it was not planned.
    private(set) var filterPlan: QueryPlan?
    /// Whether the entries of a secondary index are exactly the matches.
    private(set) var isCountable = false
    /// The unstarted scan of `filterPlan`.
    private var scan: MatchScan?

    init(_ source: VectorSource, _ spec: VectorSearchSpec) throws(DocumentError) {
        let (engine, collection, lsn) = (source.store.engine, source.collection, source.snapshot.lsn)
        let documentCount = engine.entryCount(under: collection.id, at: lsn)?.count
        choice = VectorSearchChoice(documentCount: documentCount ?? .max)
        choice.documentCountMin = source.store.vectorOptions.vectorCountMin
        choice.isExact = spec.isExact
        choice.wantedCount = spec.limit + spec.skip
        choice.index = .missing
        guard !spec.isExact else { return }
        let reader: VectorReader = source.vectorReader
        guard let index = collection.vectorIndexes.first(where: { $0.serves(reader, spec.metric) }) else {
            let onField: [VectorIndex] = collection.vectorIndexes.filter { $0.definition.path == reader.path }
            let fitting: VectorIndex? = onField.first { $0.definition.dimensions == reader.dimensions }
            unusable = fitting ?? onField.first
            if unusable != nil { choice.index = fitting == nil ? .otherDimensions : .otherMetric }
            return
        }
        choice.index = .unbuilt
        guard let partitions = index.current else { return }
        try MatchScan.waitUntilApplied(lsn, in: engine, mayBlock: spec.mayBlock)
        guard let table = try partitions.centroids(engine, engine.makeReader(mayBlock: spec.mayBlock), at: lsn) else { return }
        let found = FoundIndex(index: index, partitions: partitions, table: table)
        self.found = found
        choice.index = .ready
        choice.documentCount = documentCount ?? table.trainedCount
        guard choice.reason == .index else { return }
        let cache: VectorCache? = lsn <= engine.appliedLSN ? source.cache : nil
        partitionCache = cache?.partitions(of: found, in: collection)
        guard !source.filter.matchesEverything else { return }
        // With a TTL index, documents stop matching without a write.
        if let cache, source.presence == nil {
            cachedFilter = cache.filter(spec.filter, source.filter, of: found, in: collection)
        }
        try planFilter(source)
    }

    private mutating func planFilter(_ source: VectorSource) throws(DocumentError) {
        let (engine, lsn) = (source.store.engine, source.snapshot.lsn)
        let cached = try cachedFilter?.matches(at: lsn, engine, mayBlock: source.mayBlock)
        cachedMatches = cached?.matches
        let indexIDs = cached == nil ? [] : source.collection.indexes.filter { $0.usableFrom <= lsn }.map(\.id)
        if let known = cached?.plan, known.indexIDs == indexIDs {
            (filterPlan, isCountable, choice.isFilterIndexed) = (known.plan, true, true)
        } else {
            let scan = try source.makeScan()
            self.scan = scan
            (filterPlan, choice.isFilterIndexed) = (scan.plan, scan.indexScan != nil)
            isCountable = scan.indexScan?.mayRepeat == false && !scan.plan.isFiltered && source.presence == nil
            guard isCountable, let cachedMatches else {
                choice.filteredCount = try scan.documentCount(engine, source.collection, mayBlock: source.mayBlock)
                choice.isEstimated = choice.isFilterIndexed
                if choice.readsFilterKeys, try scan.hasFewEntries() {
                    choice.filteredCount = min(choice.filteredCount ?? 0, IndexBatch.countMax)
                    choice.isEstimated = false
                }
                return
            }
            cachedFilter?.remember(CachedFilter.CountingPlan(plan: scan.plan, indexIDs: indexIDs), for: cachedMatches)
        }
        choice.filteredCount = cachedMatches?.count
    }

    /// The matches, if they are cached in this form.
    func cachedMatches(_ form: CachedMatches.Forms) -> CachedMatches? {
        cachedMatches?.forms.contains(form) ?? false ? cachedMatches : nil
    }

    /// Returns the cheapest scan of the filter's matches.
    mutating func takeScan(_ source: VectorSource) throws(DocumentError) -> MatchScan {
        if let scan = scan.take() { scan } else { try source.makeScan() }
    }

    /// For an IVF search. With cached codes, the entries only decide whether the filter is
    /// selective.
    mutating func takeFilterKeys(_ source: VectorSource) throws(DocumentError) -> FilterKeys? {
        let hasCodes = cachedMatches(.codes) != nil
        guard choice.readsFilterKeys, !hasCodes || choice.isEstimated else { return nil }
        let countMax = hasCodes ? choice.narrowCountMax + 1 : .max
        return try takeScan(source).indexScan.map { FilterKeys($0, countMax: countMax, source.context) }
    }
}

extension VectorIndex {
    fileprivate func serves(_ reader: VectorReader, _ metric: VectorMetric) -> Bool {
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
        case .indexes, .textIndex: return plan.estimate ?? 1
        case .range(let lower, let upper):
            let space = collection.keySpace
            do throws(StorageError) {
                return try engine.estimatedEntryCount(
                    from: space.lower + (lower ?? []), below: upper.map { space.lower + $0 } ?? space.upper, mayBlock: mayBlock)
            } catch { throw DocumentError(error) }
        }
    }
}
