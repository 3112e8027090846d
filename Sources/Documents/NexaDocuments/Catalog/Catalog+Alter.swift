import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

extension Catalog {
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

    /// The collection that a change concerns. A move changes the indexes of its target in this way, too.
    func existing(_ name: CollectionName) throws(DocumentError) -> Collection {
        if view.placement(of: name.database)?.isImport == false { try view.checkOwnership(of: name.database) }
        guard let collection = view.collection(database: name.database, name: name.collection) else {
            throw Self.noSuchCollection(name.collection, database: name.database)
        }
        return collection
    }

    static func key(of collection: Collection) -> [UInt8] {
        CatalogRecord.key(.collection, CatalogRecord.bytes(of: collection.id))
    }
}
