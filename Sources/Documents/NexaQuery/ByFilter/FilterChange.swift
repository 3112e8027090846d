import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// A running update or delete by filter.
///
///     search a snapshot ──► some keys ──► their latches ──► read, judge, change ──► one record ──► go on behind the last key
///
/// Each batch is atomic; the request as a whole is not. With an `op_id`, each batch first reads the request's progress under the
/// latch of the operation, and stores the new progress in the same record as its changes. So copies of a request share the work,
/// and a repeat goes on where the request ended. Any thread may run the next step, one at a time.
package final class FilterChange {
    /// The most documents, and bytes of documents, of one batch: other writers wait for their latches meanwhile.
    private static let batchCountMax = 256
    private static let batchByteCountMax = 1 << 20

    package let collection: Collection
    package let context: WorkContext
    package var progress = FilterChangeProgress()
    /// The answer may be sent when this position is acknowledged.
    package private(set) var lsn: LSN = 0
    /// `DocumentWorker.resolvedAt` of its request.
    var resolvedAt: UInt64 = .max
    /// Whether another request that names the same collection would find another one.
    package var hasLostName: Bool { collection.hasLostName(since: resolvedAt) }
    /// Batches that were committed.
    package internal(set) var commitCount = 0

    /// How the current search finds its documents, and how many it has read.
    package var scan: (plan: QueryPlan, scannedCount: Int, entryCount: Int)? { search?.scan }

    /// Releases the engine's memory between two steps.
    package func park() { search?.park() }

    /// The request; its bytes lie in `memory`.
    let spec: FilterChangeSpec
    /// Valid only during a step: an abort frees the transaction between two steps.
    var transaction: Transaction? { spec.options.transaction }
    let filter: CompiledFilter
    private let filterMemory: MemoryReservation
    let note: OperationNote?
    let projection: Projection?
    private let memory: [RequestCopy]
    private let sort: SortSpec?
    /// The body of an update. A program that is the same for every document is compiled once in each step.
    private var updates: UpdateFields?
    private let isSameForAll: Bool
    /// `$$NOW` of a pipeline, which is the same in all steps.
    private let startTime: Int64?
    private var isRead = false
    private let startKey: [UInt8]
    private var search: MatchSearch?
    private let found = FoundKeys()
    /// The search result that `found` still holds part of, after a batch that was full.
    private var unsettled: (isLast: Bool, searched: LSN)?
    /// Some documents that the search found have changed and no longer match, or were deleted.
    var hasLostMatches = false
    /// The position of the record with the request's latest progress; 0: there is none.
    private var rememberedLSN: LSN = 0
    var isRemembered: Bool { rememberedLSN > 0 }
    private var hasRecalled = false
    /// That of the first attempt, if the request is a retry.
    private var revisionBase: RevisionBase

    init(_ collection: Collection, _ given: FilterChangeSpec, _ context: WorkContext, isResumable: Bool) throws(DocumentError) {
        self.context = context
        self.isResumable = isResumable && given.isMany
        self.collection = collection
        revisionBase = collection.revisionBase
        var filterMemory = MemoryReservation(context, for: "The filter", code: .tooLarge)
        filter = try CompiledFilter.compile(
            given.filter, shape: given.shape, text: collection, collation: given.collation, reserving: &filterMemory)
        projection = try Projection.compile(
            given.projection, shape: given.shape, filter: given.filter, collation: given.collation)
        if let projection {
            guard !projection.hasPositional || given.answer != .after else {
                throw DocumentError(
                    .badRequest, "'projection' takes the positional '$' only for the document before the change",
                    details: [.init("field", "projection")])
            }
            if projection.isCostly, !given.options.mayBlock { throw .mustOffload }
            try filterMemory.grow(to: filterMemory.byteCount + projection.byteCount)
        }
        self.filterMemory = filterMemory
        startTime = given.isPipeline ? (context.clock ?? .system).microseconds() : nil
        sort = try SortSpec(given.sort, collation: given.collation)
        var spec = given
        let filterCopy = RequestCopy(given.filter)
        let bodyCopy = RequestCopy(given.body)
        spec.filter = filterCopy.bytes
        spec.body = bodyCopy.bytes
        var memory = [filterCopy, bodyCopy]
        if let operation = given.operation {
            let copy = RequestCopy(operation.bytes)
            memory.append(copy)
            guard let operation = OperationID(copy.bytes) else { preconditionFailure("a copy has the size of the original") }
            note = OperationNote(
                operation, given.action == .delete ? .deleteByFilter : .updateByFilter,
                names: given.seed(names: collection.nameHash),
                key: spec.filter, body: spec.body)
        } else {
            note = nil
        }
        isSameForAll =
            startTime != nil
            || (given.action == .update && FilterCompiler.beginsWithOperator(given.body)
                && !UpsertSeed.setsAnyID(given.body))
        startKey = Array(given.startAfter)
        progress.lastKey = startKey
        spec.startAfter = .none
        spec.sort = .none
        spec.projection = .none
        spec.operation = nil
        self.spec = spec
        self.memory = memory
    }

    /// It may end early with its progress. In a transaction it must not: COMMIT may already be on its way.
    private let isResumable: Bool
    private var hasBegun = false
    /// A change of many documents has processed some. If it ends early, its answer can say where to go on.
    package var mayEnd: Bool { isResumable && hasBegun }

    /// Runs until the time of the budget is used up (false) or the request has ended (true): then `progress` is its answer.
    ///
    /// A change of one document ends with TIMEOUT at its deadline, a change of many with the progress that it has made.
    package func step(_ worker: DocumentWorker, budget: StepBudget) throws(DocumentError) -> Bool {
        if collection.isDropped && note == nil { throw DocumentWorker.dropped(collection) }
        if !hasRecalled {
            hasRecalled = true
            if try recall(worker) { return true }
        }
        // The next step may run on another worker, and a request that waits for memory must not hold any.
        defer {
            updates = nil
            worker.endWrite()
        }
        do throws(DocumentError) {
            return try advance(worker, budget: budget)
        } catch {
            if error.deferral == .wait {
                // `progress` has only what is committed, and the next search starts behind its last key.
                search = nil
                unsettled = nil
                found.removeAll()
            }
            throw error
        }
    }

    private func advance(_ worker: DocumentWorker, budget: StepBudget) throws(DocumentError) -> Bool {
        var clock = StepClock(budget, deadline: spec.deadline)
        do throws(DocumentError) {
            try beginBatch(worker)
            while true {
                if let rest = unsettled {
                    if try clock.look(context) { return false }
                    unsettled = nil
                    if try settle(worker, isLast: rest.isLast, searched: rest.searched, pauses: true) { return true }
                    continue
                }
                let search = try currentSearch(worker)
                let outcome = try search.find(
                    found, countMax: spec.isMany ? Self.batchCountMax : 1, byteCountMax: Self.batchByteCountMax, &clock,
                    context)
                if outcome == .paused { return false }
                if try settle(worker, isLast: outcome == .done, searched: search.lsn, pauses: spec.isMany) { return true }
            }
        } catch {
            guard error.code == .timeout, isResumable else { throw error }
            if unsettled != nil { return true }
            return try endInTime(worker)
        }
    }

    /// Changes the document whose key the filter names, without a search. False: it was not done here, or not completely, and the
    /// caller has to go on with `step`. Throws `mustOffload`, with nothing changed, where the request's options say that it must
    /// not block.
    package func changeNamed(_ worker: DocumentWorker) throws(DocumentError) -> Bool {
        guard !spec.isMany, startKey.isEmpty, !collection.isDropped, let keys = filter.keyRange.exactKeys, keys.count == 1,
            keys[0].withUnsafeBytes(NameRules.isValidKey)
        else { return false }
        hasRecalled = true
        defer { updates = nil }
        let searched = worker.engine.appliedLSN
        keys[0].withUnsafeBytes { found.append(key: $0, in: collection) }
        if try !share(worker, { () throws(DocumentError) in try changeFound(worker, isLast: true) }) || progress.isDone {
            return progress.isDone
        }
        // The document was judged under its latch, so no other document has to be searched for.
        hasLostMatches = false
        if spec.options.upserts && !spec.options.mayBlock { throw .mustOffload }
        return try settle(worker, isLast: true, searched: searched)
    }

    private func currentSearch(_ worker: DocumentWorker) throws(DocumentError) -> MatchSearch {
        if let search { return search }
        if collection.isDropped { throw DocumentWorker.dropped(collection) }
        let fresh = try MatchSearch(
            worker.store, collection, filter, sort: sort, behind: progress.lastKey, isSingle: !spec.isMany,
            anyOrder: spec.anyOrder, hint: spec.hint, atLeast: worker.engine.appliedLSN, snapshot: transaction?.makeSnapshot(),
            context)
        lsn = max(lsn, fresh.lsn)
        search = fresh
        return fresh
    }

    /// The deadline has passed: changes the documents found so far, and ends with an answer that says where to go on.
    private func endInTime(_ worker: DocumentWorker) throws(DocumentError) -> Bool {
        let search = try currentSearch(worker)
        let last = try search.findOneMore(found)
        if try settle(worker, isLast: last == nil, searched: search.lsn) { return true }
        // `search` is nil if another copy of the request has come further: then `progress` is that copy's.
        if let last, self.search != nil { progress.lastKey = last }
        hasBegun = true
        return true
    }

    // MARK: The body

    /// Prepares the worker's budget for one batch.
    func beginBatch(_ worker: DocumentWorker) throws(DocumentError) {
        // A compiled update stays, and so does its part of the budget.
        if updates == nil { worker.budget.begin() }
        // A change of many documents completes its batch after the deadline, so that each repeat makes progress.
        worker.budget.hasDeadline = !spec.isMany
        try worker.budget.reserve(.input, spec.filter.count + spec.body.count + filter.byteCount)
    }

    /// Runs `body` with the updates, compiled for the document with this key.
    func withUpdates<Result>(
        of key: UnsafeRawBufferPointer, _ worker: DocumentWorker, _ body: (inout UpdateFields) throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        if updates == nil {
            (updates, isRead) = (UpdateFields(worker.budget), false)
            if let startTime {
                (updates!.pipelineCompiler, updates!.pipelineTime) = (worker.updateFields.pipelineCompiler, startTime)
            }
        }
        if !isRead {
            try updates!.load(
                spec.body, key: key, spec.options, filter: spec.filter, collation: spec.collation)
        }
        isRead = isSameForAll && updates!.usesOperators
        return try body(&updates!)
    }

    // MARK: Batches

    /// Changes the documents that were found; true if the request is done. `isLast`: the search has found all documents. With
    /// `pauses` it returns after one batch, and sets `unsettled` if documents remain.
    private func settle(_ worker: DocumentWorker, isLast: Bool, searched: LSN, pauses: Bool = false) throws(DocumentError) -> Bool
    {
        while !found.isEmpty {
            guard
                try share(
                    worker,
                    { () throws(DocumentError) in try changeFound(worker, isLast: isLast) })
            else { return progress.isDone }
            hasBegun = true
            if progress.isDone { return true }
            if pauses, !found.isEmpty {
                unsettled = (isLast, searched)
                return false
            }
        }
        guard isLast else { return false }
        if progress.matchedCount == 0, spec.options.upserts || !spec.isMany, hasLostMatches {
            // Another writer has changed the documents that were found. Others may match by now, so search again.
            hasLostMatches = false
            search = nil
            progress.lastKey = startKey
            return false
        }
        if progress.matchedCount == 0, spec.options.upserts {
            guard
                try share(
                    worker,
                    { () throws(DocumentError) in
                        guard let lsn = try FilterWriter(worker).upsert(self, searched: searched) else {
                            search = nil
                            return
                        }
                        committed(lsn)
                    })
            else { return progress.isDone }
            return progress.isDone
        }
        _ = try share(worker) { () throws(DocumentError) in
            progress.isDone = true
            if let lsn = try FilterWriter(worker).commitProgress(of: self) { committed(lsn) }
        }
        return progress.isDone
    }

    /// Whether a document that has changed since it was found is still the one to change.
    func takesChanged(_ document: DocumentView) throws(DocumentError) -> Bool {
        try filter.evaluate(document) && search?.admits(document) ?? true
    }

    private func changeFound(_ worker: DocumentWorker, isLast: Bool) throws(DocumentError) {
        if let lsn = try FilterWriter(worker).change(found, of: self, countMax: spec.isMany ? .max : 1, isLast: isLast) {
            committed(lsn)
        } else {
            // The answer shows documents as they are now, so it waits for all writes up to here.
            lsn = max(lsn, worker.engine.appliedLSN)
        }
    }

    private func committed(_ lsn: LSN) {
        self.lsn = max(self.lsn, lsn)
        commitCount += 1
        if note != nil { rememberedLSN = lsn }
    }

    // MARK: Repeats

    /// Runs `body` while no other copy of the request changes documents. False, without running it, if another copy has come
    /// further: then its progress was taken over.
    private func share(
        _ worker: DocumentWorker, _ body: () throws(DocumentError) -> Void
    ) throws(DocumentError) -> Bool {
        guard let note else {
            try body()
            return true
        }
        return try IdempotentWriter(worker).withOperation(note, spec.options) { (remembered) throws(DocumentError) in
            if let remembered, remembered.lsn > rememberedLSN {
                if rememberedLSN == 0 {
                    worker.store.idempotency.noteRepeat()
                    try IdempotentWriter(worker).checkSuccession(remembered, in: collection.database)
                }
                try takeOver(remembered)
                revisionBase = worker.store.catalog.revisionBase(of: collection.database, at: remembered.lsn)
                return false
            }
            try body()
            return true
        }
    }

    /// Takes over the progress that an earlier copy of the request has made; true if the request is done.
    private func recall(_ worker: DocumentWorker) throws(DocumentError) -> Bool {
        if note != nil { _ = try share(worker, {}) }
        return progress.isDone
    }

    private func takeOver(_ remembered: RememberedOperation) throws(DocumentError) {
        guard let further = FilterChangeProgress(remembered.outcome, lsn: remembered.lsn) else {
            throw IdempotentWriter.damagedRecord
        }
        progress = further
        rememberedLSN = remembered.lsn
        lsn = max(lsn, remembered.lsn)
        hasBegun = true
        search = nil
        found.removeAll()
    }

    // MARK: The answer

    /// Whether the request may answer with its progress instead of `error`, because the error comes from the state of the node
    /// and not from the request.
    package func endsWell(with error: DocumentError) -> Bool {
        guard mayEnd else { return false }
        switch error.code {
        case .notLeader, .moved, .overloaded, .quotaExceeded, .readOnly, .shuttingDown, .timeout: return true
        default: return false
        }
    }

    package var answersDocument: Bool { spec.answer != .none }

    /// Appends the document that the answer shows, or nil if there is none.
    package func appendDocument(to output: OutputBytes, isInTransaction: Bool) {
        let written: LSN = progress.documentLSN == 0 && !isInTransaction ? lsn : progress.documentLSN
        guard let document = progress.document else { return output.writeNil() }
        let key = progress.upsertedKey ?? progress.lastKey
        key.withUnsafeBytes { key in
            document.withUnsafeBytes { value in
                guard let view = DocumentView(key: key, value: value, lsn: written)?.rebased(on: revisionBase) else {
                    return output.writeNil()
                }
                if let projection {
                    // The document was checked before the write, unless a repeat has another projection.
                    do throws(DocumentError) { try projection.append(view, to: output, shape: spec.shape) } catch {
                        output.writeMapHeader(1)
                        output.writeString("_id")
                        output.writeID(key: key)
                    }
                } else {
                    view.append(to: output, shape: spec.shape)
                }
            }
        }
    }
}

/// A copy of bytes of a request, which stays valid after the request's memory is reused.
final class RequestCopy {
    let bytes: UnsafeRawBufferPointer

    init(_ source: UnsafeRawBufferPointer) {
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: source.count, alignment: 16)
        copy.copyMemory(from: source)
        bytes = UnsafeRawBufferPointer(copy)
    }

    deinit { bytes.deallocate() }
}
