/// Databases and collections: list, create, drop. Changes run in the work pool; responses wait
/// until the catalog's newest change is durable, so a name that was seen does not vanish in a
/// crash.

import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaSystem
import NexaWire

struct CatalogCommands: RequestHandler {
    let executor: Executor

    // MARK: Lists

    /// An event loop sorts no more names than this.
    private static let inlineNameCountMax: Int = 1_000
    /// A name's entries in the arrays that are sorted.
    private static let listedNameByteCount: Int = 32

    func listDatabases(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        // Before the catalog's view is taken: this may wait for a position, and the view is as new as what is visible.
        _ = try readPosition(&call)
        let view = catalog.view
        if !mayBlock, view.databaseCount > Self.inlineNameCountMax { throw .mustOffload }
        let names = view.databaseNames.filter { [visibility = session.visibility] in
            visibility.shows($0) && view.placement(of: $0)?.servesReads ?? true
        }
        let mark = begin(.success, call, lsn: view.lsn, output)
        output.writeMapHeader(2)
        output.writeString("databases")
        writeList(names, output)
        output.writeString("count")
        output.writeInt(names.count)
        end(mark, session, output)
        return .responded(hold: view.lsn, commitCount: 0)
    }

    func listCollections(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        _ = try fields.text(.database)
        let database = fields.requestedDatabase(session)
        _ = try readPosition(&call)
        let view = catalog.view
        let count: Int = view.collectionCount(of: database)
        if !mayBlock, count > Self.inlineNameCountMax { throw .mustOffload }
        var memory = MemoryReservation(worker.context, for: "The list of collections")
        try memory.grow(to: count * Self.listedNameByteCount)
        var names: [String] = try view.collections(of: database, worker.context).map(\.name)
        if case let visibility = session.visibility, !visibility.showsAll(of: database) {
            names.removeAll { !visibility.shows(CollectionName(database: database, collection: $0)) }
        }
        try memory.grow(to: count * Self.listedNameByteCount + 2 * names.reduce(0) { $0 + $1.utf8.count + 2 })
        let mark = begin(.success, call, lsn: view.lsn, output)
        output.writeMapHeader(3)
        output.writeString("database")
        output.writeString(database)
        output.writeString("collections")
        writeList(names, output)
        output.writeString("count")
        output.writeInt(names.count)
        end(mark, session, output)
        return .responded(hold: view.lsn, commitCount: 0)
    }

    private func writeList(_ names: [String], _ output: OutputBytes) {
        output.writeArrayHeader(names.count)
        for name in names { output.writeString(name) }
    }

    // MARK: Changes

    func createDatabase(
        _ call: inout Call, mayExist: Bool = false, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        let name = try fields.requiredDatabase()
        try call.applyWriteConcern(fields, policy)
        let durability = try fields.catalogDurability(policy)
        let lsn = try IdempotentWriter(worker).changeCatalog(
            .createDatabase, database: name, operation: try fields.idempotencyKey(), durability: durability
        ) { note throws(DocumentError) in
            let (isNew, lsn) = try catalog.createDatabase(name, durability: durability, note: note)
            if !isNew && !mayExist {
                throw DocumentError(.conflict, "Database '\(name)' already exists", details: [.init("database", .string(name))])
            }
            return lsn
        }
        let mark = begin(.success, call, lsn: lsn, output)
        output.writeMapHeader(2)
        output.writeString("database")
        output.writeString(name)
        output.writeString("message")
        output.writeString("Database created")
        end(mark, session, output)
        return .responded(hold: lsn, commitCount: 1)
    }

    /// The response begins with the fields `leading`.
    func dropDatabase(_ call: inout Call, leading: [MessagePackValue.Entry] = []) throws(DocumentError) -> Reply {
        let name = try fields.requiredDatabase()
        try call.applyWriteConcern(fields, policy)
        let durability = try fields.catalogDurability(policy)
        let lsn = try IdempotentWriter(worker).changeCatalog(
            .dropDatabase, database: name, operation: try fields.idempotencyKey(), durability: durability
        ) { note throws(DocumentError) in
            try catalog.dropDatabase(name, durability: durability, note: note)
        }
        let response: [MessagePackValue.Entry] = [
            .init("database", .string(name)), .init("message", .string("Database '\(name)' dropped successfully")),
        ]
        return Reply(.map(leading + response), committedAt: lsn)
    }

    func createCollection(
        _ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        let (database, name) = try fields.requiredCollection(session)
        let dimensions = try fields.count(.dimensions)
        let settings: CollectionSettings = try CollectionOptions(fields, payload, known: CollectionOptions.settingFields)
            .settings(replacing: CollectionSettings())
        try call.applyWriteConcern(fields, policy)
        let durability = try fields.catalogDurability(policy)
        let lsn = try IdempotentWriter(worker).changeCatalog(
            .createCollection, database: database, collection: name, operation: try fields.idempotencyKey(),
            durability: durability
        ) { note throws(DocumentError) in
            let made = try catalog.createCollection(
                database: database, name: name, vectorDimensions: dimensions, settings: settings, durability: durability,
                note: note)
            if !made.isNew { throw Catalog.collectionExists(name, database: database) }
            return made.lsn
        }
        respondToChange(lsn, database, name, "Collection created", call, session, output)
        return .responded(hold: lsn, commitCount: 1)
    }

    func dropCollection(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        // Elsewhere an empty name means the connection's database. Here it would drop a collection that nobody named.
        if try fields.text(.database)?.isEmpty == true {
            throw DocumentError(.badRequest, "The 'database' of the collection is empty", details: [.init("field", "database")])
        }
        let (database, name) = try fields.requiredCollection(session)
        try call.applyWriteConcern(fields, policy)
        let durability = try fields.catalogDurability(policy)
        let lsn = try IdempotentWriter(worker).changeCatalog(
            .dropCollection, database: database, collection: name, operation: try fields.idempotencyKey(), durability: durability
        ) { note throws(DocumentError) in
            try catalog.dropCollection(database: database, name: name, durability: durability, note: note)
        }
        respondToChange(lsn, database, name, "Collection dropped", call, session, output)
        return .responded(hold: lsn, commitCount: 1)
    }

    private func respondToChange(
        _ lsn: LSN, _ database: String, _ collection: String, _ message: StaticString, _ call: Call, _ session: Session,
        _ output: OutputBytes
    ) {
        let mark = begin(.success, call, lsn: lsn, output)
        output.writeMapHeader(3)
        output.writeString("database")
        output.writeString(database)
        output.writeString("collection")
        output.writeString(collection)
        output.writeString("message")
        output.writeString(message)
        end(mark, session, output)
    }
}
