import NIOCore
import NIOPosix
import NexaResolver
import NexaTLS

/// Why a request to another service has no response. Callers word it for their own messages.
package enum ExchangeFailure: Error {
    /// With the reason in a few words.
    case unreachable(String)
    case timedOut, closed, aborted
}

/// How to reach one server outside the cluster, with or without TLS, and how long to wait for it.
package struct Connector: Sendable {
    package let eventLoop: any EventLoop
    private let address: (host: String, port: Int)
    private let tls: ClientTLS?
    private let timeouts: (connect: TimeAmount, response: TimeAmount)

    package init(
        _ address: (host: String, port: Int), tls: ClientTLS?, timeouts: (connect: TimeAmount, response: TimeAmount),
        on eventLoop: any EventLoop
    ) {
        (self.address, self.tls, self.timeouts, self.eventLoop) = (address, tls, timeouts, eventLoop)
    }

    /// A promise that fails after the response timeout, which includes the time to connect.
    package func makePromise<Response>(of type: Response.Type) -> EventLoopPromise<Response> {
        let promise = eventLoop.makePromise(of: type)
        let timer = eventLoop.scheduleTask(in: timeouts.response) { promise.fail(ExchangeFailure.timedOut) }
        promise.futureResult.whenComplete { _ in timer.cancel() }
        return promise
    }

    /// Fails with `ExchangeFailure.unreachable`. Errors of the TLS handshake reach the handlers.
    package func connect(_ addHandlers: @escaping @Sendable (ChannelPipeline.SynchronousOperations) throws -> Void)
        -> EventLoopFuture<any Channel>
    {
        ClientBootstrap.resolving(on: eventLoop)
            .connectTimeout(timeouts.connect)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try tls?.addHandler(to: channel, host: address.host)
                    try addHandlers(channel.pipeline.syncOperations)
                }
            }
            .connect(host: address.host, port: address.port)
            .flatMapErrorThrowing { throw ExchangeFailure.unreachable(ConnectFailure.reason($0, host: address.host)) }
    }
}
