import NexaStorage
import NexaSystem
import NexaWire

/// The catalog entry of a vector index. The stored field `clusters` is the number of partitions.
///
///     MessagePack map {collection, created_at, name, field, dimensions, metric, precision,
///                      invalid?, counts_malformed?, current?: {id, clusters, vectors, crowded?},
///                      next?: {id, staging, clusters, vectors}}
extension CatalogRecord {
    static func vectorIndexValue(_ index: VectorIndex, _ state: VectorIndexState) -> [UInt8] {
        var entries: [MessagePackValue.Entry] = [
            .init("collection", .int(Int64(index.collectionID))), .init("created_at", .int(index.createdAt)),
        ]
        entries += index.definition.entries
        if let count: Int = state.invalidCount {
            entries += [.init("invalid", .int(Int64(count))), .init("counts_malformed", true)]
        }
        if let current = state.current { entries.append(.init("current", .map(current.entries))) }
        if let next = state.next { entries.append(.init("next", .map(next.entries))) }
        return MessagePackValue.map(entries).encoded()
    }

    /// The vector index of a catalog entry at `lsn`; nil if it cannot be read.
    static func vectorIndex(id: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, lsn: LSN) -> VectorIndex? {
        guard let id = self.id(id), id & KeySpace.indexBit != 0, let map = try? MessagePackValue(decoding: value),
            let collection = map["collection"]?.intValue.flatMap(UInt32.init(exactly:)),
            let createdAt = map["created_at"]?.intValue, let definition = VectorIndexDefinition(stored: map)
        else { return nil }
        // A count that leaves out malformed vectors is made again.
        let invalidCount = map["counts_malformed"] == nil ? nil : map["invalid"]?.intValue
        var state = VectorIndexState(invalidCount: invalidCount.flatMap(Int.init(exactly:)))
        if let current = map["current"] {
            guard let partitions = IVFPartitions(stored: current, usableFrom: lsn) else { return nil }
            state.current = partitions
        }
        if let next = map["next"] {
            guard let partitions = IVFPartitions(stored: next, usableFrom: .max), partitions.stagingID != 0 else { return nil }
            state.next = partitions
        }
        return VectorIndex(id: id, collectionID: collection, definition: definition, createdAt: createdAt, state: state)
    }
}

extension VectorIndex {
    /// A copy of the index, without partitions, for a collection that replaces this one.
    func withoutPartitions() -> VectorIndex {
        VectorIndex(id: id, collectionID: collectionID, definition: definition, createdAt: createdAt)
    }

    /// Applies the leader's changes. Unchanged partitions keep their objects and loaded centroids.
    func take(_ changed: VectorIndex) {
        let known = allPartitions
        var state = changed.allPartitions
        if let current = state.current, current.id == known.current?.id { state.current = known.current }
        if let next = state.next, next.id == known.next?.id { state.next = known.next }
        if let current = state.current, let built = known.next, current.id == built.id { current.takeCentroids(of: built) }
        setState(state)
    }
}

extension IVFPartitions {
    fileprivate var entries: [MessagePackValue.Entry] {
        var entries: [MessagePackValue.Entry] = [.init("id", .int(Int64(id)))]
        if stagingID != 0 { entries.append(.init("staging", .int(Int64(stagingID)))) }
        entries.append(.init("clusters", .int(Int64(partitionCount))))
        entries.append(.init("vectors", .int(Int64(vectorCount))))
        if crowdedShare > 0 { entries.append(.init("crowded", .int(Int64(crowdedShare)))) }
        return entries
    }

    fileprivate convenience init?(stored map: MessagePackValue, usableFrom: LSN) {
        guard let id = map["id"]?.intValue.flatMap(UInt32.init(exactly:)), id & KeySpace.indexBit != 0,
            let staging = UInt32(exactly: map["staging"]?.intValue ?? 0),
            let partitionCount = map["clusters"]?.intValue.flatMap(Int.init(exactly:)), partitionCount > 0,
            let vectorCount = map["vectors"]?.intValue.flatMap(Int.init(exactly:))
        else { return nil }
        self.init(
            id: id, stagingID: staging, partitionCount: partitionCount, vectorCount: vectorCount,
            crowdedShare: Int(map["crowded"]?.intValue ?? 0), usableFrom: usableFrom)
    }
}
