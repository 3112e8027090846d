/// The state shared by the connections of one event loop: the executor, the counters, the WAL
/// waiters and the coarse clock. Confined to its loop.
///
///     read burst ─► commits ─► endRound (once a round) ─► sync inline, or wake the log thread
///                                └──► releaseHeldResponses ◄── one wake-up a group (LoopPort)

import NIOCore
import NexaCluster
import NexaCommands
import NexaResources
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaTransactions

final class LoopContext {
    /// The interval of timeout checks.
    static let tickMilliseconds: UInt64 = 250

    let node: NodeContext
    let pools: RequestPools
    let eventLoop: SocketLoop
    let executor: Executor
    let metrics: LoopMetrics
    let policy: LogSyncPolicy
    let changes: ChangeScheduler
    var sampler: RequestSampler
    /// `slow-query-threshold`.
    let slowNanoseconds: UInt64
    private(set) var port: LoopPort!
    /// Milliseconds since the node's start, advanced by the timer.
    private(set) var now: UInt64 = 0
    private var tickCount = 0
    /// `Engine.pinGeneration` at the last tick.
    private var pinGeneration: UInt64 = 0

    private var connections: [ConnectionHandler] = []
    private var waiting: [ConnectionHandler] = []
    private var spare: [ConnectionHandler] = []
    /// Requests that wait for a position, or for the gate.
    private var parked: [ParkedRequest] = []
    /// Bytes of their payloads, which are kept while they wait.
    private var parkedByteCount = 0
    private static let parkedCountMax = 100_000
    private static let parkedByteCountMax = 64 << 20
    /// Connections that continue after other connections were served, oldest first.
    private var delayed = CircularBuffer<ConnectionHandler>()
    private var isDelayScheduled = false
    private static let delay = TimeAmount.microseconds(20)
    private static let delayedNanoseconds: UInt64 = 1_000_000
    private var commitCount = 0
    private var readers = RecentReaders()
    private var isRoundScheduled = false
    private var endRoundTask: (@Sendable () -> Void)!
    private var timer: RepeatedTask?

    init(node: NodeContext, pools: RequestPools, eventLoop: SocketLoop, policy: LogSyncPolicy) {
        eventLoop.preconditionInEventLoop()
        self.node = node
        (sampler, slowNanoseconds) = (node.telemetry.profiler.makeSampler(), node.telemetry.profiler.thresholdNanoseconds)
        self.pools = pools
        self.eventLoop = eventLoop
        eventLoop.partNanosecondsMax = policy.partNanosecondsMax
        eventLoop.bulk.pace(while: pools.activeDatabases, coreCount: UsableCores.count)
        self.policy = policy
        changes = ChangeScheduler(node, eventLoop)
        executor = Executor(
            node: node, mayBlock: false, takeSpareTime: eventLoop.takeSpareTime,
            releaseAfterResponse: eventLoop.releaseAfterResponse)
        metrics = executor.metrics
        port = LoopPort(
            eventLoop: eventLoop,
            callbacks: LoopPort.Callbacks(
                logMoved: { self.releaseHeldResponses(isWake: true) }, changesRead: { self.changes.wake(self.port) }))
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        endRoundTask = { bound.value.endRound() }
        // In a cluster the loop has acknowledgements to pass on during a sync.
        if node.replication == nil {
            eventLoop.blockingCall = (prepareSync, { [engine = node.engine] in engine.flushLogInline() }, finishSync)
        }
        timer = eventLoop.scheduleRepeatedTask(
            initialDelay: .milliseconds(Int64(Self.tickMilliseconds)), delay: .milliseconds(Int64(Self.tickMilliseconds))
        ) { _ in bound.value.tick() }
    }

    // MARK: Connections

    /// Adds a connection and returns its index.
    func add(_ connection: ConnectionHandler) -> Int {
        connections.append(connection)
        return connections.count - 1
    }

