import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTextIndex
import NexaVectorIndex

extension StoreCheck {
    /// Compares the entries of all indexes with the documents and adds errors to the report. Returns the number of indexes. For
    /// this it opens the store like a node, but with a file system that does not write changes to disk.
    func checkIndexes(_ report: inout StoreCheckReport) -> Int {
        do {
            let options = EngineOptions.documents()
            let engine = try Engine.open(
                directory: layout.directory, fileSystem: ScratchFileSystem(over: fileSystem), options: options)
            defer { try? engine.close() }
            let store = try DocumentStore(engine: engine)
            let view = store.catalog.view
            var count = 0
            for database in view.databaseNames {
                for collection in view.collections(of: database) ?? [] {
                    for index in collection.indexes where index.state == .ready {
                        count += 1
                        guard let problem = try IndexCheck.run(engine, collection, index).problem else { continue }
                        report.damage.append(
                            "index \(index.definition.name) of \(database).\(collection.name): \(problem); drop and recreate it"
                        )
                    }
                    if let index = collection.textIndex, index.state == .ready {
                        count += 1
                        if let problem = try TextIndexCheck.problem(store, collection, index) {
                            report.damage.append(
                                "text index \(index.definition.name) of \(database).\(collection.name): \(problem); drop and recreate it"
                            )
                        }
                    }
                    for index in collection.vectorIndexes {
                        count += 1
                        guard let problem = try VectorIndexCheck.run(engine, collection, index)?.problem else { continue }
                        report.damage.append(
                            "vector index \(index.definition.name) of \(database).\(collection.name): \(problem); drop and recreate it"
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
