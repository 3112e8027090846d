import NexaStorage

/// How a search finds its documents: gathers the numbers for `VectorSearchChoice`, and makes what the choice needs.
struct VectorSearchPlan {
    /// A vector index that is complete at the position of the search.
    struct FoundIndex {
        let index: VectorIndex
        let clusters: VectorClusters
        let table: CentroidTable
    }

    let choice: VectorSearchChoice
    let reason: VectorSearchChoice.Reason
    /// The index with the field, dimensions and metric of the search.
    let found: FoundIndex?
    private(set) var matches: MatchScan?

    init(
        _ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter, _ reader: VectorReader, _ snapshot: Snapshot,
        _ spec: VectorSearchSpec
    ) throws(DocumentError) {
        let engine = store.engine
        let documentCount = engine.entryCount(under: collection.id, at: snapshot.lsn)?.count
        var choice = VectorSearchChoice(documentCount: documentCount ?? .max)
        choice.documentCountMin = store.vectorOptions.vectorCountMin
        choice.isExact = spec.isExact
        choice.wantedCount = spec.limit + spec.skip
        var found: FoundIndex?
        choice.index = .missing
        if !spec.isExact, let index = collection.vectorIndexes.first(where: { $0.serves(reader, spec.metric) }) {
            choice.index = .unbuilt
            if let clusters = index.current {
                try MatchScan.waitUntilApplied(snapshot.lsn, in: engine, mayBlock: spec.mayBlock)
                if let table = try clusters.centroids(engine, engine.makeReader(mayBlock: spec.mayBlock), at: snapshot.lsn) {
                    found = FoundIndex(index: index, clusters: clusters, table: table)
                    choice.index = .ready
                    choice.documentCount = documentCount ?? table.trainedCount
                }
            }
        }
        if choice.reason == .index, !filter.matchesEverything {
            let matches = try Self.matches(store, collection, filter, snapshot, mayBlock: spec.mayBlock)
            choice.filteredCount = try matches.documentCount(engine, collection, mayBlock: spec.mayBlock)
            choice.isFilterIndexed = matches.indexScan != nil
            self.matches = matches
        }
        self.choice = choice
        self.found = found
        reason = choice.reason
    }

    /// For a search by the clusters; they take the place of `matches`.
    func makeFilterKeys() -> FilterKeys? { choice.readsFilterKeys ? matches?.indexScan.map(FilterKeys.init) : nil }

    /// The documents of the filter, by whatever way costs least.
    static func matches(
        _ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter, _ snapshot: Snapshot, mayBlock: Bool
    ) throws(DocumentError) -> MatchScan {
        var request = MatchRequest()
        request.snapshot = snapshot
        request.mayBlock = mayBlock
        return try MatchScan(store, collection, filter, request)
    }
}

extension VectorIndex {
    fileprivate func serves(_ reader: VectorReader, _ metric: VectorMetric) -> Bool {
        definition.dimensions == reader.dimensions && definition.metric == metric && definition.path == reader.path
    }
}

extension MatchScan {
    /// About how many documents or entries are read; nil: those of the whole collection.
    fileprivate func documentCount(_ engine: Engine, _ collection: Collection, mayBlock: Bool) throws(DocumentError) -> Int? {
        switch plan.access {
        case .nothing: return 0
        case .keys(let count): return count
        case .collection: return nil
        case .indexes: return plan.estimate ?? 1
        case .range(let lower, let upper):
            let space = collection.keySpace
            do throws(StorageError) {
                return try engine.estimatedEntryCount(
                    from: space.lower + (lower ?? []), below: upper.map { space.lower + $0 } ?? space.upper, mayBlock: mayBlock)
            } catch { throw DocumentError(error) }
        }
    }
}
