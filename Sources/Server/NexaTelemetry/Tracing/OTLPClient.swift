// A blocking HTTP/1.1 client for one receiver, with one persistent connection. It has its own
// event loop, so that no request of the node waits while a batch is written or encrypted.

import NIOCore
import NIOHTTP1
import NIOPosix
import NexaSettings
import NexaTLS

final class OTLPClient: Sendable {
    private struct Response: Sendable {
        let head: HTTPResponseHead
        let body: [UInt8]
    }

    private struct Failure: Error {
        let reason: String
        /// The receiver closed the connection, which it may do to an idle one at any time.
        var isClosure: Bool = false
    }

    private struct State {
        var headers: HTTPHeaders
        var channel: (any Channel)? = nil
        var pending: EventLoopPromise<Response>? = nil
        var isAborted: Bool = false
    }

    /// For connecting, sending and receiving together; the default of OpenTelemetry's exporters.
    private static let timeoutSeconds: Int64 = 10
    private static let aborted = Failure(reason: "no response before the node stopped")

    let endpoint: OTLPEndpoint
    private let headersFile: String?
    private let tls: ClientTLS?
    private let group: MultiThreadedEventLoopGroup
    private let loop: any EventLoop
    private let state: NIOLoopBoundBox<State>

    init(_ endpoint: OTLPEndpoint, headersFile: String?, authority: String?) throws {
        let headers: HTTPHeaders = try OTLPHeaders.read(headersFile)
        self.endpoint = endpoint
        self.headersFile = headersFile
        tls = endpoint.usesTLS ? try ClientTLS(authority: authority, allowsTLS12: true) : nil
        group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        loop = group.next()
        state = .makeBoxSendingValue(State(headers: headers), eventLoop: loop)
    }

    /// Sends a batch and waits for the response.
    func post(_ body: ByteBuffer) -> ExportOutcome {
        do {
            let response: Response = try loop.flatSubmit { self.exchange(body) }.wait()
            // The credentials may have been rotated.
            if [401, 403].contains(response.head.status.code), let headers = try? OTLPHeaders.read(headersFile) {
                loop.execute { self.state.value.headers = headers }
            }
            return ExportOutcome(response.head, body: response.body, now: TimeOfDay.now().seconds)
        } catch {
            return .retry(reason: (error as? Failure)?.reason ?? "\(error)", delaySeconds: 0)
        }
    }

    /// After that time, the request in flight and all later ones fail.
    func abort(after nanoseconds: UInt64) {
        loop.scheduleTask(in: .nanoseconds(Int64(nanoseconds))) {
            self.state.value.isAborted = true
            self.state.value.pending?.fail(Self.aborted)
        }
    }

    /// After the last `post` has returned.
    func shutDown() { try? group.syncShutdownGracefully() }

    // MARK: On the event loop

    private func exchange(_ body: ByteBuffer) -> EventLoopFuture<Response> {
        if state.value.isAborted { return loop.makeFailedFuture(Self.aborted) }
        let response: EventLoopPromise<Response> = loop.makePromise()
        state.value.pending = response
        let timer: Scheduled<Void> = loop.scheduleTask(in: .seconds(Self.timeoutSeconds)) {
            response.fail(Failure(reason: "no response within \(Self.timeoutSeconds) s"))
        }
        let reused: (any Channel)? = state.value.channel.take().flatMap { $0.isActive ? $0 : nil }
        (reused.map { loop.makeSucceededFuture($0) } ?? connect()).whenComplete { result in
            switch result {
            case .success(let channel): self.send(body, on: channel, response)
            case .failure(let error): response.fail(Failure(reason: ConnectFailure.reason(error, host: self.endpoint.host)))
            }
        }
        return response.futureResult.always { _ in timer.cancel() }.flatMapError { error in
            reused != nil && (error as? Failure)?.isClosure == true ? self.exchange(body) : self.loop.makeFailedFuture(error)
        }
    }

    private func connect() -> EventLoopFuture<any Channel> {
        ClientBootstrap(group: loop)
            .connectTimeout(.seconds(Self.timeoutSeconds))
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { [tls, endpoint] channel in
                channel.eventLoop.makeCompletedFuture {
                    try tls?.addHandler(to: channel, host: endpoint.host)
                    try channel.pipeline.syncOperations.addHTTPClientHandlers()
                    try channel.pipeline.syncOperations.addHandler(ResponseReader())
                }
            }
            .connect(host: endpoint.host, port: endpoint.port)
    }

    /// The connection is kept only after a complete response that allows it.
    private func send(_ body: ByteBuffer, on channel: any Channel, _ response: EventLoopPromise<Response>) {
        guard let reader = try? channel.pipeline.syncOperations.handler(type: ResponseReader.self) else {
            return response.fail(ResponseReader.closed)
        }
        reader.response = response
        var head = HTTPRequestHead(version: .http1_1, method: .POST, uri: endpoint.path, headers: state.value.headers)
        head.headers.add(contentsOf: [
            ("Host", endpoint.authority), ("Content-Type", "application/x-protobuf"), ("Content-Length", "\(body.readableBytes)"),
        ])
        if !head.headers.contains(name: "User-Agent") {
            head.headers.add(name: "User-Agent", value: "nexadb/\(NodeIdentity.currentVersion)")
        }
        response.futureResult.whenComplete { result in
            if case .success(let response) = result, response.head.isKeepAlive {
                self.state.value.channel = channel
            } else {
                channel.close(promise: nil)
            }
        }
        channel.write(HTTPClientRequestPart.head(head), promise: nil)
        channel.write(HTTPClientRequestPart.body(.byteBuffer(body)), promise: nil)
        channel.writeAndFlush(HTTPClientRequestPart.end(nil), promise: nil)
    }

    /// Completes the promise of the request in flight.
    private final class ResponseReader: ChannelInboundHandler {
        typealias InboundIn = HTTPClientResponsePart

        static let closed = Failure(reason: "the receiver closed the connection", isClosure: true)
        /// The rest of a body is discarded.
        private static let bodyByteCountMax: Int = 64 << 10

        var response: EventLoopPromise<Response>?
        private var head: HTTPResponseHead?
        private var body: [UInt8] = []

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let head): (self.head, body) = (head, [])
            case .body(let part): body += part.readableBytesView.prefix(Self.bodyByteCountMax - body.count)
            case .end: if let head { response.take()?.succeed(Response(head: head, body: body)) }
            }
        }

        func channelInactive(context: ChannelHandlerContext) { response.take()?.fail(Self.closed) }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            let failure: Failure =
                switch error {
                case let error as TLSFailure: Failure(reason: "TLS: \(error)")
                case is HTTPParserError:
                    Failure(reason: "the response is not HTTP/1.1; the usual port of OTLP/HTTP is 4318, while 4317 is gRPC")
                case is IOError: Self.closed
                default: Failure(reason: "\(error)")
                }
            response.take()?.fail(failure)
            context.close(promise: nil)
        }
    }
}