    /// Removes the connection at `place`, moving the last one into its slot.
    func remove(at place: Int) {
        let last = connections.removeLast()
        if place < connections.count {
            connections[place] = last
            last.place = place
        }
    }

    /// Drains all connections, or closes them immediately if `isForced`.
    func stopConnections(isForced: Bool) {
        endParked()
        for connection in connections { connection.stop(isForced: isForced) }
        guard isForced else { return }
        node.transactions.claims.removeWaiters()
        timer?.cancel()
        endRoundTask = {}
        port.detach()
    }

    var connectionCount: Int { connections.count }

    private func tick() {
        now = (MonotonicClock.nanoseconds() &- node.telemetry.startedNanoseconds) / 1_000_000
        // From the end: `remove` puts the last connection, which was checked already, in the place
        // of a closed one.
        var index = connections.count - 1
        while index >= 0 {
            if index < connections.count { connections[index].tick(now) }
            index -= 1
        }
        // A failed WAL wakes nobody again, but a later response can depend on its last records.
        if node.replication != nil || node.logHasFailed { releaseHeldResponses(isWake: false) }
        changes.endTick(port)
        tickCount &+= 1
        let generation: UInt64 = node.engine.pinGeneration
        if tickCount % 20 == 0 || generation != pinGeneration { executor.releaseViews() }
        pinGeneration = generation
    }

    // MARK: Turns

    /// Calls `resumeNow` after other connections were served. One timer serves all connections that
    /// wait, for about a millisecond at a time. A turn of the loop ends only when no timer is due:
    /// if each connection had its own, one could always be due, and no socket would be read.
    func resumeLater(_ connection: ConnectionHandler) {
        delayed.append(connection)
        if !isDelayScheduled { scheduleDelayed() }
    }

    private func scheduleDelayed() {
        isDelayScheduled = true
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        eventLoop.scheduleTask(in: Self.delay) { bound.value.serveDelayed() }
    }

    private func serveDelayed() {
        let start = MonotonicClock.nanoseconds()
        // A connection that still has more to do is appended to the list, and served in a later
        // pass.
        var count = delayed.count
        while count > 0, let connection = delayed.popFirst() {
            connection.resumeNow()
            count -= 1
            if MonotonicClock.nanoseconds() &- start > Self.delayedNanoseconds { break }
        }
        isDelayScheduled = false
        if !delayed.isEmpty { scheduleDelayed() }
    }

    // MARK: Durability

    /// Whether no connection or request of this loop waits for the WAL.
    private var isIdle: Bool { waiting.isEmpty && parked.isEmpty }

    /// A connection committed batches in this round.
    @inline(__always)
    func committed(_ count: Int, by connection: ConnectionHandler) {
        readers.remove(&connection.readerMark)
        commitCount += count
        guard !isRoundScheduled else { return }
        isRoundScheduled = true
        eventLoop.execute(endRoundTask)
    }

    /// A connection has had responses that needed no sync.
    @inline(__always)
    func responded(to connection: ConnectionHandler) {
        readers.add(&connection.readerMark)
        node.engine.noteRead()
    }

    /// Commits the round's writes as one group, once all connections with input in this round, or
    /// this part of a long one, are served.
    private func endRound() {
        isRoundScheduled = false
        let choice: LogSyncPolicy.Choice = policy.choose(
            commitCount: exchange(&commitCount, with: 0), hasReaders: readers.count(at: MonotonicClock.nanoseconds()) > 0,
            isDiskSlow: node.engine.hasSlowSyncs, isTurnLong: eventLoop.isTurnLong)
        if choice == .inline, eventLoop.blockingCall != nil {
            eventLoop.mustBlock = true
        } else {
            node.engine.wakeLog()
            releaseHeldResponses(isWake: false)
        }
    }

    private func prepareSync() {
        if node.policy.durability == .disk { node.engine.linkBacklogMeanwhile() }
        metrics.add(to: .inlineSyncs)
        // The loop needs no wake-up for its own sync.
        port.endWaiting()
    }

