/// Executes complete frames in place and in order, until one has to wait.
///
/// A payload's structure is validated before its fields are read, at up to 100 ns per byte. Large
/// payloads are inflated and validated in the work pool, so that one request does not block the
/// loop's other connections for long.

import NIOCore
import NexaCommands
import NexaDocumentModel
import NexaResources
import NexaSystem
import NexaTelemetry
import NexaTransactions
import NexaWire

extension ConnectionHandler {
    /// Larger payloads are validated in the work pool, or rejected if only the event loop can
    /// execute the request.
    private static let inlinePayloadByteCountMax = 256 << 10
    /// The pool validates a channel's batch in any case, because it isolates the invalid items.
    private static let inlineChannelByteCountMax: Int = 16 << 10

    private static func isValidatedInPool(_ type: MessageType, byteCount: Int) -> Bool {
        type == .channelWrite || (byteCount > inlinePayloadByteCountMax && type != .ping)
    }

    /// After this time the rest of a pipeline waits until other connections are served.
    private static let burstNanosecondsMax: UInt64 = 4_000_000

    // MARK: Bytes

    /// Serves complete frames from `bytes` in place. Only the remainder, which is incomplete or has
    /// to wait, is copied.
    func serveNext(_ bytes: UnsafeRawBufferPointer) {
        arrival = MonotonicClock.nanoseconds()
        if inbound == nil {
            let used = serve(bytes)
            if used < bytes.count { inbound = ByteBuffer(bytes: bytes[used...]) }
        } else {
            inbound!.writeBytes(bytes)
            takeInbound()
        }
    }

    /// For a large frame that has arrived in part: `read` puts the next bytes directly into
    /// `inbound`, which saves a copy. `read` returns what recv(2) does. The caller calls `served`
    /// afterwards.
    func gather(_ read: (UnsafeMutableRawBufferPointer) -> Int) -> Int {
        var count = 0
        let wanted = min(missingByteCount, Self.gatheredByteCountMax)
        inbound!.writeWithUnsafeMutableBytes(minimumWritableBytes: wanted) { space in
            count = read(UnsafeMutableRawBufferPointer(rebasing: space[..<wanted]))
            return max(0, count)
        }
        guard count > 0 else { return count }
        isReadPending = false
        missingByteCount -= count
        if missingByteCount == 0 {
            arrival = MonotonicClock.nanoseconds()
            takeInbound()
        }
        return count
    }

    /// Bounds the time of one read, during which the loop's other connections wait.
    private static let gatheredByteCountMax = 1 << 20

    /// Serves and consumes the complete frames at the front of `buffer`.
    private func take(_ buffer: inout ByteBuffer) {
        var used = 0
        buffer.withUnsafeReadableBytes { bytes in used = serve(bytes) }
        buffer.moveReaderIndex(forwardBy: used)
    }

    /// Serves the frames in `inbound`.
    func takeInbound() {
        guard var buffer = inbound else { return }
        inbound = nil
        if largeFrame?.hasRoom == true { frameStorage = buffer }
        let start = buffer.readerIndex
        take(&buffer)
        if frameStorage.take() != nil, buffer.readerIndex > start {
            // What follows the large frame must not keep its memory.
            buffer = buffer.withUnsafeReadableBytes { ByteBuffer(bytes: $0) }
            largeFrame = nil
        } else if buffer.readerIndex > start {
            largeFrame = nil
        }
        guard buffer.readableBytes > 0, machine.phase == .open else { return }
        if buffer.readerIndex > 64 << 10 || buffer.readerIndex > buffer.readableBytes { buffer.discardReadBytes() }
        inbound = buffer
    }

