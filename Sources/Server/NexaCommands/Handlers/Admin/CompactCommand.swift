import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaWire

/// COMPACT: starts a manual compaction of this node's tables, or reports on one. It is not
/// replicated, so a follower accepts it too.
struct CompactCommand {
    let compactor: Compactor
    let catalog: Catalog
    let engine: Engine
    let fields: RequestFields

    func run(_ payload: Bytes, _ session: Session) throws(DocumentError) -> Reply {
        let job: Compactor.Job
        if let id = try fields.operationNumber(payload) {
            guard let found = compactor[id] else {
                throw DocumentError(
                    .badRequest, "No compaction \(id) on this node: it may have restarted", details: [.init("field", "operation")]
                )
            }
            job = found
        } else {
            job = try startCompaction(session)
        }
        let progress: (doneByteCount: UInt64, totalByteCount: UInt64) = job.compaction.progress
        let usage: DiskUsage = engine.diskUsage
        let state: String =
            switch job.state {
            case .running: "running"
            case .done: "done"
            case .cancelled: "cancelled"
            case .failed(let error): throw DocumentError(error)
            }
        let response: MessagePackValue = .map([
            .init("operation", .uint(job.id)),
            .init("state", .string(state)),
            .init("done_bytes", .uint(progress.doneByteCount)),
            .init("total_bytes", .uint(progress.totalByteCount)),
            .init("table_bytes", .uint(usage.tableByteCount)),
            .init("log_bytes", .uint(usage.logByteCount + usage.spareLogByteCount)),
        ])
        return Reply(response, at: engine.visibleLSN)
    }

    private func startCompaction(_ session: Session) throws(DocumentError) -> Compactor.Job {
        var scope = Compactor.Scope()
        let view: CatalogView = catalog.view
        var compaction: ManualCompaction = engine.makeCompaction()
        if try fields.text(.collection) != nil {
            let (database, name): (String, String) = try fields.requiredCollection(session)
            guard let collection = view.collection(database: database, name: name) else {
                throw Catalog.noSuchCollection(name, database: database)
            }
            scope = Compactor.Scope(database: database, collection: name)
            compaction = engine.makeCompaction(under: collection.keySpaceIDs)
        } else if try fields.text(.database) != nil {
            let database: String = fields.requestedDatabase(session)
            guard let collections = view.unsortedCollections(of: database) else { throw Catalog.noSuchDatabase(database) }
            scope.database = database
            compaction = engine.makeCompaction(under: collections.flatMap(\.keySpaceIDs))
        }
        let job: Compactor.Job = try compactor.start(scope, compaction, user: session.principal?.user.name)
        guard job.scope == scope else {
            throw DocumentError(
                .conflict, "Another compaction is running on this node (operation \(job.id)): wait for it or kill it",
                details: [.init("operation", .uint(job.id))])
        }
        return job
    }
}
