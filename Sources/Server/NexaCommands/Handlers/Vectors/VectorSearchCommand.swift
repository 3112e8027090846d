/// VECTOR_SEARCH. It runs in the work pool, except for a short search on an otherwise idle event
/// loop: the round trip to the pool would take as long as the search.

import Logging
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaVectorIndex
import NexaWire

struct VectorSearchCommand: RequestHandler {
    let executor: Executor

    /// A short search that exceeds this restarts in the pool. Twice the expected time, so that is
    /// rare.
    private static let shortSearchNanoseconds: UInt64 = 1_000_000

    func vectorSearch(
        _ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        if !mayBlock, fields.raw(.vector) == nil || !executor.takeSpareTime() { throw .mustOffload }
        var spec = try searchSpec(&call, VectorOptions(fields, payload), session)
        spec.mayBlock = mayBlock
        guard let collection = try collection(call, session, create: false, missing: "Missing 'collection' or 'vector' field")
        else {
            return try respondNoResults(spec, call, output)
        }
        if !mayBlock, collection.vectorIndex(where: { _ in true }) == nil || spec.isExact { throw .mustOffload }
        let search = try worker.makeVectorSearch(collection, spec)
        logWarnings(of: search, in: collection)
        if mayBlock { return .continuing(VectorSearching(search: search)) }
        guard search.isShort, try search.step(budget: StepBudget(nanoseconds: Self.shortSearchNanoseconds)) == .done else {
            throw .mustOffload
        }
        try respondToSearch(search, call, session, output)
        executor.releaseAfterResponse(search)
        return .responded(hold: search.lsn, commitCount: 0)
    }

    /// Logs that a search cannot use the index, and later that it has skipped vectors which no index counts.
    func logWarnings(of search: VectorSearch, in collection: Collection) {
        if !search.isFieldIndexed {
            search.didSkipInvalid = { [logger = executor.telemetry.logger] count, id in
                guard collection.invalidVectorWarnings.admits(at: MonotonicClock.nanoseconds()) else { return }
                logger.warning(
                    "a vector search skips documents with invalid vectors",
                    metadata: [
                        "database": "\(collection.database)", "collection": "\(collection.name)", "documents": "\(count)",
                        "first_id": "\(id)",
                    ])
            }
        }
        guard let index: VectorIndex = search.unusableIndex, index.unusableWarnings.admits(at: MonotonicClock.nanoseconds())
        else { return }
        executor.telemetry.logger.warning(
            "a vector search cannot use the index and scans the documents",
            metadata: [
                "database": "\(collection.database)", "collection": "\(collection.name)", "index": "\(index.definition.name)",
                "reason": "\(search.report.reason.rawValue)", "index_metric": "\(index.definition.metric.rawValue)",
                "search_metric": "\(search.metric.rawValue)",
            ])
    }

    func searchSpec(_ call: inout Call, _ options: VectorOptions, _ session: Session) throws(DocumentError) -> VectorSearchSpec {
        var spec: VectorSearchSpec = try vectorSpec(fields, options, session)
        if let projection: Bytes = fields.raw(.projection) { spec.projection = projection }
        spec.atLeast = try readPosition(&call)
        spec.deadline = try fields.deadline(of: call, policy)
        return spec
    }

    /// The search in the fields of a request or of a pipeline stage, without position and deadline.
    func vectorSpec(_ fields: RequestFields, _ options: VectorOptions, _ session: Session) throws(DocumentError)
        -> VectorSearchSpec
    {
        var spec = try options.spec(vector: fields.raw(.vector))
        spec.cache = worker.store.vectorCache
        if let filter = try fields.mapBytes(.filters) { spec.filter = filter }
        if let field = try fields.text(.field) { spec.field = field }
        if let limit = try fields.count(.limit) { spec.limit = SearchLimit.searched(limit) }
        if let skip = try fields.count(.skip) { spec.skip = skip }
        if let name = try fields.text(.metric) {
            guard let metric = VectorMetric(rawValue: String(decoding: name, as: UTF8.self)) else {
                throw DocumentError(
                    .badRequest, "'metric' must be \"cosine\", \"dot\" or \"l2\"", details: [.init("field", "metric")])
            }
            spec.metric = metric
        }
        spec.shape = try fields.shape(session)
        spec.resultByteCountMax = policy.frameByteCountMax
        return spec
    }

    // MARK: Responses

    fileprivate func respondToSearch(
        _ search: VectorSearch, _ call: Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) {
        for target in 0..<search.targetCount { try SearchLimit.check(resultCount: search.resultCount(of: target)) }
        var memory = MemoryReservation(worker.context, for: "The result")
        let byteCount: Int = min(responseByteCount(of: search), policy.frameByteCountMax)
        // The response exists twice while it is copied to its connection.
        try memory.grow(to: 2 * byteCount)
        if byteCount > 64 << 10 { output.reserve(byteCount) }
        let mark = begin(.success, call, lsn: search.lsn, output)
        if search.hasVectorList { output.writeArrayHeader(search.targetCount) }
        for target in 0..<search.targetCount {
            if target > 0 { try search.context.check() }
            try write(search, target, mark, output)
        }
        try checkSize(mark, output)
        end(mark, session, output)
    }

    /// An upper bound of the response size. Each key appears twice: as the id and in the document.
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
    private func write(_ search: VectorSearch, _ target: Int, _ mark: FrameMark, _ output: OutputBytes) throws(DocumentError) {
        let count = search.resultCount(of: target)
        output.writeArrayHeader(count)
        for index in 0..<count {
            output.writeMapHeader(3)
            output.writeString("id")
            output.writeID(key: search.key(at: index, of: target))
            output.writeString("score")
            output.writeDouble(search.score(at: index, of: target))
            output.writeString("document")
            try search.appendDocument(at: index, of: target, to: output)
            try checkSize(mark, output)
        }
    }

    /// Validates the request and returns an empty result for a collection that does not exist.
    private func respondNoResults(_ spec: VectorSearchSpec, _ call: Call, _ output: OutputBytes) throws(DocumentError) -> Outcome
    {
        try CompiledFilter.validate(spec.filter, worker.context)
        _ = try Projection.compile(spec.projection, shape: spec.shape, filter: spec.filter)
        var listCount: Int?
        if case .vectors(let list) = spec.wanted {
            var reader = MessagePackReader(list)
            listCount = try? reader.readArrayHeader()
        }
        let mark = begin(.success, call, lsn: catalog.view.lsn, output)
        output.writeArrayHeader(listCount ?? 0)
        for _ in 0..<(listCount ?? 0) { output.writeArrayHeader(0) }
        output.endFrame(mark)
        return .responded(hold: 0, commitCount: 0)
    }
}

private struct VectorSearching: LongOperation {
    let search: VectorSearch

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        guard try search.step(budget: slice.budget) == .done else { return .paused }
        try VectorSearchCommand(executor: slice.executor).respondToSearch(search, slice.call, slice.session, slice.output)
        return .responded(hold: search.lsn)
    }

    func report(to status: inout RunningOperation.Status) { status.examinedCount = search.scoredCount }
}
