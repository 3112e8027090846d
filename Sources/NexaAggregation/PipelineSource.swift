import Glibc
import NexaDocumentModel
import NexaDocuments
import NexaOptimizer
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// Where a pipeline reads documents: those of its own collection, and of others for joins.
struct PipelineSource {
    let store: DocumentStore
    /// The database of the pipeline's collection.
    let database: String
    let catalog: CatalogView
    var atLeast: LSN
    let shape: DocumentShape
    /// Both are nil outside transactions.
    let transaction: Transaction?
    let snapshot: Snapshot?
    /// When the pipeline began, in microseconds since 1970.
    let now: Int64

    var engine: Engine { store.engine }

    /// The documents of a collection that match `filter`. `sort` is the stage that takes them, and
    /// is told whether they come in its order.
    func matches(
        _ collection: Collection, _ filter: CompiledFilter, sort: SortStage? = nil, hint: String? = nil,
        needs: Scan? = nil, context: WorkContext? = nil
    ) throws(DocumentError) -> MatchScan {
        var request = MatchRequest()
        request.order = sort.map { $0.sort.isKeyOrder ? [] : $0.sort.keys } ?? needs?.order
        request.isReverseKeyOrder = sort?.sort.isReverseKeyOrder == true
        request.count = sort?.neededCount ?? needs?.count
        if let needs {
            (request.countsOnly, request.firstOf, request.wantsLast) = (needs.countsOnly, needs.firstOf, needs.wantsLast)
        }
        // Only `$geoNear` makes such a filter, and its stage comes before any sort.
        request.isNearestFirst = filter.near != nil
        request.hint = hint
        request.context = context
        (request.atLeast, request.snapshot) = (atLeast, snapshot)
        let scan = try MatchScan(store, collection, filter, request)
        sort?.follow(scan)
        return scan
    }

    /// Whether the documents with a given value in `field` are found by key or by an index, without a scan of the collection.
    func hasFastWay(to field: FieldPath, in collection: Collection, _ collation: Collation) -> Bool {
        (field.text == Array("_id".utf8) && collation.isBinary)
            || collection.indexes.contains { index in
                let definition = index.definition
                return index.usableFrom != .max && definition.filter == nil && !definition.isSparse
                    && definition.keys[0].path == field && !definition.isGeospatial
                    && definition.collation.agrees(with: collation)
            }
    }

    /// Call after reading another collection. Each read has a snapshot of its own, which has no
    /// documents once the collection is dropped or replaced.
    func checkAlive(_ collection: Collection, _ work: WorkClock) throws(DocumentError) {
        // A rename can be visible a moment before it has marked the collection that it replaces.
        while snapshot == nil, store.catalog.renameLSN == .max {
            try work.look()
            sched_yield()
        }
        guard collection.isDropped, snapshot == nil else { return }
        throw DocumentError(
            .conflict, "Collection '\(collection.name)' was dropped or replaced while the pipeline was reading it")
    }

    /// Another collection of the same database; nil: there is none.
    func collection(_ name: String) -> Collection? {
        let found: Collection? = catalog.collection(database: database, name: name)
        transaction?.note(found, named: CollectionName(database: database, collection: name))
        return found
    }
}
