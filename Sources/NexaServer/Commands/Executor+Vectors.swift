/// VECTOR_SEARCH, and EXPLAIN of one. They run in the work pool, but for a short search that finds the event loop with nothing
/// else to do: the way to the pool and back would take as long as the search.

import Logging
import NexaDocuments
import NexaStorage
import NexaWire

extension Executor {
    /// A short search that takes longer begins again in the pool. Twice what is expected of it, so that this is seldom.
    private static let shortSearchNanoseconds: UInt64 = 1_000_000

    func vectorSearch(
        _ call: Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        if !mayBlock, fields.raw(.vector) == nil || !takeSpareTime() { throw .wouldBlock }
        var spec = try searchSpec(call, VectorOptions(fields, payload), session)
        spec.mayBlock = mayBlock
        guard let collection = try collection(session, create: false, missing: "Missing 'collection' or 'vector' field") else {
            return try answerNoResults(spec, call, session, output)
        }
        if !mayBlock, collection.vectorIndexes.isEmpty || spec.isExact { throw .wouldBlock }
        let search = try worker.makeVectorSearch(collection, spec)
        if let index: VectorIndex = search.unusableIndex { warn(of: index, unusableFor: search, spec.metric, in: collection) }
        if mayBlock { return .work(LongWork(.search(search, collection: collection))) }
        guard search.isShort, try search.step(budget: StepBudget(nanoseconds: Self.shortSearchNanoseconds)) == .done else {
            throw .wouldBlock
        }
        try answerSearch(search, collection, call, session, output)
        return .answered(hold: search.lsn, commitCount: 0)
    }

    private func warn(of index: VectorIndex, unusableFor search: VectorSearch, _ metric: VectorMetric, in collection: Collection)
    {
        guard index.admitsWarning(at: MonotonicClock.nanoseconds()) else { return }
        node.logger.warning(
            "a vector search cannot use the index and scans the documents",
            metadata: [
                "database": "\(collection.database)", "collection": "\(collection.name)", "index": "\(index.definition.name)",
                "reason": "\(search.report.reason.rawValue)", "index_metric": "\(index.definition.metric.rawValue)",
                "search_metric": "\(metric.rawValue)",
            ])
    }

    private func searchSpec(_ call: Call, _ options: VectorOptions, _ session: Session) throws(DocumentError) -> VectorSearchSpec
    {
        var spec = try options.spec(vector: fields.raw(.vector))
        if let filter = try fields.mapBytes(.filters) { spec.filter = filter }
        if let field = try fields.text(.field) { spec.field = field }
        // A client that asks for more than there can be gets what there is.
        if let limit = try fields.count(.limit) { spec.limit = min(limit, VectorSearchSpec.limitMax) }
        if let skip = try fields.count(.skip) { spec.skip = skip }
        if let name = try fields.text(.metric) {
            guard let metric = VectorMetric(rawValue: String(decoding: name, as: UTF8.self)) else {
                throw DocumentError(
                    .badRequest, "'metric' is \"cosine\", \"dot\" or \"l2\"", details: [.init("field", "metric")])
            }
            spec.metric = metric
        }
        spec.shape = try shape(session)
        spec.atLeast = try readPosition(call)
        spec.deadline = try deadline(call)
        spec.resultByteCountMax = node.limits.frameByteCountMax
        return spec
    }

    // MARK: Answers

    func answerSearch(
        _ search: VectorSearch, _ collection: Collection, _ call: Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) {
        var memory: MemoryReservation = MemoryReservation(worker.context, for: "The result")
        let byteCount: Int = min(responseByteCount(of: search), node.limits.frameByteCountMax)
        // The response exists twice while it is copied to its connection.
        try memory.grow(to: 2 * byteCount)
        if byteCount > 64 << 10 { output.reserve(byteCount) }
        let mark = begin(.success, call, lsn: search.lsn, output)
        let isPlain = session.dialect == .plain
        if !isPlain {
            writeEnvelope(collection, fieldCount: 4, output)
            output.writeString("results")
        }
        if search.hasVectorList { output.writeArrayHeader(search.targetCount) }
        for target in 0..<search.targetCount {
            if target > 0 { try search.context.check() }
            try write(search, target, isPlain: isPlain, mark, output)
        }
        if !isPlain {
            output.writeString("count")
            output.writeInt(search.hasVectorList ? search.targetCount : search.resultCount)
        }
        try checkSize(mark, output)
        end(mark, session, output)
    }

    /// A little more than the response takes. A key is in a result twice: as its id, and in its document.
    private func responseByteCount(of search: VectorSearch) -> Int {
        var byteCount: Int = 1 << 10
        for target in 0..<search.targetCount {
            for index in 0..<search.resultCount(of: target) {
                byteCount += search.documentByteCount(at: index, of: target) + 2 * search.key(at: index, of: target).count + 96
            }
        }
        return byteCount
    }

    /// The list of results for one vector.
    private func write(
        _ search: VectorSearch, _ target: Int, isPlain: Bool, _ mark: FrameMark, _ output: OutputBytes
    ) throws(DocumentError) {
        let count = search.resultCount(of: target)
        output.writeArrayHeader(count)
        for index in 0..<count {
            output.writeMapHeader(3)
            output.writeString(isPlain ? "id" : "document_id")
            output.writeString(bytes: search.key(at: index, of: target))
            output.writeString(isPlain ? "score" : "similarity")
            output.writeDouble(search.score(at: index, of: target))
            output.writeString("document")
            search.appendDocument(at: index, of: target, to: output)
            try checkSize(mark, output)
        }
    }

