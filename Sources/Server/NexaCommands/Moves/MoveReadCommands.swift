import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWAL
import NexaWire

/// The steps that read the source of a move. None takes longer for the collections that it does not
/// read, as long as the catalog stays the same.
struct MoveReadCommands: RequestHandler {
    /// Of the WAL that one step reads, whichever databases it concerns.
    private static let logByteCountMax: Int = 32 << 20

    let executor: Executor
    let memory: MoveMemory
    let log: ChangeLog

    private static var schemaChanged: DocumentError {
        DocumentError(.conflict, "The schema has changed", details: [.init("reason", "schema")])
    }

    /// The current schema, if the ticket is valid and `digest`, if any, is that of the schema.
    func listing(_ step: MoveStep, ticket: UInt64, digest: String?) throws(DocumentError) -> SchemaListing {
        let view: CatalogView = catalog.view
        try step.existing(view.placement(of: step.database)).check(ticket: ticket, in: .moving, .fenced)
        let listing: SchemaListing = try memory.listing(of: step.database, in: view)
        guard listing.digest == digest ?? listing.digest else { throw Self.schemaChanged }
        return listing
    }

    func schema(_ request: MoveOutSchema, _ step: MoveStep) throws(DocumentError) -> MoveOutSchema.Response {
        // A collection's indexes change in place, before the view does.
        catalog.waitForChange()
        let listing: SchemaListing = try listing(step, ticket: request.ticket, digest: request.digest)
        let header: MoveHeader? = request.digest == nil ? listing.header : nil
        let room: Int = min(Int(request.maxBytes), MoveChunk.byteCountMax) - (header?.value.encoded().count ?? 0)
        guard let page = listing.page(from: Int(request.first), byteCountMax: room) else {
            memory.forget(step.database)
            throw Self.schemaChanged
        }
        return MoveOutSchema.Response(header: header, collections: page, digest: listing.digest, lsn: try engine.settledLSN())
    }

    func scan(_ request: MoveOutScan, _ step: MoveStep) throws(DocumentError) -> MoveOutScan.Response {
        let collections: [Collection] = try listing(step, ticket: request.ticket, digest: request.digest).collections
        let chunk = MoveChunk()
        let last: LSN = request.through ?? .max
        let (finishedCount, lastKey, lsn): (Int, [UInt8], LSN)
        if request.places == [UInt64(Receipt.place)] {
            (finishedCount, lastKey, lsn) = try chunk.scanReceipts(
                of: step.database, after: request.afterKey, through: last, worker)
        } else {
            (finishedCount, lastKey, lsn) = try chunk.scan(
                request.places, of: collections, after: request.afterKey, through: last, engine)
        }
        // A collection may have been dropped or replaced before the snapshot.
        catalog.waitForChange()
        _ = try listing(step, ticket: request.ticket, digest: request.digest)
        if engine.durableLSN < lsn { try DocumentError.mapping { () throws(StorageError) in try engine.syncLog() } }
        return MoveOutScan.Response(
            entries: request.hashes ? [] : Array(chunk.batch.bytes), hash: request.hashes ? chunk.digest : nil,
            count: UInt64(chunk.batch.count), finished: UInt64(finishedCount), lastKey: lastKey, lsn: lsn)
    }

    /// The end of a chunk depends only on the WAL, so a repeated read covers at least the same records.
    func readLog(_ request: MoveOutLog, _ step: MoveStep) throws(DocumentError) -> MoveOutLog.Response {
        let (start, committed): (ChangePosition, LSN) = (request.position.log, log.committedLSN)
        guard request.writeRate != 0 else {
            throw DocumentError(.badRequest, "'write_rate' must be positive", details: [.init("field", "write_rate")])
        }
        catalog.waitForChange()
        let listing: SchemaListing = try listing(step, ticket: request.ticket, digest: request.digest)
        try log.checkRetained(StreamPosition(start))
        _ = try log.check(start, isToken: true)
        catalog.throttle(step.database, to: request.writeRate)
        if request.retains {
            try catalog.changePlacement(of: step.database) { current, batch in
                if let current, current.phase == .moving, current.ticket == request.ticket {
                    retain(start, of: step.database, current, in: batch)
                }
                return current
            }
        }
        var changes = MoveChanges(of: step.database, places: listing.places)
        let (before, end) = try collect(&changes, after: start, through: min(committed, request.through ?? .max))
        let chunk = MoveChunk()
        let next: Int = changes.write(to: chunk, from: Int(request.part))
        return MoveOutLog.Response(
            entries: Array(chunk.batch.bytes), position: StreamPosition(next == 0 ? end : before), part: UInt64(next),
            lsn: max(committed, listing.view.lsn))
    }

    /// Retains the WAL after `position` for the move, within the limits of all consumers.
    func retain(_ position: ChangePosition, of database: String, _ placement: Placement, in batch: WriteBatch) {
        let consumer = Consumer(
            database: database, name: Consumer.moveName, position: StreamPosition(position, generation: placement.generation),
            isLive: false, updatedAt: worker.store.clock.microseconds())
        ConsumerTable.put(consumer, in: batch)
    }

    /// Adds records until a chunk is full. Returns the positions before and after the last one.
    private func collect(_ changes: inout MoveChanges, after start: ChangePosition, through last: LSN) throws(DocumentError)
        -> (before: ChangePosition, end: ChangePosition)
    {
        var (before, position, readByteCount): (ChangePosition, ChangePosition, Int) = (start, start, 0)
        var reservation = MemoryReservation(worker.context, for: "The move")
        let (tail, expander): (LogTail, PayloadExpander) = (engine.tail(from: position.nextLSN), PayloadExpander())
        var (isWhole, hasRoom): (Bool, Bool) = (true, true)
        while position.nextLSN <= last, hasRoom, isWhole {
            let isThere: Bool
            do throws(StorageError) {
                isThere = try tail.readRecord(expander, &reservation) { record in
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
        return (before, position)
    }
}
