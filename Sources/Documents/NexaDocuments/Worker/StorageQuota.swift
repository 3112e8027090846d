// Charges a commit to the storage limits of its databases. The finished record is measured, so no
// kind of write can bypass the limit, and an item that was rolled back counts for nothing. It costs
// one more lookup for each document that is replaced or deleted, in databases with a limit only.

import NexaDocumentModel
import NexaStorage
import NexaSystem

/// What one record adds to the documents of a collection, in the bytes of `storage_bytes`.
package struct Growth {
    package let collection: Collection
    package internal(set) var insertedByteCount: Int = 0
    /// By updates and deletes; negative if they free space.
    package internal(set) var rewrittenByteCount: Int = 0

    package var byteCount: Int { insertedByteCount + rewrittenByteCount }
}

package protocol StorageQuota: AnyObject, Sendable {
    func isLimited(_ database: String) -> Bool
    /// Runs `commit` if the databases have room for `growths`, and throws QUOTA_EXCEEDED otherwise.
    func charge(_ growths: [Growth], for commit: () throws(DocumentError) -> LSN) throws(DocumentError) -> LSN
    /// Throws QUOTA_EXCEEDED unless the inserts fit in place of all documents of their collection.
    func checkReplacement(_ growth: Growth) throws(DocumentError)
}

extension DocumentWorker {
    /// Under the latches of the record's documents.
    @inline(never)
    func commitMetered(_ options: WriteOptions) throws(DocumentError) -> LSN {
        guard let quota else { preconditionFailure("a worker with metered writes has a quota") }
        var unmetered: WriteOptions = options
        unmetered.isMetered = false
        let catalog: CatalogView = store.catalog.view
        let growths: [Growth] = try measureRecord(options) { id in
            catalog.collection(id: id).flatMap { quota.isLimited($0.database) ? $0 : nil }
        }
        return try quota.charge(growths) { () throws(DocumentError) in try commitBatch(unmetered) }
    }

    /// For a record that replaces all documents by those of the new collection `made`.
    func checkQuota(ofReplacement made: Collection, _ options: WriteOptions) throws(DocumentError) {
        guard options.isMetered, let quota else { return }
        for growth in try measureRecord(options, { $0 == made.id ? made : nil }) { try quota.checkReplacement(growth) }
    }

    /// `metered` gives the collection of an id, if that is to be measured.
    private func measureRecord(_ options: WriteOptions, _ metered: (UInt32) -> Collection?) throws(DocumentError) -> [Growth] {
        var growths: [Growth] = []
        var current: (id: UInt32, place: Int?) = (KeySpace.catalogID, nil)
        // A batch can write a key several times. Keys are told apart by their hashes; a collision
        // only makes the meter wrong until its next scan.
        var written: [UInt64: Int] = [:]
        var cursor = BatchCursor(changes.batch.bytes)
        while let operation = try? cursor.next() {
            guard operation.kind != .rangeDelete, let id = KeySpace.id(of: operation.key), id != KeySpace.catalogID,
                id & KeySpace.indexBit == 0
            else { continue }
            if id != current.id {
                current = (id, growths.firstIndex { $0.collection.id == id })
                if current.place == nil, let collection = metered(id) {
                    current.place = growths.count
                    growths.append(Growth(collection: collection))
                }
            }
            guard let place = current.place else { continue }
            let (key, hash): (UnsafeRawBufferPointer, UInt64) = (operation.key, Self.hash(operation.key))
            let keyByteCount: Int = key.count - Collection.prefixByteCount
            let byteCount: Int = operation.kind == .put ? keyByteCount + operation.value.count : 0
            let earlier: Int? = written.updateValue(byteCount, forKey: hash)
            if operation.kind == .put, !DocumentFlags(rawValue: operation.value[0]).contains(.replaced) {
                growths[place].insertedByteCount += byteCount
            } else if let earlier {
                growths[place].rewrittenByteCount += byteCount - earlier
            } else {
                let old: DocumentView? = try stored(key, hash: hash, at: .max, mayBlock: options.mayBlock, transaction: nil)
                // A stored value has one byte of flags before the document.
                growths[place].rewrittenByteCount += byteCount - (old.map { keyByteCount + 1 + $0.bytes.count } ?? 0)
            }
        }
        return growths
    }
}
