import Logging
import NexaCluster
import NexaDirectory
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWAL
import NexaWire

/// MOVE_OUT: the steps of a move on its source.
struct MoveOutCommand: RequestHandler {
    /// Retains the WAL for the move, within the limits of all consumers.
    static let consumerName: String = "nexadb.move"
    /// Of the WAL that one step reads, whichever databases it concerns.
    private static let logByteCountMax: Int = 32 << 20

    let executor: Executor
    let moves: MoveKeeper
    let log: ChangeLog
    let consumers: ConsumerRetention
    let authenticator: Authenticator
    let running: RunningOperations

    func run(_ call: inout Call, _ payload: Bytes) throws(DocumentError) -> Reply {
        let step: MoveStep = try MoveStep(&call, payload, executor)
        switch MoveOutStep(rawValue: step.name) {
        case .status:
            try executor.checkDirectory(step.database, .read, &call)
            return try status(step)
        case .begin: return try begin(step)
        case .schema: return try schema(step)
        case .scan: return try scan(step)
        case .log: return try readLog(step)
        case .fence: return try fence(step)
        case .release: return try release(step)
        case .abort:
            return try change(step) { current, batch throws(DocumentError) in endRetention(step, batch, try current?.aborting()) }
        case .confirm:
            return try change(step) { current, _ throws(DocumentError) in
                current?.confirming(ticket: try step.arguments.number("ticket"))
            }
        case .drop:
            if step.arguments.flag("forgets") { try executor.checkDirectory(forForgetting: step.database, &call) }
            return try drop(step)
        case nil: throw step.unknown
        }
    }

    private func change(_ step: MoveStep, _ body: (Placement?, WriteBatch) throws(DocumentError) -> Placement?)
        throws(DocumentError) -> Reply
    {
        let (placement, lsn) = try catalog.changePlacement(of: step.database, body)
        try consumers.refresh(at: lsn)
        logMove(of: step.database, step: step.name, placement)
        return step.reply(placement, at: lsn, [.init("position", StreamPosition(log.position(at: lsn)).token)])
    }

    private func status(_ step: MoveStep) throws(DocumentError) -> Reply {
        let (view, lsn, sizes): (CatalogView, LSN, TableSizes) = (catalog.view, engine.visibleLSN, engine.tableSizes)
        var (documentCount, byteCount): (Int, UInt64) = (0, 0)
        try DocumentError.mapping { () throws(StorageError) in
            for collection in view.unsortedCollections(of: step.database) ?? [] {
                documentCount += Int(engine.entryCount(under: collection.id, at: lsn)?.count ?? 0)
                byteCount += try sizes.byteCount(under: collection.id)
                for index in collection.indexes { byteCount += try index.byteCount(in: sizes) }
            }
        }
        let unconfined: [User] = view.users.all.filter { $0.databases.isEmpty && $0.role.isForTenants }
        return step.reply(
            view.placement(of: step.database), at: max(view.lsn, lsn),
            [
                .init("exists", .bool(view.hasDatabase(step.database))), .init("documents", .int(Int64(documentCount))),
                .init("bytes", .uint(byteCount)), .init("requires_login", .bool(authenticator.isRequired)),
                .init("users", .array(unconfined.map { .string($0.name) })),
            ])
    }

    private func begin(_ step: MoveStep) throws(DocumentError) -> Reply {
        let target: [String] = try step.arguments.texts("cluster")
        guard (1...32).contains(target.count),
            target.allSatisfy({ $0.utf8.count <= 300 && printable($0, characterCountMax: 300) == $0 })
        else {
            throw DocumentError(.badRequest, "'cluster' must be 1 to 32 addresses", details: [.init("field", "cluster")])
        }
        return try change(step) { current, batch throws(DocumentError) in
            guard catalog.view.hasDatabase(step.database) || current?.servesReads == false else {
                throw Catalog.noSuchDatabase(step.database)
            }
            var first = Placement(.owner, lineage: Placement.randomText())
            first.owned = [0: 0]
            let next: Placement = try (current ?? first).beginning(to: target)
            if next.phase == .moving, next.move == next.ticket {
                retain(log.position(at: engine.visibleLSN), step, next, in: batch)
                ConsumerTable.noteRoster(after: engine.newestLSN, in: batch)
            }
            return next
        }
    }

