/// Sends a connection's responses: each once it is acknowledged, in request order, with one flush
/// per burst of requests.
///
///     responses | sendable  | held for the WAL or for other nodes ...
///                 └─► socket  └─► logMoved ─► flush
///
/// Each request's latency is recorded once, measured from its arrival: with its burst if the
/// response waits for nothing, otherwise when the response is released.

import NIOCore
import NexaCluster
import NexaCommands
import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaWire
import Synchronization

extension ConnectionHandler {
    // MARK: Responses that wait

    /// Holds the response that begins at `start` until `lsn` is acknowledged and, with a `concern`,
    /// replicated. Returns false if it needs neither. `timing` is how the latency is recorded on
    /// release; nil if more responses to the request follow.
    func hold(
        from start: Int, until lsn: LSN, commitCount count: Int, concern: PendingConcern?, requestID: UInt32?, arrival: UInt64,
        _ timing: LatencyClass?, tag: RequestTag
    ) -> Bool {
        if var concern = concern?.unmet(at: lsn, requestID: requestID, loop.node) {
            concern.opensStream = timing == nil
            machine.responses.hold(from: start, until: lsn, arrival: arrival, timing, tag: tag, concern: concern)
            if let deadline = concern.deadline, deadline < nextConcernCheck { scheduleConcernCheck(at: deadline) }
        } else if lsn > 0 {
            machine.responses.hold(from: start, until: lsn, arrival: arrival, timing, tag: tag)
        } else {
            return false
        }
        // A follower may have applied more than is visible.
        floor = max(floor, min(lsn, loop.node.engine.shownLSN))
        commitCount += count
        return true
    }

    /// Appends the frames that a task wrote in the work pool to the responses. `isLast`: they
    /// complete the response to its request.
    func enqueue(_ task: PoolTask, hold lsn: LSN, commitCount count: Int, isLast: Bool) {
        let start = machine.responses.byteCount
        let (claim, concern) = task.handOverResponse()
        machine.responses.bytes.append(draining: task.output)
        adopt(claim)
        task.output.removeAll(keepingCapacity: task.output.capacityByteCount <= 512 << 10)
        var lsn = lsn
        // A scan read at the position that was visible when it began, which is at most the current
        // one. The concern of a READ has its exact position.
        if concern != nil, lsn == 0, task.type != .read { lsn = loop.node.engine.visibleLSN }
        let timing: LatencyClass? = isLast ? (task.type.isWrite ? .write : .scan) : nil
        let isHeld = hold(
            from: start, until: lsn, commitCount: count, concern: concern, requestID: task.requestID, arrival: task.arrival,
            timing, tag: RequestTag(type: task.type, collectionID: task.meter.collectionID))
        guard isLast else { return }
        if !isHeld, !task.isStream, task.requestID != nil, let number = task.order.transactionNumber {
            passHeld(from: start, in: number)
        }
        if !isHeld { recordLatency(since: task.arrival) }
        observe(task, isHeld: isHeld)
    }

    /// Records the latency of a request that was not answered at once on the event loop.
    func recordLatency(since arrival: UInt64) {
        loop.metrics.record(nanoseconds: MonotonicClock.nanoseconds() &- arrival, count: 1, in: .scan)
    }

    /// Checks the concerns again at `deadline`, because the loop's own timer does so only four
    /// times a second. Deadlines more than 10 s away are left to that timer.
    private func scheduleConcernCheck(at deadline: UInt64) {
        let left = Int64(clamping: deadline &- min(deadline, MonotonicClock.nanoseconds()))
        guard left < 10_000_000_000 else { return }
        nextConcernCheck = deadline
        pendingConcernCheckCount += 1
        let bound = bound
        loop.eventLoop.scheduleTask(in: .nanoseconds(left)) {
            let handler = bound.value
            handler.pendingConcernCheckCount -= 1
            guard handler.machine.phase != .closed else { return }
            handler.nextConcernCheck = .max
            handler.resume()
            if let next = handler.machine.responses.earliestConcernDeadline { handler.scheduleConcernCheck(at: next) }
        }
    }

    // MARK: Out

    /// Ends a burst of requests, or the return of a task: records latencies, reports commits to the
    /// loop and sends the responses.
    func endBurst() {
        let awaitsRound = commitCount > 0 && machine.responses.isHeld
        let now: UInt64 = respondedCount > 0 || machine.responses.isHeld ? MonotonicClock.nanoseconds() : 0
        machine.responses.markReady(at: now)
        if respondedCount > 0 {
            let nanoseconds = now &- arrival
            if nanoseconds >= loop.slowNanoseconds { observeBurst(respondedTag, nanoseconds: nanoseconds) }
            loop.metrics.record(nanoseconds: nanoseconds, count: respondedCount, in: .read)
            // A connection that waits for the sync anyway gains nothing if the loop is free during
            // it.
            if !awaitsRound { loop.responded(to: self) }
            respondedCount = 0
        }
        if commitCount > 0 {
            loop.committed(commitCount, by: self)
            commitCount = 0
        }
        // The end of the round flushes. If the responses ahead of a write were sent before this
        // loop's sync, the client's next requests would from then on arrive in two groups, each
        // with its own sync.
        if !awaitsRound {
            flush()
        } else if !isWaiting {
            isWaiting = true
            loop.wait(self)
        }
        updateAccount()
        finishIfDone()
    }

    /// Sends frames that belong to no request, such as change events.
    func flushEvents() {
        flush()
        updateAccount()
    }

