/// CREATE_INDEX with the field `vector`, and the entries of vector indexes in LIST_INDEXES.

import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire

extension Executor {
    /// The options of other indexes, which a vector index does not have.
    private static let foreignOptions: [RequestField] = [.unique, .sparse, .filters, .expireAfter]

    func createVectorIndex(
        _ options: Bytes, _ call: inout Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        guard let keys = fields.raw(.keys) else { throw Self.missingKeys }
        if let foreign = Self.foreignOptions.first(where: { fields.has($0) }) {
            throw DocumentError(
                .badRequest, "A vector index has no '\(foreign.name)'", details: [.init("field", .string("\(foreign.name)"))])
        }
        let request = try VectorIndexRequest(keys: keys, options: options)
        let name = try fields.text(.name).map { String(decoding: $0, as: UTF8.self) }
        let waits = try fields.flag(.wait) ?? true
        let deadline = try fields.deadline(of: call, node) ?? .max
        let operation = try fields.idempotencyKey()
        try call.applyWriteConcern(fields, node)
        // Checked before the collection is created: a request that is refused must not leave one
        // behind.
        var found = try collection(session, create: false, for: operation, missing: "Missing 'collection' field")
        let definition = try request.definition(name: name, for: found)
        if found == nil { found = try collection(session, create: true, for: operation, missing: "Missing 'collection' field") }
        let names = fields.requestedNames(session)
        guard let collection = found else { throw Catalog.noSuchCollection(names.collection, database: names.database) }
        let lsn = try create(definition, in: collection, operation)
        guard let index = collection.vectorIndexes.first(where: { $0.definition.name == definition.name }), !collection.isDropped
        else { throw Catalog.noSuchIndex(definition.name, collection) }
        node.indexes.wake(for: index)
        if waits, isPending(index, of: collection) {
            return .work(LongWork(.index(AwaitedIndex(index: .vectors(index), collection: collection, deadline: deadline))))
        }
        return .responded(hold: respond(.vectors(index), of: collection, at: lsn, call, session, output), commitCount: 1)
    }

    func create(
        _ definition: VectorIndexDefinition, in collection: Collection, _ operation: OperationID?
    ) throws(DocumentError) -> LSN {
        let (catalog, durability) = (node.store.catalog, try fields.catalogDurability(node))
        return try worker.changeCatalog(
            .createIndex, database: collection.database, collection: collection.name, index: definition.name,
            operation: operation, durability: durability
        ) { note throws(DocumentError) in
            try catalog.createVectorIndex(
                definition, database: collection.database, collection: collection.name, durability: durability, note: note
            ).lsn
        }
    }

    /// Whether searches will use partitions soon and do not have them yet. A follower knows only of
    /// a build that its leader has begun.
    func isBuilding(_ index: VectorIndex, of collection: Collection) -> Bool {
        replicationState.leads ? node.indexes.isBuilding(index, of: collection) : index.current == nil && index.next != nil
    }

    /// Whether CREATE_INDEX has to wait: for the partitions, or for the count of invalid vectors.
    func isPending(_ index: VectorIndex, of collection: Collection) -> Bool {
        isBuilding(index, of: collection) || (replicationState.leads && index.invalidCount == nil)
    }

    /// The description of a vector index for clients.
    func entries(of index: VectorIndex, of collection: Collection, _ newest: inout LSN) -> [MessagePackValue.Entry] {
        let (definition, current) = (index.definition, index.current)
        let isBuilding = isBuilding(index, of: collection)
        var entries: [MessagePackValue.Entry] = [
            .init("name", .string(definition.name)), .init("keys", [[.string(definition.field), 1]]),
            .init(
                "vector",
                [
                    "metric": .string(definition.metric.rawValue), "dimensions": .int(Int64(definition.dimensions)),
                    "precision": .string(definition.precision.rawValue),
                ]), .init("state", isBuilding ? "building" : "ready"),
        ]
        if isBuilding { entries.append(.init("documents_done", .int(Int64(node.indexes.documentsDone(by: index))))) }
        entries.append(.init("clusters", .int(Int64(current?.partitionCount ?? 0))))
        if let current { entries.append(.init("vectors", .int(Int64(current.vectorCount)))) }
        if let count: Int = index.invalidCount, count > 0 { entries.append(.init("invalid_vectors", .int(Int64(count)))) }
        if let byteCount = try? engine.tableSizes.byteCount(of: index) { entries.append(.init("disk_bytes", .uint(byteCount))) }
        return entries + Self.entries(ofUses: index.uses)
    }
}
