/// A request offloaded to the work pool: a copy of its payload and session, and its response
/// buffer.
///
/// `@unchecked Sendable`: it is owned by one thread at a time. `submit` hands it to the pool and
/// `EventLoop.execute` hands it back; only `ending` and `ticket` are accessed from both sides.

import NIOCore
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaResources
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaTransactions
import NexaWire
import Synchronization

package final class PoolTask: @unchecked Sendable {
    /// The result of a turn on a pool thread.
    package enum Turn: Equatable, Sendable {
        /// The time slice is used up and other jobs are waiting.
        case again
        /// Frames of a stream are in `output`; more to come.
        case chunk
        /// The last frame is in `output`. It may be sent when `hold` is acknowledged.
        case finished(hold: LSN, commitCount: Int)
        /// The request is re-executed when the wait ends.
        case waiting(RequestWait)
        /// It waits for the grant that its `context` wants.
        case waitingForMemory
        /// A point request needs work memory, or a large write is costly: it is executed again in
        /// another lane.
        case outgrown
        /// The rest of the stream is in a temporary file now.
        case spooled
    }

    package let type: MessageType
    package let requestID: UInt32?
    let wantsToken: Bool
    let floor: LSN
    /// The id of the stream, if the request becomes one.
    package let streamID: UInt64
    /// What it has waited for so far.
    package var wait = WaitState()
    /// When it began to wait last, in `MonotonicClock`.
    package var parkedAt: UInt64 = 0
    /// What its response waits for besides local durability.
    package var concern: PendingConcern?
    /// When the request arrived, in `MonotonicClock`.
    package let arrival: UInt64
    package var meter = TaskMeter()
    package let output = OutputBytes(capacity: 512)
    package let context: WorkContext
    /// Its entry in LIST_OPERATIONS; nil for a point request.
    package var operation: RunningOperation?
    /// Documents that are prefetched with its own in its first turn.
    package var upcoming: UpcomingKeys?
    private var payload: UnsafeRawBufferPointer
    /// Owns `payload` if that is still in the buffer in which it arrived; nil: the task has
    /// allocated it.
    private var storage: ByteBuffer?
    /// Buffer claims for a large payload and a large `output`.
    package var inputClaim: BufferClaim?
    package var outputClaim: BufferClaim?
    /// The payload is still compressed; inflated it has `payloadByteCount`.
    private var isCompressed: Bool
    /// The payload failed to inflate, so later input on the connection cannot be trusted.
    package private(set) var isBroken = false
    /// The payload was checked.
    private var isValidated: Bool
    package private(set) var session: Session
    private var work: LongWork?
    /// Its `txn`, if the event loop has parsed it; otherwise `mayBeInTransaction`.
    package var transactionNumber: UInt64?
    package var mayBeInTransaction: Bool = false
    /// The transaction in which `work` runs, or ran before it was restarted.
    private var transaction: OpenTransaction?
    /// `Engine.pinGeneration` at the first turn, or at the last `releasePins`.
    private var pinGeneration: UInt64?
    private var sliceCount: Int = 0
    /// `Executor.accessVersion` before the request was last authorized.
    private var authorizedVersion: UInt64 = 0
    private let ending = Atomic<UInt8>(Ending.none.rawValue)
    /// When it first went to the pool, in `MonotonicClock`: its time limit counts from then.
    package var submittedAt: UInt64 = 0
    /// The time limit of the request, and of each chunk of its stream; nil: none, or not known yet.
    private var limitNanoseconds: UInt64?
    /// Its place in the pool's queue. Guarded by the pool's lock.
    package var ticket: WorkPool<Executor>.Ticket?

    // The event loop's side.
    package private(set) var lane: RequestPools.Lane
    /// The requests after it on its connection wait for it.
    package var holdsConnection = false
    /// The number of keys that `upcoming` had.
    package var upcomingCount: Int = 0
    /// The number of chunks that the client still accepts.
    package var credit: Int
    package var state = TaskState.ready
    /// Ends a wait for memory or a buffer at the deadline.
    package var memoryTimer: Scheduled<Void>?
    package var spooling = Spooling.notYet
    /// A chunk came back: it counts as a stream until it ends.
    package var isStream = false
    /// Since when the stream waits for credit, in milliseconds of the loop's clock.
    package var waitsSince: UInt64?
    /// When its last chunk came back, on the same clock.
    package var chunkAt: UInt64 = 0

    /// A stream is spooled at most once.
    package enum Spooling {
        case notYet
        /// Its next turn spools it instead of making a chunk.
        case due
        case done
    }

    /// Why the next slice is the last.
    private enum Ending: UInt8 {
        case none, cancelled, noCredit, stopping
    }

    static let creditDefault = 2

    package init(
        type: MessageType, requestID: UInt32?, wantsToken: Bool, payload: UnsafeRawBufferPointer,
        inflatedByteCount: Int? = nil, isValidated: Bool, session: Session, floor: LSN, streamID: UInt64, arrival: UInt64,
        accountant: MemoryAccountant, storage: ByteBuffer? = nil
    ) {
        self.type = type
        self.requestID = requestID
        self.wantsToken = wantsToken
        self.floor = floor
        self.streamID = streamID
        self.arrival = arrival
        self.session = session
        self.isValidated = isValidated
        credit = Self.creditDefault
        payloadByteCount = inflatedByteCount ?? payload.count
        isCompressed = inflatedByteCount != nil
        lane = RequestPools.Lane(type, payloadByteCount: payloadByteCount)
        context = WorkContext(accountant, lane.isPoint ? .inline : .restartable)
        self.storage = storage
        self.payload = payload
        guard storage == nil else { return }
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: payload.count, alignment: 16)
        copy.copyMemory(from: payload)
        self.payload = UnsafeRawBufferPointer(copy)
    }

    deinit { freePayload() }

    private func freePayload() {
        if storage == nil { payload.deallocate() }
        storage = nil
    }

    /// Bytes held for the client's request, once it is inflated.
    package let payloadByteCount: Int

    /// After `Turn.outgrown`.
    package func leaveLane() {
        lane = lane == .pointRead ? .work : context.isCostly ? .costlyWrite : .largeWrite
        context.mode = .restartable
    }

    // MARK: Ending

    /// Its next slice ends it.
    package var isEnding: Bool { ending.load(ordering: .acquiring) != Ending.none.rawValue }

    /// From any thread: it ends with CANCELLED, within the current slice.
    package func cancel(isKill: Bool = false) {
        end(.cancelled)
        context.cancel(isKill: isKill)
    }

    /// From any thread: the next slice ends with TIMEOUT.
    package func expire() { end(.noCredit) }
    /// From any thread: the next slice ends with SHUTTING_DOWN.
    package func stop() { end(.stopping) }

    private func end(_ reason: Ending) {
        _ = ending.compareExchange(expected: Ending.none.rawValue, desired: reason.rawValue, ordering: .acquiringAndReleasing)
    }

    private var endingError: DocumentError? {
        switch Ending(rawValue: ending.load(ordering: .acquiring)) ?? .none {
        case .none: nil
        case .cancelled: context.cancellationError
        case .noCredit:
            DocumentError(
                .timeout, "The stream timed out waiting for credit from its client (stream-timeout); run the query again")
        case .stopping: DocumentError(.shuttingDown, "The node is shutting down")
        }
    }

    // MARK: Turns

    /// On a pool thread: runs until a chunk is full, the request ends, or a time slice ends while
    /// other jobs wait.
    package func turn(_ executor: Executor, othersWait: () -> Bool) -> Turn {
        let (start, diskStart): (UInt64, UInt64) = (MonotonicClock.nanoseconds(), DiskWait.nanoseconds)
        executor.errorCode = nil
        // Long work may have made progress, and cannot start again.
        context.defersCostlyPatterns = lane == .largeWrite && work == nil && type != .importToon
        let own = executor.worker.context
        executor.worker.context = context
        defer { executor.worker.context = own }
        operation?.update { $0.state = .running }
        resumeClock()
        if pinGeneration == nil { pinGeneration = executor.engine.pinGeneration }
        if let upcoming = upcoming.take(), !isEnding { upcoming.keys.load(into: executor.engine) }
        let turn = run(executor, othersWait: othersWait)
        operation?.update { status in
            status.state = turn.state
            work?.operation.report(to: &status)
        }
        measure(turn, executor, start: start, diskStart: diskStart)
        if case .finished = turn { work = nil }
        if turn != .chunk || othersWait() { releasePins(executor) }
        switch turn {
        case .chunk, .spooled: context.deadline = .max
        case .finished, .outgrown: context.finish()
        case .again, .waiting, .waitingForMemory: break
        }
        return turn
    }

    /// Starts the time limit of a stream's next chunk. The time between two chunks belongs to the
    /// client.
    package func resumeClock() {
        if context.deadline == .max, let limitNanoseconds { context.deadline = MonotonicClock.nanoseconds() &+ limitNanoseconds }
    }

    private func run(_ executor: Executor, othersWait: () -> Bool) -> Turn {
        let call = Call(type: type, requestID: requestID, wantsToken: wantsToken, isSlowed: false, floor: floor, wait: wait)
        /// Made by the first step, after `begin` may have changed the session.
        var slice: OperationSlice?
        while true {
            if !type.isWrite { executor.engine.noteReadSlice() }
            let frameStart = output.byteCount
            do throws(DocumentError) {
                let revoked = try revocation(executor)
                if let error = endingError ?? revoked {
                    guard let operation = work?.operation, operation.hasPartialResult,
                        case .responded(let hold, let count) = operation.respondToCancellation(slice ?? makeSlice(executor, call))
                    else { throw error }
                    return .finished(hold: hold, commitCount: count)
                }
                guard let work else {
                    if isCompressed { try inflate() }
                    if let turn = begin(executor) { return turn }
                    continue
                }
                if slice == nil { slice = makeSlice(executor, call) }
                switch try step(work, &slice!) {
                case .paused:
                    // Flow control and the gate hold up each slice of a long write anew.
                    (wait.isDelayed, wait.gateDeadline) = (false, 0)
                    (slice!.call.wait.isDelayed, slice!.call.wait.gateDeadline) = (false, 0)
                    try context.settle()
                    if othersWait() { return .again }
                    // A request that runs alone keeps its iterator for some 300 ms.
                    sliceCount += 1
                    if sliceCount % 64 == 0 { releasePins(executor) }
                    operation?.update { work.operation.report(to: &$0) }
                case .chunk:
                    try context.settle()
                    context.mode = .committed
                    return spooling == .due ? .spooled : .chunk
                case .responded(let hold, let commitCount): return .finished(hold: hold, commitCount: commitCount)
                }
            } catch {
                output.truncate(to: frameStart)
                if error.code == .cancelled, work?.operation.hasPartialResult == true { continue }
                if error.isWouldBlock, let turn = suspend(slice?.call.requestWait) { return turn }
                // Earlier writes of this request, or the state that an error reveals, may not be
                // durable yet, so the response waits for the WAL. `appliedLSN` can be below the
                // request's own commits while another thread is still applying an earlier one.
                let hold = work != nil && type.isWrite ? executor.engine.newestLSN : 0
                if hold > 0 { concern = nil }
                abortTransaction(error)
                executor.fail(work?.operation.fail(with: error) ?? error, session, requestID: requestID, into: output)
                return .finished(hold: hold, commitCount: hold > 0 ? 1 : 0)
            }
        }
    }

    /// The error of long work whose user has lost the right to it; checked before every slice. It
    /// ends the work like a cancellation, so a change by filter reports its progress.
    private func revocation(_ executor: Executor) throws(DocumentError) -> DocumentError? {
        let version = executor.accessVersion
        guard work != nil, version != authorizedVersion else { return nil }
        do throws(DocumentError) {
            try executor.reauthorize(type, payload, &session, collectionID: meter.collectionID)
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
    private func releasePins(_ executor: Executor) {
        let generation: UInt64 = executor.engine.pinGeneration
        guard generation != pinGeneration else { return }
        pinGeneration = generation
        work?.releaseIterators()
        executor.releaseViews()
    }

    private func makeSlice(_ executor: Executor, _ call: Call) -> OperationSlice {
        OperationSlice(executor: executor, call: call, session: session, output: output, streamID: streamID)
    }

    private var rows: RowStream? { work?.operation as? RowStream }

    private func step(_ work: LongWork, _ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        func step() throws(DocumentError) -> OperationStep {
            guard spooling == .due else { return try work.step(&slice) }
            return try rows?.spool() == false ? .paused : .chunk
        }
        guard let transaction else { return try step() }
        slice.call.wantsToken = false
        let statements = Statements(executor: slice.executor)
        let result = try statements.run(in: transaction, type, step)
        if case .responded = result { return .responded(hold: 0) }
        return result
    }

    /// A write has failed outside its handler, so its transaction must not commit without it.
    package func abortTransaction(_ cause: DocumentError) {
        guard type.isWrite, let table = session.transactions else { return }
        if mayBeInTransaction && transaction == nil { return table.abortAll(cause) }
        (transaction ?? transactionNumber.flatMap { table[$0] })?.abort(cause)
        if type == .commit, let transactionNumber { table[transactionNumber] = nil }
    }

    /// Returns what a request that threw `wouldBlock` waits for, or nil.
    private func suspend(_ wait: RequestWait?) -> Turn? {
        if let wait { return .waiting(wait) }
        if context.mode == .inline || (context.isCostly && lane == .largeWrite) { return .outgrown }
        guard context.mustWait else { return nil }
        // A read restarts, so that it pins nothing while it waits. A change by filter keeps its
        // progress.
        if !type.isWrite || work?.operation.isRestartable == true { work = nil }
        output.removeAll(keepingCapacity: false)
        return .waitingForMemory
    }

    private func inflate() throws(DocumentError) {
        let inflated = UnsafeMutableRawBufferPointer.allocate(byteCount: payloadByteCount, alignment: 16)
        do throws(WireError) {
            try FrameInflater.inflate(payload, into: inflated)
        } catch {
            inflated.deallocate()
            isBroken = true
            throw DocumentError(error)
        }
        freePayload()
        payload = UnsafeRawBufferPointer(inflated)
        isCompressed = false
    }

    /// Executes the request; nil when it continues as `work`.
    private func begin(_ executor: Executor) -> Turn? {
        var pending: PendingConcern?
        authorizedVersion = executor.accessVersion
        let outcome = executor.execute(
            type: type, requestID: requestID, wantsToken: wantsToken, payload: payload,
            isValidated: isValidated, session: &session, floor: floor, wait: wait, task: operation == nil ? nil : self,
            into: output, concern: &pending)
        isValidated = true
        (meter.collectionID, meter.parts) = (executor.collectionID, type == .ping ? QueryParts() : executor.queryParts)
        concern = pending
        switch outcome {
        case .responded(let hold, let commitCount): return .finished(hold: hold, commitCount: commitCount)
        case .work(let work):
            (self.work, context.defersCostlyPatterns) = (work, false)
            transaction = work.transaction
            return nil
        case .wait(let wait): return .waiting(wait)
        case .offload: if let turn = suspend(nil) { return turn }
        case .disconnect, .cancel, .credit, .replicate, .logIn, .subscribe, .unsubscribe: break
        }
        let error = DocumentError(.internal, "\(type.name) cannot be served by the work pool")
        executor.fail(error, session, requestID: requestID, into: output)
        return .finished(hold: 0, commitCount: 0)
    }

    /// Called by the executor once the request's fields are known.
    func parsed(database: String, collection: String, limitNanoseconds limit: UInt64?) {
        operation?.update { ($0.database, $0.collection) = (database, collection) }
        guard limitNanoseconds == nil, let limit else { return }
        limitNanoseconds = limit
        context.deadline = submittedAt &+ limit
    }

    /// The error of a request whose deadline has passed while it waited for memory; nil: it has
    /// progress to report instead.
    package var memoryTimeout: DocumentError? {
        guard work?.operation.hasPartialResult != true else { return nil }
        let limit = context.accountant.policy.capacity
        return DocumentError(
            type.isWrite ? .overloaded : .timeout,
            "The request timed out waiting for work memory: other requests use all \(limit >> 20) MiB (memory)",
            details: [.init("limit", .int(Int64(limit))), .init("setting", "memory")])
    }

    /// A task that is not in the pool holds no flushed memtable either.
    package func releasePins(_ engine: Engine) {
        let generation: UInt64 = engine.pinGeneration
        if generation != pinGeneration { work?.releaseIterators() }
        pinGeneration = generation
    }

    /// The stream waits for its client.
    package func park() {
        output.removeAll(keepingCapacity: false)
        rows?.park()
        context.finish()
    }

    /// Frees the operators of a request whose connection has closed. On a pool thread, since that
    /// can take milliseconds.
    package func discard() {
        work = nil
        context.finish()
    }
}

extension PoolTask.Turn {
    fileprivate var state: RunningOperation.State {
        switch self {
        case .again, .outgrown: .queued
        case .chunk, .spooled, .finished: .idle
        case .waiting: .waiting
        case .waitingForMemory: .waitingForMemory
        }
    }
}
