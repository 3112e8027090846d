import NexaStorage
import NexaWire

/// A running VECTOR_SEARCH: the documents whose vectors are nearest to one vector, or to each of several.
///
/// `VectorSearchChoice` says whether it scores every document of the filter or reads the clusters of a vector index. Either way the
/// scores are exact, those of the documents at one snapshot, and the filter runs before the limit. Equal scores come in key order.
/// Documents without a vector at the path, or with one of other dimensions, are no candidates. Memory: the queries, the candidates of
/// some clusters, and the documents of the best results, bounded by `resultByteCountMax`. Confined to one thread at a time.
package final class VectorSearch {
    /// Ends the search from any thread.
    package let cancellation = Cancellation()
    /// The position that the search reads.
    package var lsn: LSN { snapshot.lsn }
    /// Whether the request has a list of vectors, which is answered with a list of results for each.
    package let hasVectorList: Bool
    /// Whether the search for one vector is expected to take less than half a millisecond.
    package let isShort: Bool

    private static let shortCodeByteCountMax = 3 << 20
    private static let shortDocumentCountMax = 256

    private enum Way {
        case exact(ExactVectorSearch)
        case index(VectorIndexSearch, name: String)
    }

    private let store: DocumentStore
    private let collection: Collection
    private let filter: CompiledFilter
    private let reader: VectorReader
    private let snapshot: Snapshot
    private let shape: DocumentShape
    private let deadline: UInt64?
    private let mayBlock: Bool
    private let limit: Int
    private let skip: Int
    private let targets: [VectorTarget]
    private var reason: VectorSearchChoice.Reason
    private var way: Way
    /// What was done before the search went over to a scan.
    private var abandoned: VectorIndexSearch?

    /// `other`: a search whose state is read, too.
    init(
        _ store: DocumentStore, _ collection: Collection, _ spec: VectorSearchSpec, at other: VectorSearch? = nil
    ) throws(DocumentError) {
        for (value, name) in [(spec.limit, "limit"), (spec.skip, "skip")] as [(Int, String)]
        where !(0...VectorSearchSpec.limitMax).contains(value) {
            throw DocumentError(
                .badRequest, "'\(name)' of a vector search is 0 to \(VectorSearchSpec.limitMax)",
                details: [.init("field", .string(name))])
        }
        self.store = store
        self.collection = collection
        filter = try CompiledFilter.compile(spec.filter)
        let field = try VectorFieldName(spec.field)
        snapshot = other?.snapshot ?? store.engine.makeSnapshot(atLeast: spec.atLeast)
        let presence = Presence(of: collection, store.clock)
        targets = try VectorTarget.targets(of: spec, field, store, collection, snapshot, presence)
        reader = VectorReader(field, dimensions: targets[0].query.dimensions)
        if field.isDefault, let expected = collection.vectorDimensions, expected != reader.dimensions {
            throw VectorField.mismatch(expected: expected, actual: reader.dimensions)
        }
        if case .vectors = spec.wanted { hasVectorList = true } else { hasVectorList = false }
        shape = spec.shape
        deadline = spec.deadline
        mayBlock = spec.mayBlock
        limit = spec.limit
        skip = spec.skip
        let plan = try VectorSearchPlan(store, collection, filter, reader, snapshot, spec)
        reason = plan.reason
        if plan.reason == .index, let found = plan.found {
            let search = VectorIndexSearch(
                store.engine, collection, filter, presence, snapshot, reader, plan.choice, found, plan.makeFilterKeys(), targets,
                spec.effort,
                mayBlock: spec.mayBlock)
            way = .index(search, name: found.index.definition.name)
            let work = search.expectedWork ?? (.max, .max)
            isShort = work.codeByteCount <= Self.shortCodeByteCountMax && work.documentCount <= Self.shortDocumentCountMax
            if spec.mayBlock || isShort { found.index.noteUse(at: WallClock.system.microseconds()) }
        } else {
            let matches =
                if let matches = plan.matches { matches } else {
                    try VectorSearchPlan.matches(store, collection, filter, snapshot, mayBlock: spec.mayBlock)
                }
            way = .exact(ExactVectorSearch(store.engine, matches, reader, targets))
            isShort = (plan.choice.filteredCount ?? .max) <= Self.shortDocumentCountMax
        }
    }

    /// Goes on within the budget's time; never `full`.
    package func step(budget: StepBudget) throws(DocumentError) -> StepOutcome {
        var clock = StepClock(budget, deadline: deadline)
        _ = try clock.look(cancellation)
        if limit == 0 { return .done }
        switch way {
        case .exact(let search):
            guard try search.step(&clock, cancellation) == .done else { return .paused }
        case .index(let search, _):
            switch try search.step(&clock, cancellation) {
            case .done: break
            case .paused: return .paused
            case .leftToScan(let reason):
                self.reason = reason
                abandoned = search
                let unfinished = search.unfinished
                for target in unfinished { target.restart() }
                let matches = try VectorSearchPlan.matches(store, collection, filter, snapshot, mayBlock: mayBlock)
                way = .exact(ExactVectorSearch(store.engine, matches, reader, unfinished))
                return .paused
            }
        }
        for target in targets { target.finish() }
        return .done
    }

    // MARK: Results

    /// Vectors that were searched for.
    package var targetCount: Int { targets.count }
    /// Results for one of the vectors, best first, once a step answered `done`.
    package func resultCount(of target: Int) -> Int { max(0, targets[target].results.count - skip) }
    /// Results for the first vector.
    package var resultCount: Int { resultCount(of: 0) }
    /// Key of a result; valid while the search lives.
    package func key(at index: Int, of target: Int = 0) -> UnsafeRawBufferPointer {
        targets[target].results.document(at: skip + index).key
    }
    /// The larger, the nearer: see `VectorMetric`.
    package func score(at index: Int, of target: Int = 0) -> Double { targets[target].results.score(at: skip + index) }
    /// Appends the document of a result in the shape of the spec.
    package func appendDocument(at index: Int, of target: Int = 0, to output: OutputBytes) {
        targets[target].results.document(at: skip + index).append(to: output, shape: shape)
    }

    // MARK: What it did

    /// How the search found its documents.
    package enum Access {
        case documents(QueryPlan)
        case vectorIndex(name: String)
    }

    package struct Report {
        package var access: Access
        /// Why the documents were scored, or not.
        package var reason: VectorSearchChoice.Reason
        package var clustersRead = 0
        package var clustersThere = 0
        /// Vectors whose distances were estimated.
        package var vectorsCompared = 0
        /// Entries of other indexes that were read for the filter.
        package var entriesRead = 0
        /// Documents that were read, and those of them that match the filter.
        package var documentsRead = 0
        package var documentsMatched = 0
    }

    package var report: Report {
        var report: Report
        var searches: [VectorIndexSearch] = []
        switch way {
        case .exact(let search):
            report = Report(access: .documents(search.plan), reason: reason)
            report.entriesRead = search.entryCount
            report.documentsRead = search.scannedCount
            report.documentsMatched = search.matchedCount
        case .index(let search, let name):
            report = Report(access: .vectorIndex(name: name), reason: reason)
            report.documentsMatched = search.matchedCount
            searches.append(search)
        }
        if let abandoned { searches.append(abandoned) }
        for search in searches {
            report.clustersRead += search.clusterCount
            report.clustersThere = search.clustersThere
            report.entriesRead += search.entryCount
            report.vectorsCompared += search.vectorCount
            report.documentsRead += search.scannedCount
        }
        return report
    }

    /// Documents that were scored so far, for each vector.
    package var scoredCount: Int { targets.reduce(0) { $0 + $1.scoredCount } }
}
