/// Maps each request type to its handler, and gives each handler the components of the node that it
/// uses. A new request adds one `case`.

import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The node, which only this file can open: a handler cannot reach it through its executor.
struct HandlerSupply {
    fileprivate let node: NodeContext

    init(_ node: NodeContext) { self.node = node }
}

extension Executor {
    /// A write that this many drops or renames have overtaken fails.
    private static let attemptCountMax: Int = 8

    /// Responds in the connection's dialect.
    @inline(__always)
    func dispatch(
        _ call: inout Call, _ payload: UnsafeRawBufferPointer, _ session: inout Session, _ principal: Principal?,
        _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        if session.dialect.has(.hasEnvelope) { return try dispatchInEnvelope(&call, payload, &session, principal, output) }
        return try dispatchPlain(&call, payload, &session, principal, output)
    }

    /// Calls the handler, and again if a drop or a rename has overtaken it. A write notices that
    /// where its LSN is assigned (`Collection.checkName`), and a read afterwards.
    @inline(__always)
    func dispatchPlain(
        _ call: inout Call, _ payload: UnsafeRawBufferPointer, _ session: inout Session, _ principal: Principal?,
        _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        let start: Int = output.byteCount
        var attemptCount: Int = 0
        defer { worker.resolvedAt = .max }
        while true {
            worker.resolvedAt = catalog.version
            do throws(DocumentError) {
                let outcome: Outcome = try handle(&call, payload, &session, principal, output)
                if catalog.renameLSN == worker.settledRenameLSN || messages.isWrite(call.type) { return outcome }
                guard try hasMissedRename(&call) else { return outcome }
            } catch  where error.isStaleName && call.transaction == nil {
                attemptCount += 1
                try prepareToResolveAgain(after: attemptCount)
            } catch {
                guard error.code == .noSuchCollection, catalog.renameLSN != worker.settledRenameLSN, try hasMissedRename(&call)
                else { throw error }
            }
            output.truncate(to: start)
            collectionID = 0
        }
    }

    /// Waits until the view of the catalog shows the change that has overtaken a write.
    @inline(never)
    private func prepareToResolveAgain(after attemptCount: Int) throws(DocumentError) {
        guard mayBlock else { throw .mustOffload }
        guard attemptCount < Self.attemptCountMax else {
            throw DocumentError(
                .conflict,
                "Nothing was written: a collection of the request was renamed or dropped during each of \(attemptCount) attempts")
        }
        catalog.waitForChange()
    }

    /// Whether the last request has to be executed again, because it may have found its collection
    /// on one side of a rename and read on the other: it would take a replaced collection for empty.
    /// If the rename is not visible yet, the request waits.
    @inline(never)
    private func hasMissedRename(_ call: inout Call) throws(DocumentError) -> Bool {
        let (lsn, known): (LSN, LSN) = (catalog.renameLSN, worker.settledRenameLSN)
        if lsn != .max { worker.settledRenameLSN = min(lsn, engine.visibleLSN) }
        // A transaction notices renames itself.
        guard collectionID != 0, call.transaction == nil,
            lsn == .max || catalog.view.collection(id: collectionID)?.currentName.since ?? .max > known
        else { return false }
        if worker.settledRenameLSN == lsn { return true }
        let now: UInt64 = MonotonicClock.nanoseconds()
        guard try now < fields.deadline(of: call, policy) ?? .max else {
            throw DocumentError(.timeout, "The rename of the collection has not become visible in time")
        }
        throw call.waiting(for: .time, until: now + 1_000_000)
    }

