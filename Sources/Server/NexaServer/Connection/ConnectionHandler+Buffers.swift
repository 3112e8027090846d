/// A connection's use of the node's `BufferBudget`.
///
/// - A large frame claims its full length, and its inflated length, before the rest of it is read.
///   The claim and the buffer then move to the request's task.
/// - A large response claims its space once its size is known. If there is none, a cheap read is
///   dropped and re-executed when the claim is granted; any other response waits in its task,
///   charged as work memory. A read gives that up for another database (`dropWaitingResponses`).
/// - Unclaimed bytes are accounted afterwards (`BufferAccount`).
///
/// No deadlock: a connection that holds output space waits only for its client or the WAL, and a
/// stalled client is evicted. So is a slow one that keeps another database waiting.

import NIOCore
import NexaCommands
import NexaDocumentModel
import NexaResources
import NexaSettings
import NexaSystem
import NexaWire

extension ConnectionHandler {
    var buffers: BufferBudget { loop.node.buffers }

    /// Queues a claim; `resume` follows when it is granted.
    func awaitBuffer(_ byteCount: Int, for kind: BufferBudget.Kind, of database: String = "") -> BufferClaim {
        let bound = bound
        return buffers.wait(byteCount, for: kind, of: database, on: loop.eventLoop) { bound.value.resume() }
    }

    // MARK: Input

    /// A header alone claims nothing: the client has to send this much of the frame first.
    private static let claimingByteCountMin: Int = 32 << 10
    /// Under buffer pressure, a connection is not read while its unclaimed requests exceed this.
    private static let unclaimedByteCountMax: Int = 256 << 10

    /// Whether the budget allows the next read. Claims space if `inbound` starts with a large
    /// frame.
    func hasRoomForInput() -> Bool {
        if largeFrame == nil {
            if waitsForOwnRequests { return false }
            guard let count = inbound?.readableBytes, count >= Self.claimingByteCountMin, missingByteCount > 0, !machine.isHeld,
                count + missingByteCount > BufferBudget.smallByteCount
            else { return true }
            let wanted = count + missingByteCount + inbound!.withUnsafeReadableBytes { machine.inflatedByteCount($0) }
            var claim = buffers.claim(wanted, for: .input)
            if claim == nil {
                loop.metrics.add(to: .readPauses)
                claim = awaitBuffer(wanted, for: .input)
            }
            largeFrame = LargeFrame(claim: claim!, byteCount: count + missingByteCount, claimedAt: loop.now)
        }
        guard let frame = largeFrame, !frame.hasRoom else { return true }
        guard !frame.claim.isPending else { return false }
        largeFrame!.hasRoom = true
        // One allocation. `ByteBuffer` rounds it up, but the pages beyond the frame are never
        // touched.
        var whole = ByteBufferAllocator().buffer(capacity: frame.byteCount)
        whole.writeImmutableBuffer(inbound ?? ByteBuffer())
        inbound = whole
        machine.clock.restartFrame(at: loop.now)
        return true
    }

    /// Closes the connection if its frame has waited `request-timeout` for buffer space, since a
    /// frame cannot be skipped without reading it. This also bounds the queue, in which closed
    /// connections go unnoticed.
    func expireInputWait(_ now: UInt64) -> Bool {
        guard let frame = largeFrame, !frame.hasRoom else { return false }
        let limit = loop.node.policy.requestLimit
        guard !limit.isOff, now - min(now, frame.claimedAt) > UInt64(limit.milliseconds), frame.claim.isPending else {
            return false
        }
        refuse(
            DocumentError(
                .overloaded,
                "Closing: the request waited for request-timeout while other connections use all buffers (max-buffers)",
                details: [.init("limit", .int(Int64(buffers.capacity))), .init("setting", "max-buffers")]),
            requestID: nil)
        (inbound, largeFrame) = (nil, nil)
        drain()
        resume()
        return true
    }

