/// CREATE_INDEX, DROP_INDEX and LIST_INDEXES, for every access method.

import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

extension RequestHandler {
    /// With the formats that this cluster allows.
    func indexRequest(_ fields: RequestFields, _ payload: Bytes) -> IndexRequest {
        IndexRequest(fields, payload, clusterVersion: catalog.clusterVersion)
    }
}

struct IndexCommands: RequestHandler {
    let executor: Executor
    let indexes: IndexLauncher

    func createIndex(
        _ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        let operation = try fields.idempotencyKey()
        var request: IndexRequest = indexRequest(fields, payload)
        // A request that is refused must not leave a new collection behind.
        request.collection = { [call] () throws(DocumentError) in
            try collection(call, session, create: false, for: operation, missing: "Missing 'collection' field")
        }
        let definition = try catalog.accessMethods.definition(in: request)
        let (waits, deadline) = (try fields.flag(.wait) ?? true, try fields.deadline(of: call, policy) ?? .max)
        try call.applyWriteConcern(fields, policy)
        let found = try collection(call, session, create: true, for: operation, missing: "Missing 'collection' field")
        let (names, durability) = (fields.requestedNames(session), try fields.catalogDurability(policy))
        guard let collection = found else { throw Catalog.noSuchCollection(names.collection, database: names.database) }
        let lsn = try IdempotentWriter(worker).changeCatalog(
            .createIndex, database: names.database, collection: names.collection, index: definition.name,
            operation: operation, durability: durability
        ) { note throws(DocumentError) in
            try catalog.createIndex(
                definition, database: names.database, collection: names.collection, resolved: collection,
                durability: durability, note: note
            ).lsn
        }
        guard !collection.isDropped, let named = collection.index(named: definition.name) else {
            throw Catalog.noSuchIndex(definition.name, collection)
        }
        var index: any CatalogIndex = named
        if let rebuild = collection.rebuild(of: named) { index = rebuild }
        indexes.launch(index, of: collection, wakes: true)
        let awaited = AwaitedIndex(index: index, collection: collection, host: indexes.host, deadline: deadline)
        let status = index.status(in: collection, indexes.host)
        if waits, status.isPending || status.state != .ready { return .continuing(awaited) }
        return respond(awaited.reply(engine, atLeast: lsn), call, session, output)
    }

    func dropIndex(_ call: inout Call, _ session: Session) throws(DocumentError) -> Reply {
        guard let name = try fields.text(.name).map({ String(decoding: $0, as: UTF8.self) }), !name.isEmpty else {
            throw .badField(.name, "Missing 'name' field: the name of the index")
        }
        let operation = try fields.idempotencyKey()
        try call.applyWriteConcern(fields, policy)
        let found = try collection(call, session, create: false, for: operation, missing: "Missing 'collection' field")
        let (names, durability) = (fields.requestedNames(session), try fields.catalogDurability(policy))
        guard found != nil else { throw Catalog.noSuchCollection(names.collection, database: names.database) }
        let lsn = try IdempotentWriter(worker).changeCatalog(
            .dropIndex, database: names.database, collection: names.collection, index: name, operation: operation,
            durability: durability
        ) { note throws(DocumentError) in
            try catalog.dropIndex(
                name, database: names.database, collection: names.collection, durability: durability, note: note)
        }
        let response: MessagePackValue = [
            "database": .string(names.database), "collection": .string(names.collection), "name": .string(name),
            "message": "Index dropped",
        ]
        return Reply(response, committedAt: lsn)
    }

    func listIndexes(_ call: inout Call, _ session: Session) throws(DocumentError) -> Reply {
        var lsn = try readPosition(&call)
        let collection = try collection(call, session, create: false, missing: "Missing 'collection' field")
        let names = fields.requestedNames(session)
        lsn = max(lsn, catalog.view.lsn)
        let listed: [any CatalogIndex] = collection?.listedIndexes ?? []
        let described = listed.map { MessagePackValue.map($0.description(in: collection!, indexes.host, engine, at: &lsn)) }
        let response: MessagePackValue = [
            "database": .string(names.database), "collection": .string(names.collection), "indexes": .array(described),
            "count": .int(Int64(described.count)),
        ]
        return Reply(response, at: lsn, hold: lsn)
    }
}

/// A CREATE_INDEX that waits for the build, without a thread.
private struct AwaitedIndex: LongOperation {
    let index: any CatalogIndex
    let collection: Collection
    let host: JobHost
    /// In `MonotonicClock`. After it, the response reports the progress of the build.
    let deadline: UInt64

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        guard collection.has(index) else { throw Catalog.noSuchIndex(index.name, collection) }
        let status = index.status(in: collection, host)
        if case .failed(let reason) = status.state {
            throw DocumentError(
                index.traits.failureCode, "Index '\(index.name)' was not built: \(reason)",
                details: [.init("index", .string(index.name))])
        }
        if status.isPending, MonotonicClock.nanoseconds() < deadline {
            throw slice.call.waiting(for: .indexBuilt(index.id), until: deadline)
        }
        let reply = reply(slice.executor.engine, atLeast: 0)
        _ = slice.executor.respond(reply, slice.call, slice.session, slice.output)
        return .responded(hold: reply.hold, commitCount: 1)
    }

    /// It waits for the newest position that the description shows.
    func reply(_ engine: Engine, atLeast lsn: LSN) -> Reply {
        var lsn = max(lsn, engine.appliedLSN)
        let fields = collection.nameFields + index.description(in: collection, host, engine, at: &lsn)
        return Reply(.map(fields), committedAt: lsn)
    }
}

extension CatalogIndex {
    /// Its entry in LIST_INDEXES. `lsn` is raised to the position at which it was counted.
    fileprivate func description(
        in collection: Collection, _ host: JobHost, _ engine: Engine, at lsn: inout LSN
    ) -> [MessagePackValue.Entry] {
        let (state, uses) = (status(in: collection, host).state, header.uses)
        var fields = definitionFields + state.fields
        if state == .building { fields.append(.init("documents_done", .int(Int64(header.builtCount.load(ordering: .relaxed))))) }
        fields += statistics(engine, at: &lsn)
        if let rebuild = collection.rebuild(of: self) { fields.append(.init("rebuild", .map(rebuild.state.fields))) }
        if let byteCount = try? byteCount(in: engine.tableSizes) { fields.append(.init("disk_bytes", .uint(byteCount))) }
        fields.append(.init("uses", .int(Int64(uses.count))))
        return fields + (uses.last.map { [.init("last_used", .double(Double($0) / 1e6))] } ?? [])
    }
}
