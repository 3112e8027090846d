import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Creates, alters and drops indexes of any access method, each with one WAL record. The change
/// takes effect under all key latches, so every write maintains exactly the indexes that precede it
/// in the WAL.
extension Catalog {
    /// The most indexes of one collection. Each makes every write to it slower.
    package static let indexCountMax = 64

    /// Creates an index, or returns the one with this name and definition, unless its build has
    /// failed. CONFLICT if the name belongs to another definition, or the definition to another
    /// name. `resolved` is the collection that the caller has found under `name`, if it has looked.
    package func createIndex(
        _ definition: some CatalogIndexDefinition, database: String, collection name: String, resolved: Collection? = nil,
        durability: Durability = .disk, note: OperationNote? = nil
    ) throws(DocumentError) -> (index: any CatalogIndex, isNew: Bool, lsn: LSN) {
        changes.lock()
        defer { changes.unlock() }
        if let resolved, resolved !== view.collection(database: database, name: name) { throw .staleName(of: resolved) }
        let collection = try existing(CollectionName(database: database, collection: name))
        if let (known, relation) = try Self.find(definition, among: collection.indexes) {
            if relation == .equivalent, known.isKept { return (known, false, view.lsn) }
            // An outdated index stays in force until its rebuild is ready.
            if (known as? Index)?.isOutdated != true { _ = try drop(known, of: collection, durability, nil) }
        }
        let (index, lsn) = try addIndex(definition, to: collection, durability, note)
        return (index, true, lsn)
    }

    /// Under `changes`.
    func addIndex(
        _ definition: some CatalogIndexDefinition, to collection: Collection, _ durability: Durability, _ note: OperationNote?
    ) throws(DocumentError) -> (index: any CatalogIndex, lsn: LSN) {
        guard collection.indexes.count < Self.indexCountMax else {
            throw DocumentError(.tooLarge, "A collection has at most \(Self.indexCountMax) indexes")
        }
        try checkDiskSpace()
        var change = IndexAlteration(self, collection)
        let tag = type(of: definition).tag
        guard let position = accessMethods.position(of: tag) else { preconditionFailure("\(definition) has no access method") }
        let header = IndexHeader(
            id: try change.takeID() | (definition.isUnique ? KeySpace.uniqueBit : 0), collectionID: collection.id,
            createdAt: clock.microseconds(), tag: tag, methodPosition: position)
        // Only the end of a build drops the original, so a rebuild runs even without documents.
        let isRebuild: Bool = collection.index(named: definition.name) != nil
        let (index, lsn) = try withAllLatches { () throws(DocumentError) in
            let fields = try definition.initialize(
                NewIndex(
                    header: header, collection: collection, isEmpty: try isEmpty(collection) && !isRebuild,
                    methods: accessMethods, batch: change.batch))
            // An entry that cannot be read would keep the store from opening.
            _ = try decode(header, fields, at: 0)
            put(header.catalogKey, header.catalogValue(fields), to: change.batch)
            let lsn = try commit(change.batch, durability, note)
            let index = try decode(header, fields, at: lsn)
            collection.setIndexes(collection.indexes + [index])
            noteIndexChange()
            return (index, lsn)
        }
        publish(view.putting(collection, nextCollectionID: change.nextID, at: lsn))
        return (index, lsn)
    }

    /// Drops an index with its entries. NO_SUCH_INDEX if there is none of that name.
    package func dropIndex(
        _ name: String, database: String, collection collectionName: String, durability: Durability = .disk,
        note: OperationNote? = nil
    ) throws(DocumentError) -> LSN {
        changes.lock()
        defer { changes.unlock() }
        let collection = try existing(CollectionName(database: database, collection: collectionName))
        guard let index = collection.index(named: name) else { throw Self.noSuchIndex(name, collection) }
        if let rebuild: Index = collection.rebuild(of: index) { _ = try drop(rebuild, of: collection, durability, nil) }
        return try drop(index, of: collection, durability, note)
    }

    /// Rewrites the catalog entry of an index. `prepare` runs while no other catalog change does,
    /// and returns the entry's fields, or nil to change nothing. `apply` runs under all key latches
    /// after the commit. Returns nil if nothing was changed or the index is gone.
    @discardableResult
    package func alter(
        _ index: any CatalogIndex, durability: Durability = .disk, note: OperationNote? = nil,
        prepare: (inout IndexAlteration) throws(DocumentError) -> [MessagePackValue.Entry]?, apply: (Collection, LSN) -> Void
    ) throws(DocumentError) -> LSN? {
        changes.lock()
        defer { changes.unlock() }
        guard let collection = view.collection(id: index.header.collectionID), collection.has(index) else { return nil }
        var change = IndexAlteration(self, collection)
        guard let fields = try prepare(&change) else { return nil }
        put(index.header.catalogKey, index.header.catalogValue(fields), to: change.batch)
        let lsn = try pausingWrites { () throws(DocumentError) in
            let lsn = try commit(change.batch, durability, note)
            apply(collection, lsn)
            if let id: UInt32 = change.droppedID { collection.setIndexes(collection.indexes.filter { $0.id != id }) }
            return lsn
        }
        publish(view.putting(collection, droppedIndexID: change.droppedID, nextCollectionID: change.nextID, at: lsn))
        return lsn
    }

