import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// An incremental scan of the vectors that belong in an index, bypassing the block cache. Confined
/// to one thread.
final class VectorScan {
    private static let stepDocumentCount = 512
    /// The bytes of documents after which a step ends.
    static let stepByteCountMax: Int = 1 << 20

    private(set) var documentCount: Int = 0
    private let definition: VectorIndexDefinition
    private let documents: EngineIterator
    private let vector = IndexedVector()
    private var hasBegun = false

    init(_ store: DocumentStore, _ collection: Collection, _ definition: VectorIndexDefinition) {
        self.definition = definition
        let space = collection.keySpace
        documents = store.engine.makeReader().makeIterator(
            lowerBound: space.lower, upperBound: space.upper, at: store.engine.appliedLSN, fillCache: false)
    }

    /// Calls `body` with the engine key and vector of the next documents. Returns true at the end.
    func step(_ body: (UnsafeRawBufferPointer, UnsafePointer<Float>) -> Void) throws(DocumentError) -> Bool {
        if !hasBegun { try DocumentError.mapping { () throws(StorageError) in try documents.seekToFirst() } }
        hasBegun = true
        var byteCount: Int = 0
        for _ in 0..<Self.stepDocumentCount where byteCount < Self.stepByteCountMax {
            guard documents.isValid else { return true }
            byteCount += documents.value.count
            documentCount += 1
            let document = UnsafeRawBufferPointer(rebasing: documents.value.dropFirst())
            vector.gather(definition.path.find(in: document) ?? .none, definition)
            if vector.isVector { body(documents.key, vector.floats) }
            try DocumentError.mapping { () throws(StorageError) in try documents.next() }
        }
        return false
    }
}
