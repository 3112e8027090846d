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
        /// The new name must be free. The limits go with the database, and so may the grants.
        case move(withGrants: Bool)
        /// The two databases exchange their collections, and keep their limits and grants.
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
        let added: DatabaseEntry? = before.hasDatabase(target.database) ? nil : try addDatabase(target.database, before, to: batch)
        if let replaced {
            addDropWithIndexes(of: replaced, at: clock.microseconds(), to: batch)
            try ChannelScan(engine).addDrops(of: [replaced], to: batch)
        }
        add([(collection, target)], to: batch)
        return try commit(batch, moves: [(collection, target)], durability, note) { table, _, lsn in
            if let added { table.putDatabase(target.database, added.committed(at: lsn)) }
            guard let replaced else { return }
            replaced.setDropped()
            noteFormerName(of: replaced, until: lsn)
            table.remove(replaced)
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
        changes.lock()
        defer { changes.unlock() }
        defer { databaseChanges.add(1, ordering: .sequentiallyConsistent) }
        let before: CatalogView = view
        func moves(from database: String, to other: String) throws(DocumentError) -> [Move] {
            guard let collections = before.collections(of: database) else { throw Self.noSuchDatabase(database) }
            if let staging = collections.first(where: { RestoreStaging.isName($0.name) }) {
                throw DocumentError(
                    .conflict, "A restore into '\(database)' is running or was interrupted: finish it, or drop '\(staging.name)'",
                    details: [.init("database", .string(database)), .init("collection", .string(staging.name))])
            }
            return collections.map { ($0, CollectionName(database: other, collection: $0.name)) }
        }
        let (outgoing, batch): ([Move], WriteBatch) = (try moves(from: source, to: target), WriteBatch(reserve: 4096))
        guard case .move(let withGrants) = kind else {
            let incoming: [Move] = try moves(from: target, to: source)
            add(outgoing, swappedWith: incoming, to: batch)
            let all: [Move] = outgoing + incoming
            return all.isEmpty && note == nil ? before.lsn : try commit(batch, moves: all, durability, note) { _, _, _ in }
        }
        guard source != CatalogView.defaultDatabase else {
            throw DocumentError(.badRequest, "The database 'default' always exists: 'swap' moves its collections to another one")
        }
        guard !before.hasDatabase(target) else {
            throw DocumentError(
                .conflict, "Database '\(target)' already exists: 'swap' exchanges the two",
                details: [.init("database", .string(target))])
        }
        guard let entry = before.database(source)?.renamed else { throw Self.noSuchDatabase(source) }
        let regranted: [User] = withGrants ? before.users.all.compactMap { $0.movingGrants(from: source, to: target) } : []
        put(entry, of: target, to: batch)
        add(outgoing, to: batch)
        for user in regranted { put(CatalogRecord.key(.user, user.name.utf8), user.storedValue, to: batch) }
        addDrop(ofDatabase: source, at: clock.microseconds(), to: batch)
        return try commit(batch, moves: outgoing, durability, note, ending: source) { table, users, lsn in
            table.putDatabase(target, entry.committed(at: lsn))
            for user in regranted { users.put(user) }
        }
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
    /// catalog. The view is changed by `prepare`, then by the moves, and then loses `database`.
    private func commit(
        _ batch: WriteBatch, moves: [Move], _ durability: Durability, _ note: OperationNote?, ending database: String? = nil,
        prepare: (inout CollectionTable, inout UserTable, LSN) -> Void
    ) throws(DocumentError) -> LSN {
        try withAllLatches { () throws(DocumentError) -> LSN in
            var last: LSN = lastRename.exchange(.max, ordering: .sequentiallyConsistent)
            defer { lastRename.store(last, ordering: .releasing) }
            last = try commit(batch, durability, note)
            let before: CatalogView = view
            var (table, users): (CollectionTable, UserTable) = (before.table, before.users)
            prepare(&table, &users, last)
            for (collection, target) in moves { rename(collection, to: target, in: &table, at: last) }
            if let database { table.removeDatabase(database) }
            publish(before.replacing(table: table, users: users, at: last))
            return last
        }
    }
}
