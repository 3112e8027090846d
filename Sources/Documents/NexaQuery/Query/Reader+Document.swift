import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

extension Reader {
    /// The document with this engine's key; valid until the next call.
    @inline(__always)
    package func document(_ key: UnsafeRawBufferPointer, at lsn: LSN) throws(DocumentError) -> DocumentView? {
        try document(key, at: lsn) {}
    }

    /// The same, with a call of `willWait` before a wait for the disk.
    @inline(__always)
    package func document(_ key: UnsafeRawBufferPointer, at lsn: LSN, willWait: () -> Void) throws(DocumentError) -> DocumentView?
    {
        let stored: StoredValue?
        do throws(StorageError) { stored = try get(key, hash: DocumentWorker.hash(key), at: lsn, willWait: willWait) } catch {
            throw DocumentError(error)
        }
        guard let stored else { return nil }
        let documentKey = DocumentWorker.documentKey(key)
        guard let document = DocumentView(key: documentKey, value: stored.bytes, lsn: stored.lsn) else {
            throw QueryCursor.damage(documentKey)
        }
        return document
    }
}
