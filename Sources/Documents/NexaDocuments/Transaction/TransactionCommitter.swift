import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire
import NexaWorkspace

/// The result of committing a transaction that has writes.
package enum CommitOutcome {
    case committed(LSN, writtenCount: Int)
    case conflict(TransactionConflict)
    /// A resolution at this LSN has recorded that the `op_id` will never commit.
    case fenced(LSN)
}

/// The final version of a document that a transaction has written.
package struct FinalWrite {
    package let collection: Collection
    fileprivate let entry: WriteSet.Entry

    package var key: UnsafeRawBufferPointer { DocumentWorker.documentKey(entry.key) }
}

/// COMMIT. The final versions are written again, under their latches, like a coalesced batch. The
/// record therefore has the entries of all indexes that exist now, including text and vector ones.
///
/// Locks are taken in the order of all writes: `op_id`, upserts, catalog, keys, unique indexes.
package struct TransactionCommitter {
    private let worker: DocumentWorker

    package init(_ worker: DocumentWorker) { self.worker = worker }

    /// Nil if one of the collections has been dropped. Valid while the transaction lives.
    package func finalWrites(of transaction: Transaction) -> [FinalWrite]? {
        let (set, catalog): (WriteSet, CatalogView) = (transaction.workspace.writes, worker.store.catalog.view)
        var writes: [FinalWrite] = []
        var next: WriteSet.Entry? = set.first(from: .none, at: .max)
        // Index ids have their top bit set, so their entries follow all documents.
        while let entry = next, entry.key[0] & 0x80 == 0, let id = KeySpace.id(of: entry.key) {
            guard let collection = writes.last?.collection.id == id ? writes.last?.collection : catalog.collection(id: id) else {
                return nil
            }
            writes.append(FinalWrite(collection: collection, entry: entry))
            next = set.next(after: entry, at: .max)
        }
        return writes
    }

    /// Validates the transaction and writes one record. After a deferral nothing has changed.
    package func commit(
        _ transaction: Transaction, _ writes: [FinalWrite], options: WriteOptions, operation: OperationID?
    ) throws(DocumentError) -> CommitOutcome {
        invariant(options.transaction == nil, "a commit reads the newest state")
        var isFresh: Bool = false
        let outcome: CommitOutcome = try once(operation, options) { (note) throws(DocumentError) in
            isFresh = true
            return try worker.store.upserts.committing(transaction.upsertStripes, options) { () throws(DocumentError) in
                guard !transaction.missing.isEmpty else { return try validate(transaction, writes, options, note) }
                // None of the collections that were missing may appear before the commit.
                guard options.mayBlock else { throw .mustOffload }
                worker.store.catalog.changes.lock()
                defer { worker.store.catalog.changes.unlock() }
                return try validate(transaction, writes, options, note)
            }
        }
        guard !isFresh, case .committed = outcome else { return outcome }
        throw DocumentError(
            .badRequest, "This 'op_id' has committed another transaction: each COMMIT needs its own",
            details: [.init("field", "op_id")])
    }

    /// The outcome of the COMMIT with this `op_id`. If there has been none, records that there never
    /// will be: it may still be on its way, or in the log of a deposed leader.
    package func resolve(_ operation: OperationID, options: WriteOptions) throws(DocumentError) -> CommitOutcome {
        try once(operation, options) { (note) throws(DocumentError) in
            worker.changes.removeAll()
            if let note { IdempotentWriter(worker).record(note, outcome: .none, options) }
            return .fenced(try worker.commitBatch(options))
        }
    }

    /// The idempotency record's outcome is the number of documents written; a fence has none.
    private func once(
        _ operation: OperationID?, _ options: WriteOptions, _ fresh: (OperationNote?) throws(DocumentError) -> CommitOutcome
    ) throws(DocumentError) -> CommitOutcome {
        worker.beginWrite()
        worker.stampNow()
        guard let operation else { return try fresh(nil) }
        let note = OperationNote(operation, .commit, names: 0, key: .none, body: .none)
        return try IdempotentWriter(worker).once(note, options, in: nil) { () throws(DocumentError) in
            try fresh(note)
        } repeated: { (record) throws(DocumentError) in
            guard record.outcome.count == 4 else { return .fenced(record.lsn) }
            return .committed(record.lsn, writtenCount: Int(UInt32(bigEndian: record.outcome.loadUnaligned(as: UInt32.self))))
        }
    }

    private func validate(
        _ transaction: Transaction, _ writes: [FinalWrite], _ options: WriteOptions, _ note: OperationNote?
    ) throws(DocumentError) -> CommitOutcome {
        let catalog: CatalogView = worker.store.catalog.view
        // Its queries may have used an index that was just becoming ready when a write skipped it.
        if transaction.skippedIndexIDs.contains(where: {
            (catalog.index(id: $0)?.index as? Index)?.usableFrom ?? .max <= transaction.lsn
        }) {
            return .conflict(TransactionConflict(nil, .catalog))
        }
        var reads: [KeyInterval] = transaction.workspace.reads?.all ?? []
        for name in transaction.missing {
            guard let space = catalog.collection(database: name.database, name: name.collection)?.keySpace else { continue }
            reads.append(KeyInterval(lower: space.lower, upper: space.upper))
        }
        // A generated id is written without being read.
        reads += writes.map { KeyInterval(lower: Array($0.entry.key)) }
        let validation: Validation = try DocumentError.mapping { () throws(StorageError) in
            try Validation(worker.engine, KeyIntervals(reads), after: transaction.lsn, mayBlock: options.mayBlock)
        }
        if validation.conflict == nil {
            do throws(DocumentError) {
                return try write(transaction, writes, validation, options, note)
            } catch {
                // After a conflict, other errors may only be its consequence.
                if validation.conflict == nil { throw error }
            }
        }
        return .conflict(TransactionConflict(validation.conflict!, worker.store.catalog.view))
    }

    private func write(
        _ transaction: Transaction, _ writes: [FinalWrite], _ validation: Validation, _ options: WriteOptions,
        _ note: OperationNote?
    ) throws(DocumentError) -> CommitOutcome {
        var collections: [Collection] = []
        for write in writes where collections.last !== write.collection { collections.append(write.collection) }
        try worker.awaitIndexJobs(of: collections, options)
        return try worker.withLatches(writes.map { DocumentWorker.hash($0.entry.key) }, options) { () throws(DocumentError) in
            if collections.contains(where: \.isDropped) || transaction.hasMissedRename(in: worker.store.catalog) {
                return .conflict(TransactionConflict(nil, .catalog))
            }
            if let name = transaction.invalidated { return .conflict(TransactionConflict(name, .catalog)) }
            if let expired = try firstExpired(writes, since: transaction.workspace.microseconds, options) {
                return .conflict(
                    TransactionConflict(CollectionName(expired.collection), .document(DocumentKey(bytes: expired.key))))
            }
            let unique: [Index] = collections.filter(\.hasKeptIndexes).flatMap(\.keptIndexes).filter(\.definition.isUnique)
            return try worker.withUniqueLatches(of: unique, options) { () throws(DocumentError) in
                defer { (worker.changes.indexes.pass, worker.changes.batch.validation) = (.write, nil) }
                worker.changes.removeAll()
                if !transaction.skippedIndexIDs.isEmpty || collections.contains(where: transaction.isAltered) {
                    try checkNewIndexes(writes, options)
                    try checkNewValidators(writes)
                }
                let writtenCount: Int = try buildRecord(writes, isDated: transaction.hasOtherTimes, options)
                if let note {
                    withUnsafeBytes(of: UInt32(writtenCount).bigEndian) {
                        IdempotentWriter(worker).record(note, outcome: $0, options)
                    }
                }
                // Writes that cancel out leave a read-only transaction, serialized at its snapshot.
                if worker.changes.isEmpty { return .committed(worker.engine.appliedLSN, writtenCount: 0) }
                worker.changes.batch.validation = validation
                return .committed(try worker.commitWrites(options), writtenCount: writtenCount)
            }
        }
    }

    /// An update must not revive a document that other clients have meanwhile seen expire.
    private func firstExpired(_ writes: [FinalWrite], since begin: Int64, _ options: WriteOptions) throws(DocumentError)
        -> FinalWrite?
    {
        lazy var now = worker.store.clock.expiryMicroseconds()
        for write in writes where write.collection.hasTTL && !write.entry.isDelete {
            guard let ttl = write.collection.ttl,
                let old = try worker.stored(write.entry.key, at: .max, mayBlock: options.mayBlock, transaction: nil)
            else { continue }
            if ttl.isExpired(old.bytes, at: now), !ttl.isExpired(old.bytes, at: begin) { return write }
        }
        return nil
    }

    /// The statements have checked only the indexes that were ready at the snapshot. All old unique
    /// values are released before any new one is claimed, since documents may have exchanged them.
    private func checkNewIndexes(_ writes: [FinalWrite], _ options: WriteOptions) throws(DocumentError) {
        guard options.mayBlock else { throw .mustOffload }
        (worker.changes.indexes.pass, worker.changes.indexes.unique.isGuarded) = (.check, true)
        defer { (worker.changes.indexes.unique.isGuarded, worker.changes.indexes.hasRemovedOldEntries) = (false, false) }
        let empty: WriteBatch.Mark = worker.changes.batch.mark
        for write in writes {
            guard let old = try worker.stored(write.entry.key, at: .max, mayBlock: true, transaction: nil) else { continue }
            try worker.changes.indexes.delete(old, in: write.collection, from: worker.changes.batch, transaction: nil)
        }
        worker.changes.indexes.hasRemovedOldEntries = true
        for write in writes where !write.entry.isDelete {
            let old = try worker.stored(write.entry.key, at: .max, mayBlock: true, transaction: nil)
            try worker.changes.put(
                write.entry.key, value: write.entry.value, in: write.collection, replacing: old, transaction: nil)
            worker.changes.batch.truncate(to: empty)
        }
        try worker.changes.indexes.unique.checkAdditions(mayBlock: true, transaction: nil)
        worker.changes.removeAll()
    }

    /// The statements have met the validators of their time, which may have changed since.
    private func checkNewValidators(_ writes: [FinalWrite]) throws(DocumentError) {
        for write in writes where !write.entry.isDelete {
            guard let validator = write.collection.validator,
                let document = DocumentView(key: write.key, value: write.entry.value, lsn: 0)
            else { continue }
            try validator.check(
                document, replacing: try worker.stored(write.entry.key, at: .max, mayBlock: true, transaction: nil), worker.budget
            )
        }
    }

    /// Returns the number of documents written. The later operation on an index entry wins, so the
    /// removals from unique indexes come first.
    private func buildRecord(_ writes: [FinalWrite], isDated: Bool, _ options: WriteOptions) throws(DocumentError) -> Int {
        worker.changes.indexes.pass = .removeUnique
        for write in writes where write.collection.hasUniqueIndex {
            guard let old = try worker.stored(write.entry.key, at: .max, mayBlock: options.mayBlock, transaction: nil) else {
                continue
            }
            try worker.changes.indexes.removeUnique(
                of: old, replacedBy: write.entry.value, in: write.collection, from: worker.changes.batch)
        }
        worker.changes.indexes.pass = .writeChecked
        var writtenCount: Int = 0
        for write in writes {
            let entry: WriteSet.Entry = write.entry
            let old: DocumentView? = try worker.stored(entry.key, at: .max, mayBlock: options.mayBlock, transaction: nil)
            try worker.budget.spend(1 + entry.value.count >> 10)
            if !entry.isDelete {
                try worker.changes.put(
                    entry.key, value: entry.value, in: write.collection, replacing: old, note: entry.note,
                    isUpdate: entry.isRewrite && !entry.note.isEmpty, at: isDated ? worker.nowMicroseconds : nil,
                    transaction: nil)
            } else if let old {
                try worker.changes.delete(entry.key, in: write.collection, old, at: worker.nowMicroseconds, transaction: nil)
            } else {
                continue
            }
            writtenCount += 1
        }
        return writtenCount
    }
}
