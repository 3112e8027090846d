import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// Vector indexes in the catalog. The fields of an entry, where `clusters` counts partitions:
///
///     name, field, dimensions, metric, precision, invalid?, counts_malformed?,
///     current?: {id, clusters, vectors, crowded?}, next?: {id, staging, clusters, vectors},
///     recall?: {value, lsn, low, low_max}
extension VectorIndex: CatalogIndex {
    package var name: String { definition.name }
    /// A search without partitions is exhaustive, so the index is usable from its creation.
    package var state: IndexState { .ready }
    package var needsJob: Bool { true }

    package var traits: IndexTraits {
        IndexTraits(noun: "vector index", hintRefusal: "is a vector index, which only VECTOR_SEARCH can use")
    }

    package var definitionFields: [MessagePackValue.Entry] {
        let options: MessagePackValue = [
            "metric": .string(definition.metric.rawValue), "dimensions": .int(Int64(definition.dimensions)),
            "precision": .string(definition.precision.rawValue),
        ]
        return [.init("name", .string(name)), .init("keys", [[.string(definition.field), 1]]), .init("vector", options)]
    }

    package var keySpaces: [(id: UInt32, suffix: String)] { allPartitions.keySpaces }

    /// Unchanged partitions keep their objects and loaded centroids.
    package func follow(_ newer: any CatalogIndex, at lsn: LSN) -> Bool {
        guard var state = (newer as? VectorIndex)?.allPartitions else { return false }
        let known = allPartitions
        if let current = state.current, current.id == known.current?.id { state.current = known.current }
        if let next = state.next, next.id == known.next?.id { state.next = known.next }
        if let current = state.current, let built = known.next, current.id == built.id { current.takeCentroids(of: built) }
        setState(state)
        return true
    }

    /// The new content needs a new training.
    package func successor() -> any CatalogIndex { VectorIndex(header, definition) }

    package func reinitialize(_ engine: Engine, in batch: WriteBatch) -> [MessagePackValue.Entry]? { definition.entries }

    package func checkDeclaration(ofDimensions dimensions: Int, in collection: Collection) throws(DocumentError) {
        if definition.isOnDefaultField { try collection.checkIndexed(.vector(dimensions: dimensions), at: definition.path) }
    }

    /// It is building while searches lack the partitions that they will have. A follower knows only
    /// of a build that its leader has begun.
    package func status(in collection: Collection, _ host: JobHost) -> (state: IndexState, isPending: Bool) {
        let (state, isLeader) = (allPartitions, host.isLeader())
        let isBuilding = state.current == nil && (state.next != nil || (isLeader && wantsPartitions(host.store, collection)))
        return (isBuilding ? .building : .ready, isBuilding || (isLeader && state.invalidCount == nil))
    }

    package func statistics(_ engine: Engine, at lsn: inout LSN) -> [MessagePackValue.Entry] {
        let state = allPartitions
        var entries: [MessagePackValue.Entry] = [.init("clusters", .int(Int64(state.current?.partitionCount ?? 0)))]
        if let current = state.current { entries.append(.init("vectors", .int(Int64(current.vectorCount)))) }
        if let recall = state.recall { entries.append(.init("recall", .double(recall.value))) }
        if let count = state.invalidCount, count > 0 { entries.append(.init("invalid_vectors", .int(Int64(count)))) }
        return entries
    }

    package func verify(_ store: DocumentStore, _ collection: Collection) throws(DocumentError) -> String? {
        try VectorIndexCheck.run(store.engine, collection, self)?.problem
    }
}

extension VectorIndexDefinition: CatalogIndexDefinition {
    package static let tag = VectorAccessMethod.tag

    package func relation(to index: any CatalogIndex) -> IndexRelation {
        (index as? VectorIndex)?.definition.isSame(as: self) == true ? .equivalent : .unrelated
    }

    package func initialize(_ index: NewIndex) throws(DocumentError) -> [MessagePackValue.Entry] {
        if isOnDefaultField, let declared = index.collection.vectorDimensions, declared != dimensions {
            throw VectorField.mismatch(expected: declared, actual: dimensions)
        }
        return entries + VectorIndexState(invalidCount: index.isEmpty ? 0 : nil).fields
    }
}

extension VectorIndexState {
    var fields: [MessagePackValue.Entry] {
        var fields: [MessagePackValue.Entry] = []
        if let invalidCount { fields += [.init("invalid", .int(Int64(invalidCount))), .init("counts_malformed", true)] }
        if let current { fields.append(.init("current", .map(current.entries))) }
        if let next { fields.append(.init("next", .map(next.entries))) }
        if let recall { fields.append(.init("recall", recall.stored)) }
        return fields
    }

    init?(stored entry: MessagePackValue, at lsn: LSN) {
        // A count that leaves out malformed vectors is made again.
        let count = entry["counts_malformed"] == nil ? nil : entry["invalid"]?.intValue
        self.init(invalidCount: count.flatMap(Int.init(exactly:)))
        if let stored = entry["current"] {
            guard let partitions = IVFPartitions(stored: stored, usableFrom: lsn) else { return nil }
            current = partitions
            // One that cannot be read is measured again.
            recall = entry["recall"].flatMap(RecallRecord.init(stored:))
        }
        if let stored = entry["next"] {
            guard let partitions = IVFPartitions(stored: stored, usableFrom: .max), partitions.stagingID != 0 else { return nil }
            next = partitions
        }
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
            let staging = UInt32(exactly: map["staging"]?.intValue ?? 0), max(id, staging) < .max,
            let partitionCount = map["clusters"]?.intValue.flatMap(Int.init(exactly:)), partitionCount > 0,
            let vectorCount = map["vectors"]?.intValue.flatMap(Int.init(exactly:))
        else { return nil }
        self.init(
            id: id, stagingID: staging, partitionCount: partitionCount, vectorCount: vectorCount,
            crowdedShare: Int(map["crowded"]?.intValue ?? 0), usableFrom: usableFrom)
    }
}
