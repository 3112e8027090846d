/// Limits and cancellation of requests in the work pool: waiting for work memory, spooling idle
/// streams, KILL_OPERATION, and detecting disconnected clients.

import NIOCore
import NexaAccess
import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaResources
import NexaSystem
import NexaWire

extension ConnectionHandler {
    // MARK: Listing and killing

    /// Makes the task visible to LIST_OPERATIONS.
    func register(_ task: PoolTask) {
        let (id, home) = (loop.node.running.takeID(), TaskHome(handler: self, loop: loop))
        let operation = RunningOperation(
            id: id, kind: task.type.name, user: session.principal?.user.name, client: peer, task.context
        ) { home.eventLoop.execute { home.handler.value.kill(id) } }
        task.list(as: operation)
        loop.node.running.add(operation)
    }

    /// The task has ended, or its connection has closed.
    func retire(_ task: PoolTask) {
        let awaited = task.state.bufferWait.flatMap { task.claim(for: $0.kind) }
        if task.state != .inPool, task.state.holdsPoolSlot { releasePoolSlot(task) }
        releaseUnusedClaim(of: task)
        awaited?.release()
        if let operation = task.operation { loop.node.running.remove(operation) }
        task.retire()
    }

    private func kill(_ id: UInt64) {
        guard let task = tasks.first(where: { $0.operation?.id == id }) else { return }
        cancel(task, isKill: true)
        pumpStreams()
    }

    /// Cancels the task. If it waits for a thread it gets the next one, so that its memory is
    /// released at once.
    func cancel(_ task: PoolTask, isKill: Bool = false) {
        task.cancel(isKill: isKill)
        loop.pools[task.lane].expedite(task.ticket)
        if task.state.bufferWait != nil { resumeSoon() }
    }

    // MARK: Work memory

    /// The request waits without a thread. It keeps its place in the order of its connection's
    /// writes and among its reads.
    func awaitMemory(_ task: PoolTask) {
        if loop.node.isDraining { task.stop() }
        if task.isEnding { return submit(task) }
        poolCount += 1
        let home = TaskHome(handler: self, loop: loop)
        // A cancelled timer keeps its closure until the deadline, and must not keep the task's
        // payload and claims that long.
        let wake: @Sendable () -> Void = { [weak task] in
            if let task { home.handler.value.resumeAfterMemoryWait(task) }
        }
        task.awaitMemory(timer: startTimer(until: task.context.deadline, wake))
        task.context.wait(database: task.database, client: UInt64(UInt(bitPattern: ObjectIdentifier(self)))) {
            home.eventLoop.execute(wake)
        }
    }

    /// Called when the memory is granted, the deadline passes or the request is cancelled.
    func resumeAfterMemoryWait(_ task: PoolTask) {
        guard task.state == .waitingForMemory else { return }
        releasePoolSlot(task)
        guard !task.isEnding, MonotonicClock.nanoseconds() >= task.context.deadline else { return submit(task) }
        guard let error = task.memoryTimeout else {
            // It only reports its progress: a last batch would queue for memory again.
            task.cancel()
            return submit(task)
        }
        task.context.finish()
        end(task, error)
        resume()
    }

    /// `deadline` is in `MonotonicClock`; `.max` needs no timer.
    func startTimer(until deadline: UInt64, _ fire: @escaping @Sendable () -> Void) -> Scheduled<Void>? {
        guard deadline != .max else { return nil }
        let left = Int64(clamping: deadline &- min(deadline, MonotonicClock.nanoseconds()))
        return loop.eventLoop.scheduleTask(in: .nanoseconds(left), fire)
    }

    /// While requests wait for memory, a stream that holds more than its buffers and is not being
    /// read moves to a temporary file.
    func spoolIdleStreams(_ now: UInt64) {
        guard !tasks.isEmpty, loop.node.store.memory.isContended else { return }
        for task in tasks where task.isStream && task.state == .ready && !task.isEnding {
            guard now > task.credit.spentAt, task.context.memoryByteCount > Self.unspooledByteCountMax else { continue }
            if task.beginSpooling() { submit(task) }
        }
    }

    private static let unspooledByteCountMax: Int = 1 << 20

    // MARK: A client that has gone

    /// Distinguishes a closed connection from a half-closed one, whose client still expects its
    /// responses. Both send FIN, but a closed socket replies to data with RST. So when long work
    /// outlasts the input, the first byte of the next response, which is the same for all frames,
    /// is sent early. An RST closes the connection and cancels the work.
    ///
    /// A connection that is not being read has to poll the socket for the FIN. The FIN can also be
    /// stuck behind input that does not fit the receive buffer, so further bytes are sent at
    /// growing intervals.
    func watchForDisconnect() {
        guard !isWatchingDisconnect, !tasks.isEmpty, !isReadPending || machine.inputHasEnded, outlet?.isRemote == true else {
            return
        }
        isWatchingDisconnect = true
        let bound = bound
        loop.eventLoop.scheduleTask(in: .milliseconds(20)) { bound.value.probe() }
    }

    /// The probes that send a byte to a connection that is not being read: after 1, 4, 16 and 64
    /// seconds.
    private static let blindProbes: Set<Int> = [50, 200, 800, 3_200]

    private func probe() {
        isWatchingDisconnect = false
        guard machine.phase != .closed, !tasks.isEmpty, !isReadPending || machine.inputHasEnded else {
            probeCount = 0
            return
        }
        probeCount += 1
        // Atomic writes are not cancelled for this: a client may send them and close without
        // reading the responses.
        let isCancellable = tasks.allSatisfy { !$0.type.isWrite || $0.type == .updateByFilter || $0.type == .deleteByFilter }
        if isCancellable, machine.responses.byteCount == 0, canSend {
            let hasEnded = machine.inputHasEnded || outlet?.hasReceivedFIN == true
            if Self.blindProbes.contains(probeCount) || (hasEnded && !hasProbedEnd) { sendMagicAhead() }
            hasProbedEnd = hasEnded
        }
        watchForDisconnect()
    }

    // MARK: Active databases

    /// Collection 0 stands for none.
    @inline(never)
    func noteDatabase(ofCollection id: UInt32) {
        guard id != 0, let collection = loop.node.store.catalog.view.collection(id: id) else { return }
        noteDatabase(collection.database)
    }

    func noteDatabase(_ database: String) {
        hasNotedDatabase = true
        loop.pools.activeDatabases.note(database, at: MonotonicClock.nanoseconds())
    }
}
