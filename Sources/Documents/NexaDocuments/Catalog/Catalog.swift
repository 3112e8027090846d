import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// The databases, collections and users of a store: entries of collection 0 in the engine, and an immutable view of them in
/// memory.
///
/// Invariants:
/// - A change is one atomic batch; the view is replaced after its commit, so nothing is in the view that is not in the log.
/// - A collection's id is used again only by a collection that replaces it.
/// - One change runs at a time (`changes`); readers take the view without waiting for one (`published`).
package final class Catalog: Sendable {
    /// Collections of one store. Each costs a few hundred bytes of memory.
    package static let collectionCountMax = 100_000
    /// Databases of one store.
    package static let databaseCountMax = 10_000

    let engine: Engine
    let clock: WallClock
    package let accessMethods: IndexAccessMethods
    package let clusterVersion: ClusterVersionState
    package let activity = CollectionActivity()
    package let throttles = MoveThrottles()
    private let idempotency: IdempotencyTable
    /// Held during a change, so that only one runs at a time.
    let changes = NexaLock()
    /// Held, before `changes`, while a database is renamed or dropped.
    let databaseNames = NexaLock()
    private let published = NexaLock()
    /// Guarded by `published`.
    nonisolated(unsafe) private var current: CatalogView
    private let versionCounter = Atomic<UInt64>(1)
    private let usersVersionCounter = Atomic<UInt64>(1)
    private let indexVersionCounter = Atomic<UInt64>(1)
    /// See `renameLSN`.
    let lastRename = Atomic<LSN>(0)
    let databaseChanges = Atomic<Int>(0)
    let hasClosed = Atomic<Bool>(false)
    let hasRevisionBases = Atomic<Bool>(false)
    let formerNames = FormerNames()
    /// `formerNames` has all drops and renames after this LSN.
    let openedLSN: LSN

    init(engine: Engine, clock: WallClock, idempotency: IdempotencyTable, firstID: UInt32, accessMethods: IndexAccessMethods)
        throws(DocumentError)
    {
        self.engine = engine
        self.clock = clock
        self.accessMethods = accessMethods
        self.idempotency = idempotency
        openedLSN = engine.appliedLSN
        let clusterVersion = ClusterVersionState(engine)
        self.clusterVersion = clusterVersion
        let stored: CatalogView = try DocumentError.mapping { () throws(StorageError) in
            try CatalogLoader.load(engine, accessMethods, clusterVersion)
        }
        current = stored.replacing(nextCollectionID: max(stored.nextCollectionID, firstID), at: stored.lsn)
        hasRevisionBases.store(stored.table.revisionBases.count > 0, ordering: .releasing)
        if stored.table.closed.count > 0 { setFence(stored.table) }
    }

    /// Grows with every change: what was looked up in the view is valid while this stays the same.
    package var version: UInt64 { versionCounter.load(ordering: .acquiring) }

    /// Grows with every change of the users or of limits, and is never 0. A connection compares it with each request, to notice changed
    /// rights.
    package var usersVersion: UInt64 { usersVersionCounter.load(ordering: .acquiring) }

    /// Grows, under all key latches, with every change of a validator or of the indexes that writes maintain. A batch that was
    /// built before its latches were taken is valid, and has all its index entries, if this is still the same under them.
    package var indexVersion: UInt64 { indexVersionCounter.load(ordering: .acquiring) }

    /// Makes every connection check its login again, as a change of the users does.
    package func noteKeyExpiry() { usersVersionCounter.add(1, ordering: .acquiringAndReleasing) }

    func noteIndexChange() { indexVersionCounter.add(1, ordering: .acquiringAndReleasing) }

    /// Blocks while a change is running, so that the view has every record that was committed before.
    package func waitForChange() { changes.withLock {} }

    /// The current view.
    package var view: CatalogView { published.withLock { current } }

    // MARK: Databases

    /// Makes a database that does not exist yet. Returns false, and the position of the newest change, if it existed.
    package func createDatabase(
        _ name: String, durability: Durability = .disk, note: OperationNote? = nil
    ) throws(DocumentError) -> (isNew: Bool, lsn: LSN) {
        try Self.check(name, isNameOf: "database")
        changes.lock()
        defer { changes.unlock() }
        let before = view
        if before.hasDatabase(name) { return (false, before.lsn) }
        let batch = WriteBatch(reserve: 256)
        let entry: DatabaseEntry = try addDatabase(name, before, to: batch)
        let lsn = try commit(batch, durability, note)
        publish(before.putting(entry, of: name, at: lsn))
        return (true, lsn)
    }

    // MARK: Collections

    /// Finds or makes a collection, and its database with it. `vectorDimensions`, when given, are declared if none are yet; a
    /// different earlier declaration is BAD_REQUEST. `settings` apply only to a new collection.
    package func createCollection(
        database: String, name: String, vectorDimensions: Int? = nil, settings: CollectionSettings = CollectionSettings(),
        durability: Durability = .disk, note: OperationNote? = nil
    ) throws(DocumentError) -> (collection: Collection, isNew: Bool, lsn: LSN) {
        try Self.check(database, isNameOf: "database")
        try Self.check(name, isNameOf: "collection")
        try Self.check(dimensions: vectorDimensions)
        changes.lock()
        defer { changes.unlock() }
        let before = view
        if let existing = before.collection(database: database, name: name) {
            let lsn = try declare(vectorDimensions, in: existing, before, durability)
            return (existing, false, lsn)
        }
        try checkRoom(before)
        let batch = WriteBatch(reserve: 512)
        let added: DatabaseEntry? = before.hasDatabase(database) ? nil : try addDatabase(database, before, to: batch)
        let collection = Collection(
            id: before.nextCollectionID, database: database, name: name, vectorDimensions: vectorDimensions,
            createdAt: clock.microseconds())
        collection.settings = settings
        put(CatalogRecord.key(.nextID, []), CatalogRecord.bytes(of: collection.id + 1), to: batch)
        put(collection, dimensions: vectorDimensions, to: batch)
        let lsn = try commit(batch, durability, note)
        publish(before.putting(added, of: database, at: lsn).putting(collection, nextCollectionID: collection.id + 1, at: lsn))
        return (collection, true, lsn)
    }

    /// Fixes the dimensions of a collection that has none yet, and returns those that hold from now on: the caller's, or
    /// what another writer declared first.
    func declareFirstVector(_ count: Int, in collection: Collection, _ durability: Durability) throws(DocumentError) -> Int {
        changes.lock()
        defer { changes.unlock() }
        if let declared = collection.vectorDimensions { return declared }
        _ = try declare(count, in: collection, view, durability)
        return count
    }

    // MARK: Errors that others name too

    package static func noSuchDatabase(_ name: String) -> DocumentError {
        DocumentError(.noSuchDatabase, "Database '\(name)' not found", details: [.init("database", .string(name))])
    }

    package static func noSuchCollection(_ name: String, database: String) -> DocumentError {
        DocumentError(
            .noSuchCollection, "Collection '\(name)' not found in database '\(database)'",
            details: [.init("database", .string(database)), .init("collection", .string(name))])
    }

    package static func collectionExists(_ name: String, database: String) -> DocumentError {
        DocumentError(
            .conflict, "Collection '\(name)' already exists in database '\(database)'",
            details: [.init("collection", .string(name))])
    }

    static func check(_ name: String, isNameOf what: StaticString) throws(DocumentError) {
        var name = name
        let isValid = name.withUTF8 { NameRules.isValidName(UnsafeRawBufferPointer($0)) }
        guard isValid else {
            throw DocumentError(
                .badRequest,
                "A \(what) name must be 1 to \(NameRules.nameByteCountMax) bytes: a letter or _, then letters, digits, _ . or -",
                details: [.init("field", .string("\(what)"))])
        }
    }

    static func check(dimensions: Int?) throws(DocumentError) {
        guard let dimensions, !(1...VectorField.dimensionsMax).contains(dimensions) else { return }
        throw DocumentError(.badRequest, "Vector dimensions must be 1 to \(VectorField.dimensionsMax)")
    }

    // MARK: Parts of a change, under `changes`

    func checkRoom(_ before: CatalogView) throws(DocumentError) {
        guard before.collectionCount < Self.collectionCountMax else {
            throw DocumentError(.tooLarge, "A node holds at most \(Self.collectionCountMax) collections")
        }
        guard before.nextCollectionID < KeySpace.indexBit else {
            throw DocumentError(.tooLarge, "The node has used all collection ids")
        }
    }

    /// A new index would wait for space to be built, and its request with it.
    func checkDiskSpace() throws(DocumentError) {
        if let reason = engine.growthProblem { throw DocumentError(StorageError.writesRefused(reason: reason)) }
    }

    private func declare(
        _ dimensions: Int?, in collection: Collection, _ before: CatalogView, _ durability: Durability
    ) throws(DocumentError) -> LSN {
        guard let dimensions, dimensions != collection.vectorDimensions, !collection.isDropped else { return before.lsn }
        if let declared = collection.vectorDimensions {
            throw DocumentError(
                .badRequest,
                "Collection '\(collection.name)' already exists with vectors of \(declared) dimensions, not \(dimensions)")
        }
        for index in collection.indexes { try index.checkDeclaration(ofDimensions: dimensions, in: collection) }
        let batch = WriteBatch(reserve: 256)
        put(collection, dimensions: dimensions, to: batch)
        let lsn = try commit(batch, durability)
        collection.setVectorDimensions(dimensions)
        publish(before.replacing(at: lsn))
        return lsn
    }

    /// Adds the entry of a new database to a record. Only the target of a move passes an `id`.
    @discardableResult
    func addDatabase(
        _ name: String, id: DatabaseID? = nil, _ before: CatalogView, to batch: WriteBatch
    ) throws(DocumentError) -> DatabaseEntry {
        invariant(!before.hasDatabase(name), "a name passes to another database only after a drop or a rename")
        guard before.databaseCount < Self.databaseCountMax else {
            throw DocumentError(.tooLarge, "A node holds at most \(Self.databaseCountMax) databases")
        }
        let createdAt: Int64 = max(clock.microseconds(), before.table.createdAtMax + 1)
        // Below 2.0 a leader may rewrite the entry without its id, so that has to be the derived one.
        // It is stored only where the placement of a predecessor would be taken for it.
        var own: DatabaseID? = before.placement(of: name) == nil ? nil : DatabaseID(derivedFrom: createdAt)
        if (clusterVersion.due ?? clusterVersion.stored) >= .release20 { own = .random() }
        if id == nil { putUsers(before.users.withoutRedirectedGrants(in: name), to: batch) }
        let entry = DatabaseEntry(id: id ?? own, createdAt: createdAt)
        put(entry, of: name, to: batch)
        return entry
    }

    func put(_ entry: DatabaseEntry, of name: String, to batch: WriteBatch) {
        put(CatalogRecord.key(.database, name.utf8), entry.storedValue, to: batch)
    }

    func put(_ collection: Collection, dimensions: Int?, to batch: WriteBatch) {
        let value = CatalogRecord.collectionValue(
            CollectionName(collection), dimensions: dimensions, settings: collection.settings, createdAt: collection.createdAt)
        put(CatalogRecord.key(.collection, CatalogRecord.bytes(of: collection.id)), value, to: batch)
    }

    func put(_ key: [UInt8], _ value: [UInt8], to batch: WriteBatch) {
        noteTime(in: batch)
        key.withUnsafeBytes { key in value.withUnsafeBytes { batch.put(key: key, value: $0) } }
    }

    /// Dates the next operation, for point-in-time recovery.
    func noteTime(in batch: WriteBatch) {
        withUnsafeBytes(of: ChangeNote.time(clock.microseconds())) { batch.note($0) }
    }

    /// Runs `body` while no document is written.
    func withAllLatches<Result>(_ body: () throws(DocumentError) -> Result) throws(DocumentError) -> Result {
        try engine.latches.withAllLatches(body)
    }

    func isEmpty(_ collection: Collection) throws(DocumentError) -> Bool {
        // No key of a document begins with FF, so this is above all of them.
        let (first, last) = (collection.keySpace.lower, collection.keySpace.lower + [0xFF])
        return try DocumentError.mapping { () throws(StorageError) in
            try first.span.withUnsafeBytes { first throws(StorageError) in
                try last.span.withUnsafeBytes { last throws(StorageError) in try engine.isEmpty(from: first, through: last) }
            }
        }
    }

    /// Commits a batch that drops `collections`: no document is written to them after it.
    func commit(
        _ batch: WriteBatch, drops collections: ArraySlice<Collection>, _ durability: Durability, _ note: OperationNote?
    ) throws(DocumentError) -> LSN {
        let lsn = try withAllLatches { () throws(DocumentError) in
            let lsn = try commit(batch, durability, note)
            for collection in collections { collection.setDropped() }
            return lsn
        }
        // Noted before they leave the view, so that a reader of the log finds every name in the view or in `formerNames`.
        for collection in collections { noteFormerName(of: collection, until: lsn) }
        return lsn
    }

    func noteFormerName(of collection: Collection, until lsn: LSN) {
        formerNames.add(collection.id, CollectionName(collection), until: lsn, oldestLSN: engine.oldestLogLSN ?? lsn)
    }

    /// `note`: the operation that is remembered with the change, so that a repeat of it is not executed again.
    func commit(
        _ batch: WriteBatch, _ durability: Durability, _ note: OperationNote? = nil
    ) throws(DocumentError) -> LSN {
        if hasClosedDatabases, !batch.passesFence { try checkOwnership(of: batch) }
        let raised: ClusterVersion? = clusterVersion.due
        if let raised { put(CatalogRecord.key(.version, []), raised.catalogValue, to: batch) }
        if let note { idempotency.remember(note, outcome: .none, at: clock.microseconds(), durability, in: batch) }
        let lsn: LSN = try DocumentError.mapping { () throws(StorageError) in
            try engine.commit(batch, changesCatalog: true, durability: durability)
        }
        clusterVersion.noteEntry(raisingTo: raised)
        return lsn
    }

    /// Commits a raise of the cluster version that is due in a record of its own.
    func raiseClusterVersion() throws(DocumentError) {
        changes.lock()
        defer { changes.unlock() }
        guard clusterVersion.due != nil else { return }
        publish(view.replacing(at: try commit(WriteBatch(reserve: 64), .disk)))
    }

    func publish(_ view: CatalogView) {
        var table: CollectionTable = view.table
        let changed: [Collection] = exchange(&table.changed, with: [])
        defer { for collection in changed { activity.note(collection) } }
        let view: CatalogView = changed.isEmpty ? view : view.replacing(table: table, at: view.lsn)
        if hasClosedDatabases || table.closed.count > 0 { setFence(table) }
        if table.revisionBases.count > 0 { hasRevisionBases.store(true, ordering: .releasing) }
        let changesUsers = published.withLock {
            defer { current = view }
            return view.users.version != current.users.version || view.table.limitsVersion != current.table.limitsVersion
        }
        versionCounter.add(1, ordering: .acquiringAndReleasing)
        if changesUsers { usersVersionCounter.add(1, ordering: .acquiringAndReleasing) }
    }
}
