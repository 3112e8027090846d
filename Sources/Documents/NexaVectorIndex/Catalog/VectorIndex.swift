import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// A vector index: an inverted file (IVF) over k-means centroids, with quantised codes and exact
/// rescoring. Each inverted list is called a partition. The definition is immutable; retraining
/// replaces the partitions.
///
///     no partitions ──► `next` is built ──► `current` ──► `next` is built beside it ──► `current`
///
/// Searches use `current`, and are exhaustive while there is none. Writers maintain both.
/// Invariant: `current` and `next` change only under all key latches.
package final class VectorIndex: Sendable {
    /// Its id has no keys: the entries are under the ids of `IVFPartitions`.
    package let header: IndexHeader
    package let definition: VectorIndexDefinition

    private let lock = NexaLock()
    nonisolated(unsafe) private var guarded: VectorIndexState  // guarded by `lock`
    /// When to recheck whether there are enough vectors to train, in `MonotonicClock`.
    private let nextLook = Atomic<UInt64>(0)
    /// The document count that triggers an earlier check.
    private let nextCount = Atomic<Int>(0)
    /// For searches that cannot use the index.
    package let unusableWarnings = WarningLimit()

    init(_ header: IndexHeader, _ definition: VectorIndexDefinition, _ state: VectorIndexState = VectorIndexState()) {
        self.header = header
        self.definition = definition
        self.guarded = state
    }

    /// The partitions that searches use.
    package var current: IVFPartitions? { lock.withLock { guarded.current } }
    /// The partitions being built.
    package var next: IVFPartitions? { lock.withLock { guarded.next } }
    /// Documents that the index omits for an invalid vector; nil until `InvalidVectorCount` has
    /// run.
    package var invalidCount: Int? { lock.withLock { guarded.invalidCount } }
    /// Of `current`; nil until it has been measured.
    package var recall: RecallRecord? { lock.withLock { guarded.recall } }
    /// The partitions that writers maintain.
    package var maintained: [IVFPartitions] { lock.withLock { [guarded.current, guarded.next].compactMap { $0 } } }

    var hasPartitions: Bool { lock.withLock { guarded.current != nil || guarded.next != nil } }

    var allPartitions: VectorIndexState { lock.withLock { guarded } }

    func setState(_ state: VectorIndexState) { lock.withLock { self.guarded = state } }

    /// After finding too few vectors, defers the next check until `time` or `documentCount`.
    package func postpone(until time: UInt64, documentCount: Int) {
        nextLook.store(time, ordering: .relaxed)
        nextCount.store(documentCount, ordering: .relaxed)
    }

    /// The collection's document count if the index is untrained and may be trained; otherwise nil.
    package func documentsForPartitions(_ store: DocumentStore, _ collection: Collection) -> Int? {
        let engine = store.engine
        guard let count = engine.entryCount(under: collection.id, at: engine.appliedLSN)?.count,
            count >= store.vectorOptions.vectorCountMin
        else { return nil }
        let isTime = MonotonicClock.nanoseconds() >= nextLook.load(ordering: .relaxed)
        return isTime || count >= nextCount.load(ordering: .relaxed) ? count : nil
    }

    package func wantsPartitions(_ store: DocumentStore, _ collection: Collection) -> Bool {
        documentsForPartitions(store, collection) != nil
    }
}

/// The mutable state of a vector index.
struct VectorIndexState: Sendable {
    var current: IVFPartitions?
    var next: IVFPartitions?
    var invalidCount: Int?
    var recall: RecallRecord?

    var keySpaces: [(id: UInt32, suffix: String)] {
        (current.map { [($0.id, "")] } ?? []) + (next.map { [($0.id, " (next)"), ($0.stagingID, " (staging)")] } ?? [])
    }
}
