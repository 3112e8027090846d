import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The steps that take the target of a move to the state in which it can adopt the database. The
/// caller holds `MoveKeeper.withLock`.
struct MoveTargetCommands: RequestHandler {
    let executor: Executor
    let copy: MoveCopyCommands
    let log: ChangeLog
    let logins: MoveLoginCheck

    func check(_ request: MoveInCheck, _ step: MoveStep) throws(DocumentError) -> MoveInCheck.Response {
        let (view, database): (CatalogView, String) = (catalog.view, step.database)
        try catalog.clusterVersion.require(.release20, for: "A move")
        try Placement.checkTarget(
            view.placement(of: database), hasDatabase: view.hasDatabase(database), lineage: request.source?.lineage)
        try catalog.checkRoom(forImportOf: Int(request.collections), into: database)
        // A copy that is here already is resumed or dropped.
        let byteCount: UInt64 = view.hasDatabase(database) ? 0 : request.bytes
        do throws(StorageError) { try engine.admitSnapshot(byteCount: byteCount) } catch {
            throw DocumentError(.conflict, "The database of \(byteCount >> 20) MiB does not fit: \(error)")
        }
        try logins.check(request, of: database, in: view)
        return MoveInCheck.Response(lsn: max(view.lsn, engine.visibleLSN))
    }

    func begin(_ request: MoveInBegin, _ step: MoveStep) throws(DocumentError) -> MoveInBegin.Response {
        try MoveStep.check(addresses: request.cluster)
        try catalog.clusterVersion.require(.release20, for: "A move")
        let (placement, lsn) = try catalog.changePlacement(of: step.database) { current, batch throws(DocumentError) in
            if current?.move != request.source.move { MoveProgress.store(nil, of: step.database, in: batch) }
            return try Placement.importing(
                current, hasDatabase: catalog.view.hasDatabase(step.database), from: request.source, at: request.cluster)
        }
        copy.memory.forget(step.database)
        logMove(of: step.database, step: "begin", placement)
        return MoveInBegin.Response(progress: try MoveProgress.load(of: step.database, engine), lsn: lsn)
    }

    /// Runs under the source's fence, and visits no collection.
    func ready(_ request: MoveInReady, _ step: MoveStep) throws(DocumentError) -> MoveInReady.Response {
        let (schema, database) = (try copy.reopen(step, ticket: request.ticket).appliedSchema(), step.database)
        guard let progress = try MoveProgress.load(of: database, engine), progress.isConsistent, progress.lsn >= request.fence,
            progress.isVerified, schema.builds.pendingCount == 0
        else { throw MoveStep.outOfPhase("The copy is not complete") }
        var consumers: [Consumer] = []
        for each in request.consumers { consumers.append(try each.consumer(in: database)) }
        let (placement, lsn) = try catalog.changePlacement(of: database) { current, batch throws(DocumentError) in
            try catalog.importUsers(schema.header.accounts, in: database, merges: request.mergesUsers, to: batch)
            ConsumerTable.replace(in: database, by: consumers, after: engine.newestLSN, in: batch)
            return try step.existing(current).readying(
                ticket: request.ticket, fence: request.fence, secret: Placement.randomText())
        }
        return MoveInReady.Response(
            placement: try step.existing(placement), position: StreamPosition(log.position(at: lsn)), lsn: lsn)
    }
}
