/// Requests in the work pool, and streams: offloading, completion, credit and cancellation.
///
/// Streams use credit-based flow control: the pool produces the next chunk only when the client has
/// credit for it and the connection's output is not full. A stream thus holds one chunk in the pool
/// and at most the output limit here, whatever the size of its result. Other reads are submitted a
/// few at a time, and not while the output is full, so a client that reads nothing pins only a few
/// responses, however many it requests.

import NIOCore
import NexaAccess
import NexaCluster
import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaResources
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaWire
import Synchronization

extension ConnectionHandler {
    /// Offloads a request to the pool. A write whose payload is validated there blocks the later
    /// requests of its connection even if it has an id, so writes stay ordered as on the event
    /// loop. So does an account change: it may be this connection's account, whose new password
    /// takes effect only when the request returns (`passwordChanged`). So does the batch of a
    /// channel, which must not be overtaken by its successor.
    func offload(
        _ type: MessageType, _ frame: Frame, _ payload: UnsafeRawBufferPointer, wantsToken: Bool,
        inflatedByteCount: Int? = nil, isValidated: Bool = true, responseByteCount: Int? = nil, upcoming: UpcomingKeys? = nil,
        wait: RequestWait? = nil
    ) {
        // A payload that the loop has inflated is in the inflater's memory.
        let isInPlace = frame.inflatedByteCount == inflatedByteCount
        let large = frameStorage != nil && largeFrame?.byteCount == frame.byteCount ? largeFrame.take() : nil
        let holds = frame.requestID == nil || (type.isWrite && !isValidated) || Self.changesAccount(type) || type == .channelWrite
        let task = PoolTask(
            type: type, requestID: frame.requestID, wantsToken: wantsToken, payload: payload,
            inflatedByteCount: inflatedByteCount, isValidated: isValidated, session: session, floor: floor,
            streamID: takeStreamID(), arrival: arrival, accountant: loop.node.store.memory,
            storage: large != nil && isInPlace ? frameStorage : nil,
            inputClaim: large?.claim ?? inflatedByteCount.flatMap { buffers.claim($0, for: .input) },
            order: order(holdsConnection: holds, isParsed: isValidated), upcoming: upcoming, isSampled: sample.contains(.traced))
        machine.offload(holds: task.order.holdsConnection, byteCount: task.payloadByteCount)
        if loop.executor.audits, type.syncsAuditRecord { task.setAuditAddress(peer?.hostAndPort) }
        tasks.append(task)
        noteOffloaded(task)
        if !task.lane.isPoint {
            let guess: String? = isValidated ? loop.executor.requestedDatabase(session) : lastDatabase
            task.database = guess ?? String(decoding: session.database, as: UTF8.self)
            register(task)
        }
        if machine.inputHasEnded { watchForDisconnect() }
        if large != nil || inflatedByteCount != nil { claimedOffloadedByteCount += task.payloadByteCount }
        if task.inputClaim == nil, let inflatedByteCount {
            awaitBuffer(task, inflatedByteCount, for: .input)
        } else if let wait {
            park(task, wait)
        } else if let responseByteCount {
            if task.database.isEmpty { task.database = loop.executor.database(ofCollection: loop.executor.collectionID) }
            awaitBuffer(task, responseByteCount, for: .output)
        } else {
            if task.lane == .work { loop.eventLoop.expectShortWait() }
            submitInTurn(task)
        }
    }

    /// Parks a request without a thread or snapshot, to wait for an LSN, a read index from the
    /// leader, an index build, a change of the gate, or a timer.
    private func park(_ task: PoolTask, _ wait: RequestWait) {
        if loop.node.isDraining {
            task.stop()
            return submit(task)
        }
        task.park(for: wait)
        let home = TaskHome(handler: self, loop: loop)
        switch wait.event {
        case .visible(let lsn):
            park(task, ParkedRequest(handler: self, task: task, event: .visible(lsn), deadline: wait.deadline))
        case .gate(let changes):
            park(task, ParkedRequest(handler: self, task: task, event: .gate(changes: changes), deadline: wait.deadline))
        case .readIndex:
            loop.node.replication?.readIndex(visible: loop.node.engine.visibleLSN, deadline: wait.deadline / 1000) { index in
                home.eventLoop.execute {
                    // A request that was cancelled meanwhile is not parked any more, and may be in
                    // the pool.
                    guard task.state == .parked else { return }
                    task.receive(readIndex: index)
                    home.handler.value.unpark(task)
                }
            }
        case .indexBuilt(let id):
            let isRegistered = loop.node.jobs.indexes.notifyWhenBuilt(id, deadline: wait.deadline) {
                home.eventLoop.execute { home.handler.value.unpark(task) }
            }
            if !isRegistered { end(task, DocumentError(.overloaded, "Too many requests are waiting for indexes")) }
        case .claim: if let request = wait.claim { awaitClaim(request, for: task, until: wait.deadline) }
        case .time, .retry:
            let left = Int64(clamping: wait.deadline &- min(wait.deadline, MonotonicClock.nanoseconds()))
            loop.eventLoop.scheduleTask(in: .nanoseconds(left)) { home.handler.value.unpark(task) }
        }
    }

