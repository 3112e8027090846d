import NexaCluster
import NexaDirectory
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The steps that take the source of a move from its owner to its release.
struct MoveSourceCommands: RequestHandler {
    let executor: Executor
    let reads: MoveReadCommands
    let consumers: ConsumerRetention
    let logins: MoveLoginCheck
    let running: RunningOperations

    func status(_ step: MoveStep, _ call: inout Call) throws(DocumentError) -> MoveStatus.Response {
        try executor.checkDirectory(step.database, .read, &call)
        let (view, lsn, sizes): (CatalogView, LSN, TableSizes) = (catalog.view, engine.visibleLSN, engine.tableSizes)
        let collections: [Collection] = view.unsortedCollections(of: step.database) ?? []
        var (documentCount, byteCount): (UInt64, UInt64) = (0, 0)
        try DocumentError.mapping { () throws(StorageError) in
            for collection in collections {
                documentCount += UInt64(clamping: engine.entryCount(under: collection.id, at: lsn)?.count ?? 0)
                byteCount += try sizes.byteCount(under: collection.id)
                for index in collection.indexes { byteCount += try index.byteCount(in: sizes) }
            }
        }
        return MoveStatus.Response(
            placement: view.placement(of: step.database), exists: view.hasDatabase(step.database),
            collections: UInt64(collections.count), documents: documentCount, bytes: byteCount,
            logins: logins.logins(of: step.database, in: view), lsn: max(view.lsn, lsn))
    }

    func begin(_ request: MoveOutBegin, _ step: MoveStep, _ call: inout Call) throws(DocumentError) -> MoveOutBegin.Response {
        try MoveStep.check(addresses: request.cluster)
        try executor.checkOwner(of: step.database, catalog.view.placement(of: step.database), &call)
        let (placement, lsn) = try change(step, named: "begin") { current, batch throws(DocumentError) in
            // Its mover only has to tell the target, which needs no cluster version.
            if let current, current.phase == .released { return current }
            let view: CatalogView = catalog.view
            guard let known = current ?? view.database(step.database).map({ Placement.first(lineage: $0.id.text) }),
                view.hasDatabase(step.database) || known.isImport
            else { throw Catalog.noSuchDatabase(step.database) }
            try catalog.clusterVersion.require(.release20, for: "A move")
            var next: Placement = try known.beginning(
                to: request.cluster, revisionBase: view.revisionBaseForMove(of: step.database))
            if next.move == next.ticket {
                next.beganAt = worker.store.clock.microseconds()
                reads.retain(reads.log.position(at: engine.visibleLSN), of: step.database, next, in: batch)
                ConsumerTable.noteRoster(after: engine.newestLSN, in: batch)
            }
            return next
        }
        return MoveOutBegin.Response(placement: placement, position: StreamPosition(reads.log.position(at: lsn)), lsn: lsn)
    }

    func fence(_ request: MoveOutFence, _ step: MoveStep) throws(DocumentError) -> MoveOutFence.Response {
        // Unlike other writes, it cannot continue on the target.
        if !request.interrupts,
            running.all.contains(where: { $0.kind == MessageType.materialize.name && $0.status.database == step.database })
        {
            throw DocumentError(.conflict, "A $merge or $out is running", details: [.init("reason", "busy")])
        }
        // A changed schema is listed again here, and not under the catalog's lock.
        _ = try reads.listing(step, ticket: request.ticket, digest: request.digest)
        let (placement, lsn) = try catalog.changePlacement(of: step.database) { current, _ throws(DocumentError) in
            _ = try reads.listing(step, ticket: request.ticket, digest: request.digest)
            return try step.existing(current).fencing(ticket: request.ticket)
        }
        let named: [Consumer] = try consumers.table.list(in: step.database, at: lsn).filter { $0.name != Consumer.moveName }
        return MoveOutFence.Response(placement: try step.existing(placement), consumers: named.map { MoveConsumer($0) }, lsn: lsn)
    }

    func release(_ request: MoveOutRelease, _ step: MoveStep) throws(DocumentError) -> MoveOutRelease.Response {
        let (placement, lsn) = try change(step, named: "release") { current, batch throws(DocumentError) in
            _ = try reads.listing(step, ticket: request.ticket, digest: request.digest)
            let released: Placement = try step.existing(current).releasing(to: request.target, at: request.position.log)
            ConsumerTable.delete(Consumer.moveName, in: step.database, after: engine.newestLSN, in: batch)
            return released
        }
        catalog.throttle(step.database, to: nil)
        return MoveOutRelease.Response(placement: placement, lsn: lsn)
    }

    private func change(
        _ step: MoveStep, named name: String, _ body: (Placement?, WriteBatch) throws(DocumentError) -> Placement?
    )
        throws(DocumentError) -> (placement: Placement, lsn: LSN)
    {
        let (placement, lsn) = try catalog.changePlacement(of: step.database, body)
        try consumers.refresh(at: lsn)
        logMove(of: step.database, step: name, placement)
        return (try step.existing(placement), lsn)
    }
}
