import NexaDocumentModel
import NexaDocuments

/// Ranks the partitions by the distance of their centroids from a query, with ties going to the
/// lower id. Sorts lazily, only as many as are requested.
///
/// The heap holds only the nearest partition of each group, which is found without branches. A heap
/// of all partitions would cost a branch misprediction for each.
struct PartitionRanking {
    /// The distance, then the partition, packed so that integer order is rank order.
    private typealias Key = UInt64

    private static let groupSize = 16
    /// Replaces the key of a partition that has moved to `ordered`.
    private static let taken = Key.max

    private var keys: ContiguousArray<Key> = []
    private var heap: ContiguousArray<(key: Key, start: Int)> = []
    private var ordered: ContiguousArray<(place: Int, distance: Float)> = []
    private var table: CentroidTable?
    private var orders: UnsafePointer<Float>?
    private var square: Float = 0

    /// `query` must stay unchanged while the ranking is read.
    mutating func rank(_ table: CentroidTable, _ query: PreparedVector) {
        let orders: UnsafePointer<Float> = table.orders(of: query)
        (self.table, self.orders, square) = (table, orders, table.quantisedSquare(of: query))
        let groupCount = (table.partitionCount + Self.groupSize - 1) / Self.groupSize
        keys = ContiguousArray(unsafeUninitializedCapacity: groupCount * Self.groupSize) { all, count in
            let start: UnsafeMutablePointer<Key> = all.baseAddress!
            for place in 0..<table.partitionCount { start[place] = Self.key(UInt32(truncatingIfNeeded: place), orders[place]) }
            all[table.partitionCount..<groupCount * Self.groupSize].initialize(repeating: Self.taken)
            count = groupCount * Self.groupSize
        }
        heap.removeAll(keepingCapacity: true)
        heap.reserveCapacity(groupCount)
        for start in stride(from: 0, to: keys.count, by: Self.groupSize) { heap.append((takeNearest(from: start), start)) }
        heap.makeHeap { $0.key < $1.key }
        ordered.removeAll(keepingCapacity: true)
        ordered.reserveCapacity(128)
    }

    /// The index of a partition and its centroid's squared distance. Rank 0 is the nearest. Nil if
    /// `rank` is out of range.
    @inline(__always)
    mutating func partition(at rank: Int) -> (place: Int, distance: Float)? {
        while ordered.count <= rank {
            guard let nearest = heap.first, nearest.key != Self.taken else { return nil }
            let place = Int(UInt32(truncatingIfNeeded: nearest.key))
            ordered.append((place, table!.distance(order: orders![place], square: square)))
            heap[0].key = takeNearest(from: nearest.start)
            heap.siftDown { $0.key < $1.key }
        }
        return ordered[rank]
    }

    /// Removes the nearest partition of the group at `start`.
    private mutating func takeNearest(from start: Int) -> Key {
        keys.withUnsafeMutableBufferPointer { keys in
            let group = keys.baseAddress.unsafelyUnwrapped + start
            var nearest = Self.taken
            for place in 0..<Self.groupSize { nearest = min(group[place], nearest) }
            group[Int(nearest % Key(Self.groupSize))] = Self.taken
            return nearest
        }
    }

    /// `distance` may be negative, and the bits of a negative float ascend as its value descends.
    @inline(__always)
    private static func key(_ partition: UInt32, _ distance: Float) -> Key {
        let flip = UInt32(bitPattern: Int32(bitPattern: distance.bitPattern) >> 31) | 0x8000_0000
        return Key(distance.bitPattern ^ flip) << 32 | Key(partition)
    }
}
