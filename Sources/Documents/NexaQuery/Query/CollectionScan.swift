import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// A scan of the documents of one collection in key order or its reverse, at one snapshot, which can pause for any time.
///
/// From `stand` to `park` it holds the memtables and tables that the engine had at `stand`. `park` releases them, and keeps only
/// the snapshot and the key to go on at. Confined to one thread at a time.
final class CollectionScan: DocumentSource {
    var lsn: LSN { snapshot.lsn }
    private let snapshot: Snapshot
    private let reader: Reader
    private var lower: [UInt8]
    private var upper: [UInt8]
    private var iterator: EngineIterator?
    /// Where to go on after `park`: the engine's key of the next document.
    private var resumeKey: [UInt8]?
    private var isAtEnd = false
    let isBackward: Bool
    /// The fields to which its documents are reduced. Once set, it is read only as a `BatchedScan`.
    var fields: [[UInt8]]?
    /// The documents that the iterator has passed, but the caller has not.
    private var batch: DocumentBatch?

    /// A scan of the keys in `range`, at the newest of `atLeast` and what is visible now.
    convenience init(_ engine: Engine, _ collection: Collection, range: KeyRange = KeyRange(), atLeast: LSN) {
        self.init(engine.makeSnapshot(atLeast: atLeast), engine.makeReader(), collection, range: range)
    }

    /// A scan between the bounds of `range`; exact keys are for `KeyScan`. From here on only the scan uses the reader.
    init(_ snapshot: Snapshot, _ reader: Reader, _ collection: Collection, range: KeyRange, isBackward: Bool = false) {
        self.isBackward = isBackward
        self.snapshot = snapshot
        self.reader = reader
        let space = collection.keySpace
        lower = range.lower.map { space.lower + $0 } ?? space.lower
        upper = range.upper.map { space.lower + $0 } ?? space.upper
        isAtEnd = range.isEmpty
    }

    private init(_ snapshot: Snapshot, _ reader: Reader, isBackward: Bool) {
        self.isBackward = isBackward
        self.snapshot = snapshot
        self.reader = reader
        (lower, upper, isAtEnd) = ([], [], true)
    }

    /// A scan of the same snapshot for another thread. It has no documents until it is moved.
    func copy(_ engine: Engine) -> CollectionScan {
        let copy = CollectionScan(snapshot, engine.makeReader(for: snapshot), isBackward: isBackward)
        copy.fields = fields
        return copy
    }

    /// All documents of the range have been read.
    var isExhausted: Bool { isAtEnd || (batch?.isValid ?? iterator?.isValid) == false }

    /// Parks the scan, and returns the keys of the engine that it has yet to read. Nil: there are
    /// none. `start` is the upper bound of a backward scan; either way only the lower one is
    /// included.
    func remainingRange() -> (start: [UInt8], end: [UInt8])? {
        park()
        guard !isAtEnd, lower.lexicographicallyPrecedes(upper) else { return nil }
        return isBackward ? (upper, lower) : (resumeKey ?? lower, upper)
    }

    /// Replaces the range by one like that of `remainingRange`.
    func move(from start: [UInt8], to end: [UInt8]) {
        (lower, upper) = isBackward ? (end, start) : (start, end)
        (iterator, batch, resumeKey, isAtEnd) = (nil, nil, nil, start == end)
    }

    /// Opens the iterator at the next document, if it is not open. Nil if there is nothing to read.
    func seek() throws(DocumentError) -> EngineIterator? {
        if let iterator { return iterator }
        if isAtEnd || !lower.lexicographicallyPrecedes(upper) { return nil }
        let fresh = reader.makeIterator(lowerBound: resumeKey ?? lower, upperBound: upper, at: lsn)
        reader.release()
        fresh.releaseUnneededMemTables()
        do throws(StorageError) {
            if isBackward {
                let end = upper
                try end.span.withUnsafeBytes { end throws(StorageError) in try fresh.seek(below: end) }
            } else {
                try fresh.seekToFirst()
            }
        } catch { throw DocumentError(error) }
        iterator = fresh
        return fresh
    }

    @inline(__always)
    func advance(_ documents: EngineIterator) throws(DocumentError) {
        do { if isBackward { try documents.prev() } else { try documents.next() } } catch { throw DocumentError(error) }
    }

    /// As `seek`, for a scan that has `fields`.
    func seekBatch() throws(DocumentError) -> DocumentBatch? {
        if let batch { return batch }
        guard let documents = try seek() else { return nil }
        batch = DocumentBatch(documents, isBackward: isBackward, fields: fields!)
        try batch?.load()
        return batch
    }

    func park() {
        guard let iterator else { return reader.release() }
        if isExhausted {
            isAtEnd = true
        } else if isBackward {
            upper = Array(batch?.key ?? iterator.key) + [0]
        } else {
            resumeKey = Array(batch?.key ?? iterator.key)
        }
        (self.iterator, batch) = (nil, nil)
    }
}
