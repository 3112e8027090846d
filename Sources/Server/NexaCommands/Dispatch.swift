/// Maps each request type to its handler. A new request adds one `case`.

import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaWire

extension Executor {
    /// Calls the handler, and again if a rename has overtaken it. A write notices that under its
    /// latches, and fails with NO_SUCH_COLLECTION.
    @inline(__always)
    func dispatch(
        _ call: inout Call, _ payload: UnsafeRawBufferPointer, _ session: inout Session, _ principal: Principal?,
        _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        let start: Int = output.byteCount
        while true {
            do throws(DocumentError) {
                let outcome: Outcome = try handle(&call, payload, &session, principal, output)
                if catalog.renameLSN == worker.settledRenameLSN || messages.isWrite(call.type) { return outcome }
                guard try hasMissedRename(&call) else { return outcome }
            } catch {
                guard error.code == .noSuchCollection, catalog.renameLSN != worker.settledRenameLSN, try hasMissedRename(&call)
                else { throw error }
            }
            output.truncate(to: start)
            collectionID = 0
        }
    }

    @inline(__always)
    private func handle(
        _ call: inout Call, _ payload: UnsafeRawBufferPointer, _ session: inout Session, _ principal: Principal?,
        _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        switch call.type {
        case .read: return try read(&call, session, output)
        case .create: return try create(&call, session, output)
        case .update: return try update(&call, session, output)
        case .delete: return try delete(&call, session, output)
        case .multiRead: return try multiRead(&call, session, output)
        case .batchWrite: return try batchWrite(&call, payload, session, output)
        case .query: return try query(&call, session, output)
        case .count: return try count(&call, session, output)
        case .distinct: return try distinct(&call, session, output)
        case .splitPoints: return try splitPoints(&call, payload, session, output)
        case .aggregate: return try aggregate(&call, session, output)
        case .materialize: return try materialize(&call, session)
        case .explain: return try explain(&call, payload, session)
        case .vectorSearch: return try vectorSearch(&call, payload, session, output)
        case .textSearch, .hybridSearch: return try textSearch(&call, payload, session, output)
        case .commit: return try resolveCommit(&call, session, output)
        case .begin, .abort: throw DocumentError(RequestFields.missing(.txn))
        case .connect: return try connect(call, as: principal, &session, output)
        case .bind: return try bind(call, &session, output)
        case .disconnect: return disconnect(call, session, output)
        case .status:
            let report = StatusReport(node: node, engine: engine.metrics(), visibility: session.visibility)
            return respond(report.reply, call, session, output)
        case .listOperations: return respond(operations.list(session), call, session, output)
        case .killOperation: return respond(try operations.kill(payload, session), call, session, output)
        case .slowQueries: return respond(try profiles.slowQueries(session), call, session, output)
        case .collectionLoad: return respond(profiles.collectionLoad(session), call, session, output)
        case .compact: return respond(try CompactCommand(node: node, fields: fields).run(payload, session), call, session, output)
        case .cancel: return try cancel()
        case .cursorCredit: return try cursorCredit()
        case .listDatabases: return try listDatabases(&call, session, output)
        case .listCollections: return try listCollections(&call, session, output)
        case .createDatabase: return try createDatabase(&call, session, output)
        case .dropDatabase: return try dropDatabase(&call, session, output)
        case .createCollection: return try createCollection(&call, payload, session, output)
        case .renameCollection, .alterCollection, .alterIndex:
            return respond(try alter(&call, payload, session), call, session, output)
        case .describeCollection: return respond(try describeCollection(&call, session), call, session, output)
        case .dropCollection: return try dropCollection(&call, session, output)
        case .collectionStats: return try collectionStatistics(&call, payload, session)
        case .getDatabaseStats: return try databaseStatistics(&call, payload, session)
        case .queryToon, .exportToon: return try queryToon(&call, session, output)
        case .importToon: return try importToon(&call, payload, session, output)
        case .getVectors: return try getVectors(&call, session)
        case .buildHNSWIndex: return try buildVectorIndex(&call, session)
        case .createUser: return respond(try users.create(&call, payload, session), call, session, output)
        case .deleteUser: return respond(try users.delete(&call, payload, session), call, session, output)
        case .listUsers: return respond(users.list(), call, session, output)
        case .changePassword: return respond(try users.changePassword(&call, payload, &session), call, session, output)
        case .alterUser: return respond(try users.alter(&call, payload, &session), call, session, output)
        case .snapshotBegin, .snapshotGet, .snapshotDone:
            return try SnapshotCommands(node: node).run(call, payload, output) { respondNotFound(call, lsn: 0, output) }
        case .snapshotHash: return .continuing(SnapshotHash(node.store))
        case .subscribeChanges: return try subscriptions.subscribe(session)
        case .unsubscribeChanges: return try subscriptions.unsubscribe()
        case .updateByFilter, .deleteByFilter: return try changeByFilter(&call, session, output)
        case .createIndex: return try createIndex(&call, payload, session, output)
        case .dropIndex: return respond(try dropIndex(&call, session), call, session, output)
        case .listIndexes: return respond(try listIndexes(&call, session), call, session, output)
        // Responses, and messages between nodes, which client connections may not send.
        default: throw DocumentError.unknownType(call.type.rawValue)
        }
    }

    private var users: UserCommands { UserCommands(node: node, fields: fields) }
    private var operations: OperationCommands { OperationCommands(node: node, fields: fields) }
    private var profiles: ProfileCommands { ProfileCommands(node: node, fields: fields) }
    private var subscriptions: SubscriptionCommands { SubscriptionCommands(node: node, fields: fields) }
}
