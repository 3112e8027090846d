/// Executes requests: on an event loop if the data is in memory, otherwise in the work pool.
///
/// An executor belongs to one thread, with its document worker and scratch memory. `execute` returns
/// all that a caller needs; only profiling reads the state of the last request. A command reads its
/// fields as slices of the payload and writes its response directly into the connection's output;
/// PING, READ and CREATE allocate nothing here. A failed command leaves only its ERROR frame.
/// `Dispatch.swift` lists the handlers.

import NexaAccess
import NexaAggregation
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaTransactions
import NexaWire
import Synchronization

package final class Executor {
    package let node: NodeContext
    let worker: DocumentWorker
    /// For queries by one value.
    let finder: ValueFinder
    /// The rows of a read on an event loop, which ends before the next begins.
    let trialPage = OutputBytes()
    package let metrics: LoopMetrics
    package let engine: Engine
    let catalog: Catalog
    let replicationState: ReplicationState
    /// This thread may wait for the disk and take its time.
    let mayBlock: Bool
    /// The node has an audit log.
    package let audits: Bool
    private let requiresAudit: Bool
    package let fields = RequestFields()
    package let messages = MessageTable()
    package let inflater = FrameInflater(codec: .liblz4)
    /// On an event loop: whether it has time for work that would otherwise be offloaded.
    let takeSpareTime: () -> Bool
    /// On an event loop: keeps the operators of a finished read until its response is sent.
    let releaseAfterResponse: (AnyObject) -> Void
    let access: AccessCheck
    let admitter: WriteAdmitter
    let readConcern: ReadConcernCheck
    let claims: Claims
    package let load: LoadMeter
    /// Backs the fields of the last CHANNEL_WRITE if it had invalid items.
    private var isolatedPayload: OutputBytes?
    /// That of the last pipeline in the pool, until its task takes it.
    var pipelineAccess: PipelineAccess?
    /// The task whose turn it is.
    var task: PoolTask?
    /// The `txn` of the last request.
    package internal(set) var transactionNumber: UInt64?
    /// The collection of the last request; 0: none.
    package internal(set) var collectionID: UInt32 = 0
    /// The error of the last request; nil if it succeeded.
    package internal(set) var errorCode: ErrorCode?

    package init(
        node: NodeContext, mayBlock: Bool, takeSpareTime: @escaping () -> Bool = { false },
        releaseAfterResponse: @escaping (AnyObject) -> Void = { _ in }
    ) {
        self.node = node
        self.mayBlock = mayBlock
        (audits, requiresAudit) = (node.audit != nil, node.audit?.isRequired == true)
        worker = node.store.makeWorker()
        worker.context.mode = .inline
        worker.updateFields.pipelineCompiler = UpdateStageCompiler(node.store)
        finder = ValueFinder(node.store)
        metrics = node.makeMetrics()
        engine = node.engine
        catalog = node.store.catalog
        replicationState = node.replicationState
        (self.takeSpareTime, self.releaseAfterResponse) = (takeSpareTime, releaseAfterResponse)
        access = AccessCheck(node: node, fields: fields)
        admitter = WriteAdmitter(node: node, fields: fields)
        readConcern = ReadConcernCheck(node: node, fields: fields)
        claims = node.transactions.claims
        load = node.load.makeMeter(slotCount: mayBlock ? 16 : 256)
    }

    /// Executes one request. `payload` is the frame's payload, inflated; `isValidated` says that it
    /// was checked before. `task` is given for a request that LIST_OPERATIONS shows,
    /// `principal` for a CONNECT whose credentials were accepted.
    ///
    /// `concern` is nil on entry, and is set to what the response, or the first one of long work,
    /// must wait for besides the local WAL. It is not part of the outcome, because in a cluster
    /// most writes have one: an `indirect` case would allocate, and a larger result is copied
    /// through its value witnesses.
    package func execute(
        type: MessageType, requestID: UInt32?, wantsToken: Bool, payload: UnsafeRawBufferPointer, isValidated: Bool = false,
        session: inout Session, floor: LSN, wait: WaitState = WaitState(), principal: Principal? = nil,
        task: PoolTask? = nil, into output: OutputBytes, concern: inout PendingConcern?
    ) -> Outcome {
        let isSlowed =
            !session.features.isEmpty
            && (engine.pressure > Self.pressureMax && engine.exceedsAdmittedRate(byteCount: payload.count)
                || replicationState.isSlowing)
        var call = Call(
            type: type, requestID: requestID, wantsToken: wantsToken, isSlowed: isSlowed, floor: floor, wait: wait)
        let start = output.byteCount
        (collectionID, errorCode, transactionNumber) = (0, nil, nil)
        var isParsed: Bool = false
        do throws(DocumentError) {
            if case .ping = type {
                pong(call, output)
                return .responded(hold: 0, commitCount: 0)
            }
            if session.usersVersion != catalog.usersVersion || !session.isUnlimited {
                try access.authenticate(type, &session, countsAnonymous: !mayBlock)
            }
            let acceptsCompact = session.features.contains(.compact)
            var payload: Bytes = payload
            if case .channelWrite = type {
                payload = try parseChannelWrite(payload)
            } else if isValidated || !fields.scan(payload, type: type, acceptsCompact: acceptsCompact) {
                try parse(payload, type, acceptsCompact: acceptsCompact, isValidated: isValidated)
            }
            if replicationState.hasOlderNode { try replicationState.refuseTypedValues(in: payload, of: type) }
            if requiresAudit { try requireAuditLog(type, payload, session) }
            isParsed = true
            if fields.has(.txn) {
                let outcome: Outcome = try Statements(executor: self).execute(&call, payload, &session, task, output)
                concern = call.concern
                return outcome
            }
            try admit(&call, payload, session, task)
            let outcome = try dispatch(&call, payload, &session, principal, output)
            concern = call.concern
            return outcome
        } catch {
            output.truncate(to: start)
            if !isParsed {
                // The fields may point into the payload of an earlier request.
                try? fields.parse(UnsafeRawBufferPointer(start: nil, count: 0), type: type, acceptsCompact: false)
                if messages.isWrite(type) { session.transactions?.abortAll(error) }
            }
            var error = error.code == .readOnly && messages.isWrite(type) ? admitter.refusedAsReadOnly(error, &call) : error
            if error.isFenced { error = waitAtFence(&call) }
            switch error.deferral {
            case .offload: return .offload
            case .wait: return call.requestWait.map { .wait($0) } ?? .waitForMemory
            case nil: return fail(error, call, session, output, &concern)
            }
        }
    }

    /// The slow path: validates the payload and collects its fields in two passes, with precise
    /// errors.
    @inline(never)
    func parse(
        _ payload: UnsafeRawBufferPointer, _ type: MessageType, acceptsCompact: Bool, isValidated: Bool
    ) throws(DocumentError) {
        if !isValidated, !payload.isEmpty, !payloadIsValid(payload), let error = validate(payload).error {
            throw DocumentError(error)
        }
        do throws(WireError) {
            try fields.parse(payload, type: type, acceptsCompact: acceptsCompact)
        } catch {
            throw DocumentError(error)
        }
        if fields.rawCollation != nil, !messages.takes("collation", in: type) { try fields.checkCollation(in: type) }
    }

    /// Returns the payload to execute. That may be a copy, so an earlier attempt says nothing about
    /// the validity of `payload`.
    @inline(never)
    private func parseChannelWrite(_ payload: Bytes) throws(DocumentError) -> Bytes {
        isolatedPayload = nil
        if fields.scan(payload, type: .channelWrite, acceptsCompact: false) { return payload }
        if !payloadIsValid(payload) { isolatedPayload = InvalidItems.isolate(in: payload) }
        let executed: Bytes = isolatedPayload?.bytes ?? payload
        try parse(executed, .channelWrite, acceptsCompact: false, isValidated: false)
        return executed
    }

    /// The checks that precede every command.
    @inline(__always)
    func admit(_ call: inout Call, _ payload: Bytes, _ session: Session, _ task: PoolTask?, isStatement: Bool = false)
        throws(DocumentError)
    {
        if !session.isUnlimited { try access.authorize(call.type, session, payload) }
        if session.hasLimits {
            if catalog.hasClosedDatabases || node.directory != nil { try checkPlacement(&call, session) }
            try checkLimits(call.type, session)
        }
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
        session.refresh(node.authenticator)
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
        let end = try? fields.deadline(limit: node.requestLimit, from: 1)
        let nanoseconds: UInt64? = end.map { $0 - 1 }
        let tenant: TenantLimit? = session.hasLimits ? timeLimit(task.type, session, below: nanoseconds) : nil
        task.parsed(
            database: names.database, collection: names.collection,
            limitNanoseconds: tenant.map { UInt64($0.value) * 1_000_000 } ?? nanoseconds, setBy: tenant)
    }

    /// Responds with an error in the connection's dialect.
    package func fail(_ error: DocumentError, _ session: Session, requestID: UInt32?, into output: OutputBytes) {
        let error: DocumentError = task?.timeLimit?.naming(error, by: task!.context.deadline) ?? error
        metrics.countError(error.code)
        errorCode = error.code
        let type: MessageType = error.code == .duplicate && session.takesDuplicateFrames ? .duplicate : .error
        output.writeErrorFrame(error.wireError, requestID: requestID, type: type)
    }

    private func fail(
        _ error: DocumentError, _ call: Call, _ session: Session, _ output: OutputBytes, _ concern: inout PendingConcern?
    ) -> Outcome {
        fail(error, session, requestID: call.requestID, into: output)
        guard error.code.mayRevealData else { return .responded(hold: 0, commitCount: 0) }
        concern = call.concern
        if concern?.isWrite == false { return .responded(hold: engine.visibleLSN, commitCount: 0) }
        // A retrying client takes an existing key or a newer revision as proof of its write, so those
        // errors wait for the WAL even without a concern.
        let waits: Bool = concern != nil || error.code == .duplicate || error.code == .conflict
        return .responded(hold: waits ? engine.appliedLSN : 0, commitCount: 0)
    }

    /// The database of the request just executed, while its payload is alive.
    package func requestedDatabase(_ session: Session) -> String { fields.databaseOfCollection(session) }

    /// Of the request just executed, while its payload is alive.
    package var queryParts: QueryParts { QueryParts(fields) }

    /// Drops cached views of the engine, so that an idle thread keeps no memory of it alive.
    package func releaseViews() {
        worker.release()
        isolatedPayload = nil
    }

    /// Above this the engine delays writers, and their clients are asked to slow down.
    static let pressureMax = 0.5

    private func pong(_ call: Call, _ output: OutputBytes) {
        let mark = begin(.pong, call, lsn: call.wantsToken ? readLSN(call) : 0, output)
        output.writeMapHeader(2)
        output.writeString("status")
        output.writeString("ok")
        output.writeString("timestamp")
        output.writeDouble(TimeOfDay.now().fractionalSeconds)
        output.endFrame(mark)
    }
}
