import NexaDocumentModel
import NexaDocuments

/// Ranks the partitions by the distance of their centroids from a query, with ties going to the
/// lower id. Sorts lazily, only as many as are requested.
///
/// It is a tournament tree, which is built and replayed without a branch on the distances. A heap
/// would cost a branch misprediction for each partition and each level.
struct PartitionRanking {
    /// The distance, then the partition, packed so that integer order is rank order.
    private typealias Key = UInt64

    /// Node i is the lower of nodes 2i and 2i + 1. The second half are the partitions; one that has
    /// moved to `ordered` is `Key.max`.
    private var tree: ContiguousArray<Key> = []
    private var ordered: ContiguousArray<(place: Int, distance: Float)> = []
    private var table: CentroidTable?
    private var orders: UnsafePointer<Float>?
    private var square: Float = 0

    /// `query` must stay unchanged while the ranking is read.
    mutating func rank(_ table: CentroidTable, _ query: PreparedVector) {
        let (orders, count): (UnsafePointer<Float>, Int) = (table.orders(of: query), table.partitionCount)
        (self.table, self.orders, square) = (table, orders, table.quantisedSquare(of: query))
        tree = ContiguousArray(unsafeUninitializedCapacity: 2 * count) { all, nodeCount in
            let (nodes, leaves) = (all.baseAddress!, all.baseAddress! + count)
            for place in 0..<count { leaves[place] = Self.key(UInt32(truncatingIfNeeded: place), orders[place]) }
            for node in (1..<count).reversed() { nodes[node] = min(nodes[2 &* node], nodes[2 &* node &+ 1]) }
            (nodes[0], nodeCount) = (.max, 2 * count)
        }
        ordered.removeAll(keepingCapacity: true)
        ordered.reserveCapacity(128)
    }

    /// The index of a partition and its centroid's squared distance. Rank 0 is the nearest. Nil if
    /// `rank` is out of range.
    @inline(__always)
    mutating func partition(at rank: Int) -> (place: Int, distance: Float)? {
        while ordered.count <= rank {
            guard 2 * ordered.count < tree.count else { return nil }
            takeNearest()
        }
        return ordered[rank]
    }

    private mutating func takeNearest() {
        let place = Int(UInt32(truncatingIfNeeded: tree[1]))
        ordered.append((place, table!.distance(order: orders![place], square: square)))
        tree.withUnsafeMutableBufferPointer { nodes in
            var (node, winner): (Int, Key) = (nodes.count / 2 + place, .max)
            while node > 1 {
                nodes[node] = winner
                winner = min(winner, nodes[node ^ 1])
                node &>>= 1
            }
            nodes[1] = winner
        }
    }

    /// `distance` may be negative, and the bits of a negative float ascend as its value descends.
    @inline(__always)
    private static func key(_ partition: UInt32, _ distance: Float) -> Key {
        let flip = UInt32(bitPattern: Int32(bitPattern: distance.bitPattern) >> 31) | 0x8000_0000
        return Key(distance.bitPattern ^ flip) << 32 | Key(partition)
    }
}
