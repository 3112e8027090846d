import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaTransactions
import NexaWire

/// The part of a `PoolTask` that runs on pool threads: it executes the request, and then steps its
/// long work in time slices.
struct TaskExecution: ~Copyable {
    typealias Turn = PoolTask.Turn

    private(set) var session: Session
    /// The payload failed to inflate, so later input on the connection cannot be trusted.
    private(set) var isBroken = false

    private var payload: RequestPayload
    private var isValidated: Bool
    private(set) var work: LongWork?
    /// The transaction in which `work` runs, or ran before it was restarted.
    private var transaction: OpenTransaction?
    /// What its response waits for besides local durability.
    var concern: PendingConcern?
    /// `Engine.pinGeneration` at the first turn, or at the last `releasePins`.
    private var pinGeneration: UInt64?
    private var sliceCount: Int = 0
    /// `Executor.accessVersion` before the request was last authorized.
    private var authorizedVersion: UInt64 = 0
    private var pipelineAccess: PipelineAccess?

    init(_ payload: consuming RequestPayload, isValidated: Bool, session: Session) {
        self.payload = payload
        self.isValidated = isValidated
        self.session = session
    }

    /// Call before a turn reads anything.
    mutating func trackPins(of engine: Engine) { if pinGeneration == nil { pinGeneration = engine.pinGeneration } }

    /// One turn of `task`.
    mutating func run(_ task: PoolTask, _ executor: Executor, othersWait: () -> Bool) -> Turn {
        let call = Call(
            type: task.type, requestID: task.requestID, wantsToken: task.wantsToken, isSlowed: false, floor: task.floor,
            wait: task.wait)
        /// Made by the first step, after `begin` may have changed the session.
        var slice: OperationSlice?
        while true {
            if !task.type.isWrite { executor.engine.noteReadSlice() }
            let frameStart = task.output.byteCount
            do throws(DocumentError) {
                let revoked = try revocation(task, executor)
                if let error = task.endingError ?? revoked {
                    guard let operation = work?.operation, operation.hasPartialResult,
                        case .responded(let hold, let count) = operation.respondToCancellation(
                            slice ?? makeSlice(task, executor, call))
                    else { throw error }
                    return .finished(hold: hold, commitCount: count)
                }
                guard let work else {
                    try inflate()
                    if let turn = begin(task, executor) { return turn }
                    continue
                }
                if slice == nil { slice = makeSlice(task, executor, call) }
                switch try step(task, work, &slice!) {
                case .paused:
                    task.endAdmission()
                    slice!.call.wait.endAdmission()
                    try task.context.settle()
                    if othersWait() { return .again }
                    // A request that runs alone keeps its iterator for some 300 ms.
                    sliceCount += 1
                    if sliceCount % 64 == 0 { releasePins(executor) }
                    task.operation?.update { work.operation.report(to: &$0) }
                case .chunk:
                    try task.context.settle()
                    task.context.mode = .committed
                    return task.isSpooling ? .spooled : .chunk
                case .responded(let hold, let commitCount): return .finished(hold: hold, commitCount: commitCount)
                }
            } catch {
                task.output.truncate(to: frameStart)
                if error.code == .cancelled, work?.operation.hasPartialResult == true { continue }
                if error.deferral == .wait { return slice?.call.requestWait.map(Turn.waiting) ?? yieldForMemory(task) }
                if error.deferral == .offload, canLeaveLane(task) { return .outgrown }
                // Earlier writes of this request, or the state that an error reveals, may not be
                // durable yet, so the response waits for the WAL. `appliedLSN` can be below the
                // request's own commits while another thread is still applying an earlier one.
                let hold = work != nil && task.type.isWrite ? executor.engine.newestLSN : 0
                if !error.code.mayRevealData { concern = nil }
                abortTransaction(of: task, error)
                executor.fail(work?.operation.fail(with: error) ?? error, session, requestID: task.requestID, into: task.output)
                return .finished(hold: hold, commitCount: hold > 0 ? 1 : 0)
            }
        }
    }

    /// The error of long work whose user has lost the right to it, or whose database is full; checked before every slice. It
    /// ends the work like a cancellation, so a change by filter reports its progress.
    private mutating func revocation(_ task: PoolTask, _ executor: Executor) throws(DocumentError) -> DocumentError? {
        if work != nil, task.type.addsDataInSlices, session.hasLimits {
            do throws(DocumentError) { try executor.tenants.checkStorage(of: task.database) } catch { return error }
        }
        let version = executor.accessVersion
        guard work != nil, version != authorizedVersion else { return nil }
        do throws(DocumentError) {
            try executor.reauthorize(task.type, payload.bytes, &session, collectionID: task.meter.collectionID)
            try pipelineAccess?.reauthorize(session)
        } catch {
            // A report of progress would give the new name of a moved collection.
            if error.code == .noSuchCollection { throw error }
            return error
        }
        authorizedVersion = version
        return nil
    }