    private func retain(_ position: ChangePosition, _ step: MoveStep, _ placement: Placement, in batch: WriteBatch) {
        let consumer = Consumer(
            database: step.database, name: Self.consumerName,
            position: StreamPosition(position, generation: placement.generation),
            isLive: false, updatedAt: worker.store.clock.microseconds())
        ConsumerTable.put(consumer, in: batch)
    }

    private func endRetention(_ step: MoveStep, _ batch: WriteBatch, _ next: Placement?) -> Placement? {
        if next != nil { ConsumerTable.delete(Self.consumerName, in: step.database, after: engine.newestLSN, in: batch) }
        return next
    }

    /// The catalog, if the ticket is valid and the schema is the one that the target has.
    private func currentView(_ step: MoveStep) throws(DocumentError) -> CatalogView {
        let view: CatalogView = catalog.view
        try step.existing(view.placement(of: step.database)).check(
            ticket: try step.arguments.number("ticket"), in: .moving, .fenced)
        if step.name != "schema", try moves.digest(of: step.database, in: view) != step.arguments.text("digest") {
            throw DocumentError(.conflict, "The schema has changed", details: [.init("reason", "schema")])
        }
        return view
    }

    private func schema(_ step: MoveStep) throws(DocumentError) -> Reply {
        let view: CatalogView = try currentView(step)
        let schema: MoveSchema = try MoveSchema(of: step.database, in: view)
        // A collection's indexes change in place, before the view does.
        return step.reply(
            nil, at: try engine.settledLSN(), [.init("schema", schema.value), .init("digest", .string(schema.digest))])
    }

    private func scan(_ step: MoveStep) throws(DocumentError) -> Reply {
        let (collection, place) = try step.collection(in: try currentView(step))
        let chunk = MoveChunk()
        let (next, lsn) = try chunk.scan(collection, place: place, after: try step.key("after"), engine)
        // The collection may have been dropped or replaced before the snapshot.
        catalog.waitForChange()
        _ = try currentView(step)
        if engine.durableLSN < lsn { try DocumentError.mapping { () throws(StorageError) in try engine.syncLog() } }
        let content: MessagePackValue.Entry =
            step.arguments.flag("hashes")
            ? .init("hash", .string(chunk.digest)) : .init("entries", .binary(Array(chunk.batch.bytes)))
        return step.reply(
            nil, at: lsn,
            [content, .init("count", .int(Int64(chunk.batch.count))), .init("next", next.map { .binary($0) } ?? .null)])
    }

