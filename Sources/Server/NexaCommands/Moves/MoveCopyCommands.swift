import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The steps that fill the target of a move. The caller holds `MoveKeeper.withLock`.
struct MoveCopyCommands: RequestHandler {
    /// A chunk may end with the largest document, after the largest number of channels.
    private static let stagedByteCountMax: Int = 64 << 20

    let executor: Executor
    let memory: MoveMemory
    let indexes: IndexLauncher

    /// Checks the ticket. A copy that is about to change is no longer ready.
    func reopen(_ step: MoveStep, ticket: UInt64) throws(DocumentError) -> MoveArrival {
        try catalog.changePlacement(of: step.database) { current, _ throws(DocumentError) in
            try step.existing(current).reopening(ticket: ticket)
        }
        return memory.arrival(of: step.database, ticket: ticket)
    }

    func schema(_ request: MoveInSchema, _ step: MoveStep) throws(DocumentError) -> MoveInSchema.Response {
        let arrival: MoveArrival = try reopen(step, ticket: request.ticket)
        if let header = request.header {
            try catalog.checkRoom(forImportOf: header.collectionCount, into: step.database)
            try catalog.importUsers(header.accounts, in: step.database, merges: request.mergesUsers, to: nil)
            arrival.pages = (header, [])
        }
        guard var pages = arrival.pages.take() else { throw MoveStep.outOfPhase("The first pages of the schema are missing") }
        pages.collections += request.collections
        guard pages.collections.count <= pages.header.collectionCount else {
            throw DocumentError(
                .badRequest, "The pages have more collections than their header says", details: [.init("field", "collections")])
        }
        guard var progress = request.progress else {
            arrival.pages = pages
            return MoveInSchema.Response(ids: [], lsn: catalog.view.lsn)
        }
        arrival.schema = nil
        let (collections, lsn) = try catalog.importSchema(
            pages.header, pages.collections, into: step.database, &progress, restarts: request.restarts)
        let builds: MoveIndexBuilds = try MoveIndexBuilds(pages.collections, collections, catalog)
        arrival.schema = MoveArrival.Schema(header: pages.header, collections: collections, builds: builds)
        return MoveInSchema.Response(progress: progress, ids: collections.map { UInt64($0.id) }, lsn: max(lsn, catalog.view.lsn))
    }

    func write(_ request: MoveInWrite, _ step: MoveStep) throws(DocumentError) -> MoveInWrite.Response {
        let arrival: MoveArrival = try reopen(step, ticket: request.ticket)
        let collections: [Collection] = try arrival.appliedSchema().collections
        var chunk: [UInt8] = request.entries
        if request.staged > 0 {
            guard arrival.staged.count == request.staged, arrival.staged.count + chunk.count <= Self.stagedByteCountMax else {
                throw MoveStep.outOfPhase("The first parts of the chunk are missing")
            }
            chunk = arrival.staged + chunk
        }
        guard let progress = request.progress else {
            arrival.staged = chunk
            return MoveInWrite.Response(lsn: catalog.view.lsn)
        }
        try chunk.span.withUnsafeBytes { whole throws(DocumentError) in try ChunkWriter(worker).write(whole, to: collections) }
        // Not before: a write that has to wait is executed again.
        arrival.staged = []
        return MoveInWrite.Response(lsn: try catalog.store(progress, of: step.database))
    }

    func buildIndexes(_ request: MoveInIndexes, _ step: MoveStep) throws(DocumentError) -> MoveInIndexes.Response {
        let arrival: MoveArrival = try reopen(step, ticket: request.ticket)
        _ = try arrival.appliedSchema()
        // A fuzzy copy may violate a unique index, and bulk builds are faster.
        guard try MoveProgress.load(of: step.database, engine)?.isConsistent == true else {
            throw MoveStep.outOfPhase("The copy is not consistent")
        }
        try arrival.schema?.builds.advance(on: indexes.host, create: createIndex)
        return MoveInIndexes.Response(pending: UInt64(try arrival.appliedSchema().builds.pendingCount), lsn: catalog.view.lsn)
    }

    func hash(_ request: MoveInHash, _ step: MoveStep) throws(DocumentError) -> MoveInHash.Response {
        let collections: [Collection] = try reopen(step, ticket: request.ticket).appliedSchema().collections
        let chunk = MoveChunk()
        let lsn: LSN = try chunk.scan(request.places, of: collections, after: request.afterKey, engine).lsn
        return MoveInHash.Response(hash: chunk.digest, lsn: lsn)
    }

    /// Can be repeated.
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
}
