import NexaDocuments
import NexaIndexes
import NexaStorage
import NexaSystem

extension StoreCheck {
    /// Compares the entries of all indexes with the documents and adds errors to the report. Returns the number of indexes. For
    /// this it opens the store like a node, but with a file system that does not write changes to disk.
    func checkIndexes(_ report: inout StoreCheckReport) -> Int {
        do {
            let options = EngineOptions.documents()
            let engine = try Engine.open(
                directory: layout.directory, fileSystem: ScratchFileSystem(over: fileSystem), options: options)
            defer { IOErrorLog.attempt("closing the store", engine.close) }
            let store = try DocumentStore(engine: engine, accessMethods: .builtIn(engine))
            let view = store.catalog.view
            var count = 0
            for database in view.databaseNames {
                for collection in view.collections(of: database) ?? [] {
                    for index in collection.indexes where index.state == .ready {
                        count += 1
                        guard let problem = try index.verify(store, collection) else { continue }
                        report.damage.append(
                            "\(index.traits.noun) \(index.name) of \(database).\(collection.name): \(problem); drop and recreate it"
                        )
                    }
                }
            }
            return count
        } catch {
            report.damage.append("the indexes cannot be checked: \(error)")
            return 0
        }
    }
}
