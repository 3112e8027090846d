/// The transport-independent logic of a connection (see `ConnectionOutlet`). It passes input to the
/// protocol state machine (`ConnectionMachine`), requests to the executor, and responses to the
/// outlet. Confined to its event loop.
///
///     take ─► frames in place ─► executor (inline) ─► responses ─► served: one flush
///                    └─► PoolTask (work pool) ─► returned ─┘
///
/// A burst of requests shares one clock call, one flush and one commit group. A small request that
/// arrives in one piece allocates nothing here. `+Requests` handles input and `+Responses` output;
/// this file has the life cycle.

import Logging
import NIOCore
import NexaCommands
import NexaDocumentModel
import NexaResources
import NexaSystem
import NexaTelemetry
import NexaTransactions
import NexaWire
import Synchronization

final class ConnectionHandler {
    private(set) var loop: LoopContext
    var machine: ConnectionMachine
    var session = Session()
    /// Requests in the pool and open streams, oldest first.
    var tasks: [PoolTask] = []
    /// The number of those that are in the pool, returning from it, or waiting for memory.
    var poolCount = 0
    /// This connection's shares of the threads for long work and for large writes.
    let share = ClientShare()
    let writeShare = ClientShare()
    /// That of the last long request, which is charged for a large one until that is parsed.
    var lastDatabase: String?
    /// Since the last tick, it has told `ActiveDatabases` of a request.
    var hasNotedDatabase: Bool = false
    /// The client's address. It is read at the start, because a closed socket has none.
    var peer: SocketAddress?
    var isWatchingDisconnect = false
    /// Bytes of the next response that were sent before it was made: see `watchForDisconnect`.
    var aheadByteCount = 0
    /// Probes since the connection was last read, and whether one has followed the FIN since the
    /// last response.
    var probeCount = 0
    var hasProbedEnd = false
    /// A CONNECT whose credentials are being checked.
    var logIn: LogInAttempt?
    /// A subscription waits for the directory.
    var isSubscribing: Bool = false
    /// The deadlines of the BEGINs that wait for a claim, by transaction number.
    var claimDeadlines: [UInt64: UInt64] = [:]
    /// Nil until its first subscription.
    private(set) var changes: ChangePump?
    /// Index in the loop's list of connections; -1: not in it.
    var place = -1
    private(set) var outlet: ConnectionOutlet?
    /// Nil for an in-process caller.
    let slot: ConnectionSlot?
    /// It is beyond the clients' limit, and its first request has not been accepted.
    var isInOverflow: Bool
    /// Unconsumed input: a partial frame, or frames that cannot execute yet.
    var inbound: ByteBuffer?
    /// When the burst of requests that is being served arrived, in `MonotonicClock`.
    var arrival: UInt64 = 0
    /// Requests of this burst whose responses wait for nothing.
    var respondedCount = 0
    /// The last of them.
    var respondedTag = RequestTag()
    /// What the loop's sampler has decided for the request that is being served.
    var sample: RequestSampler.Sample = []
    /// When the last traced request was executed, in `MonotonicClock`.
    var observedAt: UInt64 = 0
    /// The profiles of held responses, oldest first.
    var heldProfiles: ArraySlice<RequestProfile> = []
    /// See `RecentReaders`.
    var readerMark: UInt64 = 0
    /// Batches that this burst committed.
    var commitCount = 0
    /// The LSN of this connection's last write, the lower bound of its reads (read-your-writes).
    var floor: LSN = 0
    var account = BufferAccount()
    var largeFrame: LargeFrame?
    /// The buffer of `largeFrame` while it is being served.
    var frameStorage: ByteBuffer?
    /// The buffer claim for the large responses in the output.
    var outputClaim: BufferClaim?
    /// The part of the machine's `offloadedByteCount` that the tasks' claims cover.
    var claimedOffloadedByteCount = 0
    var stall = StallMeter()
    var isReadPending = false
    /// How many bytes the incomplete frame at the end of `inbound` lacks, as far as is known.
    var missingByteCount = 0
    /// Whether the socket currently accepts writes.
    private(set) var isWritable = true
    /// The socket is registered; a read that is requested earlier would be lost.
    private var isActive = false
    /// Whether the connection is on the loop's list of WAL waiters.
    var isWaiting = false
    var isFlushing = false
    /// Whether the request at the front of `inbound` is blocked by earlier requests or unsent
    /// responses.
    var requestWaits = false
    /// Whether the requests in `inbound` wait only because the last burst has used up its time.
    var hasYielded = false
    /// A call of `resume` is scheduled.
    private var isResumeScheduled = false
    /// The earliest scheduled check of the concerns' deadlines, in `MonotonicClock`.
    var nextConcernCheck = UInt64.max
    var pendingConcernCheckCount = 0
    private var nextStreamID: UInt64 = 1

