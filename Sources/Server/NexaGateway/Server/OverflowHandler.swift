import NIOCore
import NexaServer
import NexaWire

/// Responds to a client for which the node has no file descriptor to spare, and closes. It waits
/// for the request, since a client may miss a response that precedes it, but does not parse it.
final class OverflowHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let limit: ConnectionSlots.Limit
    private var hasResponded = false

    init(_ limit: ConnectionSlots.Limit) { self.limit = limit }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !exchange(&hasResponded, with: true) else { return }
        let problem = Problem(.overloaded, limit.error.message)
        let json = JSONBody(style: .compact)
        json.append(problem, instance: "", requestID: "")
        let body: String = json.text
        let head = [
            "HTTP/1.1 \(problem.status) Too Many Requests", "Content-Type: \(MediaType.problem)",
            "Content-Length: \(body.utf8.count)", "Retry-After: 1", "Connection: close", "", "",
        ]
        let response = ByteBuffer(string: head.joined(separator: "\r\n") + body)
        context.writeAndFlush(NIOAny(response)).whenComplete { [channel = context.channel] _ in channel.close(promise: nil) }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .some(ChannelEvent.inputClosed) = event as? ChannelEvent { context.close(promise: nil) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