    /// Neither a paused request nor the thread that ran it may pin a flushed memtable or a large
    /// block.
    mutating func releasePins(_ executor: Executor) {
        if releaseIterators(executor.engine) { executor.releaseViews() }
    }

    /// Returns whether the engine has retired anything since the last call.
    mutating func releaseIterators(_ engine: Engine) -> Bool {
        let generation = engine.pinGeneration
        guard generation != pinGeneration else { return false }
        pinGeneration = generation
        work?.releaseIterators()
        return true
    }

    func anyOrderHelps(_ task: PoolTask, _ executor: Executor) -> Bool {
        guard work != nil, executor.messages.takes("any_order", in: task.type), let status = task.operation?.status,
            let collection = executor.catalog.view.collection(id: task.meter.collectionID)
        else { return false }
        return AnyOrderTrial(executor: executor).helps(task.type, payload.bytes, session, collection, status)
    }

    mutating func dropWork() { work = nil }

    private func makeSlice(_ task: PoolTask, _ executor: Executor, _ call: Call) -> OperationSlice {
        OperationSlice(executor: executor, call: call, session: session, output: task.output, streamID: task.streamID)
    }

    var rows: RowStream? { work?.operation.rows }

    private func step(_ task: PoolTask, _ work: LongWork, _ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        func step(in transaction: Transaction?) throws(DocumentError) -> OperationStep {
            slice.call.transaction = transaction
            defer { slice.call.transaction = nil }
            guard task.isSpooling else { return try work.step(&slice) }
            return try rows?.spool() == false ? .paused : .chunk
        }
        guard let transaction else { return try step(in: nil) }
        slice.call.wantsToken = false
        let statements = Statements(executor: slice.executor)
        let result = try statements.run(in: transaction, task.type, step, database: { task.database })
        if case .responded = result { return .responded(hold: 0) }
        return result
    }

    func abortTransaction(of task: PoolTask, _ cause: DocumentError) {
        guard task.type.isWrite, let table = session.transactions else { return }
        if task.order.mayBeInTransaction && transaction == nil { return table.abortAll(cause) }
        (transaction ?? task.order.transactionNumber.flatMap { table[$0] })?.abort(cause)
        if task.type == .commit, let number = task.order.transactionNumber { table[number] = nil }
    }

    /// Whether another lane takes what this one has to offload.
    private func canLeaveLane(_ task: PoolTask) -> Bool {
        task.context.mode == .inline || (task.context.isCostly && task.lane == .largeWrite)
    }

    private mutating func yieldForMemory(_ task: PoolTask) -> Turn {
        assert(task.context.mustWait, "a request waits for an event or for work memory")
        // A read restarts, so that it pins nothing while it waits. A change by filter keeps its
        // progress.
        if !task.type.isWrite || work?.operation.isRestartable == true { work = nil }
        task.output.removeAll(keepingCapacity: false)
        return .waitingForMemory
    }

    private mutating func inflate() throws(DocumentError) {
        do throws(WireError) { try payload.inflate() } catch {
            isBroken = true
            throw DocumentError(error)
        }
    }

    /// Executes the request; nil when it continues as `work`.
    private mutating func begin(_ task: PoolTask, _ executor: Executor) -> Turn? {
        var pending: PendingConcern?
        authorizedVersion = executor.accessVersion
        let outcome = executor.execute(
            type: task.type, requestID: task.requestID, wantsToken: task.wantsToken, payload: payload.bytes,
            isValidated: isValidated, session: &session, floor: task.floor, wait: task.wait,
            task: task.operation == nil ? nil : task, into: task.output, concern: &pending)
        (isValidated, pipelineAccess) = (true, executor.pipelineAccess.take())
        task.meter.collectionID = executor.collectionID
        task.meter.parts = task.type == .ping ? QueryParts() : executor.queryParts
        if executor.audits {
            let changedCatalog: Bool = task.type.isWrite && executor.accessVersion != authorizedVersion
            task.meter.audit =
                executor.auditRecord(task.type, payload.bytes, session, changedCatalog: changedCatalog) ?? task.meter.audit
        }
        concern = pending
        switch outcome {
        case .responded(let hold, let commitCount): return .finished(hold: hold, commitCount: commitCount)
        case .work(let work):
            (self.work, task.context.defersCostlyPatterns) = (work, false)
            transaction = work.transaction
            return nil
        case .wait(let wait): return .waiting(wait)
        case .waitForMemory: return yieldForMemory(task)
        case .offload: if canLeaveLane(task) { return .outgrown }
        case .disconnect, .cancel, .credit, .replicate, .logIn, .subscribe, .unsubscribe: break
        }
        let error = DocumentError(.internal, "\(task.type.name) cannot be served by the work pool")
        executor.fail(error, session, requestID: task.requestID, into: task.output)
        return .finished(hold: 0, commitCount: 0)
    }
}
