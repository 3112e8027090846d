import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// A running MATERIALIZE: reads the rows of a pipeline a page at a time, and writes them in batches.
/// The documents are scanned at a snapshot, so the pipeline does not meet its own output.
///
/// One thread at a time runs a step.
package final class Materialization {
    private static let pageRowCountMax: Int = 1000
    private static let pageByteCountMax: Int = 512 << 10

    package let rows: Aggregation
    /// Documents that have been written.
    package private(set) var count: Int = 0
    /// Of the last write, or of the pipeline's snapshot.
    package private(set) var lsn: LSN
    /// Until then a shortage of memory can restart the request.
    package private(set) var hasBegun: Bool = false

    private let destination: Destination
    private let database: String
    /// The collection that it reads, with `Catalog.version` and `databaseChangeCount` at its start.
    private let input: (collection: Collection?, version: UInt64, changeCount: Int)
    private let options: WriteOptions
    private let merge: MergeOperations?
    private let origins: RowOrigins?
    private let timeRules: SuppliedTimes.Rules
    private var staging: StagingCollection?
    /// What the batches are written to.
    private var collection: Collection?
    private let page = OutputBytes()
    private var pageMemory: MemoryReservation
    /// The rows of the page that are not written yet.
    private var pending: ArraySlice<ValueBytes> = []
    private var isInputOver: Bool = false
    private let batch: RowBuffer
    /// Rows of one document conflict with each other, and the rows behind a conflict are prepared
    /// again. Twice the last success bounds that work by a constant for each row.
    private var batchRowCountMax: Int = Materialization.pageRowCountMax
    /// The first pending row has failed once, perhaps because another write came in between.
    private var hasFailed: Bool = false

    package var target: CollectionName { CollectionName(database: database, collection: destination.collection) }
    /// Whether it replaces a collection, which members of a cluster have to support.
    package var isReplacing: Bool { destination.merge == nil }

    package init(_ worker: DocumentWorker, _ collection: Collection?, _ spec: AggregateSpec, _ options: WriteOptions)
        throws(DocumentError)
    {
        input = (collection, min(worker.resolvedAt, worker.store.catalog.version), worker.store.catalog.databaseChangeCount)
        rows = try Aggregation(worker, collection, spec)
        guard let destination = rows.destination else {
            throw DocumentError(
                .badRequest, "The last stage of MATERIALIZE must be $out or $merge", details: [.init("field", "pipeline")])
        }
        let name = CollectionName(database: spec.database, collection: destination.collection)
        try spec.authorize?(name, destination.merge == nil ? .replace : .merge)
        (self.destination, self.options, database, lsn) = (destination, options, spec.database, rows.lsn)
        let existing: Collection? = worker.store.catalog.view.collection(database: database, name: destination.collection)
        // The input and the target are from one state of the catalog.
        try collection?.checkName(resolvedAt: worker.resolvedAt)
        try existing?.checkName(resolvedAt: worker.resolvedAt)
        if destination.merge == nil { try StagingCollection.check(existing, destination) } else { self.collection = existing }
        merge = destination.merge == nil ? nil : try MergeOperations(destination, existing, worker.store, rows.work)
        let isInPlace = destination.merge == nil && existing != nil && existing?.id == collection?.id
        origins = RowOrigins(rows, rewriting: isInPlace ? collection : nil, worker.store.engine)
        // A copy of an old document must not expire as soon as it is written.
        let keepsCreationTime: Bool =
            isInPlace
            || !(existing?.secondaryIndexes ?? []).map(\.currentDefinition).contains {
                $0.expireAfter != nil && $0.keys[0].path.text.elementsEqual("_created_at".utf8)
            }
        // A time that the rows have only inherited is not supplied.
        var rules: SuppliedTimes.Rules = .exact
        if !TimeAssignment.exists(of: "_created_at", in: spec.pipeline) {
            rules.insert(keepsCreationTime ? .inheritsCreation : .ignoresCreation)
        }
        if !TimeAssignment.exists(of: "_updated_at", in: spec.pipeline) { rules.insert(.ignoresUpdate) }
        timeRules = rules
        batch = RowBuffer(worker.context, for: "The batch")
        pageMemory = MemoryReservation(worker.context, for: "The batch")
    }

    /// Returns whether it is complete.
    package func step(_ worker: DocumentWorker, budget: StepBudget) throws(DocumentError) -> Bool {
        if pending.isEmpty, !isInputOver { try readPage(budget) } else { try rows.work.begin(budget) }
        guard !pending.isEmpty || isInputOver else { return false }
        (hasBegun, worker.context.mode) = (true, .committed)
        let catalog: Catalog = worker.store.catalog
        if isReplacing { try checkDatabase(catalog) }
        if isReplacing, staging == nil {
            try changeDatabase(catalog) { () throws(DocumentError) in
                staging = try StagingCollection(for: destination, in: database, catalog, options.durability)
            }
            collection = staging!.collection
        }
        while !pending.isEmpty {
            try writeBatch(worker)
            try rows.work.look()
            if rows.work.isStepOver { return false }
        }
        if isInputOver, let staging {
            try changeDatabase(catalog) { () throws(DocumentError) in lsn = try staging.publish(destination) }
        }
        return isInputOver
    }

    /// A change by name after a rename or a drop of the database would create that name again.
    private func changeDatabase(_ catalog: Catalog, _ change: () throws(DocumentError) -> Void) throws(DocumentError) {
        try catalog.withStableDatabaseNames { () throws(DocumentError) in
            try checkDatabase(catalog)
            try change()
        }
    }

    /// The target is known by name. After a rename or a drop of the database, that name would put the
    /// rows into another one.
    private func checkDatabase(_ catalog: Catalog) throws(DocumentError) {
        guard catalog.databaseChangeCount != input.changeCount, input.collection?.hasLostName(since: input.version) ?? true
        else { return }
        throw DocumentError(
            .conflict, "The database '\(database)' was renamed or dropped while \(isReplacing ? "$out" : "$merge") was running",
            details: [.init("database", .string(database))])
    }

    /// Ends a request that has failed or was cancelled, and returns the error to respond with.
    ///
    /// Clients take some codes to mean that nothing has happened, and send the request again. A
    /// `$merge` that has written reports those as CANCELLED.
    package func fail(with error: DocumentError) -> DocumentError {
        let error: DocumentError = staging.take()?.drop(after: error) ?? error
        guard hasBegun, !isReplacing else { return error }
        let written: MessagePackValue.Entry = .init("written", .int(Int64(count)))
        let notRetried: [ErrorCode] = [
            .badRequest, .badFilter, .duplicate, .conflict, .timeout, .cancelled, .resultTooLarge, .quotaExceeded,
        ]
        guard !notRetried.contains(error.code) else {
            return DocumentError(error.code, error.message, details: error.details + [written])
        }
        return DocumentError(
            .cancelled, "$merge was interrupted after it had written \(count) documents: \(error.message)",
            details: [written, .init("cause", .string(error.code.rawValue))])
    }

    private func readPage(_ budget: StepBudget) throws(DocumentError) {
        var budget: StepBudget = budget
        (budget.documentCountMax, budget.byteCountMax) = (Self.pageRowCountMax, Self.pageByteCountMax)
        page.removeAll()
        let (rowCount, outcome): (Int, StepOutcome) = try rows.next(into: page, budget: budget)
        try pageMemory.grow(to: 2 * page.byteCount)
        isInputOver = outcome == .done
        var reader = MessagePackReader(page.bytes)
        pending = ArraySlice((0..<rowCount).compactMap { _ in try? reader.readRawValue() })
    }

    private func writeBatch(_ worker: DocumentWorker) throws(DocumentError) {
        if self.collection == nil {
            let catalog: Catalog = worker.store.catalog
            try changeDatabase(catalog) { () throws(DocumentError) in
                self.collection = try catalog.createCollection(
                    database: database, name: destination.collection, durability: options.durability
                ).collection
            }
        }
        let collection: Collection = self.collection!
        let (places, end): ([Int], Int) = try prepareBatch(collection)
        var next: Int = end
        if !places.isEmpty {
            let result: BatchResult = try Array(database.utf8).span.withUnsafeBytes { database throws(DocumentError) in
                var request = BatchRequest(
                    items: isReplacing ? .documents(batch.bytes) : .operations(batch.bytes), database: database,
                    collection: collection)
                (request.isAtomic, request.options) = (false, options)
                (request.options.allowsNullID, request.options.takesMarkers) = (false, false)
                request.options.timeRules = timeRules
                return try BatchWriter(worker).write(request)
            }
            (count, lsn) = (count + result.count, max(lsn, result.lsn))
            if let failure = result.errors.first {
                next = places[failure.index]
                let isFinal: Bool = isReplacing || (hasFailed && next == pending.startIndex && failure.error.code != .conflict)
                if isFinal { throw PipelineError.located(failure.error, stage: destination.stage) }
                lsn = max(lsn, worker.store.engine.appliedLSN)
            }
        }
        hasFailed = next < end && next == pending.startIndex
        batchRowCountMax = next < end ? max(1, 2 * (next - pending.startIndex)) : min(2 * batchRowCountMax, Self.pageRowCountMax)
        pending = pending[next...]
    }

    /// Returns the place in `pending` of each item, and the place behind the last row that it covers.
    private func prepareBatch(_ collection: Collection) throws(DocumentError) -> (places: [Int], end: Int) {
        var (places, end): ([Int], Int) = ([], pending.startIndex)
        batch.release()
        let reader = origins?.makeReader()
        let header: Int = batch.output.writeOpenArrayHeader()
        for row in pending.prefix(batchRowCountMax) where batch.byteCount < 2 * Self.pageByteCountMax {
            do throws(DocumentError) {
                // A write would take it for absent, and give the row a new key in each run.
                if findValue("_id", in: row)?.kind == .null {
                    throw destination.refuse("needs an id as '_id', not null: set one, or remove the field with $unset")
                }
                let row = try origins?.document(of: row, reader!) ?? row
                if merge == nil { try batch.append(row) }
                if try merge?.append(row, in: collection, at: lsn, to: batch) ?? true { places.append(end) }
            } catch {
                // The earlier rows are written first, and may remove the cause.
                guard !places.isEmpty, [ErrorCode.badRequest, .conflict, .duplicate].contains(error.code) else { throw error }
                break
            }
            end += 1
        }
        batch.output.patchArrayHeader(at: header, count: places.count)
        return (places, end)
    }
}
