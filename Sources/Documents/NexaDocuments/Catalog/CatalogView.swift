import NexaDocumentModel
import NexaStorage
import NexaSystem

/// What databases, collections and users exist at one moment: immutable, shared by all threads, replaced as a whole by each
/// change.
package final class CatalogView: Sendable {
    /// The database that always exists and cannot be dropped.
    package static let defaultDatabase = "default"

    let table: CollectionTable
    package let users: UserTable
    /// The id of the next collection.
    let nextCollectionID: UInt32
    /// The position of the newest change in this view: a response made from it may be sent only when this is durable.
    package let lsn: LSN

    init(table: CollectionTable, users: UserTable, nextCollectionID: UInt32, lsn: LSN) {
        self.table = table
        self.users = users
        self.nextCollectionID = nextCollectionID
        self.lsn = lsn
    }

    /// The view after a change at `lsn`: what is not given stays as it is.
    func replacing(
        table: CollectionTable? = nil, users: UserTable? = nil, nextCollectionID: UInt32? = nil, at lsn: LSN
    ) -> CatalogView {
        CatalogView(
            table: table ?? self.table, users: users ?? self.users,
            nextCollectionID: nextCollectionID ?? self.nextCollectionID, lsn: lsn)
    }

    /// The view after a collection was created, or its indexes have changed, at `lsn`.
    func putting(
        _ collection: Collection, droppedIndexID: UInt32? = nil, nextCollectionID: UInt32? = nil, at lsn: LSN
    ) -> CatalogView {
        var table: CollectionTable = table
        table.put(collection, droppedIndexID: droppedIndexID)
        return replacing(table: table, nextCollectionID: nextCollectionID, at: lsn)
    }

    /// The view after the entry of a database, if there is one, was stored at `lsn`.
    func putting(_ entry: DatabaseEntry?, of name: String, at lsn: LSN) -> CatalogView {
        guard let entry else { return self }
        var table: CollectionTable = table
        table.putDatabase(name, entry.committed(at: lsn))
        let users: UserTable = hasDatabase(name) ? users : users.putting(users.withoutRedirectedGrants(in: name))
        return replacing(table: table, users: users, at: lsn)
    }

    /// Names of all databases, sorted.
    package var databaseNames: [String] { table.databases.keys.sorted() }

    /// Whether the database exists.
    package func hasDatabase(_ name: String) -> Bool { table.databases[name] != nil }

    package func database(_ name: String) -> DatabaseEntry? { table.entries[name] }

    /// The name that a database has now; nil if it is not on this cluster.
    package func databaseName(of id: DatabaseID) -> String? {
        let names: [String] = table.namesByID[id] ?? []
        return names.first { placement(of: $0)?.servesReads ?? true } ?? names.first
    }

    /// The database that something held outside the catalog belongs to now, given the one in which
    /// it was made. Nil if a drop or a rename has ended it.
    package func owner(of kind: OwnedKind, madeIn name: String, id: DatabaseID) -> String? {
        if database(name)?.id == id { return name }
        return kind.fate(in: .rename) == .follows ? databaseName(of: id) : nil
    }

    /// Collections of a database, sorted by name; nil if there is no such database.
    package func collections(of database: String) -> [Collection]? {
        unsortedCollections(of: database)?.sorted { $0.name < $1.name }
    }

    package func unsortedCollections(of database: String) -> [Collection]? { table.databases[database]?.values }

    /// As `collections(of:)` for a request: the sort, of up to 100,000 names, ends with it.
    package func collections(of database: String, _ context: WorkContext) throws(DocumentError) -> [Collection] {
        var all: [Collection] = unsortedCollections(of: database) ?? []
        var comparisonCount: Int = 0
        do {
            try all.sort { (left: Collection, right: Collection) throws -> Bool in
                comparisonCount += 1
                if comparisonCount & 0xFFF == 0 { try context.check() }
                return left.name < right.name
            }
        } catch {
            throw error as? DocumentError ?? context.cancellationError
        }
        return all
    }

    /// The collection, if it exists.
    package func collection(database: String, name: String) -> Collection? { table.databases[database]?[name] }

    package func collection(id: UInt32) -> Collection? { table.byID[id] }

    package func index(id: UInt32) -> CollectionIndex? {
        guard let collection = table.byIndexID[id] else { return nil }
        return collection.indexes.first { $0.id == id }.map { (collection, $0) }
    }

    /// Nil if the database has none.
    package func limits(of database: String) -> TenantLimits? { table.limits[database] }
    package var hasDatabaseLimits: Bool { table.limits.count > 0 }

    package var databaseCount: Int { table.databases.count }
    package var collectionCount: Int { table.byID.count }
    package func collectionCount(of database: String) -> Int { table.databases[database]?.count ?? 0 }
}
