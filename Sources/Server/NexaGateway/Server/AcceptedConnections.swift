/// The open connections of the gateway's listener, as a handler of that listener. At the limit it stops accepting, so that new
/// clients wait in the kernel's backlog. When the listener closes, it asks all connections to end after their current request.

import NIOCore

final class AcceptedConnections: ChannelDuplexHandler {
    typealias InboundIn = any Channel
    typealias OutboundIn = Never

    private let countMax: Int
    private var open: [ObjectIdentifier: any Channel] = [:]
    private var isPaused = false

    init(countMax: Int) { self.countMax = countMax }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let connection = unwrapInboundIn(data)
        let key = ObjectIdentifier(connection)
        open[key] = connection
        connection.closeFuture.hop(to: context.eventLoop).assumeIsolated().whenComplete { [listener = context.channel] _ in
            self.open[key] = nil
            if self.open.count < self.countMax, exchange(&self.isPaused, with: false) {
                try? listener.syncOptions?.setOption(.autoRead, value: true)
            }
        }
        context.fireChannelRead(data)
    }

    func read(context: ChannelHandlerContext) {
        guard open.count >= countMax else { return context.read() }
        isPaused = true
        // Takes the socket out of the event loop's set, as `AcceptGate` does.
        try? context.channel.syncOptions?.setOption(.autoRead, value: false)
    }

    func channelInactive(context: ChannelHandlerContext) {
        for connection in open.values { connection.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent()) }
        context.fireChannelInactive()
    }
}
