import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage

/// The search space: the documents of a collection that match a filter at one snapshot. A class,
/// because a copy would retain each of its members. Confined to one thread at a time.
final class VectorSource {
    let store: DocumentStore
    let collection: Collection
    /// Nil: the request has none.
    let filter: CompiledFilter?
    let ttlFilter: TTLFilter?
    let snapshot: Snapshot
    /// Shared by the parts of a search, which release it between two steps.
    private(set) lazy var reader: Reader = store.engine.makeReader(mayBlock: mayBlock)
    let vectorReader: VectorReader
    let metric: VectorMetric
    /// No vector index is read.
    let isExact: Bool
    /// Whether the search may block on I/O. If not, it throws `mustOffload` instead.
    let mayBlock: Bool
    let context: WorkContext
    let cache: VectorCache?

    init(
        _ store: DocumentStore, _ collection: Collection, _ spec: VectorSearchSpec, _ metric: VectorMetric,
        _ filter: CompiledFilter?, _ ttlFilter: TTLFilter?, _ snapshot: Snapshot, _ vectorReader: VectorReader,
        _ context: WorkContext
    ) {
        (self.store, self.collection, self.filter, self.ttlFilter) = (store, collection, filter, ttlFilter)
        (self.snapshot, self.vectorReader, self.context) = (snapshot, vectorReader, context)
        (self.metric, isExact, mayBlock, cache) = (metric, spec.isExact, spec.mayBlock, spec.cache)
    }

    var isFiltered: Bool { filter?.matchesEverything == false }
    /// Every document of the collection is among them.
    var isWhole: Bool { !isFiltered && ttlFilter == nil }

    /// Returns the cheapest scan of these documents.
    func makeScan() throws(DocumentError) -> MatchScan {
        var request = MatchRequest()
        request.snapshot = snapshot
        request.mayBlock = mayBlock
        request.context = context
        (request.mayUseCachedPlan, request.mayReplan, request.needsRanges) = (false, true, true)
        let compiled: CompiledFilter = if let filter { filter } else { try CompiledFilter.compile(.none) }
        let scan = try MatchScan(store, collection, compiled, request)
        if !mayBlock { scan.noteUse() }
        return scan
    }
}
