import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaText
import NexaTextIndex
import NexaVectorIndex
import NexaWire

/// Creates the search that a request or a pipeline stage describes. Its bytes are slices of the
/// payload, so it must not outlive the handler.
struct SearchBuilder {
    private static let candidateCountDefault: Int = 100

    private let executor: Executor
    private let type: MessageType
    private let fields: RequestFields
    private let payload: Bytes
    private let own: SearchFields
    var atLeast: LSN = 0
    /// That of the pipeline; nil: the search takes its own.
    var snapshot: Snapshot?
    var deadline: UInt64?

    /// `fields` are those of `payload`, and `type` is one of the three searches.
    init(_ executor: Executor, _ type: MessageType, _ fields: RequestFields, _ payload: Bytes, isStage: Bool = false)
        throws(DocumentError)
    {
        self.executor = executor
        self.type = type
        self.fields = fields
        self.payload = payload
        own = try SearchFields(fields, payload, of: type, isStage: isStage)
    }

    func make(_ collection: Collection, _ session: Session) throws(DocumentError) -> SearchResults {
        switch type {
        case .textSearch: return try makeText(collection, session).results
        case .hybridSearch: return try makeHybrid(collection, session)
        default: return SearchResults(search: try makeVector(collection, try vectorSpec(session)))
        }
    }

    func makeText(_ collection: Collection, _ session: Session) throws(DocumentError) -> (
        search: TextSearch, results: SearchResults
    ) {
        let spec: TextSearchSpec = try textSpec(session)
        let search: TextSearch = try executor.worker.makeTextSearch(collection, spec, at: snapshot)
        return (search, try results(of: search, search.query, spec.shape))
    }

    private func makeHybrid(_ collection: Collection, _ session: Session) throws(DocumentError) -> SearchResults {
        var text: TextSearchSpec = try textSpec(session)
        var vector: VectorSearchSpec = try vectorSpec(session)
        // The depth must not depend on `skip`: deeper searches fuse into another ranking, whose
        // pages would repeat and omit documents.
        let depth: Int = own.candidateCount ?? max(Self.candidateCountDefault, text.limit)
        let page: Range<Int> = text.skip..<text.skip + text.limit
        guard page.upperBound <= depth else {
            throw SearchFields.wrong(
                "candidates",
                "at least 'skip' + 'limit' (\(page.upperBound)), not \(depth), and the same for all pages of a search")
        }
        (text.skip, text.limit, vector.skip, vector.limit) = (0, depth, 0, depth)
        let vectorSearch: VectorSearch = try makeVector(collection, vector)
        let textSearch: TextSearch = try executor.worker.makeTextSearch(collection, text, at: vectorSearch.snapshot)
        let hybrid = HybridSearch(
            text: textSearch, vector: vectorSearch, own.fusion, page: page,
            fieldCheck: try fieldCheck(collection, vector, vectorSearch))
        var results: SearchResults = try results(of: hybrid, textSearch.query, text.shape)
        results.hybrid = hybrid
        return results
    }

    /// Nil if the request names no field or an indexed one, or does not use the vector ranking.
    private func fieldCheck(_ collection: Collection, _ spec: VectorSearchSpec, _ search: VectorSearch) throws(DocumentError)
        -> VectorFieldCheck?
    {
        guard !spec.field.isEmpty, spec.limit > 0, own.fusion.vectorWeight > 0,
            !collection.vectorIndexes.contains(where: { $0.definition.path.text.elementsEqual(spec.field) })
        else { return nil }
        var all: VectorSearchSpec = spec
        (all.filter, all.limit) = (Bytes(start: nil, count: 0), 1)
        // An empty filter is one byte.
        return VectorFieldCheck(
            field: String(decoding: spec.field, as: UTF8.self),
            unfiltered: spec.filter.count > 1 ? try executor.worker.makeVectorSearch(collection, all, at: search.snapshot) : nil)
    }

    private func makeVector(_ collection: Collection, _ spec: VectorSearchSpec) throws(DocumentError) -> VectorSearch {
        let search: VectorSearch = try executor.worker.makeVectorSearch(collection, spec, at: snapshot)
        VectorSearchCommand(executor: executor).logWarnings(of: search, in: collection)
        return search
    }

    private func results(of search: any RankedSearch, _ query: TextQuery, _ shape: DocumentShape) throws(DocumentError)
        -> SearchResults
    {
        var results = SearchResults(search: search, shape: shape)
        if let options: TextHighlight.Options = own.highlight { results.highlighter = (query, options) }
        if let bytes: Bytes = fields.raw(.projection) {
            results.projection = try Projection.compile(bytes, shape: shape, filter: fields.raw(.filters) ?? .none)
        }
        return results
    }

    private func textSpec(_ session: Session) throws(DocumentError) -> TextSearchSpec {
        var spec = TextSearchSpec(text: own.text)
        spec.match = own.match
        spec.scoreMin = own.scoreMin
        if let filter: Bytes = try fields.mapBytes(.filters) { spec.filter = filter }
        if let limit: Int = try fields.count(.limit) { spec.limit = SearchLimit.searched(limit) }
        spec.skip = try fields.count(.skip) ?? 0
        guard spec.skip <= SearchFields.countMax else { throw SearchFields.wrong("skip", "at most \(SearchFields.countMax)") }
        spec.shape = try fields.shape(session)
        (spec.atLeast, spec.deadline, spec.mayBlock) = (atLeast, deadline, executor.mayBlock)
        spec.resultByteCountMax = executor.policy.frameByteCountMax
        return spec
    }

    private func vectorSpec(_ session: Session) throws(DocumentError) -> VectorSearchSpec {
        var spec: VectorSearchSpec = try VectorSearchCommand(executor: executor).vectorSpec(
            fields, VectorOptions(fields, payload), session)
        (spec.atLeast, spec.deadline) = (atLeast, deadline)
        return spec
    }
}