    /// The answer for a collection that nobody has written to: the request is checked all the same.
    private func answerNoResults(
        _ spec: VectorSearchSpec, _ call: Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        _ = try CompiledFilter.compile(spec.filter)
        var listCount: Int?
        if case .vectors(let list) = spec.wanted {
            var reader = MessagePackReader(list)
            listCount = try? reader.readArrayHeader()
        }
        let mark = begin(.success, call, lsn: node.store.catalog.view.lsn, output)
        if session.dialect == .envelope {
            output.writeMapHeader(4)
            writeNames(nil, session, output)
            output.writeString("results")
        }
        output.writeArrayHeader(listCount ?? 0)
        for _ in 0..<(listCount ?? 0) { output.writeArrayHeader(0) }
        if session.dialect == .envelope {
            output.writeString("count")
            output.writeInt(listCount ?? 0)
        }
        output.endFrame(mark)
        return .answered(hold: 0, commitCount: 0)
    }

    // MARK: EXPLAIN

    func explainSearch(_ call: Call, _ options: VectorOptions, _ session: Session) throws(DocumentError) -> Outcome {
        let spec = try searchSpec(call, options, session)
        guard let collection = try collection(session, create: false, missing: "Missing 'collection' field") else {
            let names = requestedNames(session)
            throw Catalog.noSuchCollection(names.collection, database: names.database)
        }
        let search = try worker.makeVectorSearch(collection, spec)
        var exact: VectorSearch?
        if options.isChecked {
            var spec = spec
            spec.isExact = true
            exact = try worker.makeVectorSearch(collection, spec, at: search)
        }
        return .work(LongWork(.explainSearch(ExplainedSearch(search, exact, collection, isFiltered: spec.filter.count > 1))))
    }

    func answerExplain(_ explained: ExplainedSearch, _ call: Call, _ session: Session, _ output: OutputBytes) {
        let (search, collection) = (explained.search, explained.collection)
        let report = search.report
        let mark = begin(.success, call, lsn: search.lsn, output)
        var plan: [MessagePackValue.Entry]
        switch report.access {
        case .vectorIndex(let name):
            plan = [
                .init("access", "vector index"), .init("index", .string(name)), .init("filter", .bool(explained.isFiltered)),
            ]
        case .documents(let way):
            plan = way.entries.filter { $0.key != "sort" } + [.init("reason", .string(report.reason.rawValue))]
        }
        if let definition: VectorIndexDefinition = search.unusableIndex?.definition {
            let index: MessagePackValue = [
                "name": .string(definition.name), "metric": .string(definition.metric.rawValue),
                "dimensions": .int(Int64(definition.dimensions)),
            ]
            plan.append(.init("unusable_index", index))
        }
        // The best results are kept in memory, in order.
        plan.append(.init("sort", "memory"))
        if report.clustersThere > 0 { plan.append(.init("clusters", .int(Int64(report.clustersThere)))) }
        var entries: [MessagePackValue.Entry] = [
            .init("database", .string(collection.database)), .init("collection", .string(collection.name)),
            .init("plan", .map(plan)),
            .init("clusters_read", .int(Int64(report.clustersRead))),
            .init("codes_compared", .int(Int64(report.vectorsCompared))),
            .init("documents_examined", .int(Int64(report.documentsRead))),
            .init("documents_matched", .int(Int64(report.documentsMatched))),
            .init("documents_returned", .int(Int64((0..<search.targetCount).reduce(0) { $0 + search.resultCount(of: $1) }))),
            .init("milliseconds", .double(explained.milliseconds)),
        ]
        if report.entriesRead > 0 { entries.append(.init("keys_examined", .int(Int64(report.entriesRead)))) }
        if report.isFilterCached { entries.append(.init("filter_cached", true)) }
        if let recall = explained.recall { entries.append(.init("recall", .double(recall))) }
        MessagePackValue.map(entries).encode(into: output)
        end(mark, session, output)
    }
}

/// A vector search of which EXPLAIN tells what it did, and the exact search that it is compared with. Confined to one thread at a time.
package final class ExplainedSearch {
    let search: VectorSearch
    let collection: Collection
    /// The request has a filter with a condition.
    let isFiltered: Bool
    private let exact: VectorSearch?
    private let begin = MonotonicClock.nanoseconds()
    /// What the search took, without the exact one.
    private(set) var milliseconds = 0.0
    private var isSearched = false
    /// Targets whose results are compared, their exact results, and those of them that the search has found.
    private var compared: (targetCount: Int, all: Int, found: Int) = (0, 0, 0)

    init(_ search: VectorSearch, _ exact: VectorSearch?, _ collection: Collection, isFiltered: Bool) {
        self.isFiltered = isFiltered
        self.search = search
        self.exact = exact
        self.collection = collection
    }

    func step(budget: StepBudget) throws(DocumentError) -> StepOutcome {
        if !isSearched {
            guard try search.step(budget: budget) == .done else { return .paused }
            isSearched = true
            milliseconds = Double((MonotonicClock.nanoseconds() &- begin) / 1000) / 1000
        }
        guard let exact else { return .done }
        guard try exact.step(budget: budget) == .done else { return .paused }
        let start: UInt64 = MonotonicClock.nanoseconds()
        while compared.targetCount < exact.targetCount {
            let target: Int = compared.targetCount
            let keys = Set((0..<search.resultCount(of: target)).map { Array(search.key(at: $0, of: target)) })
            let count: Int = exact.resultCount(of: target)
            let found: Int = (0..<count).count { keys.contains(Array(exact.key(at: $0, of: target))) }
            compared = (target + 1, compared.all + count, compared.found + found)
            if MonotonicClock.nanoseconds() - start > budget.nanoseconds { return .paused }
        }
        return .done
    }

    /// The share of the exact results that the search has found; 1 if there are none.
    var recall: Double? {
        guard exact != nil else { return nil }
        return compared.all == 0 ? 1 : Double(compared.found) / Double(compared.all)
    }
}
