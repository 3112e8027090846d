import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// Renames of collections and databases. Each rewrites catalog entries in one WAL record, and touches
/// no document.
extension Catalog {
    private typealias Move = (collection: Collection, target: CollectionName)

    package enum DatabaseRename {
        /// The new name must be free.
        case move(withGrants: Bool)
        /// The two databases exchange their collections. `OwnedKind` says what goes with them.
        case swap

        /// Part of the fingerprint of its idempotency record.
        package var name: String { if case .move(let withGrants) = self { withGrants ? "move_grants" : "move" } else { "swap" } }
    }

    /// The LSN of the last rename since the store was opened; `max` while one is being applied.
    ///
    /// A request looks up its collection and chooses its snapshot at different moments. It compares
    /// this afterwards, to learn whether a rename may lie between the two.
    @inline(__always)
    package var renameLSN: LSN { lastRename.load(ordering: .acquiring) }

    /// Grows when this node, as the leader, has renamed or dropped a database, before any later change of the catalog.
    package var databaseChangeCount: Int { databaseChanges.load(ordering: .sequentiallyConsistent) }

    /// Runs `body` while no database is renamed or dropped, so that a check of a database's name
    /// still holds for the changes that `body` makes under that name.
    package func withStableDatabaseNames(_ body: () throws(DocumentError) -> Void) throws(DocumentError) {
        try databaseNames.withLock(body)
    }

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

        let batch = WriteBatch(reserve: 512)
        let added: DatabaseEntry? =
            before.hasDatabase(target.database) ? nil : try addDatabase(target.database, before, to: batch)
        if let replaced {
            addDropWithIndexes(of: replaced, at: clock.microseconds(), to: batch)
            try ChannelScan(engine).addDrops(of: [replaced], to: batch)
        }
        add([(collection, target)], to: batch)
        return try commitRename(batch, durability, note) {
            raiseRevisionBase(of: target.database, added: added, toThatOf: source.database, in: batch)
        }
    }

    /// To a reader of the WAL this is a rename of each collection and, unless it is a swap, a drop of
    /// the empty database.
    package func renameDatabase(
        _ source: String, to target: String, _ kind: DatabaseRename, durability: Durability = .disk, note: OperationNote? = nil
    ) throws(DocumentError) -> LSN {
        try Self.check(target, isNameOf: "database")
        guard source != target else {
            throw DocumentError(.badRequest, "A database cannot be renamed to its own name", details: [.init("field", "to")])
        }
        databaseNames.lock()
        defer { databaseNames.unlock() }
        changes.lock()
        defer { changes.unlock() }
        defer { databaseChanges.add(1, ordering: .sequentiallyConsistent) }
        let request: DatabaseChange.Request =
            if case .move(let withGrants) = kind { .rename(to: target, withGrants: withGrants) } else { .swap(with: target) }
        var change = try DatabaseChange(request, of: source, in: self)
        if case .move = kind { try Self.checkRename(of: source, to: target, change.view) }
        try change.build()
        let batch: WriteBatch = change.batch
        guard batch.count > 0 || note != nil else { return change.view.lsn }
        return try commitRename(batch, durability, note) {
            guard case .swap = kind else { return }
            raiseRevisionBase(of: target, toThatOf: source, in: batch)
            raiseRevisionBase(of: source, toThatOf: target, in: batch)
        }
    }

    private static func checkRename(of source: String, to target: String, _ before: CatalogView) throws(DocumentError) {
        guard source != CatalogView.defaultDatabase else {
            throw DocumentError(.badRequest, "The database 'default' always exists: 'swap' moves its collections to another one")
        }
        guard !before.hasDatabase(target) else {
            throw DocumentError(
                .conflict, "Database '\(target)' already exists: 'swap' exchanges the two",
                details: [.init("database", .string(target))])
        }
    }

    func addRenames(from source: String, to target: String, _ before: CatalogView, to batch: WriteBatch) throws(DocumentError) {
        add(try Self.moves(from: source, to: target, before), to: batch)
    }

    func addSwap(of source: String, with target: String, _ before: CatalogView, to batch: WriteBatch) throws(DocumentError) {
        let outgoing: [Move] = try Self.moves(from: source, to: target, before)
        add(outgoing, swappedWith: try Self.moves(from: target, to: source, before), to: batch)
    }

    private static func moves(from database: String, to other: String, _ before: CatalogView) throws(DocumentError) -> [Move] {
        guard let collections = before.collections(of: database) else { throw noSuchDatabase(database) }
        if let staging = collections.first(where: { RestoreStaging.isName($0.name) }) {
            throw DocumentError(
                .conflict, "A restore into '\(database)' is running or was interrupted: finish it, or drop '\(staging.name)'",
                details: [.init("database", .string(database)), .init("collection", .string(staging.name))])
        }
        return collections.map { ($0, CollectionName(database: other, collection: $0.name)) }
    }

    func rename(_ collection: Collection, to name: CollectionName, in table: inout CollectionTable, at lsn: LSN) {
        noteFormerName(of: collection, until: lsn)
        table.remove(collection)
        collection.loseName(at: version)
        collection.setName(name, at: lsn)
        table.put(collection)
    }

    /// Readers of the WAL apply one rename at a time, so none may take a name that is still in use. A
    /// collection whose name both databases have therefore passes through a temporary one.
    private func add(_ outgoing: [Move], swappedWith incoming: [Move], to batch: WriteBatch) {
        let taken: Set<CollectionName> = Set(incoming.map(\.target))
        var detours: [(move: Move, temporary: CollectionName)] = []
        for (collection, target) in outgoing {
            guard taken.contains(CollectionName(collection)) else {
                add([(collection, target)], to: batch)
                continue
            }
            let name: String = "tmp.swap." + String(UInt64.random(in: 1 << 60...UInt64.max), radix: 16)
            detours.append(((collection, target), CollectionName(database: collection.database, collection: name)))
        }
        add(detours.map { ($0.move.collection, $0.temporary) }, to: batch)
        add(incoming, to: batch)
        for (move, temporary) in detours { add(move, from: temporary, to: batch) }
    }

    private func add(_ moves: [Move], to batch: WriteBatch) {
        for move in moves { add(move, from: CollectionName(move.collection), to: batch) }
    }

    private func add(_ move: Move, from name: CollectionName, to batch: WriteBatch) {
        let (collection, target): Move = move
        // The note of a drop on a put: only the name ends here.
        ChangeNote.drop(database: name.database, collection: name.collection, at: clock.microseconds()).withUnsafeBytes {
            batch.note($0)
        }
        let value: [UInt8] = CatalogRecord.collectionValue(
            target, dimensions: collection.vectorDimensions, settings: collection.settings, createdAt: collection.createdAt)
        Self.key(of: collection).withUnsafeBytes { key in value.withUnsafeBytes { batch.put(key: key, value: $0) } }
    }

    /// Commits under the latches, so that every later record of the WAL finds the new names in the
    /// catalog. The view takes the record as a follower's does. `complete` adds to it under the latches.
    private func commitRename(
        _ batch: WriteBatch, _ durability: Durability, _ note: OperationNote?, complete: () -> Void
    ) throws(DocumentError) -> LSN {
        try withAllLatches { () throws(DocumentError) -> LSN in
            complete()
            var last: LSN = lastRename.exchange(.max, ordering: .sequentiallyConsistent)
            defer { lastRename.store(last, ordering: .releasing) }
            last = try commit(batch, durability, note)
            apply(batch.bytes, lsn: last)
            return last
        }
    }
}
