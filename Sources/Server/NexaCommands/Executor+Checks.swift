// The checks between a frame and its handler, in their order. The first that fails decides the
// response, and none has changed a document by then.
//
//   1. authentication   before the payload is read: a stranger gets no parser to attack
//   2. syntax           everything below reads fields
//   3. audit log        a denial has to be recorded too
//      (a statement finds its transaction here, so that a failure below aborts it)
//   4. authorization    before anything that tells about a database, or uses up its limits
//   5. placement        another cluster's database has its limits and its leader there; a throttled
//                       write has to wait before it takes anything
//   6. tenant limits    before the request waits for anything
//   7. time limit       so that the waits below have a deadline, and LIST_OPERATIONS shows them
//   8. write gate       only the leader's claims and idempotency keys count
//   9. claims           a starving transaction goes first
//  10. fields           one that the handler would ignore is refused without the hop to the pool
//  11. thread           last, because the pool repeats all checks
//
// A check is one line: a test of a flag, and a call out of line. That is all it costs a request to
// which it does not apply.

import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaTransactions
import NexaWire
import Synchronization

extension Executor {
    /// Checks 1 to 3. Returns the payload to execute.
    @inline(__always)
    func receive(_ type: MessageType, _ frame: Bytes, isValidated: Bool, _ session: inout Session) throws(DocumentError) -> Bytes
    {
        let mayLackLogIn: Bool = session.usersVersion != catalog.usersVersion || !session.isUnlimited
        if mayLackLogIn { try access.authenticate(type, &session, countsAnonymous: !mayBlock) }
        let payload: Bytes = try readFields(
            frame, type, acceptsCompact: session.features.contains(.compact), isValidated: isValidated)
        if requiresAudit { try requireAuditLog(type, payload, session) }
        return payload
    }

    /// Checks 4 to 11.
    @inline(__always)
    func admit(_ call: inout Call, _ payload: Bytes, _ session: Session, _ task: PoolTask?, isStatement: Bool = false)
        throws(DocumentError)
    {
        if !session.isUnlimited { try access.authorize(call.type, session, payload) }
        if session.needsPlacementCheck { try checkPlacement(&call, payload, session) }
        if session.hasLimits { try checkLimits(call.type, session) }
        if let task { describe(to: task, session) }
        if replicationState.isClosed, messages.isWrite(call.type) { try admitter.admitWrite(&call) }
        if !isStatement, claims.isActive.load(ordering: .relaxed) { try Statements(executor: self).yieldToClaims(&call, session) }
        if fields.has(.opID) { try checkIdempotencyKey(call) }
        if fields.needsCheck { try checkFields(payload, as: call.type) }
        // A pattern, because `==` of another module's enum is called through its witness table.
        if !mayBlock, case .pool = messages.place(of: call.type) { throw .mustOffload }
    }

    /// Grows with every change of a user or of a collection's name. The catalog advances the two
    /// counters one after the other, so neither is enough alone.
    var accessVersion: UInt64 { catalog.version &+ catalog.usersVersion }

    /// Authorizes a running request again when `accessVersion` has grown. Throws NO_SUCH_COLLECTION
    /// if its collection has been given a name under which the user may not run it.
    func reauthorize(
        _ type: MessageType, _ payload: Bytes, _ session: inout Session, collectionID: UInt32
    ) throws(DocumentError) {
        session.refresh(access.authenticator)
        if session.isUnlimited { return }
        try access.authenticate(type, &session, countsAnonymous: false)
        try parse(payload, type, acceptsCompact: session.features.contains(.compact), isValidated: true)
        try access.authorize(type, session, payload)
        let need: Need = AccessCheck.need(type.need, ofOwnCollectionIn: type)
        guard let current = catalog.view.collection(id: collectionID),
            Authorization.decide(session.principal, type, needs: need, in: .collection(current.database, current.name))
                != .allowed
        else { return }
        let names = fields.requestedNames(session)
        throw Catalog.noSuchCollection(names.collection, database: names.database)
    }

    @inline(never)
    private func describe(to task: PoolTask, _ session: Session) {
        let names = fields.requestedNames(session)
        // A malformed `timeout_ms` is refused by the commands that take one.
        let end = try? fields.deadline(limit: policy.requestLimit, from: 1)
        let nanoseconds: UInt64? = end.map { $0 - 1 }
        let tenant: TenantLimit? = session.hasLimits ? timeLimit(task.type, session, below: nanoseconds) : nil
        task.parsed(
            database: names.database, collection: names.collection,
            limitNanoseconds: tenant.map { UInt64($0.value) * 1_000_000 } ?? nanoseconds, setBy: tenant)
    }
}
