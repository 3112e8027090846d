import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Creates and drops indexes, and ends their builds, each with one record of the log. The lists of indexes that writers read
/// change under all key latches, so each write maintains the right indexes.
extension Catalog {
    /// The most indexes of one collection. Each of them makes every write to it slower.
    package static let indexCountMax = 64

    /// Creates an index, or finds the one with this name and definition. If the collection has documents, the new index is
    /// `building` until `IndexBuild` has read them all. CONFLICT if the name belongs to another definition, or the definition to
    /// another name.
    package func createIndex(
        _ definition: IndexDefinition, database: String, collection name: String, durability: Durability = .disk,
        note: OperationNote? = nil
    ) throws(DocumentError) -> (index: Index, isNew: Bool, lsn: LSN) {
        changes.lock()
        defer { changes.unlock() }
        let before = view
        guard let collection = before.collection(database: database, name: name) else {
            throw Self.noSuchCollection(name, database: database)
        }
        var indexes = collection.indexes
        if let known = try Self.find(definition, among: indexes) {
            if known.isKept { return (known, false, before.lsn) }
            // Its build has failed: the new index replaces it.
            indexes.removeAll { $0 === known }
            try removeIndex(known, of: collection, leaving: indexes, durability)
        }
        if let other = collection.vectorIndexes.first(where: { $0.definition.name == definition.name }) {
            throw Self.isTaken(other.definition.name)
        }
        if collection.textIndex?.definition.name == definition.name { throw Self.isTaken(definition.name) }
        try Self.checkRoom(in: collection, leaving: indexes)
        try checkDiskSpace()
        let counter = try nextIndexCounter(1)
        let id = KeySpace.indexBit | (definition.isUnique ? KeySpace.uniqueBit : 0) | counter
        let createdAt = clock.microseconds()
        let made = try withAllLatches { () throws(DocumentError) -> Index in
            let state = try isEmpty(collection) ? Index.State.ready : .building
            let batch = WriteBatch(reserve: 512)
            put(CatalogRecord.key(.nextID, []), CatalogRecord.bytes(of: counter + 1), to: batch)
            put(id, CatalogRecord.indexValue(definition, of: collection.id, state, createdAt: createdAt), to: batch)
            let lsn = try commit(batch, durability, note)
            let index = try Index(
                id: id, collectionID: collection.id, definition: definition, state: state, createdAt: createdAt, start: lsn,
                at: lsn)
            collection.setIndexes(indexes + [index])
            noteIndexChange()
            return index
        }
        publish(view.putting(collection, nextCollectionID: counter + 1, at: made.start))
        return (made, true, made.start)
    }

    /// Drops an index with its entries. NO_SUCH_INDEX if there is none of that name.
    package func dropIndex(
        _ name: String, database: String, collection collectionName: String, durability: Durability = .disk,
        note: OperationNote? = nil
    ) throws(DocumentError) -> LSN {
        changes.lock()
        defer { changes.unlock() }
        guard let collection = view.collection(database: database, name: collectionName) else {
            throw Self.noSuchCollection(collectionName, database: database)
        }
        if let index = collection.vectorIndexes.first(where: { $0.definition.name == name }) {
            return try removeIndex(index, of: collection, durability, note)
        }
        if let index = collection.textIndex, index.definition.name == name {
            return try removeIndex(index, of: collection, durability, note)
        }
        let indexes = collection.indexes
        guard let index = indexes.first(where: { $0.definition.name == name }) else { throw Self.noSuchIndex(name, collection) }
        return try removeIndex(index, of: collection, leaving: indexes.filter { $0 !== index }, durability, note)
    }

