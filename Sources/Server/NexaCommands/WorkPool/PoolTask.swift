/// A request offloaded to the work pool: a copy of its payload and session, and its response
/// buffer. It owns its state: the connection reports events, and each asserts where the task is
/// (`TaskState`).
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
    /// When the request arrived, in `MonotonicClock`.
    package let arrival: UInt64
    /// Bytes held for the client's request, once it is inflated.
    package let payloadByteCount: Int
    /// The number of keys that `upcoming` had.
    package let upcomingCount: Int
    package let output = OutputBytes(capacity: 512)
    package let context: WorkContext

    package private(set) var state = TaskState.ready
    package private(set) var lane: RequestPools.Lane
    package private(set) var order: TaskOrder
    /// The database whose share it uses: a guess until its payload has been parsed.
    package var database: String = ""
    package private(set) var wait = WaitState()
    package internal(set) var meter = TaskMeter()
    /// A change of an account that other clusters are receiving while the request is parked.
    var forwarding: AccountForwarding?
    /// Its entry in LIST_OPERATIONS; nil for a point request.
    package private(set) var operation: RunningOperation?
    /// Its place in the pool's queue. Guarded by the pool's lock.
    package private(set) var ticket: WorkPool<Executor>.Ticket?
    /// Buffer claims for a large payload and a large `output`.
    package private(set) var inputClaim: BufferClaim?
    private var outputClaim: BufferClaim?
    /// It gave up its turn for buffers to wait for work memory. Its next response is kept, or the
    /// two waits could alternate without end.
    private var hasLostClaim = false
    /// A chunk came back: it counts as a stream until it ends.
    package private(set) var isStream = false
    package private(set) var credit = StreamCredit()
    package var session: Session { execution.session }
    package var isBroken: Bool { execution.isBroken }

    private var execution: TaskExecution
    /// Its place within `max_streams`. Used only on the event loop.
    private var streamLease: TenantUsage.Lease?
    /// The `max_request_ms` that is its time limit.
    private(set) var timeLimit: TenantLimit?
    /// Documents that are prefetched with its own in its first turn.
    private var upcoming: UpcomingKeys?
    private let ending = Atomic<UInt8>(Ending.none.rawValue)
    /// When it first went to the pool, in `MonotonicClock`: its time limit counts from then.
    private var submittedAt: UInt64 = 0
    /// The time limit of the request, and of each chunk of its stream; nil: none, or not known yet.
    private var limitNanoseconds: UInt64?
    /// Ends a wait for memory or a buffer at the deadline.
    private var timer: Scheduled<Void>?
    private var spooling = Spooling.notYet

    /// A stream is spooled at most once.
    private enum Spooling {
        case notYet
        /// Its next turn spools it instead of making a chunk.
        case due
        case done
    }

    /// Why the next slice is the last.
    private enum Ending: UInt8 {
        case none, cancelled, noCredit, stopping
    }

    package init(
        type: MessageType, requestID: UInt32?, wantsToken: Bool, payload: UnsafeRawBufferPointer,
        inflatedByteCount: Int? = nil, isValidated: Bool, session: Session, floor: LSN, streamID: UInt64, arrival: UInt64,
        accountant: MemoryAccountant, storage: ByteBuffer?, inputClaim: BufferClaim?, order: TaskOrder, upcoming: UpcomingKeys?,
        isSampled: Bool
    ) {
        self.type = type
        self.requestID = requestID
        self.wantsToken = wantsToken
        self.floor = floor
        self.streamID = streamID
        self.arrival = arrival
        self.inputClaim = inputClaim
        self.order = order
        self.upcoming = upcoming
        execution = TaskExecution(
            RequestPayload(payload, inflatedByteCount: inflatedByteCount, storage: storage), isValidated: isValidated,
            session: session)
        meter.isSampled = isSampled
        upcomingCount = upcoming?.keys.count ?? 0
        payloadByteCount = inflatedByteCount ?? payload.count
        lane = RequestPools.Lane(type, payloadByteCount: payloadByteCount)
        context = WorkContext(accountant, lane.isPoint ? .inline : .restartable)
    }

    // MARK: Events on the event loop

    package func list(as operation: RunningOperation) { self.operation = operation }
    package func releaseConnection() { order.holdsConnection = false }
    package func queue() { state.move(to: .queued) }

    package func enterPool() {
        state.move(to: .inPool)
        meter.endWait()
        // The time in the queue counts against the limit of the next chunk.
        if isStream { resumeClock() }
        if submittedAt == 0 { submittedAt = MonotonicClock.nanoseconds() }
        operation?.update { $0.state = .queued }
    }

    /// Under the pool's lock.
    package func receive(_ ticket: WorkPool<Executor>.Ticket) { self.ticket = ticket }

    /// After `Turn.outgrown`.
    package func leaveLane() {
        lane = lane == .pointRead ? .work : context.isCostly ? .costlyWrite : .largeWrite
        context.mode = .restartable
    }

    package func park(for reason: RequestWait) {
        state.move(to: .parked)
        wait.begin(reason, at: MonotonicClock.nanoseconds())
        if case .indexBuilt = reason.event { meter.beginWait(for: .indexBuild) } else { meter.beginWait(for: .replication) }
    }

    /// Nil: the leader could not confirm one.
    package func receive(readIndex: LSN?) {
        invariant(state == .parked, "only a parked task receives a read index")
        wait.index = readIndex ?? .max
    }

    package func awaitMemory(timer: Scheduled<Void>?) {
        state.move(to: .waitingForMemory)
        self.timer = timer
    }

    /// `startTimer` gets the deadline of a read.
    package func awaitBuffer(
        _ claim: BufferClaim, for kind: BufferBudget.Kind, thenDeliver turn: Turn?, startTimer: (UInt64) -> Scheduled<Void>?
    ) {
        state.move(to: .waitingForBuffer(kind, turn))
        if kind == .input { inputClaim = claim } else { outputClaim = claim }
        operation?.update { $0.state = .waitingForMemory }
        resumeClock()
        if !type.isWrite { timer = startTimer(context.deadline) }
    }

    /// The task is back from the pool, or its wait is over. Returns the time that it was parked.
    @discardableResult
    package func becomeReady() -> UInt64 {
        let previous = state
        state.move(to: .ready)
        timer.take()?.cancel()
        if previous == .waitingForMemory { context.endWait() }
        return previous == .parked ? meter.endWait() : 0
    }

    /// A task in the pool is retired when it returns.
    package func retire() {
        streamLease = nil
        if state != .inPool { state.move(to: .ended) }
    }

    /// What the response in `output` takes with it to the connection's queue.
    package func handOverResponse() -> (claim: BufferClaim?, concern: PendingConcern?) {
        invariant(state != .inPool, "no pool thread writes to a response that is being queued")
        return (outputClaim.take(), execution.concern.take())
    }

    // MARK: Streams

    package func becomeStream(_ lease: TenantUsage.Lease?) { (isStream, streamLease) = (true, lease) }
    package func grantCredit(_ chunkCount: Int) { credit.grant(chunkCount) }

    /// `isHeld`: the chunk waits for other nodes.
    package func chunkQueued(at now: UInt64, isHeld: Bool) {
        credit.spend(at: now)
        meter.beginWait(for: .client)
        if isHeld { state.move(to: .heldForOthers) }
        if !credit.isAvailable { idle() }
    }

    /// Returns false if the stream has been spooled before.
    package func beginSpooling() -> Bool {
        guard spooling == .notYet else { return false }
        spooling = .due
        return true
    }

    package func endSpooling() {
        spooling = .done
        idle()
        meter.beginWait(for: .client)
    }

    /// Frees what a stream does not need while it waits for its client.
    private func idle() {
        output.removeAll(keepingCapacity: false)
        execution.rows?.park()
        context.finish()
    }

    // MARK: Buffers

    /// What happens to the output of a turn.
    package enum Admission: Sendable {
        case granted
        /// It waits for a claim of this size.
        case deferred(Int)
        /// It was dropped: the request is executed again with a claim of this size.
        case dropped(Int)
    }

    /// Claims space for a large output, on the pool thread after a turn. `isCheap`: the request
    /// took a single short turn.
    package func admitOutput(of turn: Turn, by executor: Executor, weight: Int, isCheap: Bool) -> Admission {
        guard output.byteCount > BufferBudget.smallByteCount else {
            // Released even if the request continues: it may wait for work memory whose holders
            // wait for this space.
            if outputClaim != nil, turn == .waitingForMemory { hasLostClaim = true }
            outputClaim = nil
            return .granted
        }
        let wanted = output.byteCount * weight
        // A point request is not told its database.
        if database.isEmpty { database = executor.database(ofCollection: meter.collectionID) }
        outputClaim?.resize(to: wanted)
        if outputClaim == nil { outputClaim = executor.buffers.claim(wanted, for: .output, of: database) }
        if outputClaim != nil { return .granted }
        // The reservation of a stream covers its chunk.
        guard case .finished = turn else { return .deferred(wanted) }
        if !hasLostClaim, type == .read || type == .multiRead || (type.isRepeatable && isCheap && !isStream) {
            dropOutput()
            return .dropped(wanted)
        }
        context.retain(response: output.byteCount)
        return .deferred(wanted)
    }

    /// Whether it is a read whose whole response waits for buffers, in work memory.
    package var canDropResponse: Bool {
        guard case .waitingForBuffer(.output, .finished?) = state else { return false }
        return type.need == .read && !type.isWrite && !isStream
    }

    /// Frees the response and its work memory. The request keeps its place in the queue for
    /// buffers, and is executed again when its claim is granted.
    package func dropResponse() {
        invariant(canDropResponse, "only a response that can be made again is dropped")
        state.move(to: .ready)
        state.move(to: .waitingForBuffer(.output, nil))
        dropOutput()
        context.finish()
    }

    private func dropOutput() {
        output.removeAll(keepingCapacity: false)
        execution.concern = nil
    }

    package func claim(for kind: BufferBudget.Kind) -> BufferClaim? { kind == .input ? inputClaim : outputClaim }

    /// The output of `turn` has waited for space. `forced` replaces a claim that was not granted.
    package func outputAdmitted(of turn: Turn, forced: BufferClaim?) {
        if let forced { outputClaim = forced }
        if case .finished = turn { context.finish() } else { context.deadline = .max }
        operation?.update { $0.state = .idle }
    }

    /// A wait for buffer space has ended without it.
    package func abandonClaim(for kind: BufferBudget.Kind) {
        claim(for: kind)?.release()
        dropOutput()
    }

    package func dropClaims() { (inputClaim, outputClaim) = (nil, nil) }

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

    var endingError: DocumentError? {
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
        (executor.errorCode, executor.task) = (nil, self)
        defer { executor.task = nil }
        // Long work may have made progress, and cannot start again.
        context.defersCostlyPatterns = lane == .largeWrite && execution.work == nil && type != .importToon
        let own = executor.worker.context
        executor.worker.context = context
        defer { executor.worker.context = own }
        operation?.update { $0.state = .running }
        resumeClock()
        execution.trackPins(of: executor.engine)
        if let upcoming = upcoming.take(), !isEnding { upcoming.keys.load(into: executor.engine) }
        let turn = execution.run(self, executor, othersWait: othersWait)
        operation?.update { status in
            status.state = turn.state
            execution.work?.operation.report(to: &status)
        }
        measure(turn, executor, start: start, diskStart: diskStart)
        if case .finished = turn {
            if let profile = meter.profile, isSlow(executor.telemetry) {
                profile.suggestsAnyOrder = execution.anyOrderHelps(self, executor)
            }
            execution.dropWork()
        }
        if turn != .chunk || othersWait() { execution.releasePins(executor) }
        switch turn {
        case .chunk, .spooled: context.deadline = .max
        case .finished, .outgrown: context.finish()
        case .again, .waiting, .waitingForMemory: break
        }
        return turn
    }

    /// Starts the time limit of a stream's next chunk. The time between two chunks belongs to the
    /// client.
    private func resumeClock() {
        if context.deadline == .max, let limitNanoseconds { context.deadline = MonotonicClock.nanoseconds() &+ limitNanoseconds }
    }

    var isSpooling: Bool { spooling == .due }
    func endAdmission() { wait.endAdmission() }

    /// Called by the executor once the request's fields are known.
    func parsed(database: String, collection: String, limitNanoseconds limit: UInt64?, setBy tenant: TenantLimit?) {
        (self.database, context.database) = (database, database)
        operation?.update { ($0.database, $0.collection) = (database, collection) }
        guard limitNanoseconds == nil, let limit else { return }
        (limitNanoseconds, timeLimit) = (limit, tenant)
        context.deadline = submittedAt &+ limit
    }

    /// The error of a request whose deadline has passed while it waited for memory; nil: it has
    /// progress to report instead.
    package var memoryTimeout: DocumentError? {
        guard execution.work?.operation.hasPartialResult != true else { return nil }
        let limit = context.accountant.policy.capacity
        return DocumentError(
            type.isWrite ? .overloaded : .timeout,
            "The request timed out waiting for work memory: other requests use all \(limit >> 20) MiB (memory)",
            details: [.init("limit", .int(Int64(limit))), .init("setting", "memory")])
    }

    /// A task that is not in the pool holds no flushed memtable either.
    package func releasePins(_ engine: Engine) { _ = execution.releaseIterators(engine) }

    /// A write has failed outside its handler, so its transaction must not commit without it.
    package func abortTransaction(_ cause: DocumentError) { execution.abortTransaction(of: self, cause) }

    /// Frees the operators of a request whose connection has closed. On a pool thread, since that
    /// can take milliseconds.
    package func discard() {
        execution.dropWork()
        context.finish()
    }
}

extension Executor {
    /// Empty if there is no such collection.
    package func database(ofCollection id: UInt32) -> String { catalog.view.collection(id: id)?.database ?? "" }
}

extension MessageType {
    /// Whether re-executing it has no side effects.
    package var isRepeatable: Bool { self == .read || self == .multiRead || self == .query || self == .aggregate }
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
