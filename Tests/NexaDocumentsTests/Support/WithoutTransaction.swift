import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaWire

/// In the product, `transaction` has no default, so that no statement can omit it by mistake.
extension DocumentWorker {
    func collection(database: UnsafeRawBufferPointer, name: UnsafeRawBufferPointer, create: Bool) throws(DocumentError)
        -> Collection?
    {
        try collection(database: database, name: name, create: create, transaction: nil)
    }

    func read(_ collection: Collection, key: UnsafeRawBufferPointer, at lsn: LSN, mayBlock: Bool) throws(DocumentError)
        -> DocumentView?
    {
        try read(collection, key: key, at: lsn, mayBlock: mayBlock, transaction: nil)
    }

    func makeQuery(_ collection: Collection, _ spec: QuerySpec) throws(DocumentError) -> QueryCursor {
        try makeQuery(collection, spec, transaction: nil)
    }

    func documentCount(_ collection: Collection, at lsn: LSN) -> (count: Int, lsn: LSN)? {
        documentCount(collection, at: lsn, transaction: nil)
    }
}
