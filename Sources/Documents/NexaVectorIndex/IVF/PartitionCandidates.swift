import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaTable

/// The candidates for rescoring: first collected, then popped in order of lower bound, with ties
/// broken by key. The order thus does not depend on which other vectors were collected. All keys
/// are in one arena. Confined to one thread.
struct PartitionCandidates: ~Copyable {
    struct Candidate {
        /// A lower bound on the squared distance: the estimate minus its error bound.
        var bound: Float
        /// The arena offset of the document's engine key.
        fileprivate var offset: UInt32
        fileprivate var keyByteCount: UInt32
    }

    private struct Estimate: Comparable {
        var distance: Float
        /// The upper bound.
        var limit: Float

        static func < (left: Estimate, right: Estimate) -> Bool { (left.distance, left.limit) < (right.distance, right.limit) }
    }

    /// Vectors with a larger lower bound cannot be results. It changes only between partitions.
    private(set) var limit: Float = .infinity
    /// `limit` with twice its error margin. The k-th result is almost never beyond it, so neither
    /// are the vectors worth rescoring. It changes with each `tighten`.
    private(set) var cutoff: Float = .infinity
    /// The best guess of the k-th result's squared distance. It changes only between partitions.
    private(set) var resultDistance: Float = .infinity
    private var countMax: Int?
    private var nearestCount: Int = 0
    /// A max-heap of the `nearestCount` smallest estimates.
    private var nearest: ContiguousArray<Estimate> = []
    private var heap: ContiguousArray<Candidate> = []
    private var keys = ByteArena(capacity: 1_000)
    private let prefix: UInt32
    private var memory: MemoryReservation

    /// `collectionID` is the prefix of document keys.
    init(collectionID: UInt32, _ context: WorkContext) {
        memory = MemoryReservation(context, for: "The vector search")
        prefix = collectionID.bigEndian
        heap.reserveCapacity(64)
    }

    var context: WorkContext { memory.context }

    /// Reserves twice the memory of the candidates, which covers the next doubling. Call it after
    /// each block.
    @inline(__always)
    mutating func reserve() throws(DocumentError) {
        try memory.grow(to: 2 * (keys.byteCount + heap.count * MemoryLayout<Candidate>.stride))
    }

    /// Starts collecting vectors within `limit`: the nearest `countMax`, or all for nil. If every
    /// vector matches, `nearestCount` is k, and the estimates tighten the limit.
    mutating func begin(limit: Float, countMax: Int? = nil, nearestCount: Int? = nil) {
        heap.removeAll(keepingCapacity: true)
        nearest.removeAll(keepingCapacity: true)
        keys.removeAll()
        (self.limit, resultDistance, self.countMax, self.nearestCount) = (limit, limit, countMax, nearestCount ?? 0)
        cutoff = limit
        nearest.reserveCapacity(self.nearestCount)
    }

    /// Adds a vector whose bound is within `limit`.
    mutating func add(_ documentKey: UnsafeRawBufferPointer, bound: Float, estimate: Float) {
        note(bound: bound, estimate: estimate)
        keep(documentKey, bound: bound)
    }

    /// The first half of `add`, which needs no key.
    @inline(__always)
    mutating func note(bound: Float, estimate: Float) {
        let estimate = Estimate(distance: estimate, limit: 2 * estimate - bound)
        if nearestCount > 0, nearest.count < nearestCount || estimate < nearest[0] {
            nearest.insert(estimate, keeping: nearestCount, isAbove: >)
        }
    }

    /// Lowers `cutoff` once all vectors of a partition are noted.
    @inline(__always)
    mutating func tighten() {
        guard nearestCount > 0, nearest.count == nearestCount else { return }
        cutoff = min(cutoff, 2 * nearest[0].limit - nearest[0].distance)
    }

    /// The second half of `add`, which may be skipped for a bound beyond `cutoff`.
    @inline(__always)
    mutating func keep(_ documentKey: UnsafeRawBufferPointer, bound: Float) {
        if heap.count == countMax {
            guard bound <= heap[0].bound else { return }
            if bound == heap[0].bound, !isBelow(documentKey, DocumentWorker.documentKey(key(of: heap[0]))) { return }
        }
        let prefix = prefix
        let offset = keys.append(count: Collection.prefixByteCount + documentKey.count) { target in
            target.storeBytes(of: prefix, as: UInt32.self)
            (target + Collection.prefixByteCount).copyMemory(from: documentKey.baseAddress!, byteCount: documentKey.count)
        }
        let candidate = Candidate(
            bound: bound, offset: UInt32(truncatingIfNeeded: offset),
            keyByteCount: UInt32(truncatingIfNeeded: Collection.prefixByteCount + documentKey.count))
        guard let countMax else { return heap.append(candidate) }
        let keys: UnsafeRawBufferPointer = keys.bytes(at: 0, count: keys.byteCount)
        heap.insert(candidate, keeping: countMax) { Self.isBefore($1, $0, keys) }
    }

    @inline(__always)
    mutating func endPartition() throws(DocumentError) {
        try reserve()
        tighten()
        guard nearestCount > 0, nearest.count == nearestCount else { return }
        (limit, resultDistance) = (min(limit, nearest[0].limit), min(resultDistance, nearest[0].distance))
    }

    /// Ends collection, after which `next` pops candidates.
    mutating func order() {
        let (keys, cutoff) = (keys.bytes(at: 0, count: keys.byteCount), cutoff)
        heap.removeAll { $0.bound > cutoff }
        heap.makeHeap { Self.isBefore($0, $1, keys) }
    }

    /// Pops the nearest remaining candidate, if its bound is within `limit`.
    mutating func next(upTo limit: Float) -> Candidate? {
        guard let nearest: Candidate = heap.first, nearest.bound <= limit else { return nil }
        let keys = keys.bytes(at: 0, count: keys.byteCount)
        return heap.popTop { Self.isBefore($0, $1, keys) }
    }

    /// The engine's key of a candidate's document; valid until the next `add`.
    @inline(__always)
    func key(of candidate: Candidate) -> UnsafeRawBufferPointer {
        Self.key(of: candidate, keys.bytes(at: 0, count: keys.byteCount))
    }

    @inline(__always)
    private static func key(of candidate: Candidate, _ keys: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: keys.baseAddress! + Int(candidate.offset), count: Int(candidate.keyByteCount))
    }

    @inline(__always)
    private static func isBefore(_ left: Candidate, _ right: Candidate, _ keys: UnsafeRawBufferPointer) -> Bool {
        left.bound != right.bound ? left.bound < right.bound : isBelow(key(of: left, keys), key(of: right, keys))
    }
}
