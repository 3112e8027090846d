import NexaDocumentModel
import NexaStorage
import NexaWire

/// UPDATE: a shallow merge on bytes, read and written under the key's latch.
extension DocumentWorker {
    /// Merges the map `updates` into the document of `key`; nil if there is none and the options do not upsert.
    ///
    /// `_id` stays. Unless they are supplied, `_created_at` stays and `_updated_at` becomes the current
    /// time. CONFLICT if `options.ifMatch` is not the document's
    /// `_rev`. With `operation` the update is executed once, however often the request is sent.
    package func update(
        _ collection: Collection, key: UnsafeRawBufferPointer, updates: UnsafeRawBufferPointer, options: WriteOptions,
        operation: OperationID? = nil
    ) throws(DocumentError) -> WriteResult? {
        beginWrite()
        guard let operation else {
            return try purgingExpired(options) { () throws(DocumentError) in try update(collection, key, updates, options, nil) }
        }
        let note = OperationNote(operation, .update, names: collection.nameHash, key: key, body: updates)
        return try IdempotentWriter(self).once(note, options, in: collection.database) { () throws(DocumentError) in
            try purgingExpired(options) { () throws(DocumentError) in try update(collection, key, updates, options, note) }
        } repeated: { remembered throws(DocumentError) in
            repeated(try IdempotentWriter(self).resultOfUpdate(remembered, key, in: collection, options), in: collection)
        }
    }

    /// The result of a retry, with the revision of its first attempt. The database may have moved since.
    func repeated(_ result: WriteResult, in collection: Collection) -> WriteResult {
        let base: RevisionBase = store.catalog.revisionBase(of: collection.database, at: result.lsn)
        return WriteResult(
            lsn: result.lsn, document: result.document.rebased(on: base), isNew: result.isNew, isGone: result.isGone)
    }

    private func update(
        _ collection: Collection, _ key: UnsafeRawBufferPointer, _ updates: UnsafeRawBufferPointer, _ options: WriteOptions,
        _ note: OperationNote?
    ) throws(DocumentError) -> WriteResult? {
        if options.upserts { try IncomingDocument.checkKey(key) }
        guard NameRules.isValidKey(key) else { return nil }
        let engineKey = engineKey(collection, key)
        let hash = announcedHash(engineKey)
        try updateFields.load(updates, key: key, options)
        stampNow()
        if let dimensions = try checkVector(updateFields.vectorValue, in: collection, options) {
            changes.removeAll()
            let isFound = try withLatch(hash, options) { () throws(DocumentError) in
                try putMerged(engineKey, hash, of: collection, options) != nil
            }
            guard isFound else { return nil }
            try declareVectors(dimensions, in: collection, options)
            try updateFields.load(updates, key: key, options)
        }
        changes.removeAll()
        if let note { IdempotentWriter(self).record(note, outcome: .none, options) }
        return try withLatch(hash, options) { () throws(DocumentError) -> WriteResult? in
            guard let merged = try putMerged(engineKey, hash, of: collection, options) else { return nil }
            let lsn = try commitWrites(options)
            let document: DocumentView = changes.document(at: merged.place, engineKey, lsn: lsn)
            return WriteResult(lsn: lsn, document: document.rebased(on: collection.revisionBase), isNew: merged.isNew)
        }
    }

    /// Adds the merge with the document that is stored now to `changes`. The result is final only under the key's latch.
    private func putMerged(
        _ engineKey: UnsafeRawBufferPointer, _ hash: UInt64, of collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) -> (place: Range<Int>, isNew: Bool)? {
        try collection.checkName(resolvedAt: resolvedAt)
        let stored = try present(
            stored(engineKey, hash: hash, at: .max, mayBlock: options.mayBlock, transaction: options.transaction), engineKey,
            in: collection,
            mayBlock: options.mayBlock, transaction: options.transaction)
        guard let place = try putMerged(engineKey, stored, of: collection, options) else { return nil }
        return (place, stored == nil)
    }

    /// Adds the merge of `stored` and the loaded fields to `changes`, and answers its place there; nil if there is no document
    /// and the options do not upsert.
    func putMerged(
        _ engineKey: UnsafeRawBufferPointer, _ stored: DocumentView?, of collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) -> Range<Int>? {
        guard let stored else {
            if let expected = options.ifMatch, options.upserts {
                throw Self.conflict(Self.documentKey(engineKey), expected: expected, actual: nil)
            }
            guard options.upserts else { return nil }
            try updateFields.collectRuns(at: nowMicroseconds, into: &changes.splice)
            return try changes.put(
                engineKey, in: collection, replacing: nil, flags: updateFields.flags(merging: []), at: now,
                times: updateFields.times(replacing: nil, options.timeRules), transaction: options.transaction)
        }
        if let expected = options.ifMatch, stored.revision != expected {
            throw Self.conflict(stored.key, expected: expected, actual: stored.revision)
        }
        try updateFields.merge(into: stored, at: nowMicroseconds, splice: &changes.splice)
        return try changes.put(
            engineKey, in: collection, replacing: stored, flags: updateFields.flags(merging: stored.flags), at: now,
            times: updateFields.times(replacing: stored, options.timeRules), note: updateFields.note, isUpdate: true,
            transaction: options.transaction)
    }
}
