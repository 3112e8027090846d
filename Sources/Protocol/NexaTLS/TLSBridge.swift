/// Gives blocking clients, which use no channels, a plain descriptor for an encrypted connection.

import NIOCore
import NIOPosix
import NexaResolver

package enum TLSBridge {
    /// Connects, completes the TLS handshake and answers a descriptor for the decrypted data; the caller owns it. Blocks for at
    /// most twice `timeout`.
    package static func connect(host: String, port: Int, tls: ClientTLS, timeout: Duration) throws(TLSFailure) -> Int32 {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let limit = TimeAmount(timeout)
        let greeting = loop.makePromise(of: NIOBSDSocket.Handle.self)
        do {
            let channel = try ClientBootstrap.resolving(on: loop)
                .connectTimeout(limit)
                .channelOption(.autoRead, value: false)
                .channelOption(.tcpOption(.tcp_nodelay), value: 1)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try tls.addHandler(to: channel, host: host)
                        try channel.pipeline.syncOperations.addHandler(Greeter(greeting))
                    }
                }
                .connect(host: host, port: port).wait()
            loop.scheduleTask(in: limit) { greeting.fail(TLSFailure("the handshake timed out")) }
            greeting.futureResult.whenFailure { _ in channel.close(promise: nil) }
            return try greeting.futureResult.wait()
        } catch {
            greeting.fail(error)
            throw TLSFailure(TLSFailure.reason(of: error).map { "TLS: \($0)" } ?? ConnectFailure.reason(error, host: host))
        }
    }
}

/// Waits for the end of the handshake, then replaces itself by a relay.
private final class Greeter: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    private let greeting: EventLoopPromise<NIOBSDSocket.Handle>

    init(_ greeting: EventLoopPromise<NIOBSDSocket.Handle>) { self.greeting = greeting }

    func channelActive(context: ChannelHandlerContext) { context.read() }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard isHandshakeCompleted(event) else { return context.fireUserInboundEventTriggered(event) }
        let channel = context.channel
        context.pipeline.syncOperations.removeHandler(self, promise: nil)
        greeting.completeWith(Result { try Relay.descriptor(for: channel) })
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        greeting.fail(error)
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        greeting.fail(TLSFailure("the connection was closed during the handshake"))
    }
}