    /// After a takeover the sync is still running, and wakes the loop like any other.
    private func finishSync(isTakeover: Bool) {
        if isTakeover { metrics.add(to: .syncTakeovers) }
        if !isIdle { port.beginWaiting() }
        releaseHeldResponses(isWake: false)
    }

    /// Registers a connection whose responses wait for the WAL; `releaseHeldResponses` calls it
    /// back.
    func wait(_ connection: ConnectionHandler) {
        if isIdle { port.beginWaiting() }
        waiting.append(connection)
    }

    func releaseHeldResponses(isWake: Bool) {
        if isWake { metrics.add(to: .durabilityWakes) }
        if !parked.isEmpty { resumeParked() }
        guard !waiting.isEmpty else { return }
        // A connection that still waits adds itself to `waiting` again, so that list is replaced
        // first.
        var released = spare
        spare = []
        swap(&released, &waiting)
        // Under load several groups are in flight, and most connections wait for a later one.
        let acknowledged = node.logHasFailed ? .max : node.engine.acknowledgedLSN
        let isCorking: Bool = eventLoop.sends.open(count: released.count)
        for connection in released {
            guard !connection.isBlocked(at: acknowledged) else {
                waiting.append(connection)
                continue
            }
            // Corked responses must not wait for the requests that this one has buffered.
            if isCorking, connection.inbound != nil { eventLoop.sends.flush() }
            connection.logMoved()
        }
        if isCorking { eventLoop.sends.close() }
        released.removeAll(keepingCapacity: true)
        spare = released
        if isIdle { port.endWaiting() }
    }

    // MARK: Requests that wait

    /// Parks a request until its event or deadline. Returns false if too many are parked.
    func park(_ request: ParkedRequest) -> Bool {
        guard parked.count < Self.parkedCountMax, parkedByteCount < Self.parkedByteCountMax else { return false }
        if isIdle { port.beginWaiting() }
        parked.append(request)
        parkedByteCount += request.task.payloadByteCount
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        // Only reads get their own timer. The loop's tick is accurate enough for waits on the gate.
        if case .visible = request.event {
            let left = Int64(clamping: request.deadline &- min(request.deadline, MonotonicClock.nanoseconds()))
            eventLoop.scheduleTask(in: .nanoseconds(left)) { bound.value.resumeParked() }
        }
        // Recheck: the WAL may have advanced before `beginWaiting` took effect.
        eventLoop.execute { bound.value.resumeParked() }
        return true
    }

    /// Removes a parked request. O(n).
    func unpark(_ task: PoolTask) {
        guard let index = parked.firstIndex(where: { $0.task === task }) else { return }
        parkedByteCount -= task.payloadByteCount
        parked.remove(at: index)
        if isIdle { port.endWaiting() }
    }

    /// Ends all parked requests at shutdown.
    private func endParked() {
        guard !parked.isEmpty else { return }
        var ended: [ParkedRequest] = []
        swap(&ended, &parked)
        parkedByteCount = 0
        if isIdle { port.endWaiting() }
        for request in ended {
            request.task.stop()
            request.handler.unpark(request.task)
        }
    }

    private func resumeParked() {
        guard !parked.isEmpty else { return }
        let visible = node.engine.visibleLSN
        let admissionChanges = node.replicationState.admissionChanges
        let now = MonotonicClock.nanoseconds()
        func isDue(_ request: ParkedRequest) -> Bool {
            if request.deadline <= now { return true }
            switch request.event {
            case .visible(let lsn): return lsn <= visible
            case .gate(let changes): return changes != admissionChanges
            }
        }
        let due = parked.filter(isDue)
        guard !due.isEmpty else { return }
        parked.removeAll(where: isDue)
        for request in due {
            parkedByteCount -= request.task.payloadByteCount
            request.handler.unpark(request.task)
        }
        if isIdle { port.endWaiting() }
    }
}
