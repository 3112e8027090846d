// Connects to the external coordinator, once per request. Requests are rare, and this way none waits
// on a connection that has died unnoticed.

import NIOCore
import NIOPosix
import NexaReplication
import NexaSettings
import NexaTLS

struct CoordinatorConnection: Sendable {
    let eventLoop: any EventLoop
    /// Nil: plaintext.
    let tls: ClientTLS?

    /// After this time the next endpoint is tried.
    private static let connectTimeout: TimeAmount = .milliseconds(300)
    private static let responseTimeout: TimeAmount = .seconds(1)

    /// Connects to HOST:PORT and adds the handler that sends the request. The handler completes the promise, at the latest when
    /// the connection ends.
    func perform<Response: Sendable>(
        _ endpoint: String, _ addHandlers: @escaping @Sendable (any Channel, EventLoopPromise<Response>) throws -> Void
    ) -> EventLoopFuture<Response> {
        let response = eventLoop.makePromise(of: Response.self)
        guard let (host, port) = ClusterMember.hostAndPort(endpoint) else {
            response.fail(SharedRecordFailure("\(endpoint) is not a valid address"))
            return response.futureResult
        }
        let timer = eventLoop.scheduleTask(in: Self.responseTimeout) { response.fail(SharedRecordFailure("timed out")) }
        ClientBootstrap(group: eventLoop)
            .connectTimeout(Self.connectTimeout)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { [tls] channel in
                channel.eventLoop.makeCompletedFuture {
                    try tls?.addHandler(to: channel, host: host)
                    try addHandlers(channel, response)
                }
            }
            .connect(host: host, port: port)
            .whenComplete { result in
                switch result {
                case .success(let channel): response.futureResult.whenComplete { _ in channel.close(promise: nil) }
                case .failure(let error): response.fail(SharedRecordFailure(ConnectFailure.reason(error, host: host)))
                }
            }
        response.futureResult.whenComplete { _ in timer.cancel() }
        return response.futureResult
    }

    /// Why a connection failed after it was established.
    static func failure(_ error: any Error) -> SharedRecordFailure {
        SharedRecordFailure(TLSFailure.reason(of: error).map { "TLS: \($0)" } ?? "\(error)")
    }
}

extension EventLoopFuture {
    /// Passes the result to `body`, with any error as a `SharedRecordFailure`.
    func deliver(_ body: @escaping @Sendable (Result<Value, SharedRecordFailure>) -> Void) where Value: Sendable {
        whenComplete { result in
            body(result.mapError { $0 as? SharedRecordFailure ?? SharedRecordFailure("\($0)") })
        }
    }
}
