import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Creates and drops vector indexes, and begins and ends the building of their partitions, each
/// with one record of the log. What writers have to maintain changes under all key latches, as with
/// other indexes.
extension Catalog {
    /// Creates a vector index, or finds the one with this name and definition. CONFLICT if the name
    /// belongs to another definition, or the definition to another name.
    package func createVectorIndex(
        _ definition: VectorIndexDefinition, database: String, collection name: String, durability: Durability = .disk,
        note: OperationNote? = nil
    ) throws(DocumentError) -> (index: VectorIndex, isNew: Bool, lsn: LSN) {
        changes.lock()
        defer { changes.unlock() }
        let before = view
        guard let collection = before.collection(database: database, name: name) else {
            throw Self.noSuchCollection(name, database: database)
        }
        if let known = try Self.find(definition, in: collection) { return (known, false, before.lsn) }
        try Self.checkRoom(in: collection, leaving: collection.indexes)
        if definition.isOnDefaultField, let declared = collection.vectorDimensions, declared != definition.dimensions {
            throw VectorField.mismatch(expected: declared, actual: definition.dimensions)
        }
        try checkDiskSpace()
        let counter = try nextIndexCounter(1)
        let index = VectorIndex(
            id: KeySpace.indexBit | counter, collectionID: collection.id, definition: definition,
            createdAt: clock.microseconds())
        let batch = WriteBatch(reserve: 512)
        put(CatalogRecord.key(.nextID, []), CatalogRecord.bytes(of: counter + 1), to: batch)
        // Under the latches, so that every write after this record is checked against the index.
        let lsn: LSN = try withAllLatches { () throws(DocumentError) -> LSN in
            index.setState(VectorIndexState(invalidCount: try isEmpty(collection) ? 0 : nil))
            put(index, index.allPartitions, to: batch)
            let lsn: LSN = try commit(batch, durability, note)
            collection.setVectorIndexes(collection.vectorIndexes + [index])
            noteIndexChange()
            return lsn
        }
        publish(before.putting(collection, nextCollectionID: counter + 1, at: lsn))
        return (index, true, lsn)
    }

    /// All vector indexes, with their collections.
    package func vectorIndexes() -> [(collection: Collection, index: VectorIndex)] {
        view.table.vectorIndexed.values.flatMap { collection in
            collection.vectorIndexes.map { (collection, $0) }
        }
    }

    // MARK: Building

    /// Makes the partitions of a training the `next` ones of the index: every write behind this
    /// record maintains them. Nil if the index was dropped meanwhile, or is being built already.
    package func beginPartitions(
        of index: VectorIndex, _ header: CentroidTable.Header, pages: [[UInt8]], vectorCount: Int
    ) throws(DocumentError) -> IVFPartitions? {
        guard let table = CentroidTable(header, pages: pages) else { preconditionFailure("a training makes a table") }
        changes.lock()
        defer { changes.unlock() }
        guard exists(index), index.next == nil else { return nil }
        let counter = try nextIndexCounter(2)
        let partitions = IVFPartitions(
            id: KeySpace.indexBit | counter, stagingID: KeySpace.indexBit | (counter + 1), partitionCount: table.partitionCount,
            vectorCount: vectorCount, usableFrom: .max, table: table)
        let batch = WriteBatch(reserve: 64 << 10)
        put(CatalogRecord.key(.nextID, []), CatalogRecord.bytes(of: counter + 2), to: batch)
        CentroidTable.put(header, pages: pages, as: partitions.id, to: batch)
        let state = VectorIndexState(current: index.current, next: partitions, invalidCount: index.invalidCount)
        let lsn = try commit(batch, state, of: index)
        publish(view.replacing(nextCollectionID: counter + 2, at: lsn))
        return partitions
    }

