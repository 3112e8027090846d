/// The last handler of an HTTP connection. It parses requests for the connection's task, collects the
/// task's output, and closes the connection as `ConnectionLife` decides or when the client is idle
/// for too long. Confined to its event loop.
///
/// Small responses are sent when the task suspends, so those of pipelined requests leave together.
///
/// After its last response a connection closes in two steps: first the sending side; then input is
/// dropped for a short time before the socket closes. If the socket closed at once while the client
/// still sends, a TCP reset could discard the response.

import NIOCore
import NexaWire

final class HTTPCodec: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = Never

    private static let lingerTime = TimeAmount.seconds(1)

    let input: RequestInput
    let executor: ConnectionExecutor
    let departure: DepartureWatch
    let socket: SocketWatch
    private let buffers: SpareBuffers
    private let parser = RequestParser()
    private var life = ConnectionLife()
    /// Nil once the connection is closed.
    private var context: ChannelHandlerContext?
    /// Output that the channel does not have yet.
    private var unsent: OutputBytes?
    private var isWritable = true
    private var writer: UnsafeContinuation<Void, Never>?
    /// Time limit for the rest of an unread body; nil: no limit.
    private let drainTime: TimeAmount?
    private var drainTimer: Scheduled<Void>?
    /// Time limit for the client's next step; nil: no limit.
    private let idleTime: TimeAmount?
    private var idleTimer: Scheduled<Void>?
    private var lastActive = NIODeadline.now()
    /// The last response is written.
    private var isClosing = false
    /// The body of the request waits for room in the node's buffers, so its client is not idle.
    var waitsForRoom: Bool = false {
        didSet { lastActive = .now() }
    }

    init(
        on eventLoop: any EventLoop, _ socket: SocketWatch, _ buffers: SpareBuffers, drainTime: TimeAmount?, idleTime: TimeAmount?
    ) {
        input = RequestInput(eventLoop)
        executor = ConnectionExecutor(eventLoop)
        departure = DepartureWatch(eventLoop)
        self.socket = socket
        self.buffers = buffers
        self.drainTime = drainTime
        self.idleTime = idleTime
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        socket.start(context)
        executor.afterJob = { self.flush() }
        watchIdleTime(context)
    }

    func channelInactive(context: ChannelHandlerContext) { end() }

    func handlerRemoved(context: ChannelHandlerContext) {
        end()
        drainTimer?.cancel()
        idleTimer?.cancel()
    }

    private func end() {
        context = nil
        executor.afterJob = nil
        socket.stop()
        input.close()
        departure.closed()
        writer.take()?.resume()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .some(ChannelEvent.inputClosed) = event as? ChannelEvent {
            do throws(RequestParser.Failure) { try parser.finish() } catch { input.finish(throwing: error) }
            input.finish()
            departure.inputEnded()
        } else if event is ChannelShouldQuiesceEvent, life.stop(), !isClosing {
            // A response that is still being sent gets the time for it.
            let unsentByteCount = (try? context.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
            if unsentByteCount == 0 { context.close(promise: nil) } else { finish(context) }
        }
    }

    // MARK: In

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var failure: RequestParser.Failure?
        Self.unwrapInboundIn(data).withUnsafeReadableBytes { bytes in
            socket.received(byteCount: bytes.count)
            do throws(RequestParser.Failure) { try parser.parse(bytes) } catch { failure = error }
        }
        var isActive = false
        for part in parser.parts {
            switch admit(part) {
            case .forward:
                isActive = true
                input.append(part)
            case .drop: break
            case .cut: context.close(promise: nil)
            }
        }
        parser.removeParts()
        if isActive { lastActive = .now() }
        guard let failure else { return }
        if failure == .badHost { life.fail() }
        input.finish(throwing: failure)
    }

    private func admit(_ part: RequestPart) -> ConnectionLife.Input {
        switch part {
        case .head(let head): return life.head(head)
        case .body(let bytes): return life.body(bytes.readableBytes)
        case .end:
            if !life.isOver { drainTimer.take()?.cancel() }
            return life.end()
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) { executor.runAtOnce { input.wake() } }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { input.finish(throwing: error) }

    func read(context: ChannelHandlerContext) {
        if input.isFull { input.whenDrained { context.read() } } else { context.read() }
    }

    // MARK: Out

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        lastActive = .now()
        socket.writabilityChanged(context)
        isWritable = context.channel.isWritable
        if isWritable { writer.take()?.resume() }
    }

    /// Waits while the client does not take earlier output. Throws if nothing can be sent any more.
    @inline(__always)
    func waitUntilWritable() async throws {
        while !isWritable, context != nil { await withUnsafeContinuation { writer = $0 } }
        guard context != nil, !isClosing else { throw ChannelError.ioOnClosedChannel }
    }

    /// What is appended to it is sent when the task suspends, at the latest.
    var output: OutputBytes {
        if let unsent { return unsent }
        let output: OutputBytes = buffers.output(capacity: 512)
        unsent = output
        return output
    }

    /// Appends to the output. Many bytes are sent at once, without a copy.
    func write(_ bytes: ByteBuffer) {
        if bytes.readableBytes <= SpareBuffers.byteCountMax { return bytes.withUnsafeReadableBytes { output.append($0) } }
        writeUnsent()
        socket.write(bytes)
        context?.flush()
    }

    func flush() {
        guard unsent != nil else { return }
        writeUnsent()
        context?.flush()
    }

    private func writeUnsent() {
        guard let output: OutputBytes = unsent.take() else { return }
        socket.write(output.withUnsafeBytes(buffers.copy))
    }

    /// See `ConnectionLife.answerHead`.
    func beginResponse(closes: Bool, isFramed: Bool) -> (closes: Bool, isOld: Bool) {
        life.answerHead(closes: closes, isFramed: isFramed)
    }

    /// Returns whether the connection accepts another request.
    func endResponse() -> Bool {
        guard let context else { return false }
        lastActive = .now()
        switch life.answerEnd() {
        case .goOn: break
        case .drain: close(context, in: drainTime)
        case .close: finish(context)
        }
        if let unsent, unsent.byteCount > SpareBuffers.byteCountMax { flush() }
        return !isClosing
    }

    // MARK: Closing

    /// Closes the sending side behind the last response; closing the channel would drop what is unsent.
    func finish() {
        if let context, !isClosing { finish(context) }
    }

    /// Closes the sending side when all is sent, and the socket a short time after that.
    private func finish(_ context: ChannelHandlerContext) {
        isClosing = true
        life.fail()
        drainTimer?.cancel()
        flush()
        context.close(mode: .output).assumeIsolated().whenComplete { _ in
            if context.channel.isActive { self.close(context, in: Self.lingerTime) }
        }
    }

    /// One timer at a time, so that a request does not cost a new one. A client that is receiving a large answer is not idle:
    /// `SocketWatch` limits that time.
    private func watchIdleTime(_ context: ChannelHandlerContext) {
        guard let idleTime else { return }
        idleTimer = context.eventLoop.assumeIsolated().scheduleTask(deadline: lastActive + idleTime) {
            let isIdle = (self.isClosing || self.life.awaitsClient) && context.channel.isWritable && !self.waitsForRoom
            if !isIdle { self.lastActive = .now() }
            if self.lastActive + idleTime <= .now() { context.close(promise: nil) } else { self.watchIdleTime(context) }
        }
    }

    private func close(_ context: ChannelHandlerContext, in time: TimeAmount?) {
        guard let time else { return }
        let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
        drainTimer?.cancel()
        drainTimer = context.eventLoop.scheduleTask(in: time) { bound.value.close(promise: nil) }
    }
}