    /// Writes the acknowledged prefix of the responses to the socket, as far as it accepts them.
    func flush() {
        guard machine.responses.byteCount > 0 || machine.responses.isHeld, !isFlushing, let outlet else { return }
        isFlushing = true
        defer { isFlushing = false }
        var acknowledged: LSN
        var changes: UInt64
        repeat {
            changes = machine.responses.concernCount > 0 ? settle() : 0
            acknowledged = machine.responses.isHeld ? loop.node.engine.acknowledgedLSN : 0
            let count = releasableByteCount(acknowledged)
            if count > 0 && isWritable { send(count, outlet) }
            guard machine.responses.isHeld, !isWaiting else { return }
            isWaiting = true
            loop.wait(self)
            // Recheck: the WAL may have advanced after `acknowledged` was read and before the
            // connection joined the loop's list.
        } while loop.node.engine.acknowledgedLSN != acknowledged
            || (machine.responses.concernCount > 0 && loop.node.replicationState.changes != changes)
    }

    /// Evaluates the pending concerns. Returns the gate's change count from before, so that a later
    /// change is noticed.
    private func settle() -> UInt64 {
        let replicationState = loop.node.replicationState
        let changes = replicationState.changes
        let now = MonotonicClock.nanoseconds()
        var settled: [(requestID: UInt32?, isMet: Bool)] = []
        machine.responses.settle(acknowledged: loop.node.engine.acknowledgedLSN, now: now) { concern in
            let verdict = replicationState.judge(concern, now: now)
            guard verdict != .wait else { return verdict }
            if concern.isWrite { loop.metrics.record(nanoseconds: now &- min(now, concern.heldAt), count: 1, in: .concernWait) }
            if case .failed(let error) = verdict { loop.metrics.countError(error.code) }
            if case .failed = verdict, let counters = loop.node.replication?.counters {
                if concern.isWrite { counters.concernTimedOut() } else { counters.recordStaleRead(.commit) }
            }
            if concern.opensStream { settled.append((concern.requestID, verdict == .met)) }
            return verdict
        }
        for (requestID, isMet) in settled { streamSettled(requestID: requestID, isMet: isMet) }
        return changes
    }

    private func releasableByteCount(_ acknowledged: LSN) -> Int {
        guard machine.responses.isHeld else { return machine.responses.byteCount }
        let now = MonotonicClock.nanoseconds()
        let (metrics, slowNanoseconds): (LoopMetrics, UInt64) = (loop.metrics, loop.slowNanoseconds)
        var observed: [HeldRequests] = []
        let count: Int = machine.responses.release(acknowledged) { held in
            guard let latencyClass = held.latencyClass else { return }
            metrics.record(nanoseconds: now &- held.arrival, count: held.count, in: latencyClass)
            if now &- held.arrival >= slowNanoseconds || held.profileCount > 0 { observed.append(held) }
        }
        for held in observed { observe(held, at: now) }
        return count
    }

    /// The bytes with which every frame begins.
    private static let framePrefix: [UInt8] = Array("NEXA".utf8) + [FrameHeader.currentVersion]

    /// Sends one more byte of the next frame, as long as those are known. No response may be
    /// queued.
    func sendMagicAhead() {
        guard aheadByteCount < Self.framePrefix.count else { return }
        withUnsafeBytes(of: Self.framePrefix[aheadByteCount]) { byte in
            switch outlet {
            case .socket(let connection): aheadByteCount += connection.send(byte)
            case .local, nil: break
            }
        }
    }

    private func send(_ releasedCount: Int, _ outlet: ConnectionOutlet) {
        let count = releasedCount - aheadByteCount
        if aheadByteCount > 0 {
            machine.responses.consume(aheadByteCount)
            (aheadByteCount, probeCount, hasProbedEnd) = (0, 0, false)
        }
        let bytes = UnsafeRawBufferPointer(rebasing: machine.responses.bytes.bytes[..<count])
        switch outlet {
        case .socket(let connection):
            let sentCount = connection.send(bytes)
            machine.responses.consume(sentCount)
            if sentCount < count || connection.hasUnsent { becameUnwritable() }
            note(sentCount)
        case .local(let connection):
            let responses: ByteBuffer = connection.copy(of: bytes)
            // The bytes are dropped first: the caller that takes them may send its next request
            // from within `take`.
            machine.responses.consume(count)
            connection.take(responses, outputClaim.take())
        }
    }

    private func note(_ sentByteCount: Int) {
        loop.metrics.add(sentByteCount, to: .bytesSent)
        loop.metrics.add(to: .flushes)
    }

    /// Whether the connection has nothing to do until the WAL is acknowledged beyond this LSN.
    func isBlocked(at acknowledged: LSN) -> Bool { machine.phase != .closed && machine.responses.isBlocked(at: acknowledged) }

    /// Called when the WAL advances or fails.
    func logMoved() {
        isWaiting = false
        guard machine.phase != .closed else { return }
        if loop.node.logHasFailed {
            flush()
            if machine.responses.isHeld {
                observeAbandoned(.storageFailed)
                machine.responses.dropHeld()
                endHeldStreams()
                let reason = loop.node.engine.metrics().refusal.map { " (\($0))" } ?? ""
                refuse(
                    DocumentError(
                        .storageFailed, "The log could not be written\(reason): whether the last writes are durable is unknown"),
                    requestID: nil)
                machine.drain()
            }
        }
        resume()
    }
}