    /// An open stream is exempt, because it ends only if its credit is read.
    private var waitsForOwnRequests: Bool {
        guard machine.offloadedByteCount > Self.unclaimedByteCountMax, buffers.isTight, !tasks.contains(where: \.isStream) else {
            return false
        }
        return machine.offloadedByteCount - claimedOffloadedByteCount > Self.unclaimedByteCountMax
            || tasks.contains { $0.state.bufferWait?.kind == .input }
    }

    /// The rest of a large frame can be received directly into `inbound`.
    var isGathering: Bool { missingByteCount > 0 && largeFrame?.hasRoom == true && inbound != nil }

    // MARK: Output

    /// The claim for each byte of a response. The gateway also holds it as JSON text, and a copy of
    /// that.
    var responseWeight: Int { outlet?.isRemote == false ? 3 : 1 }

    /// Claims space for a large response that the event loop wrote from `start` on. Returns false
    /// if there is none: the response is then removed and its request waits.
    @inline(never)
    func admitResponse(
        from start: Int, _ type: MessageType, _ frame: Frame, _ payload: UnsafeRawBufferPointer, wantsToken: Bool
    ) -> Bool {
        let wanted = (machine.responses.byteCount - start) * responseWeight
        let database: String = loop.executor.database(ofCollection: loop.executor.collectionID)
        let claim = buffers.claim(wanted, for: .output, of: database)
        guard claim == nil, type.isRepeatable else {
            adopt(claim ?? buffers.force(wanted, for: .output, of: database))
            return true
        }
        machine.responses.bytes.truncate(to: start)
        offload(type, frame, payload, wantsToken: wantsToken, responseByteCount: wanted)
        return false
    }

    /// The claim covers bytes that are in the connection's output now.
    func adopt(_ claim: BufferClaim?) {
        guard let claim else { return }
        if let outputClaim { outputClaim.absorb(claim) } else { outputClaim = claim }
    }

    // MARK: Tasks

    /// The task waits without a thread. Then it is submitted, or the output of `turn` is delivered.
    func awaitBuffer(_ task: PoolTask, _ byteCount: Int, for kind: BufferBudget.Kind, thenDeliver turn: PoolTask.Turn? = nil) {
        let bound = bound
        let wake: @Sendable () -> Void = { [weak task] in
            if task?.state.bufferWait != nil { bound.value.resume() }
        }
        let claim: BufferClaim = awaitBuffer(byteCount, for: kind, of: kind == .output ? task.database : "")
        task.awaitBuffer(claim, for: kind, thenDeliver: turn) { startTimer(until: $0, wake) }
        poolCount += 1
    }

    func resumeBufferWaiters() {
        for task in tasks where task.state.bufferWait != nil { resumeAfterBufferWait(task) }
    }

    /// Frees the work memory of reads that wait behind the readers of their own database, if another
    /// database needs it. A database without such readers keeps its responses, so each makes
    /// progress. Called on each tick.
    func dropWaitingResponses() {
        for task in tasks where task.canDropResponse && loop.node.backlogHoldsWorkMemory(of: task.database) {
            task.dropResponse()
        }
    }

    /// Continues the task if its claim is granted, or if it has to end.
    private func resumeAfterBufferWait(_ task: PoolTask) {
        guard let (kind, turn) = task.state.bufferWait else { return }
        let isGranted = task.claim(for: kind)?.isPending != true
        let isLate = !task.type.isWrite && MonotonicClock.nanoseconds() >= task.context.deadline
        guard isGranted || isLate || task.isEnding else { return }
        releasePoolSlot(task)
        if let turn, isGranted || task.type.isWrite {
            // A write has happened, so its response is sent even if it was cancelled.
            let forced: BufferClaim? = isGranted ? nil : buffers.force(task.output.byteCount, for: .output, of: task.database)
            task.outputAdmitted(of: turn, forced: forced)
            return settle(task, turn)
        }
        if !isGranted { task.abandonClaim(for: kind) }
        if isGranted || task.isEnding { return submit(task) }
        end(
            task,
            DocumentError(
                .timeout, "The request timed out waiting for buffers: other connections use all of them (max-buffers)",
                details: [.init("limit", .int(Int64(buffers.capacity))), .init("setting", "max-buffers")]))
    }

    // MARK: Accounting