    /// Changes what writers read of an index, without a WAL record.
    package func alterInMemory<Result>(_ body: () -> Result) -> Result {
        changes.withLock { pausingWrites(body) }
    }

    /// The collections with an index that `needsJob`.
    package var maintainedCollections: [Collection] { view.table.withJobs.values }

    package static func noSuchIndex(_ name: String, _ collection: Collection) -> DocumentError {
        DocumentError(
            .noSuchIndex, "Collection '\(collection.name)' has no index '\(name)'",
            details: [.init("collection", .string(collection.name)), .init("index", .string(name))])
    }

    // MARK: Parts

    /// The index that the definition repeats or supersedes. Throws CONFLICT.
    static func find(
        _ definition: some CatalogIndexDefinition, among indexes: [any CatalogIndex]
    ) throws(DocumentError) -> (any CatalogIndex, IndexRelation)? {
        var found: (any CatalogIndex, IndexRelation)?
        for index in indexes {
            let details: [MessagePackValue.Entry] = [.init("index", .string(index.name))]
            switch (try definition.relation(to: index), index.name == definition.name) {
            case (.unrelated, false): break
            case (.unrelated, true):
                throw DocumentError(
                    .conflict, "Index '\(index.name)' exists with another definition: drop it first, or choose another name",
                    details: details)
            case (.equivalent, false):
                throw DocumentError(.conflict, "The same index exists as '\(index.name)'", details: details)
            case (.equivalent, true): return (index, .equivalent)
            case (.supersedes, _): found = (index, .supersedes)
            }
        }
        return found
    }

    /// The leader reads its own entry as a follower does, so both have the same index.
    func decode(_ header: IndexHeader, _ fields: [MessagePackValue.Entry], at lsn: LSN) throws(DocumentError) -> any CatalogIndex
    {
        guard let index = accessMethods.all[header.methodPosition].index(header, stored: .map(fields), at: lsn) else {
            throw DocumentError(.internal, "The definition of the index cannot be stored")
        }
        return index
    }

    static func addDrop(of index: any CatalogIndex, to batch: WriteBatch) {
        index.removeKeys(from: batch)
        index.header.catalogKey.withUnsafeBytes { batch.delete(key: $0) }
    }

    private func pausingWrites<Result, Failure>(_ body: () throws(Failure) -> Result) throws(Failure) -> Result {
        try engine.latches.withAllLatches { () throws(Failure) in
            defer { noteIndexChange() }
            return try body()
        }
    }

    private func drop(
        _ index: any CatalogIndex, of collection: Collection, _ durability: Durability, _ note: OperationNote?
    ) throws(DocumentError) -> LSN {
        let batch = WriteBatch(reserve: 256)
        noteTime(in: batch)
        Self.addDrop(of: index, to: batch)
        let lsn = try pausingWrites { () throws(DocumentError) in
            let lsn = try commit(batch, durability, note)
            collection.setIndexes(collection.indexes.filter { $0 !== index })
            return lsn
        }
        publish(view.putting(collection, droppedIndexID: index.id, at: lsn))
        return lsn
    }
}

/// The WAL record of a change to an index, before its commit.
package struct IndexAlteration {
    package let collection: Collection
    package let batch = WriteBatch(reserve: 512)
    fileprivate private(set) var nextID: UInt32
    fileprivate private(set) var droppedID: UInt32?
    private let catalog: Catalog

    fileprivate init(_ catalog: Catalog, _ collection: Collection) {
        self.catalog = catalog
        self.collection = collection
        nextID = catalog.view.nextCollectionID
    }

    /// Drops another index of the collection with the same record.
    mutating func drop(_ index: any CatalogIndex) {
        precondition(droppedID == nil)
        catalog.noteTime(in: batch)
        Catalog.addDrop(of: index, to: batch)
        droppedID = index.id
    }

    /// Returns the first of `count` consecutive new ids for key spaces of indexes.
    package mutating func takeID(count: UInt32 = 1) throws(DocumentError) -> UInt32 {
        guard nextID < KeySpace.uniqueBit - count else { throw DocumentError(.tooLarge, "The node has used all index ids") }
        nextID += count
        catalog.put(CatalogRecord.key(.nextID, []), CatalogRecord.bytes(of: nextID), to: batch)
        return KeySpace.indexBit | (nextID - count)
    }
}
