/// CREATE_INDEX, DROP_INDEX, LIST_INDEXES. A request that waits for the build of an index holds no thread.

import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire

/// An index whose build a CREATE_INDEX waits for.
package struct AwaitedIndex {
    let index: AnyIndex
    let collection: Collection
    /// In `MonotonicClock`. After it, the response reports the progress of the build.
    let deadline: UInt64
}

/// An index of any kind.
package enum AnyIndex {
    case values(Index)
    case vectors(VectorIndex)
    case text(TextIndex)

    var name: String {
        switch self {
        case .values(let index): index.definition.name
        case .vectors(let index): index.definition.name
        case .text(let index): index.definition.name
        }
    }
}

extension Executor {
    /// An index that is built from the documents and then ready, unlike a vector index.
    private enum Definition {
        case values(IndexDefinition)
        case text(TextIndexDefinition)

        var name: String {
            switch self {
            case .values(let definition): definition.name
            case .text(let definition): definition.name
            }
        }
    }

    func createIndex(
        _ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        let text: TextIndexDefinition? = try textIndexDefinition(payload)
        if fields.raw(.vector) != nil { try fields.refuseCollation(in: "a vector index") }
        if text == nil, let options = fields.raw(.vector) { return try createVectorIndex(options, &call, session, output) }
        let definition: Definition = if let text { .text(text) } else { .values(try indexDefinition()) }
        if case .values(let values) = definition, values.isGeospatial {
            try replicationState.requireCurrentFormats(for: "A 2dsphere index")
        }
        let name: String = definition.name
        let waits = try fields.flag(.wait) ?? true
        let deadline = try fields.deadline(of: call, node) ?? .max
        let operation = try fields.idempotencyKey()
        try call.applyWriteConcern(fields, node)
        let found = try collection(session, create: true, for: operation, missing: "Missing 'collection' field")
        let names = fields.requestedNames(session)
        guard let collection = found else { throw Catalog.noSuchCollection(names.collection, database: names.database) }
        let (catalog, durability) = (node.store.catalog, try fields.catalogDurability(node))
        let lsn = try worker.changeCatalog(
            .createIndex, database: collection.database, collection: collection.name, index: name,
            operation: operation, durability: durability
        ) { note throws(DocumentError) in
            switch definition {
            case .values(let values):
                try catalog.createIndex(
                    values, database: collection.database, collection: collection.name, durability: durability, note: note
                ).lsn
            case .text(let text):
                try catalog.createTextIndex(
                    text, database: collection.database, collection: collection.name, durability: durability, note: note
                ).lsn
            }
        }
        let (index, state): (AnyIndex, Index.State)
        if collection.isDropped {
            throw Catalog.noSuchIndex(name, collection)
        } else if let found: Index = collection.indexes.first(where: { $0.definition.name == name }) {
            (index, state) = (.values(found), found.state)
            if state == .building { node.indexes.wake() }
        } else if let found: TextIndex = collection.textIndex, found.definition.name == name {
            (index, state) = (.text(found), found.state)
            node.indexes.wake(for: found)
        } else {
            throw Catalog.noSuchIndex(name, collection)
        }
        if state != .ready, waits {
            return .work(LongWork(.index(AwaitedIndex(index: index, collection: collection, deadline: deadline))))
        }
        return .responded(hold: respond(index, of: collection, at: lsn, call, session, output), commitCount: 1)
    }

    private func indexDefinition() throws(DocumentError) -> IndexDefinition {
        guard let keys = fields.raw(.keys) else { throw Self.missingKeys }
        let expireAfter = try RequestFields.reading { () throws(WireError) in try fields.int(.expireAfter) }
        let collation: Collation = try fields.collation()
        if !collation.isBinary { try replicationState.requireCurrentFormats(for: "An index with a collation") }
        return try IndexDefinition(
            keys: keys, name: try fields.text(.name).map { String(decoding: $0, as: UTF8.self) },
            isUnique: try fields.flag(.unique) ?? false, isSparse: try fields.flag(.sparse) ?? false,
            filter: try fields.mapBytes(.filters) ?? Bytes(start: nil, count: 0), expireAfter: expireAfter, collation: collation,
            mayHaveTypes: !replicationState.needsOlderFormats && !replicationState.hasOlderNode
                && node.store.engine.options.tableFormatVersion > 1)
    }

    static var missingKeys: DocumentError {
        DocumentError(
            .badRequest, "Missing 'keys' field: the fields of the index, as in {\"email\": 1}", details: [.init("field", "keys")])
    }

