// BEGIN, COMMIT and ABORT (docs/internals/transactions.md).

import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTransactions
import NexaWire
import NexaWorkspace
import Synchronization

struct TransactionCommands: RequestHandler {
    let executor: Executor
    let manager: TransactionManager
    let leases: SnapshotLeases
    let running: RunningOperations

    static var leadershipChanged: DocumentError { lost("the leadership has changed") }

    private static func lost(_ reason: String) -> DocumentError {
        DocumentError(
            .transactionLost, "The transaction has not committed, \(reason): run it again", details: [.init("retryable", true)])
    }

    func begin(
        _ number: UInt64, in table: TransactionTable, _ call: inout Call, _ payload: Bytes, _ session: Session,
        _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        if !session.isUnlimited { try executor.access.authorize(.begin, session) }
        if let open = table[number] {
            // The requests after this BEGIN must not join the older transaction.
            let error: DocumentError = DocumentError.badField(.txn, "Transaction \(number) is already open: BEGIN does not nest")
            open.abort(error)
            throw error
        }
        let options: BeginOptions = try BeginOptions(fields, payload)
        if !options.isReadOnly, replicationState.isClosed { try executor.admitter.admitWrite(&call) }
        // Read before the snapshot: if it changes in between, the commit fails.
        let leadership: UInt64? = policy.isClustered && replicationState.leads ? replicationState.leadership : nil
        // COMMIT confirms a leadership by read index, but a follower's snapshot may be stale.
        if options.requiresLeader, policy.isClustered, leadership == nil { throw replicationState.notLeader }
        let visible: LSN = try readPosition(&call)
        let (id, now): (UInt64, UInt64) = (call.wait.claimOwner ?? running.takeID(), MonotonicClock.nanoseconds())
        let deadline: UInt64 = try fields.deadline(limit: manager.timeout, from: now) ?? .max
        let targets: [RetryToken.Target] = options.retry.targets.filter {
            !options.isReadOnly && mayWrite(session, in: .collection($0.collection.database, $0.collection.collection))
        }
        if !targets.isEmpty, call.wait.claimOwner == nil {
            let request = Claims.Request(owner: id, targets: targets, nanoseconds: options.retry.claimNanoseconds)
            if executor.claims.mustWait(request, claimsIfFree: options.retry.isStarving) {
                call.concern = nil
                return .wait(RequestWait(event: .claim, deadline: deadline, claim: request))
            }
        }
        do throws(DocumentError) {
            let transaction: Transaction =
                if let token = options.snapshot { try share(token) } else {
                    try makeTransaction(atLeast: visible, isReadOnly: options.isReadOnly)
                }
            // Below half of the limit nobody has to give way, so nothing is spent on telling tenants apart.
            let tenant: Tenant? = manager.openCount < manager.openCountMax / 2 ? nil : makeRoom(for: session)
            let open: OpenTransaction = try OpenTransaction(
                transaction, id: id, leadership: leadership, retry: options.retry,
                claimed: options.retry.isStarving || call.wait.claimOwner != nil ? targets : [], deadline: deadline, manager,
                worker.store.memory
            ) { [running, shares = tenant == nil ? nil : executor.tenants.transactionShares] in
                running.remove(id)
                if let tenant { shares?.remove(id, of: tenant) }
            }
            if let tenant {
                executor.tenants.transactionShares.add(id, of: tenant) { [weak open] in
                    open?.abort(Self.lost("its database or user had most of max-transactions, and another needed one"))
                }
            }
            let operation = RunningOperation(
                id: id, kind: "TRANSACTION", user: session.principal?.user.name, client: table.client, open.context
            ) { [weak open] in
                open?.abort(open?.context.revocation ?? DocumentError(.cancelled, "It was killed (KILL_OPERATION)"))
            }
            operation.update { ($0.state, $0.snapshotLSN) = (.idle, transaction.lsn) }
            running.add(operation)
            table[number] = open
            if options.isReadOnly {
                call.concern?.lsn = transaction.lsn
            } else if !fields.has(.readConcern) {
                // Its COMMIT confirms what it reads.
                call.concern = nil
            }
            call.wantsToken = false
            return respond(Reply(["lsn": .uint(transaction.lsn)], at: 0), call, session, output)
        } catch {
            executor.claims.release(id)
            throw error
        }
    }

    /// Returns the tenant of the session's transactions. At the limit, one of a tenant with more ends.
    @inline(never)
    private func makeRoom(for session: Session) -> Tenant {
        let database: String =
            session.database.isEmpty ? CatalogView.defaultDatabase : String(decoding: session.database, as: UTF8.self)
        let tenant: Tenant = executor.tenants.tenant(of: session, in: database)
        if manager.openCount >= manager.openCountMax {
            _ = executor.tenants.transactionShares.reclaim(1, by: .count, for: tenant)
        }
        return tenant
    }

    private func share(_ token: SnapshotToken) throws(DocumentError) -> Transaction {
        Transaction(sharing: try leases.use(token))
    }

    /// A transaction that may write reads everything applied, durable or not: it would conflict with
    /// those writes otherwise, and its own record follows them in the log.
    func makeTransaction(atLeast lsn: LSN, isReadOnly: Bool) throws(DocumentError) -> Transaction {
        let limit: Int? = isReadOnly ? nil : manager.readByteCountMax
        for _ in 0..<1_000 {
            let least: LSN = isReadOnly ? lsn : max(lsn, engine.appliedLSN)
            if let transaction = Transaction(worker.store, atLeast: least, readByteCountMax: limit) { return transaction }
            guard mayBlock else { throw .mustOffload }
            try engine.waitUntilApplied(max(least, catalog.view.lsn), mayBlock: true)
            catalog.waitForRename()
        }
        throw DocumentError(.overloaded, "The catalog changes too often for a transaction to begin")
    }