    private func park(_ task: PoolTask, _ request: ParkedRequest) {
        if !loop.park(request) { end(task, DocumentError(.overloaded, "Too many requests are queued")) }
    }

    /// Re-executes a parked request after its event, timeout or cancellation.
    func unpark(_ task: PoolTask) {
        guard machine.phase != .closed, task.state == .parked else { return }
        let nanoseconds = task.becomeReady()
        if task.type == .begin, task.wait.claimOwner != nil {
            endClaimWait(task)
        } else if !task.type.isWrite {
            loop.metrics.record(nanoseconds: nanoseconds, count: 1, in: .readWait)
        }
        submitInTurn(task)
    }

    /// Ends all parked requests at shutdown.
    func endParked() {
        for task in tasks where task.state == .parked || task.state == .waitingForMemory { task.stop() }
        pumpStreams()
    }

    /// The maximum number of one connection's reads in the pool, or the pool's thread count if that
    /// is larger.
    private static let poolReadCount = 4

    private var hasRoomForReads: Bool {
        machine.responses.byteCount <= machine.limits.outputByteCountMax
            && poolCount < max(Self.poolReadCount, loop.pools.work.threadCount)
    }

    /// Submits the task once the connection has space for its response. Writes do not wait, since
    /// their responses are small.
    private func submitInTurn(_ task: PoolTask) {
        if task.type.isWrite || task.isEnding || hasRoomForReads { submit(task) } else { task.queue() }
    }

    func submit(_ task: PoolTask) {
        guard task.isEnding || !waitsForItsTransaction(task) else { return task.queue() }
        task.enterPool()
        poolCount += 1
        loop.metrics.add(to: .jobs)
        let home = TaskHome(handler: self, loop: loop)
        if !Self.run(
            task, in: loop.pools[task.lane], for: task.lane.isPoint ? nil : task.lane == .work ? share : writeShare, home: home)
        {
            releasePoolSlot(task)
            end(task, DocumentError(.overloaded, "Too many scans and searches are queued"))
        }
    }

    /// The task is back from the pool, or its wait for memory or a buffer is over.
    func releasePoolSlot(_ task: PoolTask) {
        assert(task.state.holdsPoolSlot, "a pool slot is released once")
        poolCount -= 1
        task.becomeReady()
    }

    /// Submits the task to the pool, and requeues it whenever it uses up its time slice.
    private static func run(
        _ task: PoolTask, in pool: WorkPool<Executor>, for share: ClientShare?, home: TaskHome, isContinued: Bool = false
    ) -> Bool {
        let deadline = task.isEnding ? 0 : task.context.deadline
        let weight = UInt64(task.context.weight)
        return pool.submit(of: share == nil ? "" : task.database, for: share, deadline: deadline, isContinued: isContinued) {
            task.receive($0)
            share?.weight = weight
        } _: { executor in
            let start = MonotonicClock.nanoseconds()
            let turn = task.turn(executor) { pool.queuedCount > 0 }
            let isCheap = !isContinued && MonotonicClock.nanoseconds() &- start < 2 * LongWork.sliceNanoseconds
            let admission = task.admitOutput(of: turn, by: executor, weight: home.responseWeight, isCheap: isCheap)
            if case .finished(_, let commitCount) = turn, commitCount > 0, task.lane.isPoint || !executor.engine.hasPointWriters {
                // A pool thread may block on I/O, so it syncs the WAL itself. The response can then
                // be sent as soon as the task is back on its loop. At a low priority it would hold
                // up other writers.
                task.syncLog(of: executor.engine)
            }
            if executor.audits, case .finished = turn { task.syncAuditRecord(executor) }
            if turn == .again, run(task, in: pool, for: share, home: home, isContinued: true) { return }
            home.eventLoop.execute {
                let handler: ConnectionHandler = home.handler.value
                guard task.isStream, turn == .chunk else { return handler.returned(task, turn, admission) }
                handler.loop.eventLoop.runAsBulk(of: task.database) { handler.returned(task, turn, admission) }
            }
        }
    }