    /// Sets the TTL of an index on one field, which need not have had one. Its entries stay as they are.
    package func setExpireAfter(
        _ seconds: Int64, ofIndex name: String, in collectionName: CollectionName, durability: Durability = .disk,
        note: OperationNote? = nil
    ) throws(DocumentError) -> LSN {
        changes.lock()
        defer { changes.unlock() }
        let collection: Collection = try existing(collectionName)
        let details: [MessagePackValue.Entry] = [.init("index", .string(name))]
        guard let index = collection.indexes.first(where: { $0.definition.name == name }) else {
            let isOther: Bool =
                collection.textIndex?.definition.name == name || collection.vectorIndexes.contains { $0.definition.name == name }
            guard isOther else { throw Self.noSuchIndex(name, collection) }
            throw DocumentError(.badRequest, "Index '\(name)' is a text or vector index, which has no TTL", details: details)
        }
        try IndexDefinition.check(expireAfter: seconds, index.definition.keys, index.definition.collation)
        // After a restart, a build takes the LSN of the catalog entry for its start.
        guard index.state == .ready else {
            throw DocumentError(
                .conflict, "Only the TTL of a ready index can be changed; the state of '\(name)' is \(index.state.name)",
                details: details)
        }
        let definition: IndexDefinition = index.definition.with(expireAfter: seconds)
        _ = try Self.find(definition, among: collection.indexes.filter { $0 !== index })
        let batch = WriteBatch(reserve: 512)
        put(index.id, CatalogRecord.indexValue(definition, of: collection.id, .ready, createdAt: index.createdAt), to: batch)
        let lsn = try withAllLatches { () throws(DocumentError) -> LSN in
            let lsn = try commit(batch, durability, note)
            index.setExpireAfter(seconds)
            collection.setIndexes(collection.indexes)
            return lsn
        }
        publish(view.putting(collection, at: lsn))
        return lsn
    }

    package var hasFormat2Indexes: Bool { view.table.typeIndexed.count > 0 }

    /// The indexes that are being built.
    package func buildingIndexes() -> [Index] {
        view.table.building.values.flatMap(\.indexes).filter { $0.state == .building }
    }

    /// The indexes by which documents expire, with their collections.
    package func ttlIndexes() -> [(collection: Collection, index: Index)] {
        view.table.withTTL.values.flatMap { collection in
            collection.indexes.filter { $0.isKept && $0.expireAfter != nil }.map { (collection, $0) }
        }
    }

    /// Ends the build of an index: it is `ready`, or it has failed and its entries are removed. Does nothing if the index was
    /// dropped meanwhile.
    package func finishIndex(_ index: Index, _ state: Index.State) throws(DocumentError) {
        changes.lock()
        defer { changes.unlock() }
        guard let collection = view.collection(id: index.collectionID), collection.indexes.contains(where: { $0 === index }),
            index.state == .building
        else { return }
        let batch = WriteBatch(reserve: 512)
        let value = CatalogRecord.indexValue(index.definition, of: collection.id, state, createdAt: index.createdAt)
        let lsn = try withAllLatches { () throws(DocumentError) -> LSN in
            if state != .ready { Self.removeEntries(of: index, from: batch) }
            put(index.id, value, to: batch)
            let lsn = try commit(batch, .disk)
            index.setState(state, at: lsn)
            collection.setIndexes(collection.indexes)
            noteIndexChange()
            return lsn
        }
        publish(view.putting(collection, at: lsn))
    }

    package static func noSuchIndex(_ name: String, _ collection: Collection) -> DocumentError {
        DocumentError(
            .noSuchIndex, "Collection '\(collection.name)' has no index '\(name)'",
            details: [.init("collection", .string(collection.name)), .init("index", .string(name))])
    }

    // MARK: Parts

    static func isTaken(_ name: String) -> DocumentError {
        DocumentError(
            .conflict, "Index '\(name)' exists with another definition: drop it first, or choose another name",
            details: [.init("index", .string(name))])
    }

    /// `indexes`: the secondary indexes.
    static func checkRoom(in collection: Collection, leaving indexes: [Index]) throws(DocumentError) {
        guard indexes.count + collection.vectorIndexes.count + (collection.hasTextIndex ? 1 : 0) < indexCountMax else {
            throw DocumentError(.tooLarge, "A collection has at most \(indexCountMax) indexes")
        }
    }

    /// The first of `count` numbers for ids of indexes, which the caller takes from the counter.
    func nextIndexCounter(_ count: UInt32) throws(DocumentError) -> UInt32 {
        let counter = view.nextCollectionID
        guard counter < KeySpace.uniqueBit - count else {
            throw DocumentError(.tooLarge, "The node has used all index ids")
        }
        return counter
    }