    @inline(__always)
    private func handle(
        _ call: inout Call, _ payload: UnsafeRawBufferPointer, _ session: inout Session, _ principal: Principal?,
        _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        switch call.type {
        // The aliases and requests of upstream's clients, in `Legacy/`.
        case .create where try fields.isSet(.createDatabase):
            return try AliasCommands(executor: self).createDatabase(&call, session, output)
        case .dropCollection where try fields.isSet(.dropDatabase):
            return respond(try AliasCommands(executor: self).dropDatabase(&call), call, session, output)
        case .collectionStats where try fields.isSet(.getDatabaseStats):
            return try StatisticsCommands(executor: self).databaseStatistics(&call, payload, session)
        case .listCollections where fields.asksForDatabases:
            return try CatalogCommands(executor: self).listDatabases(&call, session, output)
        case .queryToon, .exportToon: return try ToonCommands(executor: self).queryToon(&call, session, output)
        case .importToon: return try ToonCommands(executor: self).importToon(&call, payload, session, output)
        case .getVectors: return try GetVectorsCommand(executor: self).getVectors(&call, session)
        case .buildHNSWIndex: return try BuildHNSWIndexCommand(executor: self).buildVectorIndex(&call, session)

        case .read: return try ReadCommands(executor: self).read(&call, session, output)
        case .create: return try WriteCommands(executor: self).create(&call, session, output)
        case .update: return try WriteCommands(executor: self).update(&call, session, output)
        case .delete: return try WriteCommands(executor: self).delete(&call, session, output)
        case .multiRead: return try ReadCommands(executor: self).multiRead(&call, session, output)
        case .batchWrite: return try BatchWriteCommand(executor: self).batchWrite(&call, payload, session, output)
        case .channelWrite: return try channels.write(&call, payload, session, output)
        case .openChannel: return respond(try channels.open(&call, session), call, session, output)
        case .dropChannel: return respond(try channels.drop(&call, session), call, session, output)
        case .listChannels: return respond(try channels.list(&call, payload, session), call, session, output)
        case .leaseSnapshot:
            return respond(try leases.lease(&call, payload, session), call, session, output)
        case .query: return try QueryCommand(executor: self).query(&call, session, output)
        case .count: return try CountCommand(executor: self).count(&call, session, output)
        case .distinct: return try DistinctCommand(executor: self).distinct(&call, session, output)
        case .splitPoints: return try SplitPointsCommand(executor: self).splitPoints(&call, payload, session, output)
        case .aggregate: return try AggregateCommand(executor: self).aggregate(&call, payload, session, output)
        case .materialize: return try MaterializeCommand(executor: self).materialize(&call, payload, session)
        case .explain: return try ExplainCommand(executor: self).explain(&call, payload, session)
        case .vectorSearch: return try VectorSearchCommand(executor: self).vectorSearch(&call, payload, session, output)
        case .textSearch, .hybridSearch: return try TextSearchCommand(executor: self).textSearch(&call, payload, session, output)
        case .commit: return try transactionCommands.resolveCommit(&call, session, output)
        case .begin, .abort: throw DocumentError(RequestFields.missing(.txn))
        case .connect: return try sessions.connect(call, as: principal, &session, output)
        case .bind: return try sessions.bind(call, &session, output)
        case .disconnect: return sessions.disconnect(call, session, output)
        case .status:
            let report = StatusReport(node: node, engine: engine.metrics(), visibility: session.visibility)
            return respond(report.reply, call, session, output)
        case .listOperations: return respond(operations.list(session), call, session, output)
        case .killOperation: return respond(try operations.kill(payload, session), call, session, output)
        case .slowQueries: return respond(try profiles.slowQueries(session), call, session, output)
        case .collectionLoad: return respond(profiles.collectionLoad(session), call, session, output)
        case .compact: return respond(try compaction.run(payload, session), call, session, output)
        case .cancel: return try sessions.cancel()
        case .cursorCredit: return try sessions.cursorCredit()
        case .listDatabases: return try CatalogCommands(executor: self).listDatabases(&call, session, output)
        case .listCollections: return try CatalogCommands(executor: self).listCollections(&call, session, output)
        case .createDatabase: return try CatalogCommands(executor: self).createDatabase(&call, session, output)
        case .dropDatabase:
            return respond(try CatalogCommands(executor: self).dropDatabase(&call), call, session, output)
        case .createCollection: return try CatalogCommands(executor: self).createCollection(&call, payload, session, output)
        case .renameCollection, .alterCollection, .alterIndex:
            return respond(try alterations.alter(&call, payload, session), call, session, output)
        case .renameDatabase:
            return respond(try alterations.renameDatabase(&call, payload), call, session, output)
        case .alterDatabase:
            return respond(try alterations.alterDatabase(&call, payload), call, session, output)
        case .adoptDatabase: return respond(try adoption.run(&call, payload), call, session, output)
        case .describeCollection:
            return respond(try alterations.describeCollection(&call, session), call, session, output)
        case .dropCollection: return try CatalogCommands(executor: self).dropCollection(&call, session, output)
        case .collectionStats: return try StatisticsCommands(executor: self).collectionStatistics(&call, payload, session)
        case .getDatabaseStats: return try StatisticsCommands(executor: self).databaseStatistics(&call, payload, session)
        case .createUser: return respond(try users.create(&call, payload, session), call, session, output)
        case .deleteUser: return respond(try users.delete(&call, payload, session), call, session, output)
        case .listUsers:
            try readConcern.awaitCatalog(&call)
            return respond(users.list(), call, session, output)
        case .changePassword: return respond(try users.changePassword(&call, payload, &session), call, session, output)
        case .alterUser: return respond(try users.alter(&call, payload, &session), call, session, output)
        case .detachAccounts: return respond(try accountCopies.detach(&call, payload), call, session, output)
        case .updateAccountCopy: return respond(try accountCopies.update(&call, payload), call, session, output)
        case .snapshotBegin, .snapshotGet, .snapshotDone:
            return try snapshots.run(call, payload, output) { respondNotFound(call, lsn: 0, output) }
        case .snapshotHash: return .continuing(SnapshotHash(worker.store))
        case .subscribeChanges:
            // The reason sends clients to the leader, whatever their read preference.
            guard !node.logHasFailed || !node.isStaleFollower else {
                throw DocumentError(
                    .staleRead, "The log of this node has failed, so it receives no more changes",
                    details: [.init("reason", "stale"), .init("retryable", .bool(true))])
            }
            let database: String? = try subscriptions.changeFilter(session).database
            try checkArrival(forSubscriptionTo: database)
            if session.needsPlacementCheck { try checkDirectory(forSubscriptionTo: database, &call) }
            return try subscriptions.subscribe(payload, session)
        case .unsubscribeChanges: return try subscriptions.unsubscribe()
        case .createConsumer, .advanceConsumer, .dropConsumer:
            return respond(try consumers.change(&call, payload, session), call, session, output)
        case .listConsumers: return respond(try consumers.list(&call, session), call, session, output)
        case .updateByFilter, .deleteByFilter:
            return try WriteByFilterCommands(executor: self).changeByFilter(&call, payload, session, output)
        case .createIndex: return try indexes.createIndex(&call, payload, session, output)
        case .dropIndex: return respond(try indexes.dropIndex(&call, session), call, session, output)
        case .listIndexes: return respond(try indexes.listIndexes(&call, session), call, session, output)
        default:
            // Responses, and messages between nodes, which client connections may not send.
            guard call.type.isMoveStep else { throw DocumentError.unknownType(call.type.rawValue) }
            return respond(try moves.run(&call, payload), call, session, output)
        }
    }

