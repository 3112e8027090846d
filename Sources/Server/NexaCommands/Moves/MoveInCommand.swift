import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// MOVE_IN: the steps of a move on its target.
struct MoveInCommand: RequestHandler {
    /// A chunk may end with the largest document, after the largest number of channels.
    private static let stagedByteCountMax: Int = 64 << 20

    let executor: Executor
    let moves: MoveKeeper
    let log: ChangeLog
    let indexes: IndexLauncher
    let authenticator: Authenticator

    func run(_ call: inout Call, _ payload: Bytes) throws(DocumentError) -> Reply {
        let step: MoveStep = try MoveStep(&call, payload, executor)
        var entries: Bytes = .none
        if var reader = fields.other("entries", in: payload, of: .moveIn).map({ MessagePackReader($0) }) {
            guard step.name == "write", let bytes = try? reader.readBinBytes() else {
                throw DocumentError(
                    .badRequest, "'entries' must be a bin, for the step 'write'", details: [.init("field", "entries")])
            }
            entries = bytes
        }
        return try moves.withLock(of: step.database) { () throws(DocumentError) in
            switch MoveInStep(rawValue: step.name) {
            case .check: try check(step)
            case .begin: try begin(step)
            case .schema: try synchronize(step)
            case .write: try write(entries, step)
            case .hash: try hash(step)
            case .ready: try ready(step)
            case .discard: try discard(step)
            case nil: throw step.unknown
            }
        }
    }

    /// Refuses a move that would fill the disk or lock applications out. The argument is the source's `status`.
    private func check(_ step: MoveStep) throws(DocumentError) -> Reply {
        let (view, source): (CatalogView, MoveFields) = (catalog.view, try step.arguments.fields("source"))
        let (current, lineage) = (view.placement(of: step.database), source.map["placement"]?["lineage"]?.stringValue)
        try Placement.checkTarget(current, hasDatabase: view.hasDatabase(step.database), lineage: lineage)
        // A copy that is here already is resumed or dropped.
        let byteCount: UInt64 = view.hasDatabase(step.database) ? 0 : try source.number("bytes")
        do throws(StorageError) { try engine.admitSnapshot(byteCount: byteCount) } catch {
            throw DocumentError(.conflict, "The database of \(byteCount >> 20) MiB does not fit: \(error)")
        }
        if !step.arguments.flag("skips_users"), let problem = try loginProblem(source, view.users) {
            throw DocumentError(
                .conflict, problem + ", or pass --skip-user-check", details: [.init("reason", "users")])
        }
        return step.reply(current, at: max(view.lsn, engine.visibleLSN))
    }

    /// An account without grants does not move, since it would get access to all databases of the target.
    private func loginProblem(_ source: MoveFields, _ users: UserTable) throws(DocumentError) -> String? {
        let isRequired: Bool = authenticator.isRequired
        guard isRequired == source.flag("requires_login") else {
            return "Only the \(isRequired ? "target" : "source") requires a login: give both the same `auth`"
        }
        let missing: [String] = try source.texts("users").filter { users[$0] == nil }
        guard isRequired, !missing.isEmpty else { return nil }
        return
            "The target lacks accounts that may use the database: \(printable(missing.joined(separator: ", "), characterCountMax: 300))"
            + ". Create them there"
    }

    private func begin(_ step: MoveStep) throws(DocumentError) -> Reply {
        let (source, cluster) = (try Placement(try step.arguments.fields("source")), try step.arguments.texts("cluster"))
        let (placement, lsn) = try catalog.changePlacement(of: step.database) { current, batch throws(DocumentError) in
            if current?.move != source.move { MoveProgress.store(nil, of: step.database, in: batch) }
            return try Placement.importing(
                current, hasDatabase: catalog.view.hasDatabase(step.database), from: source, at: cluster)
        }
        logMove(of: step.database, step: step.name, placement)
        return step.reply(
            placement, at: lsn, [.init("progress", try MoveProgress.load(of: step.database, engine)?.value ?? .null)])
    }

    /// Checks the ticket. A copy that is about to change is no longer ready.
    private func reopen(_ step: MoveStep) throws(DocumentError) {
        try catalog.changePlacement(of: step.database) { current, _ throws(DocumentError) in
            try step.existing(current).reopening(ticket: try step.arguments.number("ticket"))
        }
    }

    private func synchronize(_ step: MoveStep) throws(DocumentError) -> Reply {
        try reopen(step)
        let schema: MoveSchema = try MoveSchema(try step.arguments.fields("schema"), of: step.database)
        var progress: MoveProgress = try MoveProgress(try step.arguments.fields("progress"))
        try catalog.importUsers(of: schema, in: step.database, merges: step.arguments.flag("merges_users"), to: nil)
        _ = try catalog.importCollections(of: schema, into: step.database, &progress, restarts: step.arguments.flag("restarts"))
        // A fuzzy copy may violate a unique index, and bulk builds are faster.
        let pendingCount: Int = try importIndexes(of: schema, step.database, creates: progress.isConsistent)
        return step.reply(
            nil, at: catalog.view.lsn, [.init("progress", progress.value), .init("pending", .int(Int64(pendingCount)))])
    }

