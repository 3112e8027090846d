/// Executes requests: on an event loop if the data is in memory, otherwise in the work pool.
///
/// An executor belongs to one thread, with its document worker and scratch memory. `execute` returns
/// all that a caller needs; only profiling reads the state of the last request. A command reads its
/// fields as slices of the payload and writes its response directly into the connection's output;
/// PING, READ and CREATE allocate nothing here. A failed command leaves only its ERROR frame.
/// `Executor+Checks.swift` lists the checks of a request, and `Dispatch.swift` the handlers.

import NexaAccess
import NexaAggregation
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaResources
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaTransactions
import NexaWire
import Synchronization

package final class Executor {
    let supply: HandlerSupply
    let policy: RequestPolicy
    let membership: Membership
    let tenants: TenantLimiter
    let telemetry: NodeTelemetry
    package let buffers: BufferBudget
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
    let requiresAudit: Bool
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
    var isolatedPayload: OutputBytes?
    /// That of the last pipeline in the pool, until its task takes it.
    var pipelineAccess: PipelineAccess?
    /// `max-frame`, less what the edge will add to the response that is being written.
    var responseByteCountMax: Int
    /// The edge compresses the response that is being written, once it has added to it.
    var defersCompression: Bool = false
    /// The matches of the last QUERY that returned no rows, as with `limit: 0`.
    var unreturnedCount: Int = 0
    /// The last request of a session with limits may write to a database with a storage limit.
    var isMetered: Bool = false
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
        supply = HandlerSupply(node)
        policy = node.policy
        membership = node.membership
        tenants = node.tenants
        telemetry = node.telemetry
        buffers = node.buffers
        self.mayBlock = mayBlock
        (audits, requiresAudit) = (node.telemetry.audit != nil, node.telemetry.audit?.isRequired == true)
        worker = node.store.makeWorker()
        worker.context.mode = .inline
        worker.quota = node.tenants
        worker.updateFields.pipelineCompiler = UpdateStageCompiler(node.store)
        finder = ValueFinder(node.store)
        metrics = node.telemetry.makeMetrics()
        responseByteCountMax = node.policy.frameByteCountMax
        engine = node.engine
        catalog = node.store.catalog
        replicationState = node.replicationState
        (self.takeSpareTime, self.releaseAfterResponse) = (takeSpareTime, releaseAfterResponse)
        access = AccessCheck(authenticator: node.authenticator, catalog: node.store.catalog, fields: fields)
        admitter = WriteAdmitter(policy: node.policy, membership: node.membership, fields: fields)
        readConcern = ReadConcernCheck(node.policy, node.membership, node.engine, fields)
        claims = node.transactions.claims
        load = node.telemetry.load.makeMeter(slotCount: mayBlock ? 16 : 256)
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
            let payload: Bytes = try receive(type, payload, isValidated: isValidated, &session)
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

    /// Responds with an error in the connection's dialect.
    package func fail(_ error: DocumentError, _ session: Session, requestID: UInt32?, into output: OutputBytes) {
        let error: DocumentError = task?.timeLimit?.naming(error, by: task!.context.deadline) ?? error
        metrics.countError(error.code)
        errorCode = error.code
        let type: MessageType = error.code == .duplicate && session.dialect.has(.sendsDuplicateFrames) ? .duplicate : .error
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
