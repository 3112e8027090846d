import NexaDocumentModel
import NexaStorage
import NexaWire

/// Replaces the whole content of a collection with one record of the log.
extension BatchWriter {
    /// Replaces the collection of this name, or creates it, with the documents of a list. Throws the errors of BATCH_WRITE, and
    /// TOO_LARGE if the documents do not fit into one record: then nothing has changed.
    package func replaceCollection(
        database: String, name: String, documents: UnsafeRawBufferPointer, options: WriteOptions
    ) throws(DocumentError) -> (collection: Collection, result: BatchResult) {
        var failures = BatchFailures(isAtomic: true, isOrdered: true)
        worker.beginWrite()
        try worker.budget.reserve(.input, documents.count)
        worker.changes.removeAll()
        let (collection, lsn) = try worker.store.catalog.replaceCollection(
            database: database, name: name, in: worker.changes.batch, durability: options.durability
        ) { made throws(DocumentError) in
            var request = BatchRequest(items: .documents(documents), database: .none, collection: made)
            request.options = options
            scratch.plan.begin(making: made)
            worker.stampNow()
            try planItems(request, &failures)
            let unique = worker.changes.indexes.unique
            (unique.isGuarded, unique.replacesAll) = (true, true)
            defer { (unique.isGuarded, unique.replacesAll) = (false, false) }
            try applyItems(&failures)
            try worker.checkQuota(ofReplacement: made, options)
            try worker.reserveCommit(worker.changes.batch.byteCount)
            return scratch.plan.firstVectors.first?.dimensions
        }
        return (collection, result(lsn: lsn, failures))
    }
}
