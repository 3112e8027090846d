import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// Drops of collections and databases.
///
/// Invariants:
/// - A drop commits and sets `isDropped` under all key latches, and writers check `isDropped` under
///   a latch: no document is written after a drop.
/// - A database of very many collections is dropped in several records, the last of which ends all
///   else that it owns. After a crash between two of them it still exists, with the remaining
///   collections, and can be dropped again.
extension Catalog {
    /// Key spaces that one record drops: each is a range delete, of which the engine takes 4,096.
    private static let dropCountMax: Int = 4_000

    /// Drops a database with all that it owns. NO_SUCH_DATABASE, and BAD_REQUEST for `default`.
    package func dropDatabase(
        _ name: String, durability: Durability = .disk, note: OperationNote? = nil
    ) throws(DocumentError) -> LSN {
        if name == CatalogView.defaultDatabase { throw DocumentError(.badRequest, "Cannot drop 'default' database") }
        databaseNames.lock()
        defer { databaseNames.unlock() }
        changes.lock()
        defer { changes.unlock() }
        return try drop(name, .drop, durability, note)
    }

    /// Drops the copy of a database that this cluster does not serve, if there is one.
    package func dropDatabaseCopy(_ name: String) throws(DocumentError) {
        changes.lock()
        defer { changes.unlock() }
        invariant(view.placement(of: name)?.servesReads == false, "a move drops no database of its owner")
        if view.hasDatabase(name) { _ = try drop(name, .dropCopy, .disk, nil) }
    }

    /// Drops a collection with its documents. NO_SUCH_COLLECTION if there is none.
    package func dropCollection(
        database: String, name: String, durability: Durability = .disk, note: OperationNote? = nil
    ) throws(DocumentError) -> LSN {
        changes.lock()
        defer { changes.unlock() }
        guard let collection = view.collection(database: database, name: name) else {
            throw Self.noSuchCollection(name, database: database)
        }
        return try drop([collection], passesFence: false, durability, note)
    }

    /// Drops collections of databases that this cluster does not serve.
    package func dropCopies(_ collections: [Collection]) throws(DocumentError) {
        changes.lock()
        defer { changes.unlock() }
        let (before, remaining): (CatalogView, [Collection]) = (view, collections.filter { !$0.isDropped })
        invariant(
            remaining.allSatisfy { before.placement(of: $0.database)?.servesReads == false },
            "a move drops no collection of its owner")
        for group in try groups(of: remaining) { _ = try drop(group, passesFence: true, .disk, nil) }
    }

    private func drop(
        _ name: String, _ request: DatabaseChange.Request, _ durability: Durability, _ note: OperationNote?
    ) throws(DocumentError) -> LSN {
        guard let collections = view.collections(of: name) else { throw Self.noSuchDatabase(name) }
        let isOfCopy: Bool = if case .dropCopy = request { true } else { false }
        defer { databaseChanges.add(1, ordering: .sequentiallyConsistent) }
        for group in try groups(of: collections).dropLast() { _ = try drop(group, passesFence: isOfCopy, durability, nil) }
        var change = try DatabaseChange(request, of: name, in: self)
        try change.build()
        change.batch.passesFence = isOfCopy
        return try commitUnderLatches(change.batch, durability, note)
    }

    /// Divides collections among as few records as can drop them.
    private func groups(of collections: [Collection]) throws(DocumentError) -> [ArraySlice<Collection>] {
        guard !collections.isEmpty else { return [] }
        let withChannels: Set<UInt32> = try ChannelScan(engine).idsWithChannels(among: collections[...])
        var (groups, start, spaceCount): ([ArraySlice<Collection>], Int, Int) = ([], 0, 0)
        for (place, collection) in collections.enumerated() {
            let own: Int =
                (withChannels.contains(collection.id) ? 2 : 1) + collection.indexes.reduce(0) { $0 + max(1, $1.keySpaces.count) }
            if spaceCount + own > Self.dropCountMax {
                groups.append(collections[start..<place])
                (start, spaceCount) = (place, 0)
            }
            spaceCount += own
        }
        return groups + [collections[start...]]
    }

    private func drop(
        _ collections: ArraySlice<Collection>, passesFence: Bool, _ durability: Durability, _ note: OperationNote?
    ) throws(DocumentError) -> LSN {
        let (batch, now): (WriteBatch, Int64) = (WriteBatch(reserve: 256), clock.microseconds())
        for collection in collections { addDropWithIndexes(of: collection, at: now, to: batch) }
        try ChannelScan(engine).addDrops(of: collections, to: batch)
        batch.passesFence = passesFence
        return try commitUnderLatches(batch, durability, note)
    }

    /// Commits a record that ends names of collections, and changes the view as a follower does.
    /// Every later record of the WAL finds the view changed.
    private func commitUnderLatches(
        _ batch: WriteBatch, _ durability: Durability, _ note: OperationNote?
    ) throws(DocumentError) -> LSN {
        try withAllLatches { () throws(DocumentError) -> LSN in
            let lsn: LSN = try commit(batch, durability, note)
            apply(batch.bytes, lsn: lsn)
            return lsn
        }
    }

    func addDropWithIndexes(of collection: Collection, at now: Int64, to batch: WriteBatch) {
        addDrop(of: collection, at: now, to: batch)
        for index in collection.indexes { Self.addDrop(of: index, to: batch) }
    }

    func addDrop(of collection: Collection, at now: Int64, to batch: WriteBatch) {
        let (lower, upper) = collection.keySpace
        lower.withUnsafeBytes { lower in upper.withUnsafeBytes { batch.deleteRange(start: lower, end: $0) } }
        ChangeNote.drop(database: collection.database, collection: collection.name, at: now).withUnsafeBytes { batch.note($0) }
        CatalogRecord.key(.collection, CatalogRecord.bytes(of: collection.id)).withUnsafeBytes { batch.delete(key: $0) }
    }
}