    private static func find(_ definition: IndexDefinition, among indexes: [Index]) throws(DocumentError) -> Index? {
        for index in indexes {
            if index.currentDefinition == definition { return index }
            if index.definition.name == definition.name {
                throw isTaken(definition.name)
            }
            if index.currentDefinition.isSame(as: definition) {
                throw DocumentError(
                    .conflict, "The same index exists as '\(index.definition.name)'",
                    details: [.init("index", .string(index.definition.name))])
            }
        }
        return nil
    }

    @discardableResult
    private func removeIndex(
        _ index: Index, of collection: Collection, leaving rest: [Index], _ durability: Durability,
        _ note: OperationNote? = nil
    ) throws(DocumentError) -> LSN {
        let batch = WriteBatch(reserve: 256)
        noteTime(in: batch)
        Self.addDrop(of: index, to: batch)
        let lsn = try withAllLatches { () throws(DocumentError) -> LSN in
            let lsn = try commit(batch, durability, note)
            collection.setIndexes(rest)
            noteIndexChange()
            return lsn
        }
        publish(view.putting(collection, droppedIndexID: index.id, at: lsn))
        return lsn
    }

    /// Removes an index with its entries.
    static func addDrop(of index: Index, to batch: WriteBatch) {
        removeEntries(of: index, from: batch)
        CatalogRecord.key(.index, CatalogRecord.bytes(of: index.id)).withUnsafeBytes { batch.delete(key: $0) }
    }

    static func removeEntries(of index: Index, from batch: WriteBatch) { removeKeys(of: index.id, from: batch) }

    /// Removes all keys that begin with an id.
    static func removeKeys(of id: UInt32, from batch: WriteBatch) {
        CatalogRecord.bytes(of: id).withUnsafeBytes { lower in
            CatalogRecord.bytes(of: id + 1).withUnsafeBytes { batch.deleteRange(start: lower, end: $0) }
        }
    }

    private func put(_ id: UInt32, _ value: [UInt8], to batch: WriteBatch) {
        put(CatalogRecord.key(.index, CatalogRecord.bytes(of: id)), value, to: batch)
    }
}

extension IndexDefinition {
    /// Whether another definition differs in nothing but the name.
    fileprivate func isSame(as other: IndexDefinition) -> Bool { Array(entries.dropFirst()) == Array(other.entries.dropFirst()) }
}

extension CatalogRecord {
    static func indexValue(
        _ definition: IndexDefinition, of collection: UInt32, _ state: Index.State, createdAt: Int64
    ) -> [UInt8] {
        var entries: [MessagePackValue.Entry] = [
            .init("collection", .int(Int64(collection))), .init("created_at", .int(createdAt)),
            .init("state", .string(state.name)),
        ]
        if case .failed(let reason) = state { entries.append(.init("error", .string(reason))) }
        return MessagePackValue.map(entries + definition.storedEntries).encoded()
    }

    /// The index of a catalog entry; nil if it cannot be read.
    static func index(id: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, lsn: LSN) -> Index? {
        guard let id = self.id(id), id & KeySpace.indexBit != 0, let map = try? MessagePackValue(decoding: value),
            let collection = map["collection"]?.intValue.flatMap(UInt32.init(exactly:)),
            let createdAt = map["created_at"]?.intValue,
            let state = Index.State(map["state"]?.stringValue, error: map["error"]?.stringValue),
            let definition = IndexDefinition(stored: map)
        else { return nil }
        return try? Index(
            id: id, collectionID: collection, definition: definition, state: state, createdAt: createdAt, start: lsn, at: lsn)
    }
}

extension Index.State {
    package var name: String {
        switch self {
        case .building: "building"
        case .ready: "ready"
        case .failed: "failed"
        }
    }

    init?(_ name: String?, error: String?) {
        switch name {
        case "building": self = .building
        case "ready": self = .ready
        case "failed": self = .failed(error ?? "")
        default: return nil
        }
    }
}
