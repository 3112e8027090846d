import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The catalog of a database that is being imported. The caller runs one step of a move at a time.
///
/// An import takes several records. After each of them the stored progress is true of the copy: a
/// dropped collection comes back with a new id, which is ahead of both cursors.
extension Catalog {
    /// A record ends with the collection that reaches this size.
    private static let importByteCountMax: Int = 256 << 10

    /// Makes the database's entry and collections equal to a schema, and stores `progress` for them.
    /// `restarts` drops all collections first. Returns the collections in the order of `members`.
    package func importSchema(
        _ header: MoveHeader, _ members: [MoveCollection], into database: String, _ progress: inout MoveProgress, restarts: Bool
    ) throws(DocumentError) -> (collections: [Collection], lsn: LSN) {
        guard members.count == header.collectionCount, zip(members, members.dropFirst()).allSatisfy({ $0.name < $1.name }) else {
            throw DocumentError(
                .badRequest, "The pages must have each of the collections, sorted", details: [.init("field", "collections")])
        }
        // Before anything is dropped, so that a part never counts as the whole. After a change of the
        // schema, `consistentLSN` is beyond the position.
        _ = try store(restarts ? nil : progress, of: database)
        // The end of its entry tells change streams that the WAL so far is another database's.
        if let known = view.database(database), known.id != header.id { try dropDatabaseCopy(database) }
        let kept: [String: Int64] = restarts ? [:] : Dictionary(uniqueKeysWithValues: members.map { ($0.name, $0.createdAt) })
        try dropCopies((view.unsortedCollections(of: database) ?? []).filter { kept[$0.name] != $0.createdAt })
        try checkRoom(forImportOf: members.count, into: database)
        var rest: ArraySlice<MoveCollection> = members[...]
        repeat {
            try changePlacement(of: database) { placement, batch throws(DocumentError) in
                try addEntry(header, of: database, to: batch)
                try addCollections(&rest, of: database, &progress, to: batch)
                MoveProgress.store(progress, of: database, in: batch)
                return placement.map(header.raising)
            }
        } while !rest.isEmpty
        let collections: [Collection] = view.collections(of: database) ?? []
        invariant(collections.count == members.count, "only its move changes a database that is being imported")
        let order = MoveOrder(ids: collections.map { UInt64($0.id) }, end: progress.end)
        (progress.copying, progress.verifying) = (order.aligning(progress.copying), order.aligning(progress.verifying))
        return (collections, try store(progress, of: database))
    }

    /// Throws unless the node can hold a database of `count` collections in place of its copy.
    package func checkRoom(forImportOf count: Int, into database: String) throws(DocumentError) {
        let view: CatalogView = self.view
        let room: Int = Self.collectionCountMax - view.collectionCount + view.collectionCount(of: database)
        guard count > room else { return }
        throw DocumentError(
            .tooLarge,
            "A node holds at most \(Self.collectionCountMax) collections: the target has room for \(room), not \(count)")
    }

    /// Nil deletes it. Returns the LSN of its record, which syncs the writes before it.
    package func store(_ progress: MoveProgress?, of database: String) throws(DocumentError) -> LSN {
        try changePlacement(of: database) { placement, batch in
            MoveProgress.store(progress, of: database, in: batch)
            return placement
        }.lsn
    }

    private func addEntry(_ header: MoveHeader, of database: String, to batch: WriteBatch) throws(DocumentError) {
        var entry: DatabaseEntry
        if let known = view.database(database) {
            entry = known
        } else {
            entry = try addDatabase(database, id: header.id, view, to: batch)
        }
        guard entry.limits != header.limits else { return }
        entry.limits = header.limits
        put(entry, of: database, to: batch)
    }

    /// Takes collections from `rest` until the batch is full, and adds those that are new or differ.
    private func addCollections(
        _ rest: inout ArraySlice<MoveCollection>, of database: String, _ progress: inout MoveProgress, to batch: WriteBatch
    ) throws(DocumentError) {
        let before: CatalogView = view
        var nextID: UInt32 = before.nextCollectionID
        while batch.byteCount < Self.importByteCountMax, let member = rest.popFirst() {
            let known: Collection? = before.collection(database: database, name: member.name)
            if let known, known.vectorDimensions == member.dimensions,
                MessagePackValue.map(known.settings.entries).encoded() == member.storedSettings.encoded()
            {
                continue
            }
            let value: [UInt8] = CatalogRecord.collectionValue(
                CollectionName(database: database, collection: member.name), dimensions: member.dimensions,
                settings: try member.settings(), createdAt: member.createdAt)
            put(CatalogRecord.key(.collection, CatalogRecord.bytes(of: known?.id ?? nextID)), value, to: batch)
            if known == nil { nextID += 1 }
        }
        guard nextID > before.nextCollectionID else { return }
        // Other databases may have taken the room since the first record.
        let addedCount = Int(nextID - before.nextCollectionID)
        try checkRoom(forImportOf: before.collectionCount(of: database) + addedCount, into: database)
        guard nextID <= KeySpace.indexBit else { throw DocumentError(.tooLarge, "The node has used all collection ids") }
        put(CatalogRecord.key(.nextID, []), CatalogRecord.bytes(of: nextID), to: batch)
        progress.end = UInt64(nextID)
    }
}
