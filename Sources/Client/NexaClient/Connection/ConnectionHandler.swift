import NIOCore
import NexaRouting
import NexaWire
import Synchronization

/// The part of a connection that runs on its event loop: sends the content of the outbox, splits the input into frames, and
/// resumes the callers.
///
/// Invariant: used only on the event loop of its channel (hence `@unchecked Sendable`: other threads hold a reference, but call
/// it only on the loop). Every request from the outbox ends exactly once: by its answer, by cancellation or time-out, or by the
/// end of the connection.
final class ConnectionHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer

    private enum Phase {
        case connecting
        case greeting
        case ready(Connection)
        case closed
    }

    let outbox = Outbox()
    private let host: HostAddress
    private let greeting: Document
    /// Succeeds with the node's answer to CONNECT, or fails with the reason why there is no connection.
    private let ready: EventLoopPromise<ServerHello>
    /// Called repeatedly while the node owes answers and is silent, with the time since the unanswered PING.
    private let onSilence: @Sendable (Connection, TimeAmount) -> Void
    /// Called once, when a connection that was ready has ended.
    private let onClose: @Sendable (Connection, NexaError) -> Void
    private var phase = Phase.connecting
    private var context: ChannelHandlerContext?
    private var parser: FrameParser
    private var inflater: FrameInflater?
    private var table = PendingTable<Waiter>()
    private var input: ByteBuffer?
    private var timer: (deadline: UInt64, task: Scheduled<Void>)?
    private var lastHeard = NIODeadline.now()
    /// When the PING was sent after which nothing has come from the node; nil: there is none.
    private var probed: NIODeadline?
    /// Frames of cancelled streams that have come since the last such stream ended.
    private var strayFrameCount = 0

    /// After this time without input, while requests are in flight, the node is sent a PING.
    private static let silenceMax = TimeAmount.seconds(2)
    /// The connection ends if nothing is received for this time after the PING.
    private static let unansweredMax = TimeAmount.seconds(18)
    private static let watchInterval = TimeAmount.milliseconds(500)
    /// Limit of cancelled requests without an answer. Above it the connection ends.
    private static let tombstoneCountMax = 100_000

    init(
        host: HostAddress, greeting: Document, frameByteCountMax: Int, ready: EventLoopPromise<ServerHello>,
        onSilence: @escaping @Sendable (Connection, TimeAmount) -> Void,
        onClose: @escaping @Sendable (Connection, NexaError) -> Void
    ) {
        self.host = host
        self.greeting = greeting
        self.ready = ready
        self.onSilence = onSilence
        self.onClose = onClose
        parser = FrameParser(payloadByteCountMax: frameByteCountMax, acceptedFlags: .slowDown)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        if case .closed = phase { return context.close(promise: nil) }
        if context.channel.isActive { greet(context) }
    }

    func channelActive(context: ChannelHandlerContext) { greet(context) }

    func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    private func greet(_ context: ChannelHandlerContext) {
        guard case .connecting = phase else { return }
        phase = .greeting
        let output = OutputBytes()
        let mark = output.beginFrame(.connect, flags: .none)
        greeting.write(into: output)
        output.endFrame(mark)
        write(output.bytes, context)
    }

    /// Called when the node has accepted CONNECT and `connection` was made: from now on requests are sent.
    func serve(_ connection: Connection) {
        guard case .greeting = phase else { return }
        phase = .ready(connection)
        let hello = connection.hello
        parser.payloadByteCountMax = min(parser.payloadByteCountMax, hello.frameByteCountMax)
        parser.acceptedFlags = [.slowDown, .token, .requestID]
        if hello.hasCompression { parser.acceptedFlags.insert(.compressed) }
        fetch()
        watchForSilence()
    }

    // MARK: Out

    private func write(_ bytes: UnsafeRawBufferPointer, _ context: ChannelHandlerContext) {
        var buffer = context.channel.allocator.buffer(capacity: bytes.count)
        buffer.writeBytes(bytes)
        guard case .ready(let connection) = phase else {
            context.writeAndFlush(NIOAny(buffer), promise: nil)
            return
        }
        if bytes.count < 64 << 10, context.channel.isWritable {
            context.writeAndFlush(NIOAny(buffer), promise: nil)
            return
        }
        let count = bytes.count
        connection.unsentByteCount.add(count, ordering: .relaxed)
        let sent = context.eventLoop.makePromise(of: Void.self)
        sent.futureResult.whenComplete { _ in connection.unsentByteCount.subtract(count, ordering: .relaxed) }
        context.writeAndFlush(NIOAny(buffer), promise: sent)
    }

    /// Sends all requests in the outbox.
    func fetch() {
        guard case .ready = phase, let context, let batch = outbox.take() else { return }
        for submission in batch.submissions {
            guard let waiter = submission.waiter else { continue }
            let id = table.insert(waiter, ticket: submission.ticket, deadline: submission.deadline)
            batch.bytes.storeBE(id, at: submission.offset + FrameHeader.byteCount)
        }
        write(batch.bytes.bytes, context)
        outbox.recycle(batch)
        armTimer(context)
    }

    // MARK: In

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        lastHeard = .now()
        probed = nil
        if var waiting = input.take() {
            waiting.writeBuffer(&bytes)
            bytes = waiting
        }
        let used = parse(bytes)
        guard case .closed = phase else {
            bytes.moveReaderIndex(forwardBy: used)
            if bytes.readableBytes > 0 { input = bytes }
            return
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) { fetch() }

    /// Handles every complete frame; answers how many bytes these frames had.
    private func parse(_ bytes: ByteBuffer) -> Int {
        var used = 0
        var settled = 0
        bytes.withUnsafeReadableBytes { raw in
            while used < raw.count {
                switch parser.step(UnsafeRawBufferPointer(rebasing: raw[used...])) {
                case .needMoreBytes: return
                case .frame(let frame):
                    let start = bytes.readerIndex + used + frame.byteCount - frame.payload.count
                    used += frame.byteCount
                    guard let reply = reply(frame, bytes.getSlice(at: start, length: frame.payload.count)) else { return }
                    settled += receive(reply, id: frame.requestID)
                case .rejected(let rejection): return violated(rejection.error.message)
                case .failed(let error): return violated(error.message)
                }
                if case .closed = phase { return }
            }
        }
        if settled > 0, case .ready(let connection) = phase { connection.settled(settled) }
        return used
    }

    private func reply(_ frame: Frame, _ slice: ByteBuffer?) -> Reply? {
        guard let type = frame.type, !type.isRequest, var payload = slice else {
            violated("type \(frame.header.type) is not a response")
            return nil
        }
        if frame.inflatedByteCount != nil {
            let inflater = self.inflater ?? FrameInflater()
            self.inflater = inflater
            do throws(WireError) {
                payload = ByteBuffer(bytes: try inflater.payload(of: frame))
            } catch {
                violated(error.message)
                return nil
            }
        }
        return Reply(type: type, token: frame.token, isSlowDown: frame.header.flags.contains(.slowDown), payload: payload)
    }

    /// Gives an answer to the caller that waits for it; answers by how many the count of requests in flight falls.
    private func receive(_ reply: Reply, id: UInt32?) -> Int {
        guard case .ready(let connection) = phase else {
            welcome(reply)
            return 0
        }
        let isLast =
            switch reply.type {
            case .streamStart, .streamChunk, .changeEvent: false
            default: true
            }
        switch table.owner(of: id) {
        case .unknown:
            if reply.type == .error {
                fail(lastWords(reply.refusal))
            } else {
                violated("a response to a request that was never sent")
            }
            return 0
        case .nobody(let id):
            guard isLast else {
                // A few chunks are still on their way when a stream is cancelled. But a node that continues the stream without
                // end would take the connection's capacity from other requests.
                strayFrameCount += 1
                if strayFrameCount > 16 * (1 + table.tombstoneCount) {
                    fail(NexaError(.connection, "\(host) continued a stream that was cancelled"))
                }
                return 0
            }
            strayFrameCount = 0
            table.release(id)
            connection.streamQueue.signal()
            return 1
        case .waiter(.once(let continuation), let id):
            guard isLast else {
                violated("\(reply.type.name) in response to a request without a stream")
                return 0
            }
            table.release(id)
            // Before `resume`: the caller may send its next request before this method returns.
            connection.settled(1)
            continuation.resume(returning: .reply(reply))
            return 0
        case .waiter(.nobody, let id):
            table.release(id)
            return 1
        case .waiter(.stream(let stream), let id):
            guard stream.add(reply) else {
                violated("the credit of a stream was exceeded")
                return 0
            }
            guard isLast, !(stream.isSubscription && reply.type == .success) else { return 0 }
            table.release(id)
            stream.finish(nil)
            if case .streamEnd = reply.type { connection.streamQueue.signal() }
            return 1
        }
    }

    /// The error for the waiting requests when the node sends an ERROR without a request id and is about to close. It does not
    /// refuse any single request, so they end with `connection` and may be tried again. Only for failures of log-in or
    /// permission is that useless, because they would recur on any connection.
    private func lastWords(_ refusal: NexaError) -> NexaError {
        if refusal.kind == .authentication || refusal.kind == .permission { return refusal }
        return NexaError(
            .connection, "\(host) closed the connection: \(refusal.message)", code: refusal.code, details: refusal.details)
    }

    private func welcome(_ reply: Reply) {
        guard case .greeting = phase else { return violated("a response before any request") }
        do throws(NexaError) {
            ready.succeed(try Handshake.welcome(reply, from: host))
        } catch {
            fail(error)
        }
    }

    // MARK: Giving up

    /// The caller of the request with `ticket` was cancelled.
    func giveUp(_ ticket: UInt64) {
        fetch()
        guard let (waiter, id) = table.giveUp(ticket) else { return }
        if case .once(let continuation) = waiter { continuation.resume(returning: .cancelled(sent: true)) }
        cancel(id)
    }

    func forget(_ ticket: UInt64) {
        guard let (_, id) = table.giveUp(ticket) else { return }
        table.release(id)
        if case .ready(let connection) = phase { connection.settled(1) }
    }

    /// Asks the node to cancel the request `id`.
    private func cancel(_ id: UInt32) {
        guard case .ready(let connection) = phase, let context else { return }
        guard table.tombstoneCount <= Self.tombstoneCountMax else {
            return fail(NexaError(.connection, "\(host) has not responded to \(table.tombstoneCount) abandoned requests"))
        }
        let output = OutputBytes(capacity: 64)
        let own = table.insert(.nobody, ticket: 0, deadline: .max)
        let mark = output.beginFrame(.cancel, requestID: own, flags: .none)
        output.writeMapHeader(1)
        output.writeString("request_id")
        output.writeUInt(UInt64(id))
        output.endFrame(mark)
        connection.took(1)
        write(output.bytes, context)
    }

    private func armTimer(_ context: ChannelHandlerContext) {
        let deadline = table.earliestDeadline
        guard deadline != .max else { return }
        if let timer {
            if timer.deadline <= deadline { return }
            timer.task.cancel()
        }
        let task = context.eventLoop.scheduleTask(deadline: .uptimeNanoseconds(deadline)) { [weak self] in
            guard let self else { return }
            timer = nil
            expire()
        }
        timer = (deadline, task)
    }

    private func expire() {
        for (waiter, id) in table.expire(NIODeadline.now().uptimeNanoseconds) {
            if case .once(let continuation) = waiter { continuation.resume(returning: .timedOut(sent: true)) }
            if case .stream(let stream) = waiter { stream.finish(NexaError(.timeout, "\(host) did not respond in time")) }
            cancel(id)
        }
        if let context { armTimer(context) }
    }

    /// Detects nodes that have failed without closing the connection.
    private func watchForSilence() {
        context?.eventLoop.scheduleTask(in: Self.watchInterval) { [weak self] in
            guard let self, case .ready(let connection) = phase, let context else { return }
            if connection.isRetired.load(ordering: .relaxed), table.count == 0 {
                return fail(NexaError(.connection, "The connection to \(host) was replaced"))
            }
            let now = NIODeadline.now()
            if table.count > 0, now - lastHeard >= Self.silenceMax {
                if probed == nil { probe(connection, context) }
                let unanswered = now - (probed ?? now)
                if unanswered >= Self.unansweredMax {
                    return fail(NexaError(.connection, "\(host) is not responding to pending requests"))
                }
                onSilence(connection, unanswered)
            }
            watchForSilence()
        }
    }

    private func probe(_ connection: Connection, _ context: ChannelHandlerContext) {
        probed = .now()
        let output = OutputBytes(capacity: 64)
        let mark = output.beginFrame(.ping, requestID: table.insert(.nobody, ticket: 0, deadline: .max), flags: .none)
        output.writeMapHeader(0)
        output.endFrame(mark)
        connection.took(1)
        write(output.bytes, context)
    }

    // MARK: The end

    private func violated(_ what: String) { fail(NexaError(.protocolViolation, "\(host) does not speak NEXA: \(what)")) }

    func channelInactive(context: ChannelHandlerContext) { fail(NexaError(.connection, "\(host) closed the connection")) }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        fail(NexaError(.connection, "The connection to \(host) failed: \(error)"))
    }

    /// Ends the connection with `error`, once. Requests that were not sent yet end as `notSent`, those in flight as
    /// `unanswered`.
    func fail(_ error: NexaError) {
        if case .closed = phase { return }
        let before = phase
        phase = .closed
        // First remove the connection from the client's selection: callers that learn of the failure below may try again at
        // once.
        if case .ready(let connection) = before {
            onClose(connection, error)
            connection.streamQueue.signal()
        }
        input = nil
        timer?.task.cancel()
        timer = nil
        let unsent = outbox.close(error)
        let inFlight = table.removeAll()
        ready.fail(error)
        for waiter in unsent { waiter.end(.notSent(error), error) }
        for waiter in inFlight { waiter.end(.unanswered(error), error) }
        context?.close(promise: nil)
    }
}

extension Waiter {
    fileprivate func end(_ outcome: Outcome, _ error: NexaError) {
        switch self {
        case .once(let continuation): continuation.resume(returning: outcome)
        case .stream(let stream): stream.finish(error)
        case .nobody: break
        }
    }
}