    init(loop: LoopContext, slot: ConnectionSlot? = nil) {
        self.loop = loop
        self.slot = slot
        isInOverflow = slot?.pool == .overflow
        machine = ConnectionMachine(limits: loop.node.limits, now: loop.now)
    }

    // MARK: Input

    /// The outlet can be read from now on.
    func start() {
        isActive = true
        peer = outlet?.address
        readOn()
        if isInOverflow { watchOverflow() }
    }

    /// Serves the requests that `bytes` complete. The caller calls `served` afterwards.
    func take(_ bytes: UnsafeRawBufferPointer) {
        isReadPending = false
        serveNext(bytes)
    }

    /// `take` and `served` in one.
    func receive(_ bytes: UnsafeRawBufferPointer) {
        take(bytes)
        served()
    }

    func becameUnwritable() { isWritable = false }

    func becameWritable() {
        isWritable = true
        // Within a flush there is nothing to do here: its callers serve what waits afterwards.
        if !isFlushing { resume() }
    }

    /// The client will send no more, but may be waiting for responses.
    func inputEnded() {
        machine.endInput()
        if inbound == nil { drain() }
        resume()
        watchForDisconnect()
    }

    /// Connects the handler to its outlet and adds it to the loop.
    func open(_ outlet: ConnectionOutlet) {
        self.outlet = outlet
        place = loop.add(self)
        if outlet.isRemote {
            loop.metrics.add(to: .connectionsAccepted)
            loop.node.connectionCount.wrappingAdd(1, ordering: .relaxed)
        }
        if loop.node.authenticator.isRequired { machine.awaitLogIn() }
    }

    /// The connection is closed: its requests, streams and subscriptions end.
    func forget() {
        guard machine.phase != .closed else { return }
        if machine.responses.isHeld { observeAbandoned(.cancelled) }
        machine.close()
        for task in tasks {
            if task.state != .inPool { observe(task, error: .cancelled) }
            cancel(task)
            retire(task)
            guard task.isStream, task.state == .ended else { continue }
            streamEnded()
            _ = loop.pools.work.submit { _ in task.discard() }
        }
        tasks.removeAll()
        claimDeadlines = [:]
        session.transactions?.removeAll()
        session.leases.removeAll()
        changes?.remove()
        releaseBuffers()
        if place >= 0 { loop.remove(at: place) }
        place = -1
        if outlet?.isRemote == true {
            loop.metrics.add(to: .connectionsClosed)
            loop.node.connectionCount.wrappingSubtract(1, ordering: .relaxed)
        }
        slot?.release()
        outlet = nil
    }

    // MARK: Move to another loop

    /// Whether the connection has no work in flight and no timers, so that it can move to another
    /// loop.
    var isAtRest: Bool {
        inbound == nil && machine.responses.byteCount == 0 && tasks.isEmpty && !hasSubscriptions && logIn == nil && !isSubscribing
            && !isWaiting
            && !isResumeScheduled && pendingConcernCheckCount == 0 && machine.phase == .open && !machine.inputHasEnded
            && !isWatchingDisconnect && changes?.isBusy != true && largeFrame == nil && !isInOverflow
    }

    func leaveLoop() {
        readerMark = 0
        loop.remove(at: place)
        place = -1
    }

    func join(_ loop: LoopContext) {
        self.loop = loop
        place = loop.add(self)
    }

    // MARK: Turns

    /// Follows `take`: sends the responses and continues reading.
    func served() {
        // It may have been closed since it was read.
        guard machine.phase != .closed else { return }
        endBurst()
        serveRestSoon()
        changes?.pumpInTurn()
        readOn()
    }

    /// Continues after a wait: sends responses, serves blocked requests and reads more input.
    func resume() {
        guard machine.phase != .closed else { return }
        if !tasks.isEmpty { resumeBufferWaiters() }
        flush()
        if inbound != nil {
            arrival = MonotonicClock.nanoseconds()
            takeInbound()
        }
        endBurst()
        serveRestSoon()
        pumpStreams()
        changes?.pumpInTurn()
        readOn()
    }

    /// Schedules the requests that waited for responses to be sent. If the socket took all
    /// responses at once, no `becameWritable` follows that would serve them. Other connections are
    /// served first.
    private func serveRestSoon() {
        guard inbound != nil, hasYielded || (requestWaits && isWritable && machine.takesRequests) else { return }
        resumeSoon()
    }

