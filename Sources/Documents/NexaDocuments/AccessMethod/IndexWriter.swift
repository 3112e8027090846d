import Glibc
import NexaDocumentModel
import NexaStorage

/// Maintains the indexes of one access method as documents change. Its entries go into the same
/// batch as the document. Confined to one thread.
///
/// `document` and `replaced` are MessagePack maps. `document` is empty for a delete. It points into
/// the batch, so it is invalid once the batch has grown.
package protocol IndexWriter: AnyObject {
    /// Rejects a document before any index is changed.
    func check(
        _ document: UnsafeRawBufferPointer, replacing replaced: UnsafeRawBufferPointer?, in index: any CatalogIndex,
        of collection: Collection
    ) throws(DocumentError)
    /// Adds the changes of `index`. Without `writes`, as in a transaction before its COMMIT, it
    /// only throws what it would throw.
    func put(
        _ document: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer, replacing replaced: UnsafeRawBufferPointer?,
        in index: any CatalogIndex, writes: Bool, to batch: WriteBatch
    ) throws(DocumentError)
    /// The batch was committed, or a new one begins.
    func endBatch(isCommitted: Bool)
    /// Frees what a large document has made it allocate.
    func trim()
}

extension IndexWriter {
    package func check(
        _ document: UnsafeRawBufferPointer, replacing replaced: UnsafeRawBufferPointer?, in index: any CatalogIndex,
        of collection: Collection
    ) throws(DocumentError) {}
    package func endBatch(isCommitted: Bool) {}
    package func trim() {}
}

extension DocumentWorker {
    /// Back-pressure: delays a batch, by a second at most, while the job of an index is behind.
    /// Call it without latches, which the job needs.
    func awaitIndexJobs(of collections: some Sequence<Collection>, _ options: WriteOptions) throws(DocumentError) {
        for collection in collections where collection.hasDelegatedIndexes {
            for _ in 0..<1_000 {
                guard collection.delegatedIndexes.contains(where: { $0.delaysWrites }) else { break }
                guard options.mayBlock else { throw .mustOffload }
                reader.release()
                try context.check()
                usleep(1_000)
            }
        }
    }
}
