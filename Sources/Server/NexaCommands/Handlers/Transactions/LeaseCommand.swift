import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTransactions
import NexaWire

/// LEASE_SNAPSHOT (docs/reference/protocol.md). It runs in the work pool.
struct LeaseCommand: RequestHandler {
    let executor: Executor
    let leases: SnapshotLeases
    let scheduler: JobScheduler
    let expiry: JobScheduler.Handle

    private static let millisecondsDefault: UInt64 = 600_000
    private static let millisecondsMax: UInt64 = 3_600_000

    func lease(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Reply {
        _ = try fields.text(.database)
        let holder: SnapshotLeases.Holder = holder(session)
        var given: SnapshotToken?
        if let value = fields.other("snapshot", in: payload, of: .leaseSnapshot) { given = try SnapshotToken(field: value) }
        let nanoseconds: UInt64 = try milliseconds(in: payload, mayBeZero: given != nil || fields.raw(.name) != nil) * 1_000_000
        if let name = try fields.text(.name) {
            guard name.count <= 128 else { throw DocumentError.badField(.name, "'name' must have at most 128 bytes") }
            given = leases.bind(name.text, to: given, for: holder)
            if given == nil { throw SnapshotLeases.lost("no snapshot has that name") }
        }
        do throws(DocumentError) { return try lease(given, for: nanoseconds, &call, holder) } catch var error {
            // The client may not know which token the name stands for.
            if let given, !error.isDeferral { error.details.append(.init("snapshot", .binary(given.encoded))) }
            throw error
        }
    }

    private func holder(_ session: Session) -> SnapshotLeases.Holder {
        let (user, database): (String?, String) = (session.principal?.user.name, fields.requestedDatabase(session))
        let tenant: Tenant = executor.tenants.tenant(of: session, in: database)
        guard case .database = tenant else { return SnapshotLeases.Holder(user: user, tenant: tenant, database: "") }
        return SnapshotLeases.Holder(user: user, tenant: tenant, database: database)
    }

    private func lease(
        _ given: SnapshotToken?, for nanoseconds: UInt64, _ call: inout Call, _ holder: SnapshotLeases.Holder
    ) throws(DocumentError) -> Reply {
        let visible: LSN = try readPosition(&call)
        let token: SnapshotToken
        if let given {
            token = given
            if nanoseconds == 0 {
                leases.release(given)
            } else if try leases.renew(given, for: nanoseconds) == nil {
                leases.add(try take(given, &call), as: given, for: nanoseconds, by: holder)
            }
        } else {
            let transaction: Transaction = try executor.transactionCommands.makeTransaction(
                atLeast: visible, isReadOnly: true)
            token = SnapshotToken(
                epoch: replicationState.token(at: transaction.lsn, engine).epoch, lsn: transaction.lsn,
                microseconds: transaction.workspace.microseconds)
            leases.add(transaction, as: token, for: nanoseconds, by: holder)
        }
        scheduler.wake(expiry)
        let lsn: LSN = given == nil ? token.lsn : visible
        call.concern?.lsn = lsn
        return Reply(
            ["snapshot": .binary(token.encoded), "epoch": .uint(token.epoch), "lsn": .uint(token.lsn)], at: lsn, hold: lsn)
    }

    /// Pins the position of a token, once this node has it in the same history.
    private func take(_ token: SnapshotToken, _ call: inout Call) throws(DocumentError) -> Transaction {
        let position = LogPosition(epoch: token.epoch, lsn: token.lsn)
        _ = try executor.readConcern.position(&call, visible: engine.visibleLSN, after: position)
        // An old time would show documents that have long expired.
        guard token.microseconds > worker.store.clock.expiryMicroseconds() - Int64(Self.millisecondsMax) * 1_000 else {
            throw SnapshotLeases.lost("it is too old to be leased again")
        }
        guard let transaction = Transaction(worker.store, exactly: token.lsn, microseconds: token.microseconds) else {
            throw SnapshotLeases.lost("a flush, a compaction or a change of the catalog has passed it")
        }
        return transaction
    }

    private func milliseconds(in payload: Bytes, mayBeZero: Bool) throws(DocumentError) -> UInt64 {
        guard let value = fields.other("lease_ms", in: payload, of: .leaseSnapshot) else { return Self.millisecondsDefault }
        var reader = MessagePackReader(value)
        guard let count = try? reader.readUInt64(), count <= Self.millisecondsMax, count > 0 || mayBeZero else {
            throw DocumentError(
                .badRequest, "'lease_ms' must be 1 to \(Self.millisecondsMax), or 0 to release a 'snapshot'",
                details: [.init("field", "lease_ms")])
        }
        return count
    }
}
