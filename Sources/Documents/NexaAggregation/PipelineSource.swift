import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// Where a pipeline reads documents: those of its own collection, and of others for joins. All
/// reads use one snapshot, which is held as long as the pipeline exists.
struct PipelineSource {
    let store: DocumentStore
    /// The database of the pipeline's collection.
    let database: String
    let catalog: CatalogView
    let shape: DocumentShape
    let transaction: Transaction?
    /// Nil for the stages of an update, which read no collection.
    let snapshot: Snapshot?
    /// When the pipeline began, in microseconds since 1970.
    let now: Int64
    var mayBlock = true
    var authorize: AggregateSpec.Authorizer?

    var engine: Engine { store.engine }

    /// The documents of a collection that match `filter`. `sort` is the stage that takes them, and
    /// is told whether they come in its order. `count`: how many of them are needed. The caller has
    /// to `reconsider` the scan between steps.
    func matches(
        _ collection: Collection, _ filter: CompiledFilter, sort: SortStage? = nil, count: Int? = nil, hint: String? = nil,
        needs: Scan? = nil, isExplained: Bool = false, context: WorkContext? = nil
    ) throws(DocumentError) -> MatchScan {
        var request = MatchRequest()
        request.order = sort?.sort.keys ?? needs?.order
        request.count = sort?.neededCount ?? count ?? needs?.count
        request.sortsGroups = sort != nil
        request.fields = needs?.fields
        (request.mayReplan, request.separatesMissing) = (true, needs?.separatesMissing ?? true)
        if let needs {
            (request.countsOnly, request.firstOf, request.wantsLast) = (needs.countsOnly, needs.firstOf, needs.wantsLast)
            request.skipCount = needs.skipCount
        }
        // Only `$geoNear` makes such a filter, and its stage comes before any sort.
        request.isNearestFirst = filter.near != nil
        (request.hint, request.isExplained) = (hint, isExplained)
        request.context = context
        (request.snapshot, request.mayBlock) = (snapshot, mayBlock)
        let scan = try MatchScan(store, collection, filter, request)
        sort?.follow(scan)
        return scan
    }

    /// An estimate. A scan or a search reports the error of an unreadable table.
    func documentCount(of collection: Collection) -> Int {
        let space = collection.keySpace
        return engine.entryCount(under: collection.id, at: snapshot!.lsn)?.count
            ?? (try? engine.estimatedEntryCount(from: space.lower, below: space.upper, mayBlock: mayBlock)) ?? 0
    }

    /// Another collection of the same database; nil: there is none.
    func collection(_ name: String) throws(DocumentError) -> Collection? {
        try authorize?(CollectionName(database: database, collection: name), .join)
        let found: Collection? = catalog.collection(database: database, name: name)
        transaction?.note(found, named: CollectionName(database: database, collection: name))
        return found
    }
}

extension PipelineSource {
    init(_ worker: DocumentWorker, _ collection: Collection?, _ spec: AggregateSpec) throws(DocumentError) {
        var spec = spec
        try spec.takeSnapshot(worker)
        let store = worker.store
        let snapshot = spec.transaction?.makeSnapshot() ?? spec.snapshot?.data
        self.init(
            store: store, database: spec.snapshot == nil ? collection?.database ?? spec.database : spec.database,
            catalog: spec.snapshot?.catalog ?? store.catalog.view, shape: spec.shape, transaction: spec.transaction,
            snapshot: snapshot ?? store.engine.makeSnapshot(atLeast: spec.atLeast), now: store.clock.microseconds(),
            mayBlock: spec.mayBlock, authorize: spec.authorize)
    }
}
