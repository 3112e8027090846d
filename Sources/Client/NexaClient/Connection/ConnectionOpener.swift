import NIOCore
import NIOPosix
import NexaResolver
import NexaRouting
import NexaWire

/// Opens connections: connects the socket, sets up TLS if configured, and exchanges CONNECT. One time limit covers all of it.
struct ConnectionOpener: Sendable {
    let configuration: ClientConfiguration
    let greeting: Document

    init(_ configuration: ClientConfiguration) {
        self.configuration = configuration
        greeting = Handshake.greeting(configuration)
    }

    /// Completes on `loop`. `onClose` is called once, on the loop, when the connection has ended. `onSilence` is called
    /// repeatedly while the node owes answers and is silent, with the time since the client sent it a PING.
    func open(
        _ host: HostAddress, on loop: any EventLoop, onSilence: @escaping @Sendable (Connection, TimeAmount) -> Void,
        onClose: @escaping @Sendable (Connection, NexaError) -> Void
    ) -> EventLoopFuture<Connection> {
        let greeted = loop.makePromise(of: ServerHello.self)
        let handler = ConnectionHandler(
            host: host, greeting: greeting, frameByteCountMax: configuration.frameByteCountMax, ready: greeted,
            onSilence: onSilence, onClose: onClose)
        let limit = TimeAmount.nanoseconds(configuration.connectTimeout.nanoseconds)
        let timeout = loop.scheduleTask(in: limit) {
            handler.fail(NexaError(.connection, "\(host) did not accept the connection within \(configuration.connectTimeout)"))
        }
        ClientBootstrap.resolving(on: loop)
            .connectTimeout(limit)
            .channelOption(.socketOption(.so_keepalive), value: 1)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            // One read per wake-up takes all available bytes; a second one would usually find none.
            .channelOption(.maxMessagesPerRead, value: 1)
            .channelOption(
                .recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 1024, initial: 16 << 10, maximum: 256 << 10)
            )
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    if let tls = configuration.tls, let transport = configuration.transport {
                        try transport.install(on: channel, settings: tls, host: host.host)
                    }
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
            }
            .connect(host: host.host, port: host.port)
            .whenFailure { error in
                handler.fail(NexaError(.connection, "Cannot connect to \(host): \(Self.reason(error))"))
            }
        return greeted.futureResult.map { hello in
            timeout.cancel()
            let connection = Connection(
                host: host, hello: hello, loop: loop, handler: handler,
                queueLimit: max(1, configuration.queueLimit / configuration.poolSize), compresses: configuration.compresses)
            handler.serve(connection)
            return connection
        }.flatMapErrorThrowing { error in
            timeout.cancel()
            throw error
        }
    }

    /// The part of NIO's error that helps a user.
    private static func reason(_ error: any Error) -> String {
        guard let failure = error as? NIOConnectionError else { return "\(error)" }
        if let first = failure.connectionErrors.first { return "\(first.error)" }
        return "unknown host name"
    }
}