    /// Makes `partitions`, which have all vectors now, the ones that searches use, and removes the
    /// ones before them. Does nothing if the index was dropped meanwhile.
    package func finishPartitions(_ partitions: IVFPartitions, of index: VectorIndex) throws(DocumentError) {
        changes.lock()
        defer { changes.unlock() }
        guard exists(index), index.next === partitions else { return }
        let batch = WriteBatch(reserve: 512)
        if let old = index.current { Self.removeKeys(of: old.id, from: batch) }
        Self.removeKeys(of: partitions.stagingID, from: batch)
        let state = VectorIndexState(current: partitions.finished(), invalidCount: index.invalidCount)
        let lsn = try commit(batch, state, of: index)
        publish(view.replacing(at: lsn))
    }

    /// Stores the result of `InvalidVectorCount`. Does nothing if the index was dropped meanwhile.
    func setInvalidCount(_ count: Int, of index: VectorIndex) throws(DocumentError) {
        changes.lock()
        defer { changes.unlock() }
        guard exists(index) else { return }
        var state: VectorIndexState = index.allPartitions
        state.invalidCount = count
        let lsn: LSN = try commit(WriteBatch(reserve: 512), state, of: index)
        publish(view.replacing(at: lsn))
    }

    /// Commits `batch` and the new state of the index while nobody writes. Partitions that become
    /// `current` are usable from then on.
    private func commit(_ batch: WriteBatch, _ state: VectorIndexState, of index: VectorIndex) throws(DocumentError) -> LSN {
        put(index, state, to: batch)
        return try withAllLatches { () throws(DocumentError) -> LSN in
            let lsn = try commit(batch, .disk)
            if let current = state.current, current.usableFrom == .max { current.setUsable(from: lsn) }
            index.setState(state)
            noteIndexChange()
            return lsn
        }
    }

    // MARK: Parts

    private static func find(
        _ definition: VectorIndexDefinition, in collection: Collection
    ) throws(DocumentError) -> VectorIndex? {
        for index in collection.vectorIndexes {
            if index.definition == definition { return index }
            if index.definition.name == definition.name { throw isTaken(definition.name) }
            if index.definition.isSame(as: definition) {
                throw DocumentError(
                    .conflict, "The same index exists as '\(index.definition.name)'",
                    details: [.init("index", .string(index.definition.name))])
            }
        }
        if collection.indexes.contains(where: { $0.definition.name == definition.name }) { throw isTaken(definition.name) }
        if collection.textIndex?.definition.name == definition.name { throw isTaken(definition.name) }
        return nil
    }

    func removeIndex(
        _ index: VectorIndex, of collection: Collection, _ durability: Durability, _ note: OperationNote?
    ) throws(DocumentError) -> LSN {
        let batch = WriteBatch(reserve: 256)
        noteTime(in: batch)
        Self.addDrop(of: index, to: batch)
        let lsn = try withAllLatches { () throws(DocumentError) -> LSN in
            let lsn = try commit(batch, durability, note)
            collection.setVectorIndexes(collection.vectorIndexes.filter { $0 !== index })
            noteIndexChange()
            return lsn
        }
        publish(view.putting(collection, droppedIndexID: index.id, at: lsn))
        return lsn
    }

    /// Removes a vector index with all its partitions.
    static func addDrop(of index: VectorIndex, to batch: WriteBatch) {
        removePartitions(of: index, from: batch)
        CatalogRecord.key(.vectorIndex, CatalogRecord.bytes(of: index.id)).withUnsafeBytes { batch.delete(key: $0) }
    }

    static func removePartitions(of index: VectorIndex, from batch: WriteBatch) {
        for partitions in index.maintained {
            removeKeys(of: partitions.id, from: batch)
            if partitions.stagingID != 0 { removeKeys(of: partitions.stagingID, from: batch) }
        }
    }

    func put(_ index: VectorIndex, _ state: VectorIndexState, to batch: WriteBatch) {
        let key = CatalogRecord.key(.vectorIndex, CatalogRecord.bytes(of: index.id))
        put(key, CatalogRecord.vectorIndexValue(index, state), to: batch)
    }

    private func exists(_ index: VectorIndex) -> Bool {
        view.collection(id: index.collectionID)?.vectorIndexes.contains { $0 === index } ?? false
    }
}
