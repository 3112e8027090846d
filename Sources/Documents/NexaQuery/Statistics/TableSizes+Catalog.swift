import NexaDocuments
import NexaStorage
import NexaSystem

extension TableSizes {
    /// Its partitions, with those that are being built.
    package func byteCount(of index: VectorIndex, mayBlock: Bool = true) throws(StorageError) -> UInt64 {
        var total: UInt64 = 0
        for partitions in index.maintained { total += try byteCount(under: partitions.id, mayBlock: mayBlock) }
        return total
    }

    /// All its indexes, of any kind.
    func byteCount(ofIndexesOf collection: Collection) throws(StorageError) -> UInt64 {
        var total: UInt64 = 0
        for index in collection.indexes { total += try byteCount(under: index.id) }
        for index in collection.vectorIndexes { total += try byteCount(of: index) }
        if let index = collection.textIndex { total += try byteCount(under: index.id) }
        return total
    }
}

extension Collection {
    /// The key prefixes of its documents and indexes, ascending.
    package var keySpaceIDs: [UInt32] {
        let ids: [UInt32] = [id] + indexes.map(\.id) + vectorIndexes.flatMap(\.maintained).map(\.id)
        return (ids + (textIndex.map { [$0.id] } ?? [])).sorted()
    }
}
