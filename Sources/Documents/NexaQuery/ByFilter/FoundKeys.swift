import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// Documents that a search has found and that are still to be changed: their keys in the engine, and the position of the last
/// write of each.
final class FoundKeys {
    struct Entry {
        fileprivate var offset: Int
        fileprivate var byteCount: Int
        var hash: UInt64
        /// The document's when it was found.
        var revision: Revision
    }

    private var keys = ByteArena(capacity: 1024)
    private var entries: ContiguousArray<Entry> = []
    /// The entries in front of this one are processed.
    private var next = 0
    /// The size of the documents that were found.
    private(set) var byteCount = 0

    var count: Int { entries.count - next }
    var isEmpty: Bool { count == 0 }

    func append(_ document: DocumentView, in collection: Collection) {
        append(key: document.key, in: collection, revision: document.revision, byteCount: document.bytes.count)
    }

    /// Adds a document that was not read. Revision 0 is that of no document, so it is judged by the filter before it is changed.
    func append(
        key: UnsafeRawBufferPointer, in collection: Collection, revision: Revision = 0, byteCount documentByteCount: Int = 0
    ) {
        self.byteCount += documentByteCount
        let byteCount = Collection.prefixByteCount + key.count
        let offset = keys.append(count: byteCount) { target in
            collection.writePrefix(to: target)
            (target + Collection.prefixByteCount).copyMemory(from: key.baseAddress!, byteCount: key.count)
        }
        let hash = DocumentWorker.hash(keys.bytes(at: offset, count: byteCount))
        entries.append(Entry(offset: offset, byteCount: byteCount, hash: hash, revision: revision))
    }

    /// The `index`-th of the entries that are not processed yet.
    subscript(index: Int) -> Entry { entries[next + index] }

    /// The key of an entry in the engine; valid until the list changes.
    func engineKey(_ entry: Entry) -> UnsafeRawBufferPointer { keys.bytes(at: entry.offset, count: entry.byteCount) }

    /// The key of the last document. The list must not be empty.
    var lastKey: [UInt8] { Array(DocumentWorker.documentKey(engineKey(entries[entries.count - 1]))) }

    /// Removes the first `count` entries.
    func drop(_ count: Int) {
        next += count
        if next == entries.count { removeAll() }
    }

    func removeAll() {
        keys.removeAll()
        entries.removeAll(keepingCapacity: true)
        next = 0
        byteCount = 0
    }
}
