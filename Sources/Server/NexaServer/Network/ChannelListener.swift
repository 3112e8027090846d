import NIOCore

/// A port that speaks HTTP. Each connection becomes a `SocketChannel` on one of the loops, in
/// round-robin order.
package struct ChannelListener: Sendable {
    /// Adds the handlers of a channel, on its loop. The channel releases the slot when it closes.
    package typealias Initializer = @Sendable (any Channel, ConnectionSlot) throws -> Void

    private let listener: SocketListener
    private let loops: [SocketLoop]

    package var address: SocketAddress { listener.address }

    /// Throws an `IOError` or `SocketAddressError`.
    package init(
        _ port: ConnectionSlots.Port, at address: (host: String, port: Int), slots: ConnectionSlots, loops: [SocketLoop],
        initialize: @escaping Initializer
    ) throws {
        self.loops = loops
        var next = 0
        listener = try SocketListener(port, at: address, slots: slots, loop: loops[0]) { descriptor, slot in
            let loop = loops[next]
            next = (next + 1) % loops.count
            loop.post { SocketChannel(descriptor: descriptor, port: port, slot: slot, loop: loop).start(initialize) }
        }
    }

    /// Stops accepting, and sends `ChannelShouldQuiesceEvent` to the open channels. No initializer
    /// runs afterwards.
    package func close() async {
        listener.close()
        try? await loops[0].submit {}.get()
        for loop in loops {
            try? await loop.submit {
                for case let channel as SocketChannel in loop.descriptors where channel.port == listener.port {
                    channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
                }
            }.get()
        }
    }
}
