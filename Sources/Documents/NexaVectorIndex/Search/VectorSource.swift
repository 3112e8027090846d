import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage

/// The search space: the documents of a collection that match a filter at one snapshot.
struct VectorSource {
    let store: DocumentStore
    let collection: Collection
    let filter: CompiledFilter
    let ttlFilter: TTLFilter?
    let snapshot: Snapshot
    let vectorReader: VectorReader
    let metric: VectorMetric
    /// No vector index is read.
    let isExact: Bool
    /// Whether the search may block on I/O. If not, it throws `mustOffload` instead.
    let mayBlock: Bool
    let context: WorkContext
    let cache: VectorCache?

    /// Every document of the collection is among them.
    var isWhole: Bool { filter.matchesEverything && ttlFilter == nil }

    /// Returns the cheapest scan of these documents.
    func makeScan() throws(DocumentError) -> MatchScan {
        var request = MatchRequest()
        request.snapshot = snapshot
        request.mayBlock = mayBlock
        request.context = context
        (request.mayUseCachedPlan, request.mayReplan, request.needsRanges) = (false, true, true)
        let scan = try MatchScan(store, collection, filter, request)
        if !mayBlock { scan.noteUse() }
        return scan
    }
}
