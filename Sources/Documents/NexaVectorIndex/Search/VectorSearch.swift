import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// A running VECTOR_SEARCH: the k nearest neighbours of one or more query vectors.
///
/// `VectorSearchChoice` selects an exact search or an IVF search. Either way the scores are exact,
/// computed from the documents at one snapshot, and the filter applies before the limit. Ties are
/// in key order. Documents without a vector of the right dimensions at the path are skipped;
/// an exact search counts those with an invalid one.
///
/// Memory: the queries, the candidates of some partitions, and the result documents, bounded by
/// `resultByteCountMax`. Confined to one thread at a time.
package final class VectorSearch {
    package let context: WorkContext
    /// The LSN that the search reads.
    package var lsn: LSN { source.snapshot.lsn }
    package var snapshot: Snapshot { source.snapshot }
    package var metric: VectorMetric { source.metric }
    /// Whether the request has an array of vectors, each with its own results in the response.
    package let hasVectorList: Bool
    /// An index on the field that the search cannot use because of its metric or dimensions.
    package var unusableIndex: VectorIndex? { plan.unusable }
    /// Whether the field has any vector index, which then counts the invalid vectors.
    package var isFieldIndexed: Bool {
        source.collection.vectorIndex { $0.definition.path == source.vectorReader.path } != nil
    }
    /// Called at the end of an exact search that has skipped invalid vectors, with their number and
    /// the first id.
    package var didSkipInvalid: ((Int, String) -> Void)?

    private static let shortCodeByteCountMax = 3 << 20
    private static let shortDocumentCountMax = 400

    private enum Way {
        case exact(ExactVectorSearch)
        case index(VectorIndexSearch, name: String)
    }

    private let source: VectorSource
    private let shape: DocumentShape
    private let projection: Projection?
    private let deadline: UInt64?
    private let limit: Int
    private let effort: SearchEffort
    private var tiers: PageTiers
    private let targets: [VectorTarget]
    private var plan: VectorSearchPlan
    private var reason: VectorSearchChoice.Reason
    private var way: Way
    /// The work of earlier tiers, and of an IVF search before its fallback to an exact search.
    private var earlier: Report?
    /// Targets whose results are sorted; nil while documents are scored.
    private var sortedCount: Int?
    private var filterMemory: MemoryReservation

    init(
        _ store: DocumentStore, _ collection: Collection, _ spec: VectorSearchSpec, at snapshot: Snapshot?,
        _ context: WorkContext
    ) throws(DocumentError) {
        self.context = context
        // One more result shows the caller that the maximum has cut the ranking.
        let checked: Int = spec.limit == VectorSearchSpec.limitMax + 1 ? VectorSearchSpec.limitMax : spec.limit
        for (value, name) in [(checked, "limit"), (spec.skip, "skip")] as [(Int, String)]
        where !(0...VectorSearchSpec.limitMax).contains(value) {
            throw DocumentError(
                .badRequest, "'\(name)' of a vector search must be 0 to \(VectorSearchSpec.limitMax)",
                details: [.init("field", .string(name))])
        }
        var memory = MemoryReservation(context, for: "The filter")
        let filter: CompiledFilter? =
            if spec.filter.isEmpty { nil } else {
                try CompiledFilter.compile(spec.filter, shape: spec.shape, text: collection, reserving: &memory)
            }
        projection = try Projection.compile(spec.projection, shape: spec.shape, filter: spec.filter)
        if let byteCount: Int = projection?.byteCount, byteCount > 0 { try memory.grow(to: memory.byteCount + byteCount) }
        filterMemory = memory
        let field = try VectorFieldName(spec.field)
        let snapshot = snapshot ?? store.engine.makeSnapshot(atLeast: spec.atLeast)
        let ttlFilter = TTLFilter(of: collection, store.clock, snapshot)
        targets = try VectorTarget.targets(of: spec, field, store, collection, snapshot, ttlFilter, context)
        let reduction = ResultReduction(projection, spec.shape)
        for target in targets { target.reduction = reduction }
        let reader = VectorReader(field, dimensions: targets[0].query.dimensions)
        if field.isDefault, let expected = collection.vectorDimensions {
            guard expected == reader.dimensions else { throw VectorField.mismatch(expected: expected, actual: reader.dimensions) }
        } else {
            try collection.checkIndexed(.vector(dimensions: reader.dimensions), at: field.path)
        }
        let metric: VectorMetric = if let named = spec.metric { named } else { try Self.metric(for: reader, in: collection) }
        for target in targets { target.query.metric = metric }
        source = VectorSource(store, collection, spec, metric, filter, ttlFilter, snapshot, reader, context)
        if case .vectors = spec.wanted { hasVectorList = true } else { hasVectorList = false }
        shape = spec.shape
        deadline = spec.deadline
        limit = spec.limit
        effort = spec.effort
        var tiers = PageTiers(skip: spec.skip, limit: spec.limit)
        (plan, way) = try Self.begin(&tiers, source, targets, effort)
        self.tiers = tiers
        reason = plan.choice.reason
        if reason == .index, spec.mayBlock || isShort { plan.found?.index.header.noteUse(at: WallClock.system.microseconds()) }
    }

    /// The metric of a search that names none: that of the indexes with its field and dimensions, or
    /// cosine if there is none or one of several is for cosine. Their state is ignored, so that a
    /// build changes no ranking.
    private static func metric(for reader: VectorReader, in collection: Collection) throws(DocumentError) -> VectorMetric {
        func index(_ metric: VectorMetric) -> VectorIndex? { collection.vectorIndex { $0.serves(reader, metric) } }
        guard collection.hasDelegatedIndexes, index(.cosine) == nil else { return .cosine }
        switch (index(.l2), index(.dot)) {
        case (nil, nil): return .cosine
        case (.some, nil): return .l2
        case (nil, .some): return .dot
        case (let l2?, let dot?):
            throw DocumentError(
                .badRequest,
                "'metric' is missing: the field has the index '\(l2.name)' for \"l2\" and '\(dot.name)' for \"dot\"",
                details: [.init("field", "metric")])
        }
    }

    /// Plans the search of a tier.
    private static func begin(
        _ tiers: inout PageTiers, _ source: VectorSource, _ targets: [VectorTarget], _ effort: SearchEffort
    ) throws(DocumentError) -> (VectorSearchPlan, Way) {
        var plan: VectorSearchPlan = try VectorSearchPlan(source, wantedCount: tiers.ranks.upperBound)
        guard plan.choice.reason == .index, let found: VectorSearchPlan.FoundIndex = plan.found else {
            tiers.makeLast()
            let way: Way = try exactWay(source, &plan, targets, capacity: tiers.ranks.count)
            return (plan, way)
        }
        for target in targets { target.restart(capacity: tiers.ranks.count) }
        let keys: FilterKeys? = try plan.takeFilterKeys(source)
        return (plan, .index(VectorIndexSearch(source, plan, found, keys, targets, effort), name: found.index.definition.name))
    }

    private static func exactWay(
        _ source: VectorSource, _ plan: inout VectorSearchPlan, _ targets: [VectorTarget], capacity: Int
    ) throws(DocumentError) -> Way {
        for target in targets { target.restart(capacity: capacity) }
        return .exact(ExactVectorSearch(try plan.takeScan(source), source.vectorReader, targets))
    }

    /// Whether the search for one vector is expected to take less than half a millisecond.
    package var isShort: Bool {
        let work: (codeByteCount: Int, documentCount: Int)
        switch way {
        case .exact: work = (0, plan.choice.filteredCount ?? .max)
        case .index(let search, _): work = search.expectedWork ?? (0, plan.choice.filteredCount ?? .max)
        }
        return tiers.isLast && projection?.isCostly != true && work.codeByteCount <= Self.shortCodeByteCountMax
            && work.documentCount <= Self.shortDocumentCountMax
    }

    /// Runs one step within the time budget. Never returns `full`.
    package func step(budget: StepBudget) throws(DocumentError) -> StepOutcome {
        var clock = StepClock(budget, deadline: deadline)
        _ = try clock.look(context)
        if limit == 0 { return .done }
        while true {
            if sortedCount == nil {
                guard try step(&clock) == .done else { return .paused }
                sortedCount = 0
            }
            while let next: Int = sortedCount, next < targets.count {
                try targets[next].finish(tiers, limit: limit)
                sortedCount = next + 1
                if next + 1 < targets.count, try clock.look(context) { return .paused }
            }
            if tiers.isLast { return .done }
            (earlier, sortedCount) = (report, nil)
            tiers.advance()
            (plan, way) = try Self.begin(&tiers, source, targets, effort)
            reason = plan.choice.reason
        }
    }

    private func step(_ clock: inout StepClock) throws(DocumentError) -> StepOutcome {
        switch way {
        case .exact(let search):
            let outcome = try search.step(&clock, context)
            if outcome == .done, let id = search.firstInvalidID { didSkipInvalid?(search.invalidCount, id) }
            return outcome
        case .index(let search, _):
            switch try search.step(&clock, context) {
            case .done: return .done
            case .paused: return .paused
            case .leftToScan(let reason):
                self.reason = reason
                earlier = report
                let unfinished: [VectorTarget] = search.unfinished
                if unfinished.count == targets.count { tiers.makeLast() }
                way = try Self.exactWay(source, &plan, unfinished, capacity: tiers.ranks.count)
                return try step(&clock)
            }
        }
    }

    // MARK: Results

    /// Vectors that were searched for.
    package var targetCount: Int { targets.count }
    /// The number of results for one query vector, once a step has returned `done`. They are best
    /// first.
    package func resultCount(of target: Int) -> Int { targets[target].page.count }
    /// Results for the first vector.
    package var resultCount: Int { resultCount(of: 0) }
    /// Key of a result; valid while the search lives.
    package func key(at index: Int, of target: Int = 0) -> UnsafeRawBufferPointer { document(at: index, of: target).key }
    /// The larger, the nearer: see `VectorMetric`.
    package func score(at index: Int, of target: Int = 0) -> Double { targets[target].score(at: index) }
    /// A result as held: projected, or else as stored. Valid while the search lives.
    package func document(at index: Int, of target: Int) -> DocumentView { targets[target].document(at: index) }
    /// Bytes of a result's document as held.
    package func documentByteCount(at index: Int, of target: Int) -> Int { document(at: index, of: target).bytes.count }
    /// Appends the document of a result in the shape and projection of the spec.
    package func appendDocument(at index: Int, of target: Int = 0, to output: OutputBytes) throws(DocumentError) {
        guard let projection else { return document(at: index, of: target).append(to: output, shape: shape) }
        if targets[target].reduction != nil { return output.append(document(at: index, of: target).bytes) }
        try projection.append(document(at: index, of: target), to: output, shape: shape)
    }

    // MARK: What it did

    /// How the search found its documents.
    package enum Access {
        case documents(QueryPlan)
        case vectorIndex(name: String)
    }

    package struct Report {
        package var access: Access
        /// Why the search was exact or used the index.
        package var reason: VectorSearchChoice.Reason
        package var partitionsRead = 0
        package var partitionsTotal = 0
        /// Vectors whose distances were estimated.
        package var vectorsCompared = 0
        /// Entries of other indexes that were read for the filter.
        package var entriesRead = 0
        /// Documents that were read, and those of them that match the filter.
        package var documentsRead = 0
        package var documentsMatched = 0
        /// Matches that an exact search has skipped for an invalid vector.
        package var invalidVectors = 0
        /// The filter's index entries came from an `IndexSummary`.
        package var isFilterCached = false
    }

    package var report: Report {
        var report: Report
        switch way {
        case .exact(let search):
            report = Report(access: .documents(search.plan), reason: reason)
            report.entriesRead = search.entryCount
            report.documentsRead = search.scannedCount
            report.documentsMatched = search.matchedCount
            report.invalidVectors = search.invalidCount
        case .index(let search, let name):
            report = Report(access: .vectorIndex(name: name), reason: reason)
            (report.partitionsRead, report.partitionsTotal) = (search.partitionCount, search.partitionsTotal)
            (report.entriesRead, report.vectorsCompared) = (search.entryCount, search.vectorCount)
            report.isFilterCached = search.isFilterSummarised
            (report.documentsRead, report.documentsMatched) = (search.documents.readCount, search.documents.matchedCount)
        }
        guard let earlier else { return report }
        report.partitionsRead += earlier.partitionsRead
        report.partitionsTotal = earlier.partitionsTotal
        report.entriesRead += earlier.entriesRead
        report.vectorsCompared += earlier.vectorsCompared
        report.documentsRead += earlier.documentsRead
        return report
    }

    /// Documents that were scored so far, for each vector.
    package var scoredCount: Int { targets.reduce(0) { $0 + $1.scoredCount } }
}

extension DocumentWorker {
    /// Creates a nearest neighbour search: step it until `done`, then read its results. It shares
    /// `snapshot`, if given.
    package func makeVectorSearch(
        _ collection: Collection, _ spec: VectorSearchSpec, at snapshot: Snapshot? = nil
    ) throws(DocumentError) -> VectorSearch {
        try VectorSearch(store, collection, spec, at: snapshot, context)
    }
}