    private func returned(_ task: PoolTask, _ turn: PoolTask.Turn, _ admission: PoolTask.Admission) {
        releasePoolSlot(task)
        if !task.lane.isPoint {
            lastDatabase = task.database
            if !hasNotedDatabase, task.type.need == .read || task.type.need == .writeData { noteDatabase(task.database) }
        }
        guard machine.phase != .closed else {
            if task.isStream { streamEnded() }
            if case .finished = turn { observe(task) } else { observe(task, error: .cancelled) }
            task.dropClaims()
            _ = loop.pools.work.submit { _ in task.discard() }
            return
        }
        switch admission {
        case .granted: settle(task, turn)
        case .deferred(let byteCount): awaitBuffer(task, byteCount, for: .output, thenDeliver: turn)
        case .dropped(let byteCount): awaitBuffer(task, byteCount, for: .output)
        }
        resume()
    }

    /// Acts on the result of a turn. The caller calls `resume` afterwards.
    func settle(_ task: PoolTask, _ turn: PoolTask.Turn) {
        switch turn {
        case .waiting(let wait):
            letOthersPass(task)
            park(task, wait)
        case .waitingForMemory: awaitMemory(task)
        case .outgrown:
            if task.lane.isPoint { register(task) }
            task.leaveLane()
            submit(task)
        case .spooled: task.endSpooling()
        case .again:
            // The pool has stopped, so it did not take the task for its next turn.
            end(task, DocumentError(.shuttingDown, "The node is shutting down"))
        case .chunk:
            if !task.isStream {
                guard tasks.count(where: \.isStream) < machine.limits.streamCountMax else {
                    end(
                        task,
                        DocumentError(
                            .overloaded, "A connection has at most \(machine.limits.streamCountMax) streams (max-streams)"))
                    break
                }
                do throws(DocumentError) {
                    task.becomeStream(try loop.node.tenants.takeStream(task.session, in: task.database))
                } catch {
                    end(task, error)
                    break
                }
                // The client gets documents now, and decides itself when the stream ends.
                if let record = task.takeAuditRecord() { audit(record, error: nil) }
                noteOffloaded(task)
                loop.node.streamCount.wrappingAdd(1, ordering: .relaxed)
                loop.metrics.add(to: .streamsOpened)
                machine.becomeStream(holds: task.order.holdsConnection)
            }
            let concernCount = machine.responses.concernCount
            enqueue(task, hold: 0, commitCount: 0, isLast: false)
            task.chunkQueued(at: loop.now, isHeld: machine.responses.concernCount > concernCount)
        case .finished(let hold, let commitCount):
            if Self.changesAccount(task.type) { passwordChanged(task) }
            enqueue(task, hold: hold, commitCount: commitCount, isLast: true)
            end(task)
            if task.isBroken { drain() }
        }
    }

    static func changesAccount(_ type: MessageType) -> Bool { type == .changePassword || type == .alterUser }

    /// A user who changes their own password stays logged in on this connection.
    private func passwordChanged(_ task: PoolTask) {
        guard let principal = task.session.principal, principal.user.name == session.principal?.user.name else { return }
        session.principal = principal
        session.usersVersion = 0
    }

    /// A request with an id stops blocking its connection when it starts to wait, since the wait
    /// may be long.
    private func letOthersPass(_ task: PoolTask) {
        guard task.order.holdsConnection, task.requestID != nil, !Self.changesAccount(task.type), !task.order.mayBeInTransaction
        else {
            return
        }
        task.releaseConnection()
        machine.releaseHold()
    }

    /// Ends a task whose response is queued.
    private func end(_ task: PoolTask) {
        if task.isStream { streamEnded() }
        retire(task)
        tasks.removeAll { $0 === task }
        noteOffloaded(task)
        if task.inputClaim != nil { claimedOffloadedByteCount -= task.payloadByteCount }
        task.dropClaims()
        machine.complete(holds: task.order.holdsConnection, byteCount: task.payloadByteCount)
        assert(machine.phase == .closed || poolCount == tasks.count(where: \.state.holdsPoolSlot), "each pool slot has its task")
        assert(claimedOffloadedByteCount <= machine.offloadedByteCount, "claimed input belongs to an offloaded request")
        changes?.sendPendingError()
    }

