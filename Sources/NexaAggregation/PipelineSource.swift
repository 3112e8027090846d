import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// Where a pipeline reads documents: those of its own collection, and of others for `$lookup`.
struct PipelineSource {
    let store: DocumentStore
    /// The database of the pipeline's collection.
    let database: String
    let catalog: CatalogView
    let atLeast: LSN
    let shape: DocumentShape
    /// Both are nil outside transactions.
    let transaction: Transaction?
    let snapshot: Snapshot?
    /// When the pipeline began, in microseconds since 1970.
    let now: Int64 = WallClock.system.microseconds()

    var engine: Engine { store.engine }

    /// The documents of a collection that match `filter`, and whether they come in the order `sort`. `count`: how many are needed
    /// if they do; nil: all.
    func matches(
        _ collection: Collection, _ filter: UnsafeRawBufferPointer, sort: SortSpec?, count: Int? = nil, hint: String? = nil,
        limits: FilterLimits = FilterLimits(), context: WorkContext? = nil
    ) throws(DocumentError) -> (scan: MatchScan, isSorted: Bool) {
        var request = MatchRequest()
        request.order = sort.map { $0.isKeyOrder ? [] : $0.keys }
        request.count = count
        request.hint = hint
        request.context = context
        (request.atLeast, request.snapshot) = (atLeast, snapshot)
        let compiled: CompiledFilter = try CompiledFilter.compile(filter, shape: shape, text: collection, limits: limits)
        let scan = try MatchScan(store, collection, compiled, request)
        return (scan, scan.isOrdered)
    }

    /// The documents of a collection that match `filter`, in any order.
    func matches(_ collection: Collection, _ filter: UnsafeRawBufferPointer) throws(DocumentError) -> MatchScan {
        try matches(collection, filter, sort: nil).scan
    }

    /// Whether the documents with a given value in `field` are found by key or by an index, without a scan of the collection.
    func hasFastWay(to field: FieldPath, in collection: Collection) -> Bool {
        field.text == Array("_id".utf8)
            || collection.indexes.contains { index in
                let definition = index.definition
                return index.usableFrom != .max && definition.filter == nil && !definition.isSparse
                    && definition.keys[0].path == field
            }
    }

    /// Another collection of the same database; nil: there is none.
    func collection(_ name: String) -> Collection? {
        let found: Collection? = catalog.collection(database: database, name: name)
        transaction?.note(found, named: CollectionName(database: database, collection: name))
        return found
    }
}
