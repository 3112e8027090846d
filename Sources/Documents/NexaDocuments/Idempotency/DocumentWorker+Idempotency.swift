import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Idempotent writes: a write with an `op_id` executes once, however often it is retried. A request
/// that wrote nothing leaves no record, so its retry executes.
extension DocumentWorker {
    /// Whether the idempotency table has a record of this `op_id`.
    package func remembers(_ operation: OperationID, mayBlock: Bool) throws(DocumentError) -> Bool {
        try recall(operation, mayBlock: mayBlock) != nil
    }

    /// Runs a catalog change at most once for its `operation`, and returns its LSN.
    package func changeCatalog(
        _ kind: IdempotencyRecord.Kind, database: String, collection: String = "", index: String = "",
        operation: OperationID?, durability: Durability, _ change: (OperationNote?) throws(DocumentError) -> LSN
    ) throws(DocumentError) -> LSN {
        guard let operation else { return try change(nil) }
        var options = WriteOptions()
        options.durability = durability
        let names = Collection.nameHash(database: database, name: collection)
        let note = Array(index.utf8).withUnsafeBytes { OperationNote(operation, kind, names: names, key: $0, body: .none) }
        return try once(note, options) { () throws(DocumentError) in
            try change(note)
        } repeated: { remembered throws(DocumentError) in
            remembered.lsn
        }
    }

    /// Runs `fresh`, or `repeated` if the operation has a record. Both run under the operation's
    /// latch, so the second of two concurrent copies sees the first one's commit. If `fresh`
    /// writes, it must add the record to the same batch.
    ///
    /// Throws BAD_REQUEST if the `op_id` was used for a different request.
    func once<Result>(
        _ note: OperationNote, _ options: WriteOptions, fresh: () throws(DocumentError) -> Result,
        repeated: (RememberedOperation) throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        try withOperation(note, options) { (remembered) throws(DocumentError) in
            guard let remembered else { return try fresh() }
            store.idempotency.noteRepeat()
            return try repeated(remembered)
        }
    }

    /// Runs `body` under the operation's latch with its record, or nil if it is new. Throws
    /// BAD_REQUEST like `once`.
    package func withOperation<Result>(
        _ note: OperationNote, _ options: WriteOptions, _ body: (RememberedOperation?) throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        let table = store.idempotency
        if table.isDue {
            if !options.mayBlock { throw .wouldBlock }
            do { try table.rotate() } catch { throw DocumentError(error) }
        }
        func decide() throws(DocumentError) -> Result {
            guard let remembered = try recall(note.id, mayBlock: options.mayBlock) else { return try body(nil) }
            guard remembered.kind == note.kind, remembered.fingerprint == note.fingerprint else {
                throw DocumentError(
                    .badRequest, "This 'op_id' was used for another request: a retry must be the same write of the same data",
                    details: [.init("field", "op_id")])
            }
            try meet(options, remembered)
            return try body(remembered)
        }
        if options.mayBlock { return try table.latches.withLatch(note.id.hash, decide) }
        guard let result = try table.latches.withLatchIfSoon(note.id.hash, decide) else { throw .wouldBlock }
        return result
    }

    private func recall(_ operation: OperationID, mayBlock: Bool) throws(DocumentError) -> RememberedOperation? {
        let newest = store.idempotency.period
        var period = newest
        while period > 0 && newest - period < 2 {
            IdempotencyRecord.writeKey(operation, period: period, to: operationKey)
            let key = UnsafeRawBufferPointer(start: operationKey, count: IdempotencyRecord.keyByteCount)
            let value: StoredValue?
            do { value = try reader.get(key, at: .max, mayBlock: mayBlock) } catch { throw DocumentError(error) }
            if let value {
                guard let remembered = RememberedOperation(value) else { throw Self.damagedOperation }
                return remembered
            }
            period -= 1
        }
        return nil
    }

    /// A retry with durability `disk` waits for a sync, even if the original request did not.
    private func meet(_ options: WriteOptions, _ remembered: RememberedOperation) throws(DocumentError) {
        guard options.durability == .disk, !remembered.wasSynced, engine.durableLSN < remembered.lsn else { return }
        if !options.mayBlock { throw .wouldBlock }
        do { try engine.syncLog() } catch { throw DocumentError(error) }
    }

    // MARK: Recording

    /// Adds a write's idempotency record to its batch.
    package func remember(
        _ note: OperationNote, outcome: UnsafeRawBufferPointer, at microseconds: Int64? = nil, _ options: WriteOptions
    ) {
        store.idempotency.remember(
            note, outcome: outcome, at: microseconds ?? nowMicroseconds, options.durability, in: changes.batch)
    }

    /// Adds the idempotency record of a batch request, once all its items are applied.
    func remember(_ note: OperationNote, _ result: BatchResult, _ options: WriteOptions) {
        let outcome = OutputBytes(capacity: 64 + 20 * result.count)
        outcome.writeArrayHeader(2)
        result.keys.encode(into: outcome)
        result.errors.encode(into: outcome)
        remember(note, outcome: outcome.bytes, options)
    }

    // MARK: Retries

    /// The document that the original request stored, rebuilt from the retry's identical bytes.
    func repeatedCreate(
        _ remembered: RememberedOperation, _ document: UnsafeRawBufferPointer, in collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) -> WriteResult {
        guard NameRules.isValidKey(remembered.outcome) else { throw Self.damagedOperation }
        let engineKey = engineKey(collection, remembered.outcome)
        let incoming = try IncomingDocument(document, usesIDField: options.usesIDField)
        stamp(remembered.microseconds)
        changes.removeAll()
        let flags = incoming.collectRuns(replacing: nil, showsID: options.usesIDField, into: &changes.splice)
        let place = try changes.put(engineKey, in: collection, replacing: nil, flags: flags, at: now, validates: false)
        return WriteResult(
            lsn: remembered.lsn, document: changes.document(at: place, engineKey, lsn: remembered.lsn), isNew: true)
    }

    /// The current document, which is the original request's result unless it has changed since.
    func repeatedUpdate(
        _ remembered: RememberedOperation, _ key: UnsafeRawBufferPointer, in collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) -> WriteResult {
        let engineKey = engineKey(collection, key)
        // Not the newest state, which may include unacknowledged writes that the response does not
        // wait for.
        let position = max(engine.visibleLSN, remembered.lsn)
        if !collection.isDropped, let document = try stored(engineKey, at: position, mayBlock: options.mayBlock) {
            return WriteResult(lsn: remembered.lsn, document: document, isNew: false)
        }
        let gone = DocumentView(key: Self.documentKey(engineKey), bytes: .none, flags: [], lsn: remembered.lsn)
        return WriteResult(lsn: remembered.lsn, document: gone, isNew: false, isGone: true)
    }

    func repeatedBatch(_ remembered: RememberedOperation) throws(DocumentError) -> BatchResult {
        // The decoded keys and errors, and the response.
        try budget.reserve(.errors, 3 * remembered.outcome.count)
        var reader = MessagePackReader(remembered.outcome)
        do throws(MessagePackError) {
            guard try reader.readArrayHeader() == 2 else { throw MessagePackError(.wrongType, at: 0) }
            let keys = try BatchKeys(decoding: &reader, into: &pendingValue)
            let errors = try [BatchItemError](decoding: &reader)
            return BatchResult(lsn: remembered.lsn, count: keys.count, keys: keys, errors: errors)
        } catch {
            throw Self.damagedOperation
        }
    }

    package static var damagedOperation: DocumentError {
        DocumentError(.corruption, "An idempotency record cannot be read; run `nexadb check`")
    }
}