    func abort(_ number: UInt64, in table: TransactionTable, _ call: Call, _ session: Session, _ output: OutputBytes) -> Outcome {
        let open: OpenTransaction? = table[number]
        table[number] = nil
        open?.abort(OpenTransaction.notOpen)
        return respond(Reply(["aborted": .bool(open != nil)], at: engine.visibleLSN), call, session, output)
    }

    func commit(
        _ number: UInt64, in table: TransactionTable, _ call: inout Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        guard let open = table[number] else {
            guard fields.raw(.opID) != nil else { throw OpenTransaction.notOpen }
            if replicationState.isClosed { try executor.admitter.admitWrite(&call) }
            return try resolveCommit(&call, session, output)
        }
        do throws(DocumentError) {
            let outcome: Outcome = try open.committing { (transaction) throws(DocumentError) in
                do throws(DocumentError) {
                    return try commit(open, transaction, &call, session, output)
                } catch {
                    // The client runs it again, and its first write then waits for the cutover.
                    if error.isFenced { throw open.error(for: TransactionConflict(nil, .catalog)) }
                    throw error.code == .readOnly ? executor.admitter.refusedAsReadOnly(error, &call) : error
                }
            }
            table[number] = nil
            return outcome
        } catch {
            if !error.isDeferral { table[number] = nil }
            throw error
        }
    }

    private func commit(
        _ open: OpenTransaction, _ transaction: Transaction, _ call: inout Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        func checkLeadership() throws(DocumentError) {
            guard let began = open.leadership else { return }
            guard replicationState.leadership == began, replicationState.leads else { throw Self.leadershipChanged }
        }
        func commitWithoutRecord() throws(DocumentError) -> Outcome {
            try checkLeadership()
            try executor.readConcern.confirm(&call, transaction.lsn, asLeader: open.leadership != nil)
            return respond(Reply(["written": 0], at: transaction.lsn, hold: transaction.lsn), call, session, output)
        }
        guard transaction.workspace.hasWrites else { return try commitWithoutRecord() }
        if replicationState.isClosed { try executor.admitter.admitWrite(&call) }
        let byteCount: Int = transaction.workspace.writes.byteCount + transaction.readByteCount
        if !mayBlock && byteCount > BatchWriteCommand.inlineBatchByteCountMax { throw .mustOffload }
        try checkPressure()
        try call.applyWriteConcern(fields, policy)
        try checkLeadership()
        if policy.isClustered, open.leadership == nil { throw Self.leadershipChanged }
        guard let writes = TransactionCommitter(worker).finalWrites(of: transaction) else {
            throw open.error(for: TransactionConflict(nil, .catalog))
        }
        if let denied = writes.first(where: { !mayWrite(session, in: .collection($0.collection.database, $0.collection.name)) }) {
            throw DocumentError(.forbidden, "Permission denied: the user may no longer write in '\(denied.collection.database)'")
        }
        if executor.claims.isActive.load(ordering: .relaxed), let conflict = claimed(writes, notBy: open) {
            throw open.error(for: conflict)
        }
        var options: WriteOptions = try writeOptions(call, session)
        // It can have written to any database.
        options.isMetered = session.hasLimits
        switch try TransactionCommitter(worker).commit(
            transaction, writes, options: options, operation: try fields.idempotencyKey())
        {
        case .conflict(let conflict): throw open.error(for: conflict)
        // Its writes have cancelled out.
        case .committed(_, 0) where fields.raw(.opID) == nil: return try commitWithoutRecord()
        case let outcome: return respond(to: outcome, call, session, output)
        }
    }

    private func claimed(_ writes: [FinalWrite], notBy open: OpenTransaction) -> TransactionConflict? {
        var key: DocumentKey = ""
        let claim = executor.claims.first(notOf: open.id) { target in
            if open.claimed.contains(where: target.overlaps) { return false }
            let write: FinalWrite? = writes.first {
                CollectionName($0.collection) == target.collection && target.key?.bytes.elementsEqual($0.key) ?? true
            }
            if let write { key = DocumentKey(bytes: write.key) }
            return write != nil
        }
        return claim.map { TransactionConflict($0.target.collection, .document(key)) }
    }

    /// COMMIT without an open transaction.
    func resolveCommit(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        guard let operation = try fields.idempotencyKey() else {
            throw DocumentError.badField(.txn, "COMMIT needs 'txn' or 'op_id'")
        }
        guard mayWrite(session, in: .node) else {
            throw DocumentError(.forbidden, "Permission denied: resolving a COMMIT needs the role write")
        }
        try checkPressure()
        try call.applyWriteConcern(fields, policy)
        return respond(
            to: try TransactionCommitter(worker).resolve(operation, options: try writeOptions(call, session)), call, session,
            output)
    }

    private func respond(to outcome: CommitOutcome, _ call: Call, _ session: Session, _ output: OutputBytes) -> Outcome {
        switch outcome {
        case .committed(let lsn, let count):
            return respond(Reply(["written": .int(Int64(count))], committedAt: lsn), call, session, output)
        case .fenced(let lsn):
            // The client runs the transaction again on this error, so it waits like a write.
            executor.fail(Self.lost("and its op_id is now spent"), session, requestID: call.requestID, into: output)
            return .responded(hold: lsn, commitCount: 1)
        case .conflict: preconditionFailure("a conflict is thrown")
        }
    }

    private func mayWrite(_ session: Session, in scope: Scope) -> Bool {
        session.isUnlimited || Authorization.decide(session.principal, .update, needs: .writeData, in: scope) == .allowed
    }
}
