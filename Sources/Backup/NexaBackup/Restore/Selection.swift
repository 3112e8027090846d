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

    /// The ids of its collections by name. Throws `missing`, with the names that exist, if the
    /// selection does not.
    func collections(in catalog: CatalogImage) throws(BackupError) -> [String: UInt32] {
        func missing(_ names: [String]) -> BackupError {
            let known: String = names.prefix(20).joined(separator: ", ") + (names.count > 20 ? ", ..." : "")
            return .missing("there was no \(self) at that moment" + (names.isEmpty ? "" : "; there were: \(known)"))
        }
        guard catalog.databaseNames.contains(database) else { throw missing(catalog.databaseNames) }
        let all: [String: UInt32] = catalog.collections(of: database)
        guard let collection else { return all }
        guard let id = all[collection] else { throw missing(all.keys.sorted()) }
        return [collection: id]
    }

    func collections(in catalog: CatalogView) -> [Collection] {
        (catalog.collections(of: database) ?? []).filter { collection == nil || $0.name == collection }
    }

    /// Drops everything else from a restored store's catalog, except its users. The drops are logged,
    /// so that they also hold where the new timeline is restored from an older backup.
    func dropOthers(in engine: Engine) throws(BackupError) {
        let store: DocumentStore = try BackupError.inDocuments { () throws(DocumentError) in
            try DocumentStore(engine: engine, accessMethods: .builtIn(engine))
        }
        let view: CatalogView = store.catalog.view
        let kept: Set<UInt32> = Set(collections(in: view).map(\.id))
        try BackupError.inDocuments { () throws(DocumentError) in
            for name in view.databaseNames {
                // The result is a store of its own, which takes part in no move.
                try store.catalog.changePlacement(of: name) { _, _ in nil }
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
        }
    }
}

extension BackupError {
    static func inDocuments<R>(_ body: () throws(DocumentError) -> R) throws(BackupError) -> R {
        do throws(DocumentError) { return try body() } catch { throw .damaged("the restored store: \(error.message)") }
    }
}