    func resumeSoon() {
        guard !isResumeScheduled else { return }
        isResumeScheduled = true
        loop.resumeLater(self)
    }

    /// The loop calls this after `resumeLater`, when other connections were served.
    func resumeNow() {
        isResumeScheduled = false
        resume()
    }

    /// Requests more input, unless earlier requests or responses have to be finished first.
    func readOn() {
        if changes?.holdsInput == true { return }
        guard let outlet, isActive, !isReadPending else { return }
        let buffered = inbound?.readableBytes ?? 0
        if hasYielded, buffered > 0 { return }
        guard machine.wantsInput(bufferedByteCount: buffered), (buffered == 0 && tasks.isEmpty) || hasRoomForInput() else {
            return watchForDisconnect()
        }
        isReadPending = true
        outlet.read()
    }

    // MARK: End

    /// Stops accepting requests. Streams that wait for credit end, since none can arrive.
    func drain() {
        machine.drain()
        changes?.remove()
        pumpStreams()
    }

    func finishIfDone() {
        guard let outlet, machine.phase == .draining, machine.isFinished(socketIsEmpty: outlet.unsentByteCount == 0) else {
            return
        }
        outlet.close()
    }

    /// Shutdown: drains and closes, or closes immediately if `isForced`. An in-process caller
    /// closes its own connection when it is done, unless the stop is forced first.
    func stop(isForced: Bool) {
        guard let outlet else { return }
        if isForced || outlet.awaitsHandshake { return outlet.close() }
        endParked()
        changes?.endAll(.shuttingDown)
        guard outlet.isRemote else { return flush() }
        drain()
        inbound = nil
        flush()
        finishIfDone()
    }

    /// Checks the timeouts. Called several times a second by the loop's timer.
    func tick(_ now: UInt64) {
        // A read that is requested before the outlet is active would be lost, and `start` would not
        // request it again.
        guard let outlet, outlet.isActive else { return }
        if isWritable {
            machine.clock.allTaken()
        } else {
            machine.clock.taken(Int64(machine.responses.sentByteCount) - Int64(outlet.unsentByteCount), at: now)
        }
        if outlet.isRemote, evictIfStalled(now, outlet) || expireInputWait(now) || yieldDescriptor() { return }
        // Only a new connection can present the client's next certificate.
        if session.expireCertificate(loop.node.authenticator), outlet.isRemote { return stop(isForced: false) }
        hasNotedDatabase = false
        expireStreams(now)
        session.transactions?.expire(at: MonotonicClock.nanoseconds())
        expireClaimWaits()
        spoolIdleStreams(now)
        dropWaitingResponses()
        for task in tasks where task.state != .inPool { task.releasePins(loop.node.engine) }
        // A connection with subscriptions sends no requests but is not idle.
        if hasSubscriptions { machine.clock.served(at: now) }
        machine.clock.received(inbound?.readableBytes ?? 0, at: now)
        changes?.tick(now)
        let isBusy =
            !tasks.isEmpty || logIn != nil || isSubscribing || machine.responses.byteCount > 0 || largeFrame?.hasRoom == false
        if outlet.isRemote, let limit = machine.clock.passed(machine.limits, isBusy: isBusy, at: now) {
            loop.metrics.add(to: .connectionsTimedOut)
            loop.node.logger.debug("connection closed", metadata: ["reason": "\(limit.text)"])
            if !outlet.awaitsHandshake, limit == .frame || limit == .handshake {
                refuse(DocumentError(.timeout, "Closing: \(limit.text)"), requestID: nil)
                machine.drain()
                inbound = nil
                resume()
            } else {
                outlet.close()
            }
            return
        }
        if machine.responses.byteCount == 0 && inbound == nil { machine.responses.shrink() }
        if !isReadPending { readOn() }
    }

    // MARK: For the other files of this handler

    func takeStreamID() -> UInt64 {
        defer { nextStreamID += 1 }
        return nextStreamID
    }

    func makeChangePump() -> ChangePump {
        if changes == nil { changes = ChangePump(self) }
        return changes!
    }

    private var hasSubscriptions: Bool { changes?.subscriptions.isEmpty == false }

    /// Whether the socket accepts writes.
    var canSend: Bool { isWritable && outlet != nil }
    var bound: NIOLoopBound<ConnectionHandler> { NIOLoopBound(self, eventLoop: loop.eventLoop) }
}
