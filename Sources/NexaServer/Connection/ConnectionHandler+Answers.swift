/// Sends the answers of a connection: each when it is acknowledged, in the order of the requests, with one flush for a burst of
/// requests.
///
///     answers | may leave | waits for the log, or for other nodes ...
///             └─► socket    └─► logMoved ─► flush
///
/// The latency of each request is recorded once, from its arrival: with its burst if the answer waits for nothing, else when the
/// answer may be sent.

import NIOCore
import NexaDocuments
import NexaStorage
import NexaWire
import Synchronization

extension ConnectionHandler {
    // MARK: Answers that wait

    /// Holds back the answer that begins at `start` until `lsn` is acknowledged and, where the executor has noted a concern,
    /// other nodes have the record. False: the answer waits for neither. `timing`: how the latency of the request is recorded
    /// when the answer may be sent; nil: more answers to the request follow.
    func hold(
        from start: Int, until lsn: LSN, commitCount count: Int, requestID: UInt32?, arrival: UInt64, _ timing: LatencyClass?
    ) -> Bool {
        if loop.executor.concern != nil, let concern = loop.executor.takeConcern(at: lsn, requestID: requestID) {
            machine.answers.hold(from: start, until: lsn, arrival: arrival, timing, concern: concern)
            if let deadline = concern.deadline, deadline < nextLook { lookAgain(at: deadline) }
        } else if lsn > 0 {
            machine.answers.hold(from: start, until: lsn, arrival: arrival, timing)
        } else {
            return false
        }
        // A follower may have applied more than it shows.
        floor = max(floor, min(lsn, loop.node.engine.shownLSN))
        commitCount += count
        return true
    }

    /// Appends the frames that a task wrote in the work pool to the answers. `isLast`: they complete the answer to its request.
    func enqueue(_ task: PoolTask, hold lsn: LSN, commitCount count: Int, isLast: Bool) {
        let start = machine.answers.byteCount
        machine.answers.bytes.append(draining: task.output)
        adopt(task.outputClaim.take())
        task.output.removeAll(keepingCapacity: task.output.capacityByteCount <= 512 << 10)
        var lsn = lsn
        if task.concern != nil {
            loop.executor.concern = task.concern
            task.concern = nil
            // A scan read at the position that was visible when it began, which is not above the one that is visible now.
            if lsn == 0 { lsn = loop.node.engine.visibleLSN }
        }
        let timing: LatencyClass? = isLast ? (task.type.isWrite ? .write : .scan) : nil
        let isHeld = hold(
            from: start, until: lsn, commitCount: count, requestID: task.requestID, arrival: task.arrival, timing)
        if isLast && !isHeld { noteAnswered(since: task.arrival) }
    }

    /// Records the latency of a request that was not answered at once on the event loop.
    func noteAnswered(since arrival: UInt64) {
        loop.metrics.record(nanoseconds: MonotonicClock.nanoseconds() &- arrival, count: 1, in: .scan)
    }

    /// Checks the concerns again at `deadline`, because the loop's own timer does so only four times a second. Deadlines more
    /// than 10 s away are left to that timer.
    private func lookAgain(at deadline: UInt64) {
        let left = Int64(clamping: deadline &- min(deadline, MonotonicClock.nanoseconds()))
        guard left < 10_000_000_000 else { return }
        nextLook = deadline
        pendingLookCount += 1
        let bound = bound
        loop.eventLoop.scheduleTask(in: .nanoseconds(left)) {
            let handler = bound.value
            handler.pendingLookCount -= 1
            guard handler.machine.phase != .closed else { return }
            handler.nextLook = .max
            handler.goOn()
            if let next = handler.machine.answers.earliestConcernDeadline { handler.lookAgain(at: next) }
        }
    }

    // MARK: Out

    /// Ends a burst of requests, or the return of a task: records latencies, reports commits to the loop and sends the answers.
    func endBurst() {
        let awaitsRound = commitCount > 0 && machine.answers.isHeld
        if answeredCount > 0 {
            let nanoseconds = MonotonicClock.nanoseconds() &- arrival
            loop.metrics.record(nanoseconds: nanoseconds, count: answeredCount, in: .read)
            // A connection that waits for the sync anyway gains nothing if the loop is free during it.
            if !awaitsRound { loop.answered(answeredCount) }
            answeredCount = 0
        }
        if commitCount > 0 {
            loop.committed(commitCount)
            commitCount = 0
        }
        // The end of the round sends what may leave then. If the answers in front of a write left before a sync on this loop, a
        // client's next requests would come in two parts from then on, each with a sync of its own.
        if !awaitsRound {
            flush()
        } else if !isWaiting {
            isWaiting = true
            loop.wait(self)
        }
        updateAccount()
        finishIfDone()
    }

    /// Sends frames that answer no request, such as change events.
    func flushEvents() {
        flush()
        updateAccount()
    }

