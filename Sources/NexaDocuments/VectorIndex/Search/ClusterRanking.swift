/// The clusters of an index by the distance of their centroids from a query. Only as many are put in order as are asked for.
struct ClusterRanking {
    private struct Ranked {
        var cluster: UInt32
        /// The squared distance of its centroid, less a number that is the same for all clusters of a query.
        var distance: Float
    }

    private var heap: ContiguousArray<Ranked> = []
    private var ordered: ContiguousArray<UInt32> = []

    mutating func rank(_ table: CentroidTable, _ query: PreparedVector) {
        ordered.removeAll(keepingCapacity: true)
        heap = ContiguousArray(unsafeUninitializedCapacity: table.clusterCount) { all, count in
            table.forEachDistance(query) { cluster, distance in
                all.initializeElement(at: count, to: Ranked(cluster: cluster, distance: distance))
                count += 1
            }
        }
        heap.makeHeap { $0.distance < $1.distance }
    }

    /// The nearest cluster has the rank 0. Nil: there are not so many.
    mutating func cluster(at rank: Int) -> UInt32? {
        while ordered.count <= rank {
            guard let next = heap.popTop(isAbove: { $0.distance < $1.distance }) else { return nil }
            ordered.append(next.cluster)
        }
        return ordered[rank]
    }
}
