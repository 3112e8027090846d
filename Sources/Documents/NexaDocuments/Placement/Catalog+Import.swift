import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The catalog of a database that is being imported. The caller runs one step of a move at a time.
extension Catalog {
    /// Makes the collections and limits equal to those of `schema`, and stores `progress` with the
    /// new collections added to it. `restarts` drops all collections first.
    package func importCollections(of schema: MoveSchema, into database: String, _ progress: inout MoveProgress, restarts: Bool)
        throws(DocumentError) -> LSN
    {
        let kept: Set<String> = Set(
            schema.collections.filter {
                !restarts && view.collection(database: database, name: $0.name)?.createdAt == $0.createdAt
            }
            .map(\.name))
        try dropCopy(of: database, only: Set((view.unsortedCollections(of: database) ?? []).map(\.name)).subtracting(kept))
        let added: [String] = schema.collections.map(\.name).filter { !kept.contains($0) }
        progress.uncopied.update(keeping: kept, adding: added)
        progress.unverified.update(keeping: kept, adding: added)
        return try changePlacement(of: database) { [progress] placement, batch throws(DocumentError) in
            let before: CatalogView = view
            guard before.collectionCount + added.count <= Self.collectionCountMax else {
                throw DocumentError(.tooLarge, "A node holds at most \(Self.collectionCountMax) collections")
            }
            if !added.isEmpty { try checkRoom(before) }
            if !before.hasDatabase(database) { try addDatabase(database, before, to: batch) }
            if schema.limits != before.limits(of: database) ?? TenantLimits() {
                put(CatalogRecord.key(.database, database.utf8), try databaseValue(of: database, with: schema.limits), to: batch)
            }
            var nextID: UInt32 = before.nextCollectionID
            for member in schema.collections {
                let known: Collection? = before.collection(database: database, name: member.name)
                if let known, known.vectorDimensions == member.dimensions,
                    MessagePackValue.map(known.settings.entries).encoded()
                        == MessagePackValue.map(member.settings.entries).encoded()
                {
                    continue
                }
                let value: [UInt8] = CatalogRecord.collectionValue(
                    CollectionName(database: database, collection: member.name), dimensions: member.dimensions,
                    settings: member.settings, createdAt: member.createdAt)
                put(CatalogRecord.key(.collection, CatalogRecord.bytes(of: known?.id ?? nextID)), value, to: batch)
                if known == nil { nextID += 1 }
            }
            if !added.isEmpty { put(CatalogRecord.key(.nextID, []), CatalogRecord.bytes(of: nextID), to: batch) }
            MoveProgress.store(progress, of: database, in: batch)
            return placement
        }.lsn
    }

    /// Adds the users and grants of `schema` to a record, or without one only checks that it can.
    package func importUsers(of schema: MoveSchema, in database: String, merges: Bool, to batch: WriteBatch?)
        throws(DocumentError)
    {
        let returns: Bool = view.placement(of: database)?.owned.isEmpty == false
        let changed: [String: User?] = try schema.accountChanges(view.users, in: database, merges: merges, returns: returns)
        guard let batch else { return }
        for (name, user) in changed {
            let key: [UInt8] = CatalogRecord.key(.user, name.utf8)
            if let user { put(key, user.storedValue, to: batch) } else { key.withUnsafeBytes { batch.delete(key: $0) } }
        }
    }
}
