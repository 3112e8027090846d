import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Idempotent writes: a write with an `op_id` executes once, however often it is retried. A request
/// that wrote nothing leaves no record, so its retry executes.
package struct IdempotentWriter {
    let worker: DocumentWorker

    package init(_ worker: DocumentWorker) { self.worker = worker }

    /// Whether the idempotency table has a record of this `op_id`.
    package func hasRecord(of operation: OperationID, mayBlock: Bool) throws(DocumentError) -> Bool {
        try find(operation, mayBlock: mayBlock) != nil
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
        // These end the name, so their retry means no database that has it now.
        let isOfName: Bool = kind == .dropDatabase || kind == .renameDatabase
        return try once(note, options, in: isOfName ? nil : database) { () throws(DocumentError) in
            try change(note)
        } repeated: { remembered throws(DocumentError) in
            remembered.lsn
        }
    }

    /// Runs `fresh`, or `repeated` if the operation has a record. Both run under the operation's
    /// latch, so the second of two concurrent copies sees the first one's commit. If `fresh`
    /// writes, it must add the record to the same batch.
    ///
    /// Throws BAD_REQUEST if the `op_id` was used for a different request, and like `checkSuccession`
    /// for the `database` that the request names.
    func once<Result>(
        _ note: OperationNote, _ options: WriteOptions, in database: @autoclosure () -> String?,
        fresh: () throws(DocumentError) -> Result, repeated: (RememberedOperation) throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        try withOperation(note, options) { (remembered) throws(DocumentError) in
            guard let remembered else { return try fresh() }
            worker.store.idempotency.noteRepeat()
            if let name = database() { try checkSuccession(remembered, in: name) }
            return try repeated(remembered)
        }
    }

    /// Throws HISTORY_LOST if another database has taken the name since the write. Its result would
    /// be false for that one, and executing it again would put a predecessor's data there.
    package func checkSuccession(_ remembered: RememberedOperation, in database: String) throws(DocumentError) {
        guard let entry = worker.store.catalog.view.database(database), remembered.lsn < entry.namedAt else { return }
        throw DocumentError(
            .historyLost, "An earlier attempt has applied this write, before the present database '\(database)' got its name",
            details: [.init("applied", .bool(true)), .init("database", .string(database))])
    }

    /// Runs `body` under the operation's latch with its record, or nil if it is new. Throws
    /// BAD_REQUEST like `once`, and like `checkReceipt`.
    package func withOperation<Result>(
        _ note: OperationNote, _ options: WriteOptions, _ body: (RememberedOperation?) throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        let table = worker.store.idempotency
        if table.isDue {
            if !options.mayBlock { throw .mustOffload }
            do { try table.rotate() } catch { throw DocumentError(error) }
        }
        func decide() throws(DocumentError) -> Result {
            guard let remembered = try find(note.id, mayBlock: options.mayBlock) else {
                if note.id.hasTag { try checkReceipt(of: note.id, mayBlock: options.mayBlock) }
                return try body(nil)
            }
            guard remembered.kind == note.kind, remembered.fingerprint == note.fingerprint else {
                throw DocumentError(
                    .badRequest, "This 'op_id' was used for another request: a retry must be the same write of the same data",
                    details: [.init("field", "op_id")])
            }
            try meet(options, remembered)
            return try body(remembered)
        }
        if options.mayBlock { return try table.latches.withLatch(note.id.hash, decide) }
        guard let result = try table.latches.withLatchIfSoon(note.id.hash, decide) else { throw .mustOffload }
        return result
    }

    private func find(_ operation: OperationID, mayBlock: Bool) throws(DocumentError) -> RememberedOperation? {
        let newest = worker.store.idempotency.period
        var period = newest
        while period > 0 && newest - period < 2 {
            IdempotencyRecord.writeKey(operation, period: period, to: worker.operationKey)
            let key = UnsafeRawBufferPointer(start: worker.operationKey, count: IdempotencyRecord.keyByteCount)
            let value: StoredValue?
            do { value = try worker.reader.get(key, at: .max, mayBlock: mayBlock) } catch { throw DocumentError(error) }
            if let value {
                guard let remembered = RememberedOperation(value) else { throw Self.damagedRecord }
                return remembered
            }
            period -= 1
        }
        return nil
    }

    /// A retry with durability `disk` waits for a sync, even if the original request did not.
    private func meet(_ options: WriteOptions, _ remembered: RememberedOperation) throws(DocumentError) {
        guard options.durability == .disk, !remembered.wasSynced, worker.engine.durableLSN < remembered.lsn else { return }
        if !options.mayBlock { throw .mustOffload }
        do { try worker.engine.syncLog() } catch { throw DocumentError(error) }
    }

    /// Adds a write's idempotency record to its batch.
    package func record(
        _ note: OperationNote, outcome: UnsafeRawBufferPointer, at microseconds: Int64? = nil, _ options: WriteOptions
    ) {
        worker.store.idempotency.remember(
            note, outcome: outcome, at: microseconds ?? worker.nowMicroseconds, options.durability, in: worker.changes.batch)
    }

    package static var damagedRecord: DocumentError {
        DocumentError(.corruption, "An idempotency record cannot be read; run `nexadb check`")
    }
}
