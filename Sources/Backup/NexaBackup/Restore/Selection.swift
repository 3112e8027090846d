import NexaDocumentModel
import NexaDocuments
import NexaIndexes
import NexaStorage
import NexaSystem

/// One database, or one collection of it.
package struct Selection: Equatable, Sendable, CustomStringConvertible {
    package var database: String
    package var collection: String?

    package init(database: String, collection: String?) {
        self.database = database
        self.collection = collection
    }

    package var description: String { collection.map { "collection \(database).\($0)" } ?? "database \(database)" }

    /// Throws `missing`, with the names that exist, if the selection does not.
    func collections(in catalog: CatalogView) throws(BackupError) -> [Collection] {
        func missing(_ names: [String]) -> BackupError {
            let known: String = names.prefix(20).joined(separator: ", ") + (names.count > 20 ? ", ..." : "")
            return .missing("there was no \(self) at that moment" + (names.isEmpty ? "" : "; there were: \(known)"))
        }
        guard let all = catalog.collections(of: database) else { throw missing(catalog.databaseNames) }
        guard let collection else { return all }
        guard let found = catalog.collection(database: database, name: collection) else { throw missing(all.map(\.name)) }
        return [found]
    }

    /// Drops everything else from a restored store, except its users, and reclaims the space.
    @Sendable package func dropOthers(in engine: Engine) throws(BackupError) {
        let store: DocumentStore = try BackupError.inDocuments { () throws(DocumentError) in
            try DocumentStore(engine: engine, accessMethods: .builtIn(engine))
        }
        let view: CatalogView = store.catalog.view
        let kept: Set<UInt32> = Set(try collections(in: view).map(\.id))
        try BackupError.inDocuments { () throws(DocumentError) in
            for name in view.databaseNames {
                guard name == database || name == CatalogView.defaultDatabase else {
                    _ = try store.catalog.dropDatabase(name, durability: .os)
                    continue
                }
                for other in view.collections(of: name) ?? [] where !kept.contains(other.id) {
                    _ = try store.catalog.dropCollection(database: name, name: other.name, durability: .os)
                }
            }
        }
        try BackupError.storing { () throws(StorageError) in
            try engine.syncLog()
            try engine.flush()
            try engine.compactAll()
        }
    }
}

extension BackupError {
    static func inDocuments<R>(_ body: () throws(DocumentError) -> R) throws(BackupError) -> R {
        do throws(DocumentError) { return try body() } catch { throw .damaged("the restored store: \(error.message)") }
    }
}
