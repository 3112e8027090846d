import NexaDocumentModel
import NexaStorage
import NexaSystem

/// Documents that entries of an index lead to and whose keys follow each other, as those of a range of times often do: they are
/// read together. Confined to one thread.
struct NeighbourDocuments: ~Copyable {
    /// For fewer documents it does not pay to check what lies between them.
    private static let countMin = 8
    /// Half of what a `ShortRange` holds.
    private static let descendingByteCountMax = 32 << 10

    private let documents = ShortRange()
    private var place = 0
    private var isDescending = false
    /// Other documents lay between them, so the next ones are looked up one by one.
    private var areScattered = false

    /// Reads the documents of the next entries and answers how many: 0 where they have to be looked up one by one.
    mutating func read(_ batch: borrowing IndexBatch, _ reader: Reader, at lsn: LSN, willWait: () -> Void) throws(StorageError)
        -> Int
    {
        documents.removeAll()
        place = 0
        guard !areScattered, batch.count >= Self.countMin else { return 0 }
        isDescending = isBelow(batch[1].document, batch[0].document)
        let count = min(batch.count, IndexBatch.countMax)
        guard batch.isSorted(count, isDescending: isDescending) else { return 0 }
        // A few are read first: they show whether other documents lie between them, before many are read in vain.
        try read(4, of: batch, reader, at: lsn, willWait)
        guard !areScattered else { return 0 }
        // A range is read upward and may end early, which would leave out the first of a descending
        // batch.
        let fittingCount = Self.descendingByteCountMax / (64 + documents.value(0).count)
        try read(isDescending ? max(1, min(count, fittingCount)) : count, of: batch, reader, at: lsn, willWait)
        return documents.count
    }

    private mutating func read(
        _ count: Int, of batch: borrowing IndexBatch, _ reader: Reader, at lsn: LSN, _ willWait: () -> Void
    )
        throws(StorageError)
    {
        let (first, end) = (
            batch[isDescending ? count - 1 : 0].document, Array(batch[isDescending ? 0 : count - 1].document) + [0]
        )
        let isRead = try end.span.withUnsafeBytes { end throws(StorageError) in
            try reader.copy(from: first, below: end, countMax: count + 1, at: lsn, to: documents, willWait: willWait)
        }
        areScattered = !isRead || !(1...count).contains(documents.count)
        for offset in 0..<documents.count where !areScattered {
            areScattered = !areEqual(documents.key(position(offset)), batch[offset].document)
        }
        if areScattered { documents.removeAll() }
    }

    private func position(_ offset: Int) -> Int { isDescending ? documents.count - 1 - offset : offset }

    /// The document with this key in the engine; nil: it is not the next one that was read. A step may begin with the entry that
    /// the last one ended with.
    mutating func next(_ key: UnsafeRawBufferPointer) -> StoredValue? {
        guard place < documents.count, case let position = position(place), areEqual(documents.key(position), key) else {
            return nil
        }
        place += 1
        return StoredValue(bytes: documents.value(position), lsn: documents.lsn(position))
    }

    /// Forgets what was read.
    mutating func removeAll() { documents.removeAll() }
}
