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
    /// The id of the catalog entry. Index data is keyed by the ids of `IVFPartitions` instead.
    package let id: UInt32
    package let collectionID: UInt32
    package let definition: VectorIndexDefinition
    /// Microseconds since 1970.
    package let createdAt: Int64

    private let lock = NexaLock()
    nonisolated(unsafe) private var state: VectorIndexState  // guarded by `lock`
    /// When to recheck whether there are enough vectors to train, in `MonotonicClock`.
    private let nextLook = Atomic<UInt64>(0)
    /// The document count that triggers an earlier check.
    private let nextCount = Atomic<Int>(0)
    private let useCount = Atomic<Int>(0)
    private let lastUse = Atomic<Int64>(0)
    /// For searches that cannot use the index.
    package let unusableWarnings = WarningLimit()

    init(
        id: UInt32, collectionID: UInt32, definition: VectorIndexDefinition, createdAt: Int64,
        state: VectorIndexState = VectorIndexState()
    ) {
        self.id = id
        self.collectionID = collectionID
        self.definition = definition
        self.createdAt = createdAt
        self.state = state
    }

    /// The partitions that searches use.
    package var current: IVFPartitions? { lock.withLock { state.current } }
    /// The partitions being built.
    package var next: IVFPartitions? { lock.withLock { state.next } }
    /// Documents that the index omits for an invalid vector; nil until `InvalidVectorCount` has
    /// run.
    package var invalidCount: Int? { lock.withLock { state.invalidCount } }
    /// The partitions that writers maintain.
    package var maintained: [IVFPartitions] { lock.withLock { [state.current, state.next].compactMap { $0 } } }

    var hasPartitions: Bool { lock.withLock { state.current != nil || state.next != nil } }

    var allPartitions: VectorIndexState { lock.withLock { state } }

    func setState(_ state: VectorIndexState) { lock.withLock { self.state = state } }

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

    // MARK: Use

    /// Counts a search that uses the index.
    package func noteUse(at microseconds: Int64) {
        useCount.add(1, ordering: .relaxed)
        lastUse.store(microseconds, ordering: .relaxed)
    }

    /// The searches that used the index since this node started, and the time of the last one in
    /// microseconds since 1970.
    package var uses: (count: Int, last: Int64?) {
        let last = lastUse.load(ordering: .relaxed)
        return (useCount.load(ordering: .relaxed), last == 0 ? nil : last)
    }
}

/// The mutable state of a vector index.
struct VectorIndexState: Sendable {
    var current: IVFPartitions?
    var next: IVFPartitions?
    var invalidCount: Int?
}