    /// Hands the acknowledged prefix of the answers to the socket, as far as the client takes them.
    func flush() {
        guard machine.answers.byteCount > 0 || machine.answers.isHeld, !isFlushing, let outlet else { return }
        isFlushing = true
        defer { isFlushing = false }
        var acknowledged: LSN
        var changes: UInt64
        repeat {
            changes = machine.answers.concernCount > 0 ? settle() : 0
            acknowledged = machine.answers.isHeld ? loop.node.engine.acknowledgedLSN : 0
            let count = releasableByteCount(acknowledged)
            if count > 0 && isWritable { send(count, outlet) }
            guard machine.answers.isHeld, !isWaiting else { return }
            isWaiting = true
            loop.wait(self)
            // The log may have moved after `acknowledged` was read and before the connection was in the loop's list: check again.
        } while loop.node.engine.acknowledgedLSN != acknowledged
            || (machine.answers.concernCount > 0 && loop.node.gate.changes != changes)
    }

    /// Judges the answers that wait for other nodes. Answers the gate's change count from before that, so that a later change is
    /// noticed.
    private func settle() -> UInt64 {
        let gate = loop.node.gate
        let changes = gate.changes
        let now = MonotonicClock.nanoseconds()
        var settled: [(requestID: UInt32?, isMet: Bool)] = []
        machine.answers.settle { concern in
            let verdict = gate.judge(concern, now: now)
            guard verdict != .wait else { return verdict }
            if concern.isWrite { loop.metrics.record(nanoseconds: now &- min(now, concern.heldAt), count: 1, in: .concernWait) }
            if case .failed = verdict, let counters = loop.node.replication?.counters {
                if concern.isWrite { counters.concernTimedOut() } else { counters.answeredStale(.commit) }
            }
            if !concern.isWrite && !tasks.isEmpty { settled.append((concern.requestID, verdict == .met)) }
            return verdict
        }
        for (requestID, isMet) in settled { streamSettled(requestID: requestID, isMet: isMet) }
        return changes
    }

    private func releasableByteCount(_ acknowledged: LSN) -> Int {
        guard machine.answers.isHeld else { return machine.answers.byteCount }
        let now = MonotonicClock.nanoseconds()
        let metrics = loop.metrics
        return machine.answers.release(acknowledged) { arrival, latencyClass, requestCount in
            metrics.record(nanoseconds: now &- arrival, count: requestCount, in: latencyClass)
        }
    }

    /// The bytes with which every frame begins.
    private static let framePrefix: [UInt8] = Array("NEXA".utf8) + [FrameHeader.currentVersion]

    /// Sends one more byte of the next frame, as long as those are known. No response may be queued.
    func sendMagicAhead() {
        guard aheadByteCount < Self.framePrefix.count else { return }
        withUnsafeBytes(of: Self.framePrefix[aheadByteCount]) { byte in
            switch outlet {
            case .socket(let connection): aheadByteCount += connection.send(byte)
            case .channel(let connection):
                connection.send(byte)
                aheadByteCount += 1
            case .local, nil: break
            }
        }
    }

    /// A channel copies what it is given, and TLS does so again: it gets more only when it has room.
    private static let channelByteCountMax: Int = 256 << 10

    private func send(_ releasedCount: Int, _ outlet: ConnectionOutlet) {
        let count = releasedCount - aheadByteCount
        if aheadByteCount > 0 {
            machine.answers.consume(aheadByteCount)
            (aheadByteCount, probeCount, hasProbedEnd) = (0, 0, false)
        }
        let bytes = UnsafeRawBufferPointer(rebasing: machine.answers.bytes.bytes[..<count])
        switch outlet {
        case .socket(let connection):
            let sentCount = connection.send(bytes)
            machine.answers.consume(sentCount)
            if sentCount < count { becameUnwritable() }
            note(sentCount)
        case .channel(let connection):
            var left = count
            while left > 0, isWritable, machine.phase != .closed {
                let part = min(left, Self.channelByteCountMax)
                connection.send(UnsafeRawBufferPointer(rebasing: machine.answers.bytes.bytes[..<part]))
                machine.answers.consume(part)
                left -= part
            }
            note(count - left)
        case .local(let connection):
            let answers = ByteBuffer(bytes: bytes)
            // The bytes are dropped first: the caller that takes them may send its next request from within `take`.
            machine.answers.consume(count)
            connection.take(answers, outputClaim.take())
        }
    }

    private func note(_ sentByteCount: Int) {
        loop.metrics.add(sentByteCount, to: .bytesSent)
        loop.metrics.add(to: .flushes)
    }

    /// The connection has nothing to do until the log is acknowledged beyond this position.
    func isBlocked(at acknowledged: LSN) -> Bool { machine.phase != .closed && machine.answers.isBlocked(at: acknowledged) }

    /// The log moved, or failed.
    func logMoved() {
        isWaiting = false
        guard machine.phase != .closed else { return }
        if loop.node.logHasFailed {
            flush()
            if machine.answers.isHeld {
                machine.answers.dropHeld()
                endHeldStreams()
                let reason = loop.node.engine.metrics().refusal.map { " (\($0))" } ?? ""
                refuse(
                    DocumentError(
                        .storageFailed, "The log could not be written\(reason): whether the last writes are durable is unknown"),
                    requestID: nil)
                machine.drain()
            }
        }
        goOn()
    }
}
