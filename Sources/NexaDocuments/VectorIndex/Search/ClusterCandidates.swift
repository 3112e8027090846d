import CSupport
import NexaStorage

/// The vectors of clusters that may be among the nearest, by their estimated distances: first collected, then taken out nearest
/// first. All keys lie in one arena. Confined to one thread.
struct ClusterCandidates: ~Copyable {
    struct Candidate {
        /// The estimated squared distance.
        var distance: Float
        /// The standard deviation of the estimate.
        var deviation: Float
        /// Where the engine's key of the document lies.
        fileprivate var offset: UInt32
        fileprivate var keyByteCount: UInt32
    }

    /// Kept of one collection, the nearest ones; nil: all.
    var countMax: Int?
    /// Vectors that are farther away by estimate are no candidates.
    var distanceMax = Float.infinity
    /// The largest deviation among those that were added.
    private(set) var deviationMax: Float = 0
    /// Vectors from this distance on may have been left out because of `countMax`; nil: none were.
    private(set) var cutDistance: Float?
    private var heap: ContiguousArray<Candidate> = []
    private var keys = ByteArena(capacity: 8 << 10)
    private let prefix: UInt32

    /// `collectionID`: in front of the keys of documents.
    init(collectionID: UInt32) { prefix = collectionID.bigEndian }

    var count: Int { heap.count }

    mutating func removeAll() {
        heap.removeAll(keepingCapacity: true)
        keys.removeAll()
        distanceMax = .infinity
        deviationMax = 0
        cutDistance = nil
    }

    /// Takes a vector that is nearer than `distanceMax`.
    @inline(__always)
    mutating func add(_ documentKey: UnsafeRawBufferPointer, distance: Float, deviation: Float) {
        deviationMax = max(deviationMax, deviation)
        let prefix = prefix
        let offset = keys.append(count: Collection.prefixByteCount + documentKey.count) { target in
            target.storeBytes(of: prefix, as: UInt32.self)
            (target + Collection.prefixByteCount).copyMemory(from: documentKey.baseAddress!, byteCount: documentKey.count)
        }
        let candidate = Candidate(
            distance: distance, deviation: deviation, offset: UInt32(truncatingIfNeeded: offset),
            keyByteCount: UInt32(truncatingIfNeeded: Collection.prefixByteCount + documentKey.count))
        guard let countMax else { return heap.append(candidate) }
        heap.insert(candidate, keeping: countMax) { $0.distance > $1.distance }
        if heap.count == countMax { (distanceMax, cutDistance) = (heap[0].distance, heap[0].distance) }
    }

    /// Ends the collection: from now on `next` takes candidates out.
    mutating func order() { heap.makeHeap { $0.distance < $1.distance } }

    /// The nearest candidate that is left.
    mutating func next() -> Candidate? { heap.popTop { $0.distance < $1.distance } }

    /// The engine's key of a candidate's document; valid until the next `add`.
    @inline(__always)
    func key(of candidate: Candidate) -> UnsafeRawBufferPointer {
        keys.bytes(at: Int(candidate.offset), count: Int(candidate.keyByteCount))
    }
}