    /// Drops the indexes that the source lacks. Returns how many of the source's are not ready here.
    private func importIndexes(of schema: MoveSchema, _ database: String, creates: Bool) throws(DocumentError) -> Int {
        var pendingCount: Int = 0
        for member in schema.collections {
            guard let collection = catalog.view.collection(database: database, name: member.name) else {
                throw Catalog.noSuchCollection(member.name, database: database)
            }
            var missing: [[UInt8]] = []
            for fields in member.indexes { missing.append(try IndexDefinition.normalized(fields).encoded()) }
            for index in collection.indexes {
                guard let place = missing.firstIndex(of: MessagePackValue.map(index.definitionFields).encoded()) else {
                    _ = try catalog.dropIndex(index.name, database: database, collection: member.name)
                    continue
                }
                missing.remove(at: place)
                let status = index.status(in: collection, indexes.host)
                if case .failed(let reason) = status.state {
                    throw DocumentError(.duplicate, "The index '\(index.name)' of '\(member.name)' cannot be built: \(reason)")
                }
                if status.isPending { pendingCount += 1 }
            }
            pendingCount += missing.count
            for definition in missing where creates { try createIndex(definition, in: collection) }
        }
        return pendingCount
    }

    private func createIndex(_ encoded: [UInt8], in collection: Collection) throws(DocumentError) {
        try encoded.span.withUnsafeBytes { payload throws(DocumentError) in
            let fields = RequestFields()
            try RequestFields.reading { () throws(WireError) in
                try fields.parse(payload, type: .createIndex, acceptsCompact: false)
            }
            var request: IndexRequest = indexRequest(fields, payload)
            request.collection = { collection }
            let definition = try catalog.accessMethods.definition(in: request)
            let index = try catalog.createIndex(definition, database: collection.database, collection: collection.name).index
            indexes.launch(index, of: collection, wakes: true)
        }
    }

    private func write(_ entries: Bytes, _ step: MoveStep) throws(DocumentError) -> Reply {
        try reopen(step)
        let (ticket, stagedCount): (UInt64, UInt64) = (try step.arguments.number("ticket"), try step.arguments.number("staged"))
        var staged: [UInt8] = []
        if stagedCount > 0 {
            staged = moves.staged.withLock { $0[step.database].flatMap { $0.ticket == ticket ? $0.bytes : nil } } ?? []
            guard staged.count == stagedCount, staged.count + entries.count <= Self.stagedByteCountMax else {
                throw DocumentError(.conflict, "The first parts of the chunk are missing", details: [.init("reason", "phase")])
            }
        }
        guard step.arguments.has("progress") else {
            moves.staged.withLock { $0[step.database] = (ticket, staged + entries) }
            return step.reply(nil, at: catalog.view.lsn)
        }
        let progress: MoveProgress = try MoveProgress(try step.arguments.fields("progress"))
        let collections: [Collection] = catalog.view.collections(of: step.database) ?? []
        if staged.isEmpty {
            try ChunkWriter(worker).write(entries, to: collections)
        } else {
            staged += entries
            try staged.span.withUnsafeBytes { whole throws(DocumentError) in try ChunkWriter(worker).write(whole, to: collections)
            }
        }
        moves.staged.withLock { $0[step.database] = nil }
        let stored = try catalog.changePlacement(of: step.database) { current, batch in
            MoveProgress.store(progress, of: step.database, in: batch)
            return current
        }
        return step.reply(nil, at: stored.lsn)
    }

    private func hash(_ step: MoveStep) throws(DocumentError) -> Reply {
        try reopen(step)
        let (collection, place) = try step.collection(in: catalog.view)
        let chunk = MoveChunk()
        let lsn: LSN = try chunk.scan(collection, place: place, after: try step.key("after"), engine).lsn
        return step.reply(nil, at: lsn, [.init("hash", .string(chunk.digest))])
    }

    /// Adds the users and consumers, and records that the copy is complete up to a fence.
    private func ready(_ step: MoveStep) throws(DocumentError) -> Reply {
        try reopen(step)
        let (arguments, database): (MoveFields, String) = (step.arguments, step.database)
        let (schema, fence) = (try MoveSchema(try arguments.fields("schema"), of: database), try arguments.number("fence"))
        guard let progress = try MoveProgress.load(of: database, engine), progress.isConsistent, progress.lsn >= fence,
            progress.unverified.names.isEmpty, try importIndexes(of: schema, database, creates: false) == 0
        else { throw DocumentError(.conflict, "The copy is not complete", details: [.init("reason", "phase")]) }
        var consumers: [Consumer] = []
        for each in try arguments.array("consumers") { consumers.append(try Consumer(portable: MoveFields(each), in: database)) }
        let (placement, lsn) = try catalog.changePlacement(of: database) { current, batch throws(DocumentError) in
            try catalog.importUsers(of: schema, in: database, merges: arguments.flag("merges_users"), to: batch)
            ConsumerTable.replace(in: database, by: consumers, after: engine.newestLSN, in: batch)
            return try step.existing(current).readying(
                ticket: try arguments.number("ticket"), fence: fence, secret: Placement.randomText())
        }
        return step.reply(placement, at: lsn, [.init("position", StreamPosition(log.position(at: lsn)).token)])
    }

    private func discard(_ step: MoveStep) throws(DocumentError) -> Reply {
        let source: Placement = try Placement(try step.arguments.fields("source"))
        let current: Placement? = catalog.view.placement(of: step.database)
        guard let current, current.discarding(after: source) != current else {
            return step.reply(current, at: max(catalog.view.lsn, engine.visibleLSN))
        }
        moves.staged.withLock { $0[step.database] = nil }
        try catalog.changePlacement(of: step.database) { _, batch throws(DocumentError) in
            MoveProgress.store(nil, of: step.database, in: batch)
            return try current.reopening(ticket: current.ticket)
        }
        try catalog.dropCopy(of: step.database)
        let (placement, lsn) = try catalog.changePlacement(of: step.database) { current, _ in current?.discarding(after: source) }
        logMove(of: step.database, step: step.name, placement)
        return step.reply(placement, at: lsn)
    }
}