    private func serve(_ bytes: UnsafeRawBufferPointer) -> Int {
        if isInOverflow, !leaveOverflow(bytes) { return machine.phase == .open ? 0 : bytes.count }
        var offset = 0
        var isPartial = false
        /// The documents of the requests before this offset are being prefetched into the CPU
        /// cache.
        var prefetched = 0
        // Constants, so that no request retains and releases them.
        let executor = self.loop.executor
        let output = machine.responses.bytes
        (requestWaits, hasYielded) = (false, false)
        var executedCount: Int = 0
        missingByteCount = 0
        machine.noteBuffers(areTight: buffers.isTight)
        loop: while true {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            if offset >= prefetched, !rest.isEmpty { prefetched = offset + executor.prefetch(rest, in: session.database) }
            switch machine.decide(rest) {
            case .execute(let frame), .control(let frame):
                execute(frame, of: rest, on: executor, into: output)
                offset += frame.byteCount
                executedCount += 1
                if executedCount % 8 == 0, offset < bytes.count,
                    MonotonicClock.nanoseconds() &- arrival > Self.burstNanosecondsMax
                {
                    hasYielded = true
                    break loop
                }
            case .reject(let rejection):
                session.transactions?.abortAll(DocumentError(rejection.error))
                refuse(DocumentError(rejection.error), requestID: rejection.requestID)
                offset += rejection.byteCount
            case .fail(let error):
                refuse(DocumentError(TLSHello.begins(rest) ? TLSHello.refusal : error), requestID: nil)
                drain()
            case .needMoreBytes(let count):
                isPartial = !rest.isEmpty
                if isPartial { missingByteCount = count - rest.count }
                if machine.inputHasEnded {
                    machine.drain()
                    offset = bytes.count
                }
                break loop
            case .wait:
                requestWaits = true
                break loop
            case .discard:
                offset = bytes.count
                break loop
            }
        }
        if offset > 0 { machine.clock.partialFrame(false, at: self.loop.now) }
        machine.clock.partialFrame(isPartial, at: self.loop.now)
        return offset
    }

    // MARK: Requests

    /// `frames` is the input from this frame on.
    private func execute(_ frame: Frame, of frames: UnsafeRawBufferPointer, on executor: Executor, into output: OutputBytes) {
        executor.metrics.countRequest(frame.header.type)
        machine.clock.served(at: loop.now)
        guard let type = frame.type else {
            return respond(frame.requestID, with: DocumentError.unknownType(frame.header.type))
        }
        sample = loop.sampler.next()
        let wantsToken = frame.header.flags.contains(.token)
        if let count = frame.inflatedByteCount, count > Self.inlinePayloadByteCountMax {
            if type.place == .connection { return respond(frame.requestID, with: Self.tooLarge(type)) }
            return offload(type, frame, frame.payload, wantsToken: wantsToken, inflatedByteCount: count, isValidated: false)
        }
        var payload: UnsafeRawBufferPointer = frame.payload
        do throws(WireError) {
            if frame.inflatedByteCount != nil { payload = try executor.inflater.payload(of: frame) }
        } catch {
            respond(frame.requestID, with: DocumentError(error))
            drain()
            return
        }
        if payload.count > Self.inlineChannelByteCountMax, Self.isValidatedInPool(type, byteCount: payload.count) {
            if type.place == .connection { return respond(frame.requestID, with: Self.tooLarge(type)) }
            return offload(type, frame, payload, wantsToken: wantsToken, isValidated: false)
        }
        let start = output.byteCount
        let startedAt: UInt64 = sample.isEmpty ? 0 : MonotonicClock.nanoseconds()
        var concern: PendingConcern?
        let outcome = executor.execute(
            type: type, requestID: frame.requestID, wantsToken: wantsToken, payload: payload, session: &session, floor: floor,
            into: output, concern: &concern)
        if !hasNotedDatabase { noteDatabase(ofCollection: executor.collectionID) }
        if case .responded(let hold, let count) = outcome {
            if output.byteCount - start > BufferBudget.smallByteCount,
                !admitResponse(from: start, type, frame, payload, wantsToken: wantsToken)
            {
                return
            }
            if executor.audits { audit(type, payload, executor) }
            let tag = RequestTag(type: type, collectionID: executor.collectionID)
            let isHeld = self.hold(
                from: start, until: hold, commitCount: count, concern: concern, requestID: frame.requestID,
                arrival: arrival, executor.messages.isWrite(type) ? .write : .read, tag: tag)
            if !isHeld {
                (respondedCount, respondedTag) = (respondedCount + 1, tag)
                if let number = executor.transactionNumber, frame.requestID != nil { passHeld(from: start, in: number) }
            }
            executor.load.count(type, of: tag.collectionID)
            if startedAt != 0 || executor.fields.has(.traceparent) { observe(type, executor, start: startedAt, isHeld: isHeld) }
            if type == .connect { connected() }
        } else {
            carryOut(outcome, type, frame, of: frames, payload, wantsToken: wantsToken)
        }
    }

