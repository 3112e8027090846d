import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// CREATE and DELETE: decide under the key's latch, against the newest state with all writes that are not acknowledged yet, then
/// commit one operation.
extension DocumentWorker {
    /// Stores a new document (the map `document`). DUPLICATE with `id` in its details if the key exists.
    ///
    /// The key is the document's `_id`, or else a new id. Marker documents of existing
    /// clients declare their collection and are not stored. With `operation` the document is stored once, however often the
    /// request is sent.
    package func create(
        _ collection: Collection, document: UnsafeRawBufferPointer, options: WriteOptions, operation: OperationID? = nil
    ) throws(DocumentError) -> WriteResult {
        beginWrite()
        guard let operation else { return try create(collection, document, options, nil) }
        let note = OperationNote(operation, .create, names: collection.nameHash, key: .none, body: document)
        return try IdempotentWriter(self).once(note, options, in: collection.database) { () throws(DocumentError) in
            try create(collection, document, options, note)
        } repeated: { remembered throws(DocumentError) in
            try repeatedCreate(remembered, document, in: collection, options)
        }
    }

    private func create(
        _ collection: Collection, _ document: UnsafeRawBufferPointer, _ options: WriteOptions, _ note: OperationNote?
    ) throws(DocumentError) -> WriteResult {
        let incoming = try IncomingDocument(document, options)
        let given = try incoming.givenKey(idScratch, allowsNull: options.allowsNullID)
        let engineKey: UnsafeRawBufferPointer
        if given.count > 0 {
            engineKey = self.engineKey(collection, given)
        } else {
            var run = store.ids.reserve(1, asObjectIDs: options.isVerbatim)
            engineKey = self.engineKey(collection, &run)
        }
        let hash = announcedHash(engineKey)
        stampNow()
        while true {
            let result = try purgingExpired(options) { () throws(DocumentError) in
                try createOnce(collection, incoming, engineKey, hash, options, note)
            }
            if let result { return result }
        }
    }

    /// Nil, with nothing written, if an index was created or dropped meanwhile: the caller has to try again.
    @inline(__always)
    private func createOnce(
        _ collection: Collection, _ incoming: IncomingDocument, _ engineKey: UnsafeRawBufferPointer, _ hash: UInt64,
        _ options: WriteOptions, _ note: OperationNote?
    ) throws(DocumentError) -> WriteResult? {
        let indexVersion = store.catalog.indexVersion
        changes.removeAll()
        if let note { IdempotentWriter(self).record(note, outcome: Self.documentKey(engineKey), options) }
        let flags = incoming.collectRuns(into: &changes.splice)
        let place = try changes.put(
            engineKey, in: collection, replacing: nil, flags: flags, at: now, times: incoming.times,
            validates: !incoming.isMarker, transaction: options.transaction)
        if incoming.isMarker {
            return try declareByMarker(collection, incoming, changes.document(at: place, engineKey), options)
        }
        if let dimensions = try checkVector(incoming.vectorValue, in: collection, options) {
            try withLatch(hash, options) { () throws(DocumentError) in
                try checkIsNew(engineKey, hash, in: collection, options)
            }
            try declareVectors(dimensions, in: collection, options)
        }
        let lsn = try withLatch(hash, options) { () throws(DocumentError) -> LSN? in
            try checkIsNew(engineKey, hash, in: collection, options)
            guard indexVersion == store.catalog.indexVersion else { return nil }
            return try commitWrites(options)
        }
        guard let lsn else { return nil }
        let document: DocumentView = changes.document(at: place, engineKey, lsn: lsn).rebased(on: collection.revisionBase)
        return WriteResult(lsn: lsn, document: document, isNew: true)
    }

    /// DUPLICATE if the key exists. The result is final only under the key's latch.
    private func checkIsNew(
        _ engineKey: UnsafeRawBufferPointer, _ hash: UInt64, in collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) {
        try collection.checkName(resolvedAt: resolvedAt)
        if try exists(engineKey, hash: hash, in: collection, mayBlock: options.mayBlock, transaction: options.transaction) {
            throw Self.duplicate(Self.documentKey(engineKey), collection)
        }
    }

    private func declareByMarker(
        _ collection: Collection, _ incoming: IncomingDocument, _ view: DocumentView, _ options: WriteOptions
    ) throws(DocumentError) -> WriteResult {
        if !options.mayBlock { throw .mustOffload }
        let made = try store.catalog.createCollection(
            database: collection.database, name: collection.name, vectorDimensions: incoming.markerDimensions,
            durability: options.durability)
        return WriteResult(lsn: made.lsn, document: view, isNew: true)
    }

    /// Removes the document of `key` and answers the position of the delete; nil if there is none. With `operation` the delete is
    /// executed once, however often the request is sent.
    package func delete(
        _ collection: Collection, key: UnsafeRawBufferPointer, options: WriteOptions, operation: OperationID? = nil
    ) throws(DocumentError) -> LSN? {
        beginWrite()
        guard let operation else { return try delete(collection, key, options, nil) }
        let note = OperationNote(operation, .delete, names: collection.nameHash, key: key, body: .none)
        return try IdempotentWriter(self).once(note, options, in: collection.database) { () throws(DocumentError) in
            try delete(collection, key, options, note)
        } repeated: { remembered throws(DocumentError) in
            remembered.lsn
        }
    }

    private func delete(
        _ collection: Collection, _ key: UnsafeRawBufferPointer, _ options: WriteOptions, _ note: OperationNote?
    ) throws(DocumentError) -> LSN? {
        guard NameRules.isValidKey(key) else { return nil }
        let engineKey = engineKey(collection, key)
        let hash = announcedHash(engineKey)
        let microseconds = store.clock.microseconds()
        changes.removeAll()
        if let note { IdempotentWriter(self).record(note, outcome: .none, at: microseconds, options) }
        @inline(__always)
        func deleteLatched() throws(DocumentError) -> LSN? {
            try collection.checkName(resolvedAt: resolvedAt)
            let (mayBlock, transaction) = (options.mayBlock, options.transaction)
            let found = try stored(engineKey, hash: hash, at: .max, mayBlock: mayBlock, transaction: transaction)
            guard let stored = try present(found, engineKey, in: collection, mayBlock: mayBlock, transaction: transaction) else {
                return nil
            }
            if let expected = options.ifMatch, stored.revision != expected {
                throw Self.conflict(stored.key, expected: expected, actual: stored.revision)
            }
            try changes.delete(engineKey, in: collection, stored, at: microseconds, transaction: transaction)
            return try commitWrites(options)
        }
        return try withLatch(hash, options, deleteLatched)
    }

    /// The document that the original request stored, rebuilt from the retry's identical bytes.
    private func repeatedCreate(
        _ remembered: RememberedOperation, _ document: UnsafeRawBufferPointer, in collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) -> WriteResult {
        guard NameRules.isValidKey(remembered.outcome) else { throw IdempotentWriter.damagedRecord }
        let engineKey = engineKey(collection, remembered.outcome)
        let incoming = try IncomingDocument(document, options)
        stamp(remembered.microseconds)
        changes.removeAll()
        let flags = incoming.collectRuns(into: &changes.splice)
        let place = try changes.put(
            engineKey, in: collection, replacing: nil, flags: flags, at: now, times: incoming.times, validates: false,
            transaction: options.transaction)
        let stored: DocumentView = changes.document(at: place, engineKey, lsn: remembered.lsn)
        return repeated(WriteResult(lsn: remembered.lsn, document: stored, isNew: true), in: collection)
    }
}
