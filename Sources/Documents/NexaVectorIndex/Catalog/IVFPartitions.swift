import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// One generation of an IVF index: the partitions from one training. Their centroids never change,
/// only their contents.
package final class IVFPartitions: Sendable {
    /// The prefix of all its keys (`IVFKey`).
    package let id: UInt32
    /// The key prefix of the staging entries that the build has yet to pack; 0 once all are packed.
    package let stagingID: UInt32
    package let partitionCount: Int
    /// The number of vectors at the end of the build, or at its start while it runs.
    package let vectorCount: Int
    /// `PartitionSizes.crowdedShare` when the build ended.
    package let crowdedShare: Int
    /// The first LSN at which the partitions are complete; `max` during the build.
    package var usableFrom: LSN { usable.load(ordering: .acquiring) }

    private let usable: Atomic<LSN>
    private let lock = NexaLock()
    nonisolated(unsafe) private var table: CentroidTable?  // guarded by `lock`
    nonisolated(unsafe) private var sizeTable: PartitionSizes?  // guarded by `lock`
    /// Caches the last existence check, as LSN << 1 | result.
    private let lastLook = Atomic<UInt64>(0)

    init(
        id: UInt32, stagingID: UInt32, partitionCount: Int, vectorCount: Int, crowdedShare: Int = 0, usableFrom: LSN,
        table: CentroidTable? = nil
    ) {
        self.id = id
        self.stagingID = stagingID
        self.partitionCount = partitionCount
        self.vectorCount = vectorCount
        self.crowdedShare = crowdedShare
        usable = Atomic(usableFrom)
        self.table = table
    }

    func setUsable(from lsn: LSN) { usable.store(lsn, ordering: .releasing) }

    /// The counts that writers update, on the node that maintains the index.
    package var sizes: PartitionSizes? { lock.withLock { sizeTable } }

    /// Resets the counts.
    package func makeSizes(_ options: VectorIndexOptions) -> PartitionSizes {
        let sizes = PartitionSizes(partitionCount: partitionCount, options: options)
        lock.withLock { sizeTable = sizes }
        return sizes
    }

    /// The same partitions once the build has packed all entries.
    func finished() -> IVFPartitions {
        let sizes = sizes
        let partitions = IVFPartitions(
            id: id, stagingID: 0, partitionCount: partitionCount, vectorCount: sizes?.vectorCount ?? vectorCount,
            crowdedShare: sizes?.crowdedShare ?? 0, usableFrom: .max,
            table: lock.withLock { table })
        partitions.lock.withLock { partitions.sizeTable = sizes }
        return partitions
    }

    /// `other` must be the same generation.
    func takeCentroids(of other: IVFPartitions) {
        let known = other.lock.withLock { other.table }
        lock.withLock { table = table ?? known }
    }

    /// The centroids for writers, whose latch keeps the partitions from being dropped. Loaded once.
    package func centroids(_ reader: Reader) throws(DocumentError) -> CentroidTable {
        if let table = lock.withLock({ table }) { return table }
        guard let loaded = try CentroidTable.load(id, reader, at: .max) else {
            throw DocumentError(.corruption, "The centroids of a vector index are missing; run `nexadb check`")
        }
        return keep(loaded)
    }

    /// The centroids for a search at `lsn`; nil if the partitions are incomplete or dropped at that
    /// LSN.
    package func centroids(_ engine: Engine, _ reader: Reader, at lsn: LSN) throws(DocumentError) -> CentroidTable? {
        guard lsn >= usableFrom, try areThere(engine, reader, at: lsn) else { return nil }
        if let table = lock.withLock({ table }) { return table }
        return try CentroidTable.load(id, reader, at: lsn).map(keep)
    }

    /// Another thread may have loaded them first.
    private func keep(_ loaded: CentroidTable) -> CentroidTable {
        lock.withLock {
            if let table { return table }
            table = loaded
            return loaded
        }
    }

    /// The result for an applied LSN never changes, so searches between two writes check only once.
    private func areThere(_ engine: Engine, _ reader: Reader, at lsn: LSN) throws(DocumentError) -> Bool {
        let isFinal = lsn <= engine.appliedLSN
        let last = lastLook.load(ordering: .relaxed)
        if isFinal, last != 0, last >> 1 == lsn { return last & 1 == 1 }
        let areThere = try CentroidTable.header(id, reader, at: lsn) != nil
        if isFinal { lastLook.store(lsn << 1 | (areThere ? 1 : 0), ordering: .relaxed) }
        return areThere
    }
}