    /// The keys of pipelined requests, unless an earlier task reads their documents already.
    private func upcomingKeys(in frames: UnsafeRawBufferPointer) -> UpcomingKeys? {
        if let last = tasks.lastIndex(where: { $0.upcomingCount > 0 }), tasks.count - last < tasks[last].upcomingCount {
            return nil
        }
        return loop.executor.upcomingKeys(in: frames, session)
    }

    /// Performs the action that the executor leaves to the connection.
    private func carryOut(
        _ outcome: Outcome, _ type: MessageType, _ frame: Frame, of frames: UnsafeRawBufferPointer,
        _ payload: UnsafeRawBufferPointer, wantsToken: Bool
    ) {
        switch outcome {
        case .logIn(let credentials): return begin(credentials, frame, payload, wantsToken: wantsToken)
        case .offload: return offload(type, frame, payload, wantsToken: wantsToken, upcoming: upcomingKeys(in: frames))
        case .wait(let wait) where type == .subscribeChanges:
            return subscribe(after: wait, Array(payload), requestID: frame.requestID, wantsToken: wantsToken)
        case .wait(let wait):
            return offload(type, frame, payload, wantsToken: wantsToken, upcoming: upcomingKeys(in: frames), wait: wait)
        case .replicate(let principal): return handOver(payload, principal)
        case .disconnect:
            for task in tasks { cancel(task) }
            drain()
        case .cancel(let target): cancel(target, requestID: frame.requestID)
        case .credit(let stream, let count): credit(stream, count)
        case .subscribe(let request):
            // A refusal sets the executor's `errorCode`.
            makeChangePump().subscribe(request, requestID: frame.requestID)
            if loop.executor.audits { audit(type, payload, loop.executor) }
        case .unsubscribe(let target): makeChangePump().unsubscribe(target, requestID: frame.requestID)
        case .responded, .work, .waitForMemory:
            preconditionFailure("answers are dealt with, and long work does not begin on an event loop")
        }
        respondedCount += 1
    }

    /// Called after the response to CONNECT, whether success or error.
    func connected() {
        session.transactions?.client = peer
        changes?.usersVersion = 0
        if session.features.contains(.lz4) { machine.acceptCompressedRequests() }
        if session.isUnlimited || session.principal != nil { machine.loggedIn(restores: session.features.contains(.restore)) }
        if isReserved, loop.executor.errorCode != nil { drain() }
    }

    // MARK: Refusals

    /// Responds to a request that was not executed.
    private func respond(_ requestID: UInt32?, with error: DocumentError) {
        respondedCount += 1
        refuse(error, requestID: requestID)
    }

    func refuse(_ error: DocumentError, requestID: UInt32?) {
        loop.executor.fail(error, session, requestID: requestID, into: machine.responses.bytes)
    }

    private static func tooLarge(_ type: MessageType) -> DocumentError {
        DocumentError(
            .tooLarge, "\(type.name) must not exceed \(inlinePayloadByteCountMax) bytes",
            details: [.init("limit", .int(Int64(inlinePayloadByteCountMax)))])
    }
}
