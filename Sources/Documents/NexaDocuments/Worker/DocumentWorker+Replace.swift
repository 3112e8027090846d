import NexaDocumentModel
import NexaStorage
import NexaWire

/// Replaces the whole content of a collection with one record of the log.
extension DocumentWorker {
    /// Replaces the collection of this name, or creates it, with the documents of a list. Throws the errors of BATCH_WRITE, and
    /// TOO_LARGE if the documents do not fit into one record: then nothing has changed.
    package func replaceCollection(
        database: String, name: String, documents: UnsafeRawBufferPointer, options: WriteOptions
    ) throws(DocumentError) -> (collection: Collection, result: BatchResult) {
        var failures = BatchFailures(isAtomic: true, isOrdered: true)
        beginWrite()
        try budget.reserve(.input, documents.count)
        changes.removeAll()
        let (collection, lsn) = try store.catalog.replaceCollection(
            database: database, name: name, in: changes.batch, durability: options.durability
        ) { made throws(DocumentError) in
            var request = BatchRequest(items: .documents(documents), database: .none, collection: made)
            request.options = options
            plan.begin(making: made)
            stampNow()
            try planItems(request, &failures)
            let unique = changes.indexes.unique
            (unique.isGuarded, unique.replacesAll) = (true, true)
            defer { (unique.isGuarded, unique.replacesAll) = (false, false) }
            try applyItems(&failures)
            try reserveCommit(changes.batch.byteCount)
            return plan.firstVectors.first?.dimensions
        }
        return (collection, result(lsn: lsn, failures))
    }
}
