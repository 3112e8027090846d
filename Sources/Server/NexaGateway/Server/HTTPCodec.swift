/// Translates between NIO's HTTP/1 and the gateway's messages: reads heads (`RequestHead`), and closes connections as
/// `ConnectionLife` decides or when the client is idle for too long. Used only on its event loop.
///
/// After its last answer a connection closes in two steps: first the sending side; then input is dropped for a short time
/// before the socket closes. If the socket closed at once while the client still sends, a TCP reset could discard the answer.

import HTTPTypes
import NIOCore
import NIOHTTP1

final class HTTPCodec: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = RequestPart
    typealias OutboundIn = AnswerPart
    typealias OutboundOut = HTTPServerResponsePart

    private static let lingerTime = TimeAmount.seconds(1)

    private var life = ConnectionLife()
    /// Time limit for the rest of an unread body; nil: no limit.
    private let drainTime: TimeAmount?
    private var drainTimer: Scheduled<Void>?
    /// Time limit for the client's next step; nil: no limit.
    private let idleTime: TimeAmount?
    private var idleTimer: Scheduled<Void>?
    private var lastActive = NIODeadline.now()
    /// The last answer is written.
    private var isClosing = false
    /// The body of the request waits for room in the node's buffers, so its client is not idle.
    var waitsForRoom: Bool = false {
        didSet { lastActive = .now() }
    }

    init(drainTime: TimeAmount?, idleTime: TimeAmount?) {
        self.drainTime = drainTime
        self.idleTime = idleTime
    }

    func handlerAdded(context: ChannelHandlerContext) { watchIdleTime(context) }

    func handlerRemoved(context: ChannelHandlerContext) {
        drainTimer?.cancel()
        idleTimer?.cancel()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event is ChannelShouldQuiesceEvent else { return context.fireUserInboundEventTriggered(event) }
        guard life.stop(), !isClosing else { return }
        // An answer that is still being sent gets the time for it.
        let unsentByteCount = (try? context.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
        if unsentByteCount == 0 { context.close(promise: nil) } else { finish(context) }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        lastActive = .now()
        context.fireChannelWritabilityChanged()
    }

    // MARK: In

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head):
            do throws(HTTPParserError) {
                let head = try RequestHead(head)
                take(life.head(head), .head(head.request), context)
            } catch {
                life.fail()
                context.fireErrorCaught(error)
            }
        case .body(let bytes): take(life.body(bytes.readableBytes), .body(bytes), context)
        case .end:
            if !life.isOver { drainTimer?.cancel() }
            take(life.end(), .end, context)
        }
    }

    private func take(_ input: ConnectionLife.Input, _ part: RequestPart, _ context: ChannelHandlerContext) {
        switch input {
        case .forward:
            lastActive = .now()
            context.fireChannelRead(wrapInboundOut(part))
        case .drop: break
        case .cut: context.close(promise: nil)
        }
    }

    // MARK: Out

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard !isClosing else { return promise?.succeed() ?? () }
        switch unwrapOutboundIn(data) {
        case .head(let head): context.write(wrapOutboundOut(.head(answerHead(head))), promise: promise)
        case .body(let bytes): context.write(wrapOutboundOut(.body(.byteBuffer(bytes))), promise: promise)
        case .end:
            context.write(wrapOutboundOut(.end(nil)), promise: promise)
            lastActive = .now()
            switch life.answerEnd() {
            case .goOn: break
            case .drain: close(context, in: drainTime)
            case .close: finish(context)
            }
        }
    }

    private func answerHead(_ head: HTTPResponse) -> HTTPResponseHead {
        let status = HTTPResponseStatus(statusCode: head.status.code, reasonPhrase: head.status.reasonPhrase)
        guard head.status.kind != .informational else { return HTTPResponseHead(version: .http1_1, status: status) }
        let isFramed = head.headerFields.contains(.contentLength) || head.status.code == 204 || head.status.code == 304
        let (closes, isOld) = life.answerHead(closes: head.headerFields[.connection] == "close", isFramed: isFramed)
        var fields = HTTPHeaders()
        fields.reserveCapacity(head.headerFields.count + 1)
        for field in head.headerFields where field.name != .connection {
            fields.add(name: field.name.rawName, value: field.value)
        }
        if closes || isOld { fields.add(name: "Connection", value: closes ? "close" : "keep-alive") }
        return HTTPResponseHead(version: isOld ? .http1_0 : .http1_1, status: status, headers: fields)
    }

    // MARK: Closing

    /// Closes the sending side when all is sent, and the socket a short time after that.
    private func finish(_ context: ChannelHandlerContext) {
        isClosing = true
        life.fail()
        drainTimer?.cancel()
        context.flush()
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
