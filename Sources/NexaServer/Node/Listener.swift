/// Where clients of the NEXA protocol come in: plain TCP by `SocketListener`, TLS by a channel of SwiftNIO, which chooses the loop.
/// `ConnectionSlots` decides which connections are served.

import Logging
import NIOCore
import NIOPosix
import NexaCommands
import NexaSettings
import NexaTLS
import NexaWire

enum Listener: Sendable {
    case sockets(SocketListener)
    case channel(any Channel)

    var port: Int? { address?.port }

    var address: SocketAddress? {
        switch self {
        case .sockets(let listener): listener.address
        case .channel(let channel): channel.localAddress
        }
    }

    /// Accepts no more.
    func close() async {
        switch self {
        case .sockets(let listener): listener.close()
        case .channel(let channel): try? await channel.close()
        }
    }

    /// Accepts on `sockets` where there are any, else on `group`; `loops` are the contexts of either.
    static func start(
        _ configuration: ServerConfiguration, group: MultiThreadedEventLoopGroup, sockets: [SocketLoop], context: NodeContext,
        loops: [NIOLoopBound<LoopContext>], slots: ConnectionSlots
    ) async throws -> Listener {
        do {
            guard let first = sockets.first else {
                return .channel(try await listen(configuration, group: group, context: context, loops: loops, slots: slots))
            }
            let listener = try SocketListener(
                host: configuration.host, port: configuration.port, slots: slots, loop: first, context: loops[0])
            listener.start()
            return .sockets(listener)
        } catch {
            throw BindFailure.error(
                error, host: configuration.host, port: configuration.port, hostSetting: "host", portSetting: "port")
        }
    }

    private static func listen(
        _ configuration: ServerConfiguration, group: MultiThreadedEventLoopGroup, context: NodeContext,
        loops: [NIOLoopBound<LoopContext>], slots: ConnectionSlots
    ) async throws -> any Channel {
        let loopOf = Dictionary(uniqueKeysWithValues: loops.map { (ObjectIdentifier($0.eventLoop), $0) })
        let bootstrap = ServerBootstrap(group: group)
            .keepingAlive()
            .serverChannelOption(.backlog, value: AcceptGate.backlog)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(AcceptGate(slots, .nexa))
                }
            }
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelOption(.maxMessagesPerRead, value: 1)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            // The handler asks for each read itself: that is its back-pressure.
            .childChannelOption(.autoRead, value: false)
            .childChannelOption(
                .recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 1 << 10, initial: 2 << 10, maximum: 64 << 10)
            )
            .childChannelOption(.writeBufferWaterMark, value: .init(low: 64 << 10, high: 256 << 10))
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    guard let loop = loopOf[ObjectIdentifier(channel.eventLoop)]?.value else {
                        throw ChannelError.ioOnClosedChannel
                    }
                    let connection = ChannelConnection(loop: loop, slot: try ConnectionSlot.of(channel))
                    try context.tls?.addHandlers(to: channel, plaintext: plaintextGuard(loop, channel.remoteAddress))
                    try channel.pipeline.syncOperations.addHandler(connection)
                }
            }
        return try await bootstrap.bind(host: configuration.host, port: configuration.port).get()
    }
}

extension Listener {
    /// What a client gets that does not speak TLS to a node that does.
    private static func plaintextGuard(_ loop: LoopContext, _ address: SocketAddress?) -> PlaintextGuard {
        let output = OutputBytes(capacity: 256)
        output.writeErrorFrame(WireError(.unsupported, "This node requires TLS on this port: connect with nexadbs://"))
        return PlaintextGuard(refusal: Array(output.bytes)) {
            loop.metrics.add(to: .handshakesFailed)
            loop.node.logger.notice(
                "plaintext on the TLS port", metadata: ["address": "\(address?.ipAddress ?? "unknown")"])
        }
    }
}