    /// Frees output memory that has drained, and reports what is buffered to the node.
    @inline(__always)
    func updateAccount() {
        let byteCount = machine.responses.bytes.capacityByteCount + machine.offloadedByteCount + (inbound?.readableBytes ?? 0)
        if byteCount >= BufferAccount.stepByteCount || account.isLarge || outputClaim != nil || largeFrame != nil { recount() }
    }

    @inline(never)
    private func recount() {
        guard machine.phase != .closed else { return }
        let output = machine.responses.bytes
        if buffers.isTight {
            if output.capacityByteCount > 128 << 10, output.byteCount <= output.capacityByteCount / 4 { output.shrinkToFit() }
        } else if output.isEmpty, output.capacityByteCount > (outputClaim == nil ? 4 << 20 : 1 << 20) {
            // Pipelines of small responses keep their buffer until the next tick.
            output.shrinkToFit()
        }
        var unclaimed = output.occupiedByteCount
        if unclaimed <= BufferBudget.smallByteCount { outputClaim = nil }
        if let outputClaim {
            let (claimed, needed) = (outputClaim.byteCount, unclaimed * responseWeight)
            if claimed > needed { outputClaim.resize(to: needed) }
            unclaimed = max(0, unclaimed - claimed)
        }
        if inbound == nil { largeFrame = nil }
        if largeFrame?.hasRoom != true { unclaimed += inbound?.readableBytes ?? 0 }
        account.update(unclaimed + machine.offloadedByteCount - claimedOffloadedByteCount, in: buffers)
    }

    /// The connection is closed.
    func releaseBuffers() {
        // A flush that is under way still consumes what it has sent.
        if !isFlushing { machine.responses.bytes.removeAll(keepingCapacity: false) }
        (inbound, largeFrame, outputClaim) = (nil, nil, nil)
        account.update(0, in: buffers)
    }

    // MARK: Eviction

    /// The minimum unread, unclaimed output that justifies an eviction.
    private static let evictedByteCountMin: Int = 256 << 10

    /// What this connection would release if its client sent or received more.
    private var byteCountHeldByClient: Int {
        var held = 0
        if !isWritable {
            let occupied = machine.responses.bytes.occupiedByteCount
            if outputClaim != nil || occupied >= Self.evictedByteCountMin { held += occupied }
        }
        if let largeFrame, !isWritable || isReadPending { held += largeFrame.claim.byteCount }
        guard claimedOffloadedByteCount > 0 else { return held }
        for task in tasks where !isWritable || task.credit.exhaustedSince != nil { held += task.inputClaim?.byteCount ?? 0 }
        return held
    }

    /// Closes the connection if its client has stalled while holding buffer space that others wait
    /// for, or is still reading while another database waits. Called on each tick.
    func evictIfStalled(_ now: UInt64, _ outlet: ConnectionOutlet) -> Bool {
        let held = byteCountHeldByClient
        guard held > 0 else {
            stall.reset()
            return false
        }
        let position = Int(machine.responses.sentByteCount) - outlet.unsentByteCount + (inbound?.readableBytes ?? 0)
        let isInTheWay: Bool = !isWritable && outputClaim.map { loop.node.readersAreInTheWay(of: $0.database) } == true
        let stalled: UInt64 = stall.measure(position, at: now, isInTheWay: isInTheWay)
        guard buffers.evicts(held, stalled: stalled, now: now, client: outlet.address) else { return false }
        if isWritable {
            refuse(
                DocumentError(
                    .overloaded, "Closing: the client has stalled while other connections wait for buffers (max-buffers)",
                    details: [.init("limit", .int(Int64(buffers.capacity))), .init("setting", "max-buffers")]),
                requestID: nil)
            inbound = nil
            drain()
            resume()
        } else {
            outlet.close()
        }
        return true
    }
}

/// The large frame at the front of a connection's `inbound`.
struct LargeFrame {
    let claim: BufferClaim
    let byteCount: Int
    /// In milliseconds of the loop's clock.
    let claimedAt: UInt64
    /// The claim is granted, and `inbound` has capacity for the whole frame.
    var hasRoom: Bool = false
}
