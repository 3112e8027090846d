import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire

/// ADOPT_DATABASE. Without the secret a request costs one lookup on the event loop, and learns nothing.
struct AdoptCommand: RequestHandler {
    let executor: Executor
    let moves: MoveKeeper

    func run(_ call: inout Call, _ payload: Bytes) throws(DocumentError) -> Reply {
        let database: String = try fields.requiredDatabase()
        guard let secret = fields.other("secret", in: payload, of: .adoptDatabase)?.textBytes?.text else {
            throw DocumentError(.badRequest, "'secret' must be a string", details: [.init("field", "secret")])
        }
        _ = try Placement.adopting(catalog.view.placement(of: database), secret: secret)
        guard mayBlock else { throw .mustOffload }
        let leadership: UInt64 = replicationState.leadership
        guard replicationState.leads else { throw replicationState.refusal }
        if policy.isClustered {
            call.concern = PendingConcern(need: .majority, timeoutMilliseconds: 30_000, leadership: leadership, isWrite: true)
        }
        return try moves.withLock(of: database) { () throws(DocumentError) in
            let (placement, lsn) = try catalog.changePlacement(of: database) { current, batch throws(DocumentError) in
                if current?.phase == .ready { MoveProgress.store(nil, of: database, in: batch) }
                return try Placement.adopting(current, secret: secret)
            }
            logMove(of: database, step: "adopt", placement)
            return Reply(["database": .string(database)], at: lsn, hold: lsn)
        }
    }
}
