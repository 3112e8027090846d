import NexaDocumentModel
import NexaStorage
import NexaSystem

/// Documents that entries of an index lead to and whose keys follow each other, as those of a range of times often do: they are
/// read together. Confined to one thread.
struct NeighbourDocuments: ~Copyable {
    /// For fewer documents it does not pay to check what lies between them.
    private static let countMin = 8

    private let documents = ShortRange()
    private var place = 0
    /// Other documents lay between them, so the next ones are looked up one by one.
    private var areScattered = false

    /// Reads the documents of the next entries and answers how many: 0 where they have to be looked up one by one.
    mutating func read(_ batch: borrowing IndexBatch, _ reader: Reader, at lsn: LSN, willWait: () -> Void) throws(StorageError)
        -> Int
    {
        documents.removeAll()
        place = 0
        guard !areScattered, batch.count >= Self.countMin, let last = batch.lastAscendingKey else { return 0 }
        let (first, end) = (batch.documentKey, Array(last) + [0])
        // A few are read first: they show whether other documents lie between them, before many are read in vain.
        for countMax in [4, batch.count + 1] {
            let isRead = try end.span.withUnsafeBytes { end throws(StorageError) in
                try reader.copy(from: first, below: end, countMax: countMax, at: lsn, to: documents, willWait: willWait)
            }
            areScattered = !isRead || documents.count == 0 || !batch.beginsWith(documents)
            if areScattered {
                documents.removeAll()
                return 0
            }
        }
        return documents.count
    }

    /// The document with this key in the engine; nil: it is not the next one that was read. A step may begin with the entry that
    /// the last one ended with.
    mutating func next(_ key: UnsafeRawBufferPointer) -> StoredValue? {
        guard place < documents.count, areEqual(documents.key(place), key) else { return nil }
        place += 1
        return StoredValue(bytes: documents.value(place - 1), lsn: documents.lsn(place - 1))
    }

    /// Forgets what was read.
    mutating func removeAll() { documents.removeAll() }
}
