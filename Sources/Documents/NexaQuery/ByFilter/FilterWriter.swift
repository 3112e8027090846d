import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The batches of an update or delete by filter: decided and committed under the latches of their documents.
package struct FilterWriter {
    let worker: DocumentWorker

    package init(_ worker: DocumentWorker) { self.worker = worker }

    /// A batch takes no further document once its changes have this many bytes: the last one may exceed it.
    private static let batchByteCountMax = 1 << 20

    /// Makes a change that the caller runs in steps. Errors that do not depend on a document are thrown here.
    package func begin(_ collection: Collection, _ spec: FilterChangeSpec) throws(DocumentError) -> FilterChange {
        worker.beginWrite()
        try worker.budget.reserve(.input, spec.filter.count + spec.body.count)
        try checkBody(of: spec)
        worker.context.clock = worker.store.clock
        let change = try FilterChange(collection, spec, worker.context, isResumable: spec.options.transaction == nil)
        change.resolvedAt = worker.resolvedAt
        return change
    }

    private func checkBody(of spec: FilterChangeSpec) throws(DocumentError) {
        switch spec.action {
        case .delete: return
        case .update:
            // No document is known yet: an `_id` in the update is taken as the document's own.
            let id: UnsafeRawBufferPointer = UpsertSeed.id(ofUpdate: spec.body) ?? .none
            let other: StaticString = "-"
            let key =
                DocumentKey.key(of: id, scratch: worker.idScratch)
                ?? UnsafeRawBufferPointer(start: other.utf8Start, count: other.utf8CodeUnitCount)
            try worker.updateFields.load(
                spec.body, key: key, spec.options, filter: spec.filter, collation: spec.collation)
        case .replace:
            _ = try IncomingDocument(spec.body, spec.options)
            if FilterCompiler.beginsWithOperator(spec.body) {
                throw DocumentError(
                    .badUpdate, "'data' must be a whole document: put operators in 'updates'", details: [.init("field", "data")])
            }
        }
    }

    /// Changes the first `countMax` documents of `found` with one record of the log, removes them from the list and answers the
    /// record's position; nil if nothing was written. `isLast`: the search has found all documents.
    func change(
        _ found: FoundKeys, of request: FilterChange, countMax: Int, isLast: Bool
    ) throws(DocumentError) -> LSN? {
        try request.beginBatch(worker)
        return try worker.purgingExpired(request.spec.options) { () throws(DocumentError) in
            try changeOnce(found, of: request, countMax: countMax, isLast: isLast)
        }
    }

    private func changeOnce(
        _ found: FoundKeys, of request: FilterChange, countMax: Int, isLast: Bool
    ) throws(DocumentError) -> LSN? {
        let options = request.spec.options
        let count = min(found.count, countMax)
        let hashes: [UInt64] = (0..<count).map { found[$0].hash }
        worker.stampNow()
        if let dimensions = try undeclaredVector(of: request, DocumentWorker.documentKey(found.engineKey(found[0]))) {
            // A vector declares the dimensions of the collection only if it is stored. So the changes are made once to see
            // whether there are any, and again below, after the declaration.
            var rehearsed = request.progress
            try worker.withLatches(hashes, options) { () throws(DocumentError) in
                _ = try worker.guardingUniqueValues(of: [request.collection], options) { () throws(DocumentError) in
                    try apply(request, found, count, &rehearsed)
                }
            }
            if !worker.changes.isEmpty { try worker.declareVectors(dimensions, in: request.collection, options) }
        }
        return try worker.withLatches(hashes, options) { () throws(DocumentError) -> LSN? in
            try worker.guardingUniqueValues(of: [request.collection], options) { () throws(DocumentError) in
                var progress = request.progress
                let appliedCount = try apply(request, found, count, &progress)
                progress.isDone =
                    progress.matchedCount > 0 && (!request.spec.isMany || (isLast && appliedCount == found.count))
                let lsn = try commit(progress, of: request)
                request.progress = progress
                found.drop(appliedCount)
                return lsn
            }
        }
    }

    /// Commits the changes with the progress that they make; nil if there is nothing to write.
    private func commit(_ progress: FilterChangeProgress, of request: FilterChange) throws(DocumentError) -> LSN? {
        // If earlier progress is remembered, the end has to be remembered, too: a repeat would otherwise go on behind the last
        // key, and change documents that were created since.
        guard !worker.changes.isEmpty || (progress.isDone && request.isRemembered) else { return nil }
        record(progress, of: request)
        return try worker.commitWrites(request.spec.options)
    }

    /// Appends the progress to the batch, if the request has an `op_id`.
    func record(_ progress: FilterChangeProgress, of request: FilterChange) {
        guard let note = request.note else { return }
        progress.encoded().withUnsafeBytes { IdempotentWriter(worker).record(note, outcome: $0, request.spec.options) }
    }

    /// Commits the progress without changes, if an earlier batch of the request is remembered.
    func commitProgress(of request: FilterChange) throws(DocumentError) -> LSN? {
        worker.stampNow()
        worker.changes.removeAll()
        return try commit(request.progress, of: request)
    }

    /// The dimensions of a vector that the request stores, if the collection has none declared.
    private func undeclaredVector(of request: FilterChange, _ key: UnsafeRawBufferPointer) throws(DocumentError) -> Int? {
        let spec = request.spec
        switch spec.action {
        case .delete: return nil
        case .update:
            let vector = try request.withUpdates(of: key, worker) { (updates) throws(DocumentError) in updates.vectorValue }
            return try worker.checkVector(vector, in: request.collection, spec.options)
        case .replace:
            let incoming = try IncomingDocument(spec.body)
            return try worker.checkVector(incoming.vectorValue, in: request.collection, spec.options)
        }
    }

    // MARK: Under the latches

    /// Adds the changes of the first `count` documents to the batch. Answers how many documents were processed before it was
    /// full.
    private func apply(
        _ request: FilterChange, _ found: FoundKeys, _ count: Int, _ progress: inout FilterChangeProgress
    ) throws(DocumentError) -> Int {
        try request.collection.checkName(resolvedAt: worker.resolvedAt)
        worker.changes.removeAll()
        var appliedCount = 0
        while appliedCount < count, worker.changes.batch.byteCount < Self.batchByteCountMax {
            try worker.budget.spend(2)
            let entry = found[appliedCount]
            let engineKey = found.engineKey(entry)
            let stored = try worker.present(
                worker.stored(
                    engineKey, hash: entry.hash, at: .max, mayBlock: request.spec.options.mayBlock,
                    transaction: request.transaction), engineKey,
                in: request.collection, mayBlock: request.spec.options.mayBlock, transaction: request.transaction)
            if let stored, try stored.revision == entry.revision ? true : request.takesChanged(stored) {
                progress.matchedCount += 1
                do throws(DocumentError) {
                    if try apply(request, engineKey, stored, &progress) { progress.modifiedCount += 1 }
                } catch {
                    throw error.naming(stored.key, progress: request.progress, hasBegun: request.mayEnd)
                }
            } else {
                request.hasLostMatches = true
            }
            appliedCount += 1
        }
        if request.spec.isMany || progress.matchedCount > 0 {
            progress.lastKey = Array(DocumentWorker.documentKey(found.engineKey(found[appliedCount - 1])))
        }
        return appliedCount
    }

    /// Adds the change of one document to the batch; false if the document stays as it is.
    private func apply(
        _ request: FilterChange, _ engineKey: UnsafeRawBufferPointer, _ stored: DocumentView,
        _ progress: inout FilterChangeProgress
    ) throws(DocumentError) -> Bool {
        let spec = request.spec
        try worker.budget.spend(stored.bytes.count >> 10)
        if spec.answer == .before { try keep(stored, for: request, in: &progress) }
        let (flags, times): (DocumentFlags, SuppliedTimes)
        var note = ContiguousArray<UInt8>()
        switch spec.action {
        case .delete:
            try worker.changes.delete(
                engineKey, in: request.collection, stored, at: worker.nowMicroseconds, transaction: request.transaction)
            return true
        case .update:
            (flags, times, note) = try request.withUpdates(of: stored.key, worker) { (updates) throws(DocumentError) in
                try updates.merge(into: stored, at: worker.nowMicroseconds, splice: &worker.changes.splice)
                let supplied: SuppliedTimes = updates.times(replacing: stored, spec.options.timeRules)
                return (updates.flags(merging: stored.flags), supplied, updates.note)
            }
        case .replace:
            let incoming = try IncomingDocument(spec.body)
            if incoming.idValue.count > 0 { try UpdateFields.checkID(incoming.idValue, stored.key) }
            flags = incoming.collectRuns(into: &worker.changes.splice)
            if incoming.hasRevision { try worker.changes.splice.removeRevision(of: stored) }
            times = incoming.times.resolved(replacing: stored, hasID: !incoming.idValue.isEmpty, spec.options.timeRules)
        }
        if worker.changes.splice.isBody(of: stored), times.subtracting(timesOf: stored).isEmpty {
            if spec.answer == .after { try keep(stored, for: request, in: &progress) }
            return false
        }
        let place = try worker.changes.put(
            engineKey, in: request.collection, replacing: stored, flags: flags, at: worker.now, times: times, note: note,
            isUpdate: spec.action == .update, transaction: request.transaction)
        if spec.answer == .after {
            try worker.budget.reserve(.versions, place.count)
            try request.projection?.check(worker.changes.document(at: place, engineKey))
            progress.keep(worker.changes.value(at: place))
        }
        return true
    }

    private func keep(_ document: DocumentView, for request: FilterChange, in progress: inout FilterChangeProgress)
        throws(DocumentError)
    {
        try request.projection?.check(document)
        try worker.budget.reserve(.versions, document.bytes.count)
        progress.keep(document)
    }
}

extension FilterChangeProgress {
    /// Keeps a stored document for the answer.
    fileprivate mutating func keep(_ document: DocumentView) {
        self.document = [document.flags.rawValue] + document.bytes
        documentLSN = document.lsn
    }

    /// Keeps the value that the record of this progress stores.
    mutating func keep(_ value: UnsafeRawBufferPointer) {
        document = Array(value)
        documentLSN = 0
    }
}

extension DocumentError {
    /// The error with the id of its document and, if the request has processed documents before, its progress.
    fileprivate func naming(_ key: UnsafeRawBufferPointer, progress: FilterChangeProgress, hasBegun: Bool) -> DocumentError {
        var error = self
        error.details.append(.init("id", MessagePackValue(key: key)))
        if hasBegun {
            error.details += [
                .init("matched", .int(Int64(progress.matchedCount))), .init("modified", .int(Int64(progress.modifiedCount))),
                .init("next", DocumentKey(bytes: progress.lastKey).value),
            ]
        }
        return error
    }
}