    /// The end of a chunk depends only on the WAL, so a repeated read covers at least the same records.
    private func readLog(_ step: MoveStep) throws(DocumentError) -> Reply {
        var position: ChangePosition = try step.arguments.token("position").log
        let (offset, committed): (UInt64, LSN) = (try step.arguments.number("offset"), log.committedLSN)
        let last: LSN = min(committed, step.arguments.has("through") ? try step.arguments.number("through") : .max)
        catalog.waitForChange()
        let view: CatalogView = try currentView(step)
        try log.checkRetained(StreamPosition(position))
        _ = try log.check(position, isToken: true)
        if step.arguments.flag("retains") {
            try catalog.changePlacement(of: step.database) { current, batch in
                if let current, current.phase == .moving { retain(position, step, current, in: batch) }
                return current
            }
        }
        let collections: [Collection] = view.collections(of: step.database) ?? []
        var (changes, before, readByteCount) = (MoveChanges(collections), position, 0)
        var memory = MemoryReservation(worker.context, for: "The move")
        let (tail, expander): (LogTail, PayloadExpander) = (engine.tail(from: position.nextLSN), PayloadExpander())
        var (isWhole, hasRoom): (Bool, Bool) = (true, true)
        while position.nextLSN <= last, hasRoom, isWhole {
            let isThere: Bool
            do throws(StorageError) {
                isThere = try tail.readRecord(expander, &memory) { record in
                    // A large record gets a chunk of its own, since it may have to be split.
                    if record.payload.count > MoveChunk.byteCountMax, !changes.isEmpty {
                        hasRoom = false
                        return false
                    }
                    isWhole = (position.chain == 0 || position.chain == record.chainInFront) && changes.add(record.payload)
                    (before, position) = (position, ChangePosition(record.position, chain: record.chainBehind))
                    readByteCount += record.payload.count + 256
                    hasRoom = changes.byteCount < MoveChunk.byteCountMax && readByteCount < Self.logByteCountMax
                    return true
                }
            } catch {
                throw worker.context.mustWait ? .mustWait : DocumentError(error)
            }
            isWhole = isWhole && isThere
        }
        guard isWhole else {
            throw DocumentError(.historyLost, "The WAL no longer has the records after the position of the move")
        }
        let chunk = MoveChunk()
        let next: Int = changes.write(to: chunk, from: Int(offset))
        return step.reply(
            nil, at: max(committed, view.lsn),
            [
                .init("entries", .binary(Array(chunk.batch.bytes))), .init("offset", .int(Int64(next))),
                .init("position", StreamPosition(next == 0 ? position : before).token),
            ])
    }

    private func fence(_ step: MoveStep) throws(DocumentError) -> Reply {
        // Unlike other writes, it cannot continue on the target.
        if !step.arguments.flag("interrupts"),
            running.all.contains(where: { $0.kind == MessageType.materialize.name && $0.status.database == step.database })
        {
            throw DocumentError(.conflict, "A $merge or $out is running", details: [.init("reason", "busy")])
        }
        let (placement, lsn) = try catalog.changePlacement(of: step.database) { current, _ throws(DocumentError) in
            _ = try currentView(step)
            return try step.existing(current).fencing(ticket: try step.arguments.number("ticket"))
        }
        let consumers: [MessagePackValue] = try self.consumers.table.list(in: step.database, at: lsn)
            .filter { $0.name != Self.consumerName }.map(\.portable)
        return step.reply(placement, at: lsn, [.init("consumers", .array(consumers))])
    }

    private func release(_ step: MoveStep) throws(DocumentError) -> Reply {
        let target: Placement = try Placement(try step.arguments.fields("target"))
        return try change(step) { current, batch throws(DocumentError) in
            _ = try currentView(step)
            return endRetention(
                step, batch, try step.existing(current).releasing(to: target, at: try step.arguments.token("position").log))
        }
    }

    /// Drops the copy of a released database. `forgets` also ends its redirects.
    private func drop(_ step: MoveStep) throws(DocumentError) -> Reply {
        try moves.withLock(of: step.database) { () throws(DocumentError) in
            let released: Placement = try step.existing(catalog.view.placement(of: step.database))
            try released.check(ticket: try step.arguments.number("ticket"), in: .released)
            guard released.peerSecret.isEmpty else {
                throw DocumentError(.conflict, "The target is not known to own the database")
            }
            try catalog.dropCopy(of: step.database)
            return try change(step) { current, _ in step.arguments.flag("forgets") ? nil : current }
        }
    }
}

extension RequestHandler {
    func logMove(of database: String, step: String, _ placement: Placement?) {
        executor.telemetry.logger.notice(
            "step of a move",
            metadata: [
                "database": "\(database)", "step": "\(step)", "phase": "\(placement?.phase.rawValue ?? "none")",
                "peer": "\(placement?.peer.joined(separator: ",") ?? "")",
            ])
    }
}
