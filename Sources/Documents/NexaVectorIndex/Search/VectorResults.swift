import NexaDocumentModel
import NexaQuery
import NexaStorage
import NexaTable
import NexaWire

/// The running top-k of a vector search: a min-heap by score, with each document's bytes.
///
/// Ties go to the lower key, whatever the order of arrival. The memory of all results of a request
/// is bounded.
struct VectorResults: ~Copyable {
    private struct Entry {
        var score: Double
        var slot: Int
    }

    /// May be set while there are no results.
    var capacity: Int
    let memory: ResultMemory
    private var documents = HeldDocuments()
    private var heap: ContiguousArray<Entry> = []

    init(capacity: Int, _ memory: ResultMemory) {
        self.capacity = capacity
        self.memory = memory
    }

    var count: Int { heap.count }

    /// The worst result's score if the heap is full; otherwise the lowest possible score.
    var scoreNeeded: Double { heap.count == capacity ? heap.first?.score ?? .infinity : -.infinity }

    mutating func removeAll() {
        memory.add(bytes: -documents.byteCount, results: -heap.count)
        heap.removeAll()
        documents = HeldDocuments()
    }

    /// Adds a scored document unless `capacity` better ones are held. Throws RESULT_TOO_LARGE at
    /// the memory limit.
    @inline(__always)
    mutating func offer(_ document: DocumentView, score: Double) throws(DocumentError) {
        if heap.count == capacity {
            guard let worst = heap.first, score >= worst.score else { return }
            if score == worst.score, !isBelow(document.key, documents.key(worst.slot)) { return }
        }
        try take(document, score)
    }

    private mutating func take(_ document: DocumentView, _ score: Double) throws(DocumentError) {
        precondition(!score.isNaN, "every two vectors have a score")
        let slot = heap.count < capacity ? heap.count : heap[0].slot
        if heap.count < capacity { memory.add(results: 1) }
        try reserve(documents.prepare(slot, for: document))
        documents.put(document, in: slot)
        heap.insert(Entry(score: score, slot: slot), keeping: capacity) { Self.isWorse($0, $1, documents) }
    }

    private mutating func reserve(_ needed: Int) throws(DocumentError) {
        let wasted: Int = documents.wastedByteCount
        if wasted > (memory.hasRoom(for: needed) ? max(64 << 10, documents.byteCount / 2) : 0) {
            memory.add(bytes: -documents.byteCount)
            documents.compact()
            memory.add(bytes: documents.byteCount)
        }
        guard memory.hasRoom(for: needed) else {
            throw DocumentError(
                .resultTooLarge,
                "The results of this search need more than \(memory.byteCountMax >> 20) MiB, with those that 'skip' leaves out: "
                    + "set a smaller 'limit' or 'skip'")
        }
        memory.add(bytes: needed)
        try memory.reserve()
    }

    // MARK: Order

    /// Ends the search: entries are best first from now on.
    mutating func finish() { heap = ContiguousArray(heap.sorted { Self.isWorse($1, $0, documents) }) }

    func score(at index: Int) -> Double { heap[index].score }

    /// The document of a result; valid while the results live.
    func document(at index: Int) -> DocumentView { documents.document(heap[index].slot) }

    @inline(__always)
    private static func isWorse(_ left: Entry, _ right: Entry, _ documents: borrowing HeldDocuments) -> Bool {
        left.score != right.score ? left.score < right.score : isBelow(documents.key(right.slot), documents.key(left.slot))
    }
}

/// The memory for the results of one request, which may have several vectors. Confined to one
/// thread.
final class ResultMemory {
    /// A result's slot and heap entry.
    private static let resultByteCount: Int = HeldDocuments.slotByteCount + 16
    /// A target's objects and the first buffer of its documents.
    private static let targetByteCount: Int = 5 << 10

    /// The limit of the documents.
    let byteCountMax: Int
    private var byteCount = 0
    private var resultCount: Int = 0
    private var queryByteCount: Int = 0
    private var reservation: MemoryReservation

    init(byteCountMax: Int, _ context: WorkContext) {
        self.byteCountMax = byteCountMax
        reservation = MemoryReservation(context, for: "The vector search")
    }

    /// Reserves the memory of the targets themselves.
    func reserve(targetCount: Int, dimensions: Int) throws(DocumentError) {
        queryByteCount = targetCount * (4 * dimensions + Self.targetByteCount)
        try reserve()
    }

    /// Reserves memory that the request holds until its end.
    func reserve(byteCount: Int) throws(DocumentError) {
        queryByteCount += byteCount
        try reserve()
    }

    /// The results are in buffers that grow by doubling.
    @inline(__always)
    fileprivate func reserve() throws(DocumentError) {
        try reservation.grow(to: queryByteCount + 2 * (byteCount + resultCount * Self.resultByteCount))
    }

    /// Swift 6.3 crashes under ThreadSanitizer if a noncopyable owner changes these in place.
    fileprivate func add(bytes: Int = 0, results: Int = 0) {
        byteCount += bytes
        resultCount += results
    }

    fileprivate func hasRoom(for count: Int) -> Bool { byteCount + count <= byteCountMax }
}
