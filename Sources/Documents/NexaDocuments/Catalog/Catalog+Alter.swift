import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// Changes of an existing collection: its name and its settings. Each rewrites the collection's
/// catalog entry in one WAL record, and touches no document.
extension Catalog {
    /// The LSN of the last rename since the store was opened; `max` while one is being applied.
    ///
    /// A request looks up its collection and chooses its snapshot at different moments. It compares
    /// this afterwards, to learn whether a rename may lie between the two.
    @inline(__always)
    package var renameLSN: LSN { lastRename.load(ordering: .acquiring) }

    /// Blocks while a rename is being applied.
    package func waitForRename() { if renameLSN == .max { changes.withLock {} } }

    /// Gives a collection, with its documents, indexes and validator, another name, and creates the
    /// target's database if necessary. If the name is taken, `replacing` drops its owner in the same
    /// record; otherwise the result is CONFLICT.
    package func renameCollection(
        _ source: CollectionName, to target: CollectionName, replacing: Bool = false, durability: Durability = .disk,
        note: OperationNote? = nil
    ) throws(DocumentError) -> LSN {
        try Self.check(target.database, isNameOf: "database")
        try Self.check(target.collection, isNameOf: "collection")
        guard source != target else {
            throw DocumentError(.badRequest, "A collection cannot be renamed to its own name", details: [.init("field", "to")])
        }
        changes.lock()
        defer { changes.unlock() }
        let before: CatalogView = view
        let collection: Collection = try existing(source)
        let replaced: Collection? = before.collection(database: target.database, name: target.collection)
        guard replaced == nil || replacing else { throw Self.collectionExists(target.collection, database: target.database) }

        let (batch, now): (WriteBatch, Int64) = (WriteBatch(reserve: 512), clock.microseconds())
        if !before.hasDatabase(target.database) { try addDatabase(target.database, before, to: batch) }
        if let replaced {
            addDropWithIndexes(of: replaced, at: now, to: batch)
            try ChannelScan(engine).addDrops(of: [replaced], to: batch)
        }
        // The note of a drop on a put: only the name ends here.
        ChangeNote.drop(database: source.database, collection: source.collection, at: now).withUnsafeBytes { batch.note($0) }
        let value: [UInt8] = CatalogRecord.collectionValue(
            target, dimensions: collection.vectorDimensions, settings: collection.settings, createdAt: collection.createdAt)
        Self.key(of: collection).withUnsafeBytes { key in value.withUnsafeBytes { batch.put(key: key, value: $0) } }

        // Under the latches, so that every later record of the WAL finds the new name in the catalog.
        return try withAllLatches { () throws(DocumentError) -> LSN in
            var last: LSN = lastRename.exchange(.max, ordering: .sequentiallyConsistent)
            defer { lastRename.store(last, ordering: .releasing) }
            last = try commit(batch, durability, note)
            var table: CollectionTable = before.table
            if let replaced {
                replaced.setDropped()
                noteFormerName(of: replaced, until: last)
                table.remove(replaced)
            }
            rename(collection, to: target, in: &table, at: last)
            publish(before.replacing(table: table, at: last))
            return last
        }
    }

    func rename(_ collection: Collection, to name: CollectionName, in table: inout CollectionTable, at lsn: LSN) {
        noteFormerName(of: collection, until: lsn)
        table.remove(collection)
        collection.setName(name, at: lsn)
        table.put(collection)
    }

    /// Replaces the settings with what `change` makes of them. Stored documents are not validated.
    package func alterSettings(
        of name: CollectionName, durability: Durability = .disk, note: OperationNote? = nil,
        _ change: (CollectionSettings) throws(DocumentError) -> CollectionSettings
    ) throws(DocumentError) -> LSN {
        changes.lock()
        defer { changes.unlock() }
        let collection: Collection = try existing(name)
        let settings: CollectionSettings = try change(collection.settings)
        let batch = WriteBatch(reserve: 512)
        let value: [UInt8] = CatalogRecord.collectionValue(
            name, dimensions: collection.vectorDimensions, settings: settings, createdAt: collection.createdAt)
        put(Self.key(of: collection), value, to: batch)
        let lsn: LSN = try withAllLatches { () throws(DocumentError) -> LSN in
            let lsn: LSN = try commit(batch, durability, note)
            collection.settings = settings
            noteIndexChange()
            return lsn
        }
        publish(view.replacing(at: lsn))
        return lsn
    }

    func existing(_ name: CollectionName) throws(DocumentError) -> Collection {
        guard let collection = view.collection(database: name.database, name: name.collection) else {
            throw Self.noSuchCollection(name.collection, database: name.database)
        }
        return collection
    }

    private static func key(of collection: Collection) -> [UInt8] {
        CatalogRecord.key(.collection, CatalogRecord.bytes(of: collection.id))
    }
}
