import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// QUERY, COUNT, DISTINCT and statistics: each makes a cursor that any thread can step.
extension DocumentWorker {
    /// A cursor over the matches of `spec`. It may be stepped on any one thread at a time.
    package func makeQuery(_ collection: Collection, _ spec: QuerySpec, transaction: Transaction?) throws(DocumentError)
        -> QueryCursor
    {
        try QueryCursor(store, collection, spec, at: transaction?.makeSnapshot(), context)
    }

    /// A cursor that only counts: step it until `done`, then read `matchedCount`.
    package func makeCount(_ collection: Collection, _ spec: QuerySpec, transaction: Transaction?) throws(DocumentError)
        -> QueryCursor
    {
        var spec = spec
        spec.limit = 0
        return try makeQuery(collection, spec, transaction: transaction)
    }

    /// The number of documents of a collection at `lsn`, as the engine keeps it, and the position that the answer waits for. Nil:
    /// the documents have to be counted.
    package func documentCount(_ collection: Collection, at lsn: LSN, transaction: Transaction?) -> (count: Int, lsn: LSN)? {
        // Documents that have expired may still be stored, and would be counted.
        collection.hasTTL || transaction != nil ? nil : engine.entryCount(under: collection.id, at: lsn)
    }

    /// The distinct values of a field: step it until `done`, then read them.
    package func makeDistinct(_ collection: Collection, _ spec: DistinctSpec, transaction: Transaction?) throws(DocumentError)
        -> DistinctQuery
    {
        try DistinctQuery(store, collection, spec, at: transaction?.makeSnapshot(), context)
    }

    /// A scan that counts documents and bytes of collections: step it until `done`, then read its totals.
    package func makeStatistics(_ collections: [Collection], atLeast: LSN, deadline: UInt64?) -> StatisticsScan {
        StatisticsScan(engine, collections, atLeast: atLeast, deadline: deadline, context)
    }
}
