import NIOCore
import NIOHTTP1

/// An HTTP/1.1 client for one server, with one request in flight. It reuses its connection if
/// request and response allow that. Its methods are called on the connector's event loop.
package final class HTTPClient: Sendable {
    package struct Response: Sendable {
        package let head: HTTPResponseHead
        package fileprivate(set) var body: [UInt8] = []
        /// The body exceeds the limit, and its rest was not read.
        package fileprivate(set) var isTruncated = false
    }

    private struct State {
        var idle: (any Channel)?
        var pending: EventLoopPromise<Response>?
        var isAborted = false
    }

    private let connector: Connector
    private let bodyByteCountMax: Int
    private let state: NIOLoopBoundBox<State>

    package init(_ connector: Connector, bodyByteCountMax: Int) {
        (self.connector, self.bodyByteCountMax) = (connector, bodyByteCountMax)
        state = .makeBoxSendingValue(State(), eventLoop: connector.eventLoop)
    }

    /// Fails with an `ExchangeFailure`, or with the error of the socket, of TLS or of the parser.
    package func post(_ body: ByteBuffer, to path: String, headers: HTTPHeaders) -> EventLoopFuture<Response> {
        let loop = connector.eventLoop
        if state.value.isAborted { return loop.makeFailedFuture(ExchangeFailure.aborted) }
        let response = connector.makePromise(of: Response.self)
        state.value.pending = response
        var head = HTTPRequestHead(version: .http1_1, method: .POST, uri: path, headers: headers)
        head.headers.add(name: "Content-Length", value: "\(body.readableBytes)")
        let reused = state.value.idle.take().flatMap { $0.isActive ? $0 : nil }
        (reused.map { loop.makeSucceededFuture($0) } ?? connect())
            .map { [head] in self.send(head, body, on: $0, response) }
            .cascadeFailure(to: response)
        return response.futureResult.flatMapError { error in
            // A server may close an idle connection at any time.
            let isClosed = if case ExchangeFailure.closed = error { true } else { error is IOError }
            return isClosed && reused != nil ? self.post(body, to: path, headers: headers) : loop.makeFailedFuture(error)
        }
    }

    /// Fails the request in flight and all later ones.
    package func abort() {
        state.value.isAborted = true
        state.value.pending?.fail(ExchangeFailure.aborted)
    }

    private func connect() -> EventLoopFuture<any Channel> {
        connector.connect { [bodyByteCountMax] pipeline in
            try pipeline.addHTTPClientHandlers()
            try pipeline.addHandler(ResponseReader(bodyByteCountMax: bodyByteCountMax))
        }
    }

    private func send(_ head: HTTPRequestHead, _ body: ByteBuffer, on channel: any Channel, _ promise: EventLoopPromise<Response>)
    {
        guard let reader = try? channel.pipeline.syncOperations.handler(type: ResponseReader.self) else {
            return promise.fail(ExchangeFailure.closed)
        }
        reader.promise = promise
        promise.futureResult.whenComplete { result in
            if let response = try? result.get(), !response.isTruncated, head.isKeepAlive, response.head.isKeepAlive {
                self.state.value.idle = channel
            } else {
                channel.close(promise: nil)
            }
        }
        channel.write(HTTPClientRequestPart.head(head), promise: nil)
        channel.write(HTTPClientRequestPart.body(.byteBuffer(body)), promise: nil)
        channel.writeAndFlush(HTTPClientRequestPart.end(nil), promise: nil)
    }
}

/// Completes the promise of the request in flight.
private final class ResponseReader: ChannelInboundHandler {
    typealias InboundIn = HTTPClientResponsePart

    var promise: EventLoopPromise<HTTPClient.Response>?
    private var response: HTTPClient.Response?
    private let bodyByteCountMax: Int

    init(bodyByteCountMax: Int) { self.bodyByteCountMax = bodyByteCountMax }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head):
            response = HTTPClient.Response(head: head)
            return
        case .body(let part):
            let room = bodyByteCountMax - (response?.body.count ?? 0)
            response?.body += part.readableBytesView.prefix(room)
            guard part.readableBytes > room else { return }
            response?.isTruncated = true
        case .end: break
        }
        if let response = response.take() { promise.take()?.succeed(response) }
    }

    func channelInactive(context: ChannelHandlerContext) { promise.take()?.fail(ExchangeFailure.closed) }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        promise.take()?.fail(error)
        context.close(promise: nil)
    }
}
