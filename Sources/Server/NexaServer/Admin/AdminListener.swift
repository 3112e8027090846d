/// The admin port: `/metrics` for Prometheus, `/health` and `/readyz` for supervisors, `/leader` and `/replica` for
/// load balancers. GET and HEAD only, and loopback only unless `admin-host` says otherwise.
///
/// Bounded: a pool of `ConnectionSlots`, no request body, one answer at a time, ten seconds of silence end a connection. On loopback the
/// `Host` header must name loopback, so a web page that resolves its own name to 127.0.0.1 reads nothing.

import NIOCore
import NIOHTTP1
import NexaCommands
import NexaSettings

/// What the admin port tells; the node implements it.
package protocol AdminSource: Sendable {
    /// Prometheus text format, version 0.0.4.
    func metricsText() -> String
    /// Nil while the node is well, otherwise what is wrong.
    func healthProblem() -> String?
    /// Whether a table is known to be damaged, so that reads may fail.
    func isDamaged() -> Bool
    /// Whether requests are served now (recovery done, not stopping).
    func isReady() -> Bool
    /// Whether writes are taken here.
    func isLeader() -> Bool
    /// How far this node's data may be behind the leader's; nil when it leads, follows no node, or does not know.
    func stalenessMilliseconds() -> Int?
}

extension ChannelListener {
    /// Nil if the node has no admin port.
    static func admin(of node: NodeContext, slots: ConnectionSlots, loops: [SocketLoop]) throws(StartError) -> ChannelListener? {
        guard let port = node.configuration.adminPort else { return nil }
        let host = node.configuration.adminHost
        let answersAnyHost = !ServerConfiguration.isLoopback(host)
        do {
            return try ChannelListener(.admin, at: (host, port), slots: slots, loops: loops) { channel, slot in
                let pipeline = channel.pipeline.syncOperations
                try pipeline.addHandler(IdleStateHandler(allTimeout: .seconds(10)))
                try pipeline.configureHTTPServerPipeline(withErrorHandling: true)
                try pipeline.addHandler(AdminHandler(source: node, answersAnyHost: answersAnyHost))
                slot.watch(channel) { channel.close(promise: nil) }
            }
        } catch {
            throw BindFailure.error(
                error, host: host, port: port, hostSetting: "admin-host", portSetting: "admin-port",
                otherwise: "; no admin port: --admin-port off")
        }
    }
}

/// Answers one request after the other.
final class AdminHandler: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    private let source: any AdminSource
    private let answersAnyHost: Bool
    private var head: HTTPRequestHead?

    init(source: any AdminSource, answersAnyHost: Bool) {
        self.source = source
        self.answersAnyHost = answersAnyHost
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head): self.head = head
        case .body: refuse(context: context, status: .payloadTooLarge)
        case .end:
            guard let head else { return }
            self.head = nil
            answer(head, context: context)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is IdleStateHandler.IdleStateEvent { context.close(promise: nil) }
        if event as? ChannelEvent == .inputClosed { context.close(mode: .output, promise: nil) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    private func answer(_ head: HTTPRequestHead, context: ChannelHandlerContext) {
        let reply = AdminReply(
            method: head.method.rawValue, path: head.uri, hosts: head.headers[canonicalForm: "host"].map(String.init),
            answersAnyHost: answersAnyHost, source: source)
        var headers = HTTPHeaders()
        headers.add(name: "content-type", value: reply.contentType)
        headers.add(name: "content-length", value: "\(reply.body.utf8.count)")
        if let allow = reply.allow { headers.add(name: "allow", value: allow) }
        headers.add(name: "cache-control", value: "no-store")
        headers.add(name: "x-content-type-options", value: "nosniff")
        let status = HTTPResponseStatus(statusCode: reply.status)
        let keepsOpen = head.isKeepAlive && reply.status < 400
        if !keepsOpen { headers.add(name: "connection", value: "close") }
        context.write(
            wrapOutboundOut(.head(HTTPResponseHead(version: head.version, status: status, headers: headers))), promise: nil)
        if head.method != .HEAD {
            context.write(wrapOutboundOut(.body(.byteBuffer(context.channel.allocator.buffer(string: reply.body)))), promise: nil)
        }
        let done = context.writeAndFlush(wrapOutboundOut(.end(nil)))
        if !keepsOpen {
            let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
            done.whenComplete { _ in bound.value.close(promise: nil) }
        }
    }

    private func refuse(context: ChannelHandlerContext, status: HTTPResponseStatus) {
        guard head != nil else { return }
        head = nil
        var headers = HTTPHeaders()
        headers.add(name: "content-length", value: "0")
        headers.add(name: "connection", value: "close")
        context.write(
            wrapOutboundOut(.head(HTTPResponseHead(version: .http1_1, status: status, headers: headers))), promise: nil)
        let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
        context.writeAndFlush(wrapOutboundOut(.end(nil))).whenComplete { _ in bound.value.close(promise: nil) }
    }
}

extension NodeContext: AdminSource {}