    /// Responds when the index is built or the time is over; until then it throws `wouldBlock` with
    /// `pendingWait` set.
    func awaitBuild(
        _ awaited: AwaitedIndex, _ call: inout Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> LongWork.Step {
        let collection = awaited.collection
        let isThere =
            switch awaited.index {
            case .values(let index): collection.indexes.contains { $0 === index }
            case .vectors(let index): collection.vectorIndexes.contains { $0 === index }
            case .text(let index): collection.textIndex === index
            }
        guard !collection.isDropped, isThere else { throw Catalog.noSuchIndex(awaited.index.name, collection) }
        let index: (id: UInt32, state: Index.State, failure: ErrorCode)
        switch awaited.index {
        case .values(let values):
            // Two documents have the same value, one has no valid point, or one has too many entries.
            let definition: IndexDefinition = values.definition
            index = (
                values.id, values.state, definition.isUnique ? .duplicate : definition.isGeospatial ? .badRequest : .tooLarge
            )
        case .text(let text): index = (text.id, text.state, .tooLarge)
        case .vectors(let vectors):
            if isPending(vectors, of: collection), MonotonicClock.nanoseconds() < awaited.deadline {
                try wait(for: vectors.id, awaited, &call)
            }
            return .responded(hold: respond(awaited.index, of: collection, at: 0, call, session, output), commitCount: 1)
        }
        switch index.state {
        case .failed(let reason):
            throw DocumentError(
                index.failure, "Index '\(awaited.index.name)' was not built: \(reason)",
                details: [.init("index", .string(awaited.index.name))])
        case .building where MonotonicClock.nanoseconds() < awaited.deadline:
            try wait(for: index.id, awaited, &call)
        case .building, .ready: break
        }
        return .responded(hold: respond(awaited.index, of: collection, at: 0, call, session, output), commitCount: 1)
    }

    private func wait(for index: UInt32, _ awaited: AwaitedIndex, _ call: inout Call) throws(DocumentError) {
        call.pendingWait = (event: .indexBuilt(index), deadline: awaited.deadline)
        throw .wouldBlock
    }

    /// Writes the description of the index. Returns the position for which the response has to
    /// wait: the newest that the description shows.
    func respond(
        _ index: AnyIndex, of collection: Collection, at lsn: LSN, _ call: Call, _ session: Session, _ output: OutputBytes
    ) -> LSN {
        var newest = max(lsn, engine.appliedLSN)
        let names: [MessagePackValue.Entry] = [
            .init("database", .string(collection.database)), .init("collection", .string(collection.name)),
        ]
        let own =
            switch index {
            case .values(let index): entries(of: index, &newest)
            case .vectors(let index): entries(of: index, of: collection, &newest)
            case .text(let index): entries(of: index)
            }
        let value = MessagePackValue.map(names + own)
        let mark = begin(.success, call, lsn: newest, output)
        value.encode(into: output)
        end(mark, session, output)
        return newest
    }

    func dropIndex(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        guard let name = try fields.text(.name).map({ String(decoding: $0, as: UTF8.self) }), !name.isEmpty else {
            throw DocumentError(.badRequest, "Missing 'name' field: the name of the index", details: [.init("field", "name")])
        }
        let operation = try fields.idempotencyKey()
        try call.applyWriteConcern(fields, node)
        let found = try collection(session, create: false, for: operation, missing: "Missing 'collection' field")
        let names = fields.requestedNames(session)
        let (catalog, durability) = (node.store.catalog, try fields.catalogDurability(node))
        guard found != nil else { throw Catalog.noSuchCollection(names.collection, database: names.database) }
        let lsn = try worker.changeCatalog(
            .dropIndex, database: names.database, collection: names.collection, index: name, operation: operation,
            durability: durability
        ) { note throws(DocumentError) in
            try catalog.dropIndex(
                name, database: names.database, collection: names.collection, durability: durability, note: note)
        }
        let mark = begin(.success, call, lsn: lsn, output)
        MessagePackValue.map([
            .init("database", .string(names.database)), .init("collection", .string(names.collection)),
            .init("name", .string(name)), .init("message", "Index dropped"),
        ]).encode(into: output)
        end(mark, session, output)
        return .responded(hold: lsn, commitCount: 1)
    }

    func listIndexes(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        var newest = try readPosition(&call)
        let collection = try collection(session, create: false, missing: "Missing 'collection' field")
        let names = fields.requestedNames(session)
        newest = max(newest, catalog.view.lsn)
        var indexes = (collection?.indexes ?? []).map { MessagePackValue.map(entries(of: $0, &newest)) }
        if let collection { indexes += collection.vectorIndexes.map { .map(entries(of: $0, of: collection, &newest)) } }
        if let index: TextIndex = collection?.textIndex { indexes.append(.map(entries(of: index))) }
        let mark = begin(.success, call, lsn: newest, output)
        MessagePackValue.map([
            .init("database", .string(names.database)), .init("collection", .string(names.collection)),
            .init("indexes", .array(indexes)), .init("count", .int(Int64(indexes.count))),
        ]).encode(into: output)
        end(mark, session, output)
        return .responded(hold: newest, commitCount: 0)
    }

    /// The description of an index for clients. `newest` moves on to the position at which its entries were counted.
    private func entries(of index: Index, _ newest: inout LSN) -> [MessagePackValue.Entry] {
        let state = index.state
        var entries = index.currentDefinition.entries + [.init("state", .string(state.name))]
        if state == .building { entries.append(.init("documents_done", .int(Int64(node.indexes.documentsDone(by: index))))) }
        if case .failed(let reason) = state { entries.append(.init("error", .string(reason))) }
        if let (count, lsn) = engine.entryCount(under: index.id, at: newest) {
            entries.append(.init("entries", .int(Int64(count))))
            newest = max(newest, lsn)
        }
        if let byteCount = try? engine.tableSizes.byteCount(under: index.id) {
            entries.append(.init("disk_bytes", .uint(byteCount)))
        }
        return entries + Self.entries(ofUses: index.uses)
    }

    static func entries(ofUses uses: (count: Int, last: Int64?)) -> [MessagePackValue.Entry] {
        [.init("uses", .int(Int64(uses.count)))] + (uses.last.map { [.init("last_used", .double(Double($0) / 1e6))] } ?? [])
    }
}
