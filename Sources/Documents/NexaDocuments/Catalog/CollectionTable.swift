import NexaDocumentModel

/// The databases and collections of a `CatalogView`, under each key by which they are looked up.
/// A copy costs O(1) and a change O(log n), so no catalog change has to visit other collections.
///
/// A collection's indexes change in place. Each such change has to be followed by `put`.
struct CollectionTable: Sendable {
    /// Collections by name, by database. Every existing database has an entry, `default` always.
    private(set) var databases: HashTrie<String, HashTrie<String, Collection>> = HashTrie()
    private(set) var byID: HashTrie<UInt32, Collection> = HashTrie()
    /// By the id of each of their indexes, of any kind.
    private(set) var byIndexID: HashTrie<UInt32, Collection> = HashTrie()
    // The collections that need background work, by id.
    private(set) var withJobs: HashTrie<UInt32, Collection> = HashTrie()
    private(set) var entries: HashTrie<String, DatabaseEntry> = HashTrie()
    /// An id has two names if a database has come back renamed, beside the copy that it had left.
    private(set) var namesByID: HashTrie<DatabaseID, [String]> = HashTrie()
    /// The latest time of creation of any database that the table has had.
    private(set) var createdAtMax: Int64 = 0
    /// Of the databases that have any.
    private(set) var limits: HashTrie<String, TenantLimits> = HashTrie()
    private(set) var placements: HashTrie<String, Placement> = HashTrie()
    /// Those that are not zero. Only `rebase` changes it.
    var revisionBases: HashTrie<String, RevisionBase> = HashTrie()
    /// The databases whose placement takes no writes.
    private(set) var closed: HashTrie<String, Bool> = HashTrie()
    /// See `CatalogView.unsettledDatabases`.
    private(set) var unsettled: HashTrie<String, Bool> = HashTrie()
    var directoryMembership: DirectoryMembership? {
        didSet { if (oldValue == nil) != (directoryMembership == nil) { limitsVersion += 1 } }
    }
    /// Grows with each change of `limits` or `closed`, and when the cluster joins or leaves a directory.
    private(set) var limitsVersion: UInt64 = 0
    /// Those with jobs that were put or removed since the table was last published.
    var changed: [Collection] = []

    init() { putDatabase(CatalogView.defaultDatabase, .ofDefault) }

    /// Adds a database, or replaces its entry.
    mutating func putDatabase(_ name: String, _ stored: DatabaseEntry) {
        var entry: DatabaseEntry = stored
        entry.resolveID(with: placements[name])
        if let known = entries[name], known.id == entry.id { entry.namedAt = min(entry.namedAt, known.namedAt) }
        removeFromIDs(name)
        if databases[name] == nil { databases[name] = HashTrie() }
        entries[name] = entry
        namesByID[entry.id] = (namesByID[entry.id] ?? []) + [name]
        createdAtMax = max(createdAtMax, entry.createdAt)
        setLimits(entry.limits, of: name)
        rebase(name)
    }

    mutating func removeDatabase(_ name: String) {
        for collection in databases[name]?.values ?? [] { remove(collection) }
        databases[name] = nil
        removeFromIDs(name)
        entries[name] = nil
        setLimits(TenantLimits(), of: name)
        rebase(name)
    }

    private mutating func removeFromIDs(_ name: String) {
        guard let id = entries[name]?.id else { return }
        let rest: [String] = (namesByID[id] ?? []).filter { $0 != name }
        namesByID[id] = rest.isEmpty ? nil : rest
    }

    private mutating func setLimits(_ new: TenantLimits, of database: String) {
        guard new != limits[database] ?? TenantLimits() else { return }
        limits[database] = new.isEmpty ? nil : new
        limitsVersion += 1
    }

    /// Wakes the jobs of a database that opens or closes.
    mutating func setPlacement(_ placement: Placement?, of database: String) {
        placements[database] = placement
        rebase(database)
        if let entry = entries[database] { putDatabase(database, entry) }
        unsettled[database] = placement?.phase == .fenced || placement?.peerSecret.isEmpty == false ? true : nil
        let isClosed: Bool = placement?.takesWrites == false
        guard isClosed != (closed[database] != nil) else { return }
        closed[database] = isClosed ? true : nil
        limitsVersion += 1
        changed += (databases[database]?.values ?? []).filter { withJobs[$0.id] != nil }
    }

    /// Adds a collection to its database, or records the indexes that the collection has now.
    mutating func put(_ collection: Collection, droppedIndexID: UInt32? = nil) {
        if byID[collection.id] !== collection {
            if databases[collection.database] == nil { databases[collection.database] = HashTrie() }
            databases[collection.database]?[collection.name] = collection
            byID[collection.id] = collection
            // The record of a rename raises the database's base only after it has moved the collection.
            collection.setRevisionBase(max(collection.revisionBase, revisionBases[collection.database] ?? .zero))
        }
        if let droppedIndexID { byIndexID[droppedIndexID] = nil }
        let indexes = collection.indexes
        for index in indexes where byIndexID[index.id] !== collection { byIndexID[index.id] = collection }
        setHasJobs(indexes.contains { $0.needsJob }, collection)
    }

    mutating func remove(_ collection: Collection) {
        if databases[collection.database]?[collection.name] === collection {
            databases[collection.database]?[collection.name] = nil
        }
        byID[collection.id] = nil
        for index in collection.indexes { byIndexID[index.id] = nil }
        setHasJobs(false, collection)
    }

    private mutating func setHasJobs(_ hasJobs: Bool, _ collection: Collection) {
        if hasJobs || withJobs[collection.id] != nil { changed.append(collection) }
        let value: Collection? = hasJobs ? collection : nil
        if withJobs[collection.id] !== value { withJobs[collection.id] = value }
    }
}
