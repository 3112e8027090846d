/// TEXT_SEARCH, HYBRID_SEARCH and the search stages of AGGREGATE. They run in the work pool, except
/// for a short text search on an otherwise idle event loop: the round trip to the pool would take
/// as long as the search.

import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaTextIndex
import NexaWire

struct TextSearchCommand: RequestHandler {
    let executor: Executor

    /// A search on an event loop that exceeds this restarts in the pool.
    private static let shortTextSearchNanoseconds: UInt64 = 1_000_000
    /// The most bytes of documents that an event loop returns, and that it highlights.
    private static let shortResultByteCountMax: Int = 1 << 20
    private static let shortHighlightByteCountMax: Int = 32 << 10

    func textSearch(
        _ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        if !mayBlock, !executor.takeSpareTime() { throw .mustOffload }
        let (builder, collection) = try prepareSearch(call.type, &call, payload, session)
        if mayBlock {
            let response = SearchResponse(
                try builder.make(collection, session), byteCountMax: policy.frameByteCountMax, deadline: builder.deadline,
                worker.context)
            return .continuing(Searching(response: response))
        }
        let (search, results) = try builder.makeText(collection, session)
        guard search.isShort, results.projection?.isCostly != true,
            try search.step(budget: StepBudget(nanoseconds: Self.shortTextSearchNanoseconds)) == .done
        else {
            throw .mustOffload
        }
        let indices: Range<Int> = 0..<search.resultCount
        let byteCount: Int = indices.reduce(0) { $0 + search.document(at: $1).bytes.count }
        guard byteCount <= (results.highlighter == nil ? Self.shortResultByteCountMax : Self.shortHighlightByteCountMax) else {
            throw .mustOffload
        }
        try respond(with: search, call, session, output) { () throws(DocumentError) in
            for index in indices { try results.appendResult(at: index, to: output) }
        }
        executor.releaseAfterResponse(search)
        return .responded(hold: search.lsn, commitCount: 0)
    }

    /// Checks the fields of a search request, waits for its read position and finds its collection.
    func prepareSearch(
        _ type: MessageType, _ call: inout Call, _ payload: Bytes, _ session: Session
    ) throws(DocumentError) -> (SearchBuilder, Collection) {
        var builder: SearchBuilder = try SearchBuilder(executor, type, fields, payload)
        builder.atLeast = try readPosition(&call)
        builder.deadline = try fields.deadline(of: call, policy)
        return (builder, try existingCollection(call, session))
    }

    /// The input of a pipeline that begins with a search stage; otherwise nil.
    func searchInput(
        for spec: AggregateSpec, in found: Collection?, _ call: Call, _ session: Session
    ) throws(DocumentError) -> (any PipelineInput)? {
        guard let (stage, payload) = try SearchStage.first(in: spec.pipeline) else { return nil }
        guard call.transaction == nil else { throw Statements.notTransactional("A pipeline that begins with a search") }
        try fields.refuseCollation(in: "a pipeline that begins with a search")
        guard spec.hint == nil else {
            throw DocumentError.badField(.hint, "A pipeline that begins with a search takes no 'hint'")
        }
        let type: MessageType =
            switch stage {
            case .text: .textSearch
            case .vector: .vectorSearch
            case .hybrid: .hybridSearch
            }
        let collection: Collection = if let found { found } else { try existingCollection(call, session) }
        do throws(DocumentError) {
            let stageFields = RequestFields()
            try RequestFields.reading { () throws(WireError) in try stageFields.parse(payload, type: type, acceptsCompact: false)
            }
            var builder: SearchBuilder = try SearchBuilder(executor, type, stageFields, payload, isStage: true)
            (builder.atLeast, builder.snapshot, builder.deadline) = (spec.atLeast, spec.snapshot?.data, spec.deadline)
            return SearchRows(try builder.make(collection, session))
        } catch {
            throw SearchStage.located(error)
        }
    }

    /// `appendResults` appends the elements of the result array.
    @inline(__always)
    func respond(
        with search: some RankedSearch, _ call: Call, _ session: Session, _ output: OutputBytes,
        appendResults: () throws(DocumentError) -> Void
    ) throws(DocumentError) {
        let mark: FrameMark = begin(.success, call, lsn: search.lsn, output)
        output.writeArrayHeader(search.resultCount)
        try appendResults()
        try checkSize(mark, output)
        end(mark, session, output)
    }
}

private struct Searching: LongOperation {
    let response: SearchResponse

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        guard try response.step(budget: slice.budget) == .done else { return .paused }
        let (search, output) = (response.results.search, slice.output)
        try TextSearchCommand(executor: slice.executor).respond(with: search, slice.call, slice.session, output) {
            output.append(response.encoded.bytes)
        }
        return .responded(hold: search.lsn)
    }

    func report(to status: inout RunningOperation.Status) { status.examinedCount = response.results.search.examinedCount }
}
