import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaTestKit
import NexaVectorIndex
import NexaWire
import Testing

extension VectorIndexOptions {
    /// Partitions from 200 vectors on, so that a few hundred documents go through the whole life of
    /// an index.
    static func small(seed: UInt64) -> VectorIndexOptions {
        var options = VectorIndexOptions()
        options.vectorCountMin = 200
        options.partitionVectorCount = 16
        options.foldedEntryCount = 4
        options.stepDocumentCount = 16
        options.seed = seed
        return options
    }
}

extension TestStore {
    @discardableResult
    func createVectorIndex(
        _ field: String = "vector", on collection: Collection, dimensions: Int, metric: VectorMetric = .cosine,
        precision: VectorPrecision? = nil, name: String? = nil
    ) throws -> VectorIndex {
        let path = try #require(withBytes(field) { FieldPath($0) })
        let definition = try VectorIndexDefinition(
            path: path, name: name, dimensions: dimensions, metric: metric, precision: precision)
        return try create(definition, on: collection)
    }

    /// Trains, builds and folds until nothing is to be done.
    func keep(_ index: VectorIndex, of collection: Collection) throws {
        let upkeep = VectorIndexMaintenance(store, collection, index)
        while try !upkeep.step() {}
    }

    /// Expects that the partitions of every vector index have what the documents make. Answers how
    /// many indexes have partitions.
    @discardableResult
    func checkVectorIndexes(
        of collection: Collection, _ state: String = "", sourceLocation: SourceLocation = #_sourceLocation
    ) throws -> Int {
        try collection.vectorIndexes.reduce(0) { count, index in
            guard let result = try VectorIndexCheck.run(engine, collection, index) else { return count }
            #expect(result.problem == nil, "\(state) \(index.definition.name)", sourceLocation: sourceLocation)
            return count + 1
        }
    }

    /// The names of all key spaces that have keys, with the hashes of their content.
    func content() throws -> [ContentWalk.Part] {
        let walk = ContentWalk(engine, store.catalog.accessMethods, at: engine.makeSnapshot(atLeast: engine.appliedLSN))
        var parts: [ContentWalk.Part] = []
        while !walk.isDone { parts += try walk.step(entryCountMax: 1_000, byteCountMax: 1 << 20) }
        return parts
    }
}
