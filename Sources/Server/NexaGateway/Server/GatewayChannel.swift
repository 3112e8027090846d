/// Sets up the pipeline of an HTTP connection and serves its requests on the connection's event loop.
///
///     socket ─► (TLS) ─► HTTPCodec ─► one task each

import HTTPTypes
import Logging
import NIOCore
import NexaCommands
import NexaDocumentModel
import NexaServer
import NexaSettings
import NexaTLS
import NexaWire

struct GatewayChannel: Sendable {
    /// `@unchecked Sendable`: used on its event loop, apart from the channel and the executor.
    struct Connection: @unchecked Sendable {
        fileprivate let session: HTTPSession
        fileprivate let codec: HTTPCodec
    }

    private let gateway: Gateway
    private let node: NodeContext
    private var buffers: [ObjectIdentifier: SpareBuffers] = [:]
    /// For each loop, because only one thread may write them; empty without TLS.
    private var metrics: [ObjectIdentifier: LoopMetrics] = [:]

    init(_ gateway: Gateway, _ eventLoops: [SocketLoop]) {
        self.gateway = gateway
        node = gateway.node
        for eventLoop in eventLoops { buffers[ObjectIdentifier(eventLoop)] = SpareBuffers(eventLoop) }
        for eventLoop in eventLoops where node.tls != nil { metrics[ObjectIdentifier(eventLoop)] = node.telemetry.makeMetrics() }
    }

    /// The result is nil for a connection that is only refused.
    func setUp(_ channel: any Channel, slot: ConnectionSlot) throws -> Connection? {
        node.telemetry.http.connectionOpened()
        channel.closeFuture.whenComplete { [http = node.telemetry.http] _ in http.connectionClosed() }
        if let tls = node.tls { try addTLS(tls, to: channel) }
        let pipeline = channel.pipeline.syncOperations
        if let limit = slot.limit {
            try pipeline.addHandler(OverflowHandler(limit))
            slot.watch(channel) { channel.close(promise: nil) }
            return nil
        }
        let review = channel.eventLoop.scheduleRepeatedTask(initialDelay: .seconds(1), delay: .seconds(1)) { _ in
            if slot.takeExcess() != nil { channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent()) }
        }
        channel.closeFuture.whenComplete { _ in review.cancel() }
        let limits = node.limits
        let state = ExchangeState()
        let watch = SocketWatch(node, state, stallTime: Self.time(limits.writeStallMilliseconds))
        guard let buffers = buffers[ObjectIdentifier(channel.eventLoop)] else { preconditionFailure("every loop has buffers") }
        let idle = node.configuration.httpIdleLimit
        let codec = HTTPCodec(
            on: channel.eventLoop, watch, buffers, drainTime: Self.time(limits.frameMilliseconds),
            idleTime: idle.isOff ? nil : .milliseconds(Int64(idle.milliseconds)))
        try pipeline.addHandler(codec)
        let access = NodeAccess(gateway.pools.pool(of: channel.eventLoop), channel.remoteAddress, codec.departure)
        return Connection(session: HTTPSession(channel, node, nodePort: gateway.nodePort, access, buffers, state), codec: codec)
    }

    private static func time(_ milliseconds: UInt64) -> TimeAmount? {
        milliseconds == 0 ? nil : .milliseconds(Int64(milliseconds))
    }

    /// Returns when the connection is closed. If the task is cancelled, it closes at once.
    func serve(_ connection: Connection) async {
        let channel = connection.session.channel
        await withTaskExecutorPreference(connection.codec.executor) {
            await withTaskCancellationHandler {
                do {
                    try await answerAll(connection)
                    try await channel.closeFuture.get()
                } catch {
                    // The connection is lost, so there is nobody to tell.
                    try? await channel.close()
                }
            } onCancel: {
                channel.close(promise: nil)
            }
        }
    }

    private func answerAll(_ connection: Connection) async throws {
        let (session, input) = (connection.session, connection.codec.input)
        session.channel.eventLoop.preconditionInEventLoop()
        let writer = AnswerWriter(connection.codec)
        var needsCertificate: Bool = node.tlsLogin
        do {
            while let request = try await input.nextRequest() {
                // The handshake is complete once a request has arrived.
                if exchange(&needsCertificate, with: false) {
                    session.access.certifiedUser = try await ServerTLS.certifiedUser(of: session.channel).get()
                }
                guard try await answer(request, session, writer) else { break }
            }
        } catch let failure as RequestParser.Failure {
            let body = JSONBody(style: .compact)
            body.append(Problem(.badRequest, failure.detail), instance: "", requestID: "")
            var refusal = Answer(status: 400, json: body.output, type: MediaType.problem)
            refusal.closesConnection = true
            _ = try await writer.write(refusal, nil, omitsBody: false)
        }
        connection.codec.finish()
    }

    /// False if the response ends the connection.
    private func answer(_ request: Request, _ session: HTTPSession, _ writer: AnswerWriter) async throws -> Bool {
        defer { session.state.reset() }
        var admission = gateway.admit(request)
        var answer = try await gateway.respond(to: request, &admission, session, writer)
        // Only a new connection can present the client's next certificate.
        if session.access.certifiedUser?.hasExpired(at: WallClock.system.microseconds()) == true {
            answer.closesConnection = true
        }
        let stamp = gateway.record(request, admission, status: answer.status)
        session.state.hold(body: nil)
        return try await writer.write(answer, stamp, omitsBody: request.method == .head)
    }

    private func addTLS(_ tls: ServerTLS, to channel: any Channel) throws {
        guard let metrics = metrics[ObjectIdentifier(channel.eventLoop)] else { preconditionFailure("every loop has metrics") }
        let failed: @Sendable (TLSFailure?) -> Void = { [node, peer = channel.remoteAddress] in
            node.telemetry.noteFailedHandshake($0, from: peer, metrics)
        }
        let body = "This node requires TLS on this port: use https://\n"
        let text =
            "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: \(body.utf8.count)\r\nConnection: close\r\n\r\n\(body)"
        try tls.addHandlers(
            to: channel, plaintext: PlaintextGuard(refusal: Array(text.utf8)) { failed(nil) }, handshakeFailed: failed)
    }
}