    /// Responds to the request with an error and ends it.
    func end(_ task: PoolTask, _ error: DocumentError) {
        task.abortTransaction(error)
        refuse(error, requestID: task.requestID)
        recordLatency(since: task.arrival)
        observe(task, error: error.code)
        end(task)
    }

    func streamEnded() {
        loop.node.streamCount.wrappingSubtract(1, ordering: .relaxed)
        loop.metrics.add(to: .streamsClosed)
    }

    /// Submits the reads whose responses now have space, every stream with credit for a chunk, and
    /// cancelled tasks for their last frame. A stream without credit is cancelled if the client can
    /// send no more.
    func pumpStreams() {
        guard !tasks.isEmpty, machine.phase != .closed else { return }
        for task in tasks {
            if task.state == .parked, task.isEnding {
                loop.unpark(task)
                unpark(task)
            } else if task.state == .waitingForMemory, task.isEnding {
                resumeAfterMemoryWait(task)
            } else if task.state == .queued, task.isEnding || (hasRoomForReads && !awaitsClaim(task)) {
                task.becomeReady()
                submit(task)
            }
        }
        for task in tasks where task.isStream && task.state == .ready {
            if !task.credit.isAvailable && !machine.takesCredit {
                if loop.node.isDraining { task.stop() } else { task.cancel() }
            }
            let canSend = task.credit.isAvailable && machine.responses.byteCount <= machine.limits.outputByteCountMax
            if canSend || task.isEnding { submit(task) }
        }
    }

    /// Called when the concern of a stream's first chunk is settled. If it is met, the stream
    /// continues. Otherwise an ERROR has replaced the chunk, and the stream ends.
    func streamSettled(requestID: UInt32?, isMet: Bool) {
        guard let task = tasks.first(where: { $0.state == .heldForOthers && $0.requestID == requestID }) else { return }
        task.becomeReady()
        guard !isMet else { return }
        recordLatency(since: task.arrival)
        observe(task, error: .staleRead)
        end(task)
    }

    /// Ends the streams whose first chunk was dropped when the WAL failed.
    func endHeldStreams() {
        for task in tasks where task.state == .heldForOthers { end(task) }
    }

    /// Ends streams that have had no credit for too long, because each pins a snapshot.
    func expireStreams(_ now: UInt64) {
        let limit = machine.limits.streamMilliseconds
        guard limit > 0, !tasks.isEmpty else { return }
        var hasExpired = false
        for task in tasks where task.isStream && !task.state.mayHaveResult {
            guard let since = task.credit.exhaustedSince, now &- since > limit else { continue }
            task.expire()
            hasExpired = true
        }
        if hasExpired { pumpStreams() }
    }

    func credit(_ stream: UInt64, _ count: Int) {
        // No such stream: it has ended meanwhile. Credit has no response, so there is no error
        // either.
        guard let task = tasks.first(where: { $0.streamID == stream }) else { return }
        task.grantCredit(count)
        pumpStreams()
    }

    func cancel(_ target: CancelTarget, requestID: UInt32?) {
        let task = tasks.first { task in
            switch target {
            case .stream(let id): task.streamID == id
            case .request(let id): task.requestID == id
            }
        }
        if let task { cancel(task) }
        var isCancelled = task != nil
        if !isCancelled, case .request(let id) = target { isCancelled = changes?.cancel(requestID: id) ?? false }
        let output = machine.responses.bytes
        let mark = output.beginFrame(.success, requestID: requestID)
        output.writeMapHeader(1)
        output.writeString("cancelled")
        output.writeBool(isCancelled)
        output.endFrame(mark)
        pumpStreams()
    }
}

/// The connection and the event loop to which a task returns.
struct TaskHome: Sendable {
    let eventLoop: any EventLoop
    let handler: NIOLoopBound<ConnectionHandler>
    let responseWeight: Int

    init(handler: ConnectionHandler, loop: LoopContext) {
        eventLoop = loop.eventLoop
        responseWeight = handler.responseWeight
        self.handler = NIOLoopBound(handler, eventLoop: loop.eventLoop)
    }
}
