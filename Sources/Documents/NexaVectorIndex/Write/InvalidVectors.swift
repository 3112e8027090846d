import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// A vector is *invalid* for an index if it has other dimensions, is malformed, or has a number that
/// is not a finite float32. A value that is not a vector at all, such as null or a string, is valid
/// and not indexed.
///
/// Writes and searches reject invalid vectors. Documents that had one before the index was created
/// keep it: they can be read, deleted and updated in other fields, and the index omits them.
/// Followers apply the log without these checks.
extension VectorIndexDefinition {
    /// BAD_REQUEST naming the field, the index and its dimensions.
    func rejection(of verdict: VectorField.Verdict) -> DocumentError {
        let problem: String =
            switch verdict {
            case .vector(let count), .tooLong(let count):
                "Vector dimension mismatch in '\(field)': index '\(name)' expects \(dimensions) dimensions, got \(count)"
            case .notFinite, .notAVector:
                "Invalid vector in '\(field)': index '\(name)' expects \(dimensions) finite float32 numbers"
            case .malformed:
                "Invalid vector in '\(field)': index '\(name)' expects \(dimensions) integers or floats, or a binary value "
                    + "of \(4 * dimensions) bytes"
            }
        return DocumentError(
            .badRequest, problem, details: [.init("path", .string(field)), .init("dimensions", .int(Int64(dimensions)))])
    }

    var isOnDefaultField: Bool { path.text.elementsEqual("vector".utf8) }
}

extension Collection {
    /// Throws if `path` has vector indexes and the value is invalid for all of them. A field can
    /// have indexes of different dimensions, as during a migration to another embedding model.
    package func checkIndexed(_ verdict: VectorField.Verdict, at path: FieldPath) throws(DocumentError) {
        guard verdict != .notAVector, hasDelegatedIndexes else { return }
        var first: VectorIndex?
        for case let index as VectorIndex in delegatedIndexes where index.definition.path == path {
            if verdict == .vector(dimensions: index.definition.dimensions) { return }
            first = first ?? index
        }
        if let first { throw first.definition.rejection(of: verdict) }
    }
}

/// Counts the invalid vectors of one index, in steps, and stores the count in the catalog. Runs on
/// the leader. Confined to one thread.
///
/// Writes cannot add invalid vectors, so a count of zero is final. Any other count is repeated
/// after writes: at most once a second, and for at most one percent of the time.
package final class InvalidVectorCount {
    package struct Result {
        package var count: Int = 0
        /// The id of the first such document.
        package var firstID: String?
    }

    private static let stepDocumentCount: Int = 2048
    private static let stepByteCountMax: Int = 1 << 20
    private static let pauseFactor: UInt64 = 100
    private static let pauseNanosecondsMin: UInt64 = 1_000_000_000

    private let store: DocumentStore
    private let collection: Collection
    private let index: VectorIndex
    private let buffer = VectorBuffer()
    private var documents: EngineIterator?
    private var result = Result()
    /// The position of the last scan.
    private var lsn: LSN?
    private var workNanoseconds: UInt64 = 0
    /// The earliest time of the next scan, in `MonotonicClock`.
    private var nextScan: UInt64 = 0

    package init(_ store: DocumentStore, _ collection: Collection, _ index: VectorIndex) {
        self.store = store
        self.collection = collection
        self.index = index
    }

    /// Whether `step` has work to do.
    package var isDue: Bool {
        if documents != nil { return true }
        return index.invalidCount != 0 && lsn != store.engine.appliedLSN && MonotonicClock.nanoseconds() >= nextScan
    }

    /// Reads the next documents. Returns the result when the index's first count ends.
    package func step() throws(DocumentError) -> Result? {
        let begin: UInt64 = MonotonicClock.nanoseconds()
        let isDone: Bool = try DocumentError.mapping { () throws(StorageError) in try scan() }
        let end: UInt64 = MonotonicClock.nanoseconds()
        workNanoseconds += end - begin
        guard isDone else { return nil }
        documents = nil
        nextScan = end + max(Self.pauseNanosecondsMin, Self.pauseFactor * workNanoseconds)
        let stored: Int? = index.invalidCount
        if result.count != stored { try store.catalog.setInvalidCount(result.count, of: index) }
        return stored == nil ? result : nil
    }

    private func scan() throws(StorageError) -> Bool {
        let documents: EngineIterator = try iterator()
        var byteCount: Int = 0
        for _ in 0..<Self.stepDocumentCount where byteCount < Self.stepByteCountMax {
            guard documents.isValid else { return true }
            byteCount += documents.value.count
            if isInvalid(UnsafeRawBufferPointer(rebasing: documents.value.dropFirst())) {
                result.count += 1
                if result.firstID == nil { result.firstID = DocumentWorker.documentKey(documents.key).idText }
            }
            try documents.next()
        }
        return false
    }

    private func iterator() throws(StorageError) -> EngineIterator {
        if let documents { return documents }
        let position: LSN = store.engine.appliedLSN
        let fresh: EngineIterator = store.engine.makeReader().makeIterator(
            lowerBound: collection.keySpace.lower, upperBound: collection.keySpace.upper, at: position, fillCache: false)
        try fresh.seekToFirst()
        documents = fresh
        lsn = position
        result = Result()
        workNanoseconds = 0
        return fresh
    }

    private func isInvalid(_ document: UnsafeRawBufferPointer) -> Bool {
        guard let value: UnsafeRawBufferPointer = index.definition.path.find(in: document) else { return false }
        let verdict: VectorField.Verdict = VectorField.judge(value, buffer)
        return verdict != .notAVector && verdict != .vector(dimensions: index.definition.dimensions)
    }
}