    // MARK: Handlers with components of their own

    @inline(__always) private var node: NodeContext { supply.node }

    @inline(__always)
    var transactionCommands: TransactionCommands {
        TransactionCommands(executor: self, manager: node.transactions, leases: node.jobs.leases, running: node.running)
    }

    private var leases: LeaseCommand {
        LeaseCommand(executor: self, leases: node.jobs.leases, scheduler: node.jobs.scheduler, expiry: node.jobs.leaseExpiry)
    }

    private var sessions: SessionCommands {
        SessionCommands(executor: self, membership: membership, authenticator: node.authenticator, tenants: tenants)
    }

    private var subscriptions: SubscriptionCommands {
        SubscriptionCommands(changes: node.changes, catalog: catalog, engine: engine, fields: fields)
    }

    private var consumers: ConsumerCommands {
        ConsumerCommands(executor: self, consumers: node.jobs.consumers, changes: node.changes)
    }

    private var channels: ChannelCommands { ChannelCommands(executor: self, tenants: tenants) }
    private var indexes: IndexCommands { IndexCommands(executor: self, indexes: node.jobs.indexes) }
    private var alterations: AlterCommands { AlterCommands(executor: self, storage: node.jobs.storage) }
    private var adoption: AdoptCommand { AdoptCommand(executor: self, moves: node.jobs.moves) }

    private var moves: MoveCommands {
        MoveCommands(
            executor: self, moves: node.jobs.moves, log: node.changes.log, consumers: node.jobs.consumers,
            indexes: node.jobs.indexes, authenticator: node.authenticator, running: node.running)
    }

    private var users: UserCommands {
        UserCommands(executor: self, authenticator: node.authenticator, courier: node.accountCourier, logger: node.logger)
    }

    private var accountCopies: AccountCopyCommands {
        AccountCopyCommands(executor: self, courier: node.accountCourier, logger: node.logger)
    }

    private var operations: OperationCommands {
        OperationCommands(running: node.running, store: node.store, logger: node.logger, fields: fields)
    }

    private var profiles: ProfileCommands {
        ProfileCommands(telemetry: telemetry, catalog: catalog, engine: engine, fields: fields)
    }

    private var compaction: CompactCommand {
        CompactCommand(compactor: node.jobs.compactor, catalog: catalog, engine: engine, fields: fields)
    }

    private var snapshots: SnapshotCommands {
        SnapshotCommands(checkpoints: node.checkpoints, replicationState: replicationState, logger: node.logger)
    }
}
