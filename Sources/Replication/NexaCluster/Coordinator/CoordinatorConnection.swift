// Connects to the external coordinator, once per request. Requests are rare, and this way none
// waits on a connection that has died unnoticed.

import NIOCore
import NexaOutbound
import NexaReplication
import NexaSettings
import NexaTLS

struct CoordinatorConnection: Sendable {
    let eventLoop: any EventLoop
    /// Nil: plaintext.
    let tls: ClientTLS?

    /// Runs `exchange` with HOST:PORT. The connect timeout leaves time to try the next endpoint.
    func perform<Response>(
        _ endpoint: String, timeout: TimeAmount = .seconds(1), _ exchange: (Connector) -> EventLoopFuture<Response>
    ) -> EventLoopFuture<Response> {
        guard let address = ClusterMember.hostAndPort(endpoint) else {
            return eventLoop.makeFailedFuture(SharedRecordFailure("\(endpoint) is not a valid address"))
        }
        return exchange(
            Connector(address, tls: tls, timeouts: (connect: .milliseconds(300), response: timeout), on: eventLoop))
    }

    static func reason(_ error: any Error) -> String {
        switch error {
        case let failure as SharedRecordFailure: failure.reason
        case ExchangeFailure.unreachable(let reason): reason
        case ExchangeFailure.timedOut: "timed out"
        case ExchangeFailure.closed: "it closed the connection"
        case is TLSFailure: "TLS: \(error)"
        default: "\(error)"
        }
    }
}

extension EventLoopFuture {
    /// Passes the result to `body`, with any error as a `SharedRecordFailure`.
    func deliver(_ body: @escaping @Sendable (Result<Value, SharedRecordFailure>) -> Void) where Value: Sendable {
        whenComplete { body($0.mapError { SharedRecordFailure(CoordinatorConnection.reason($0)) }) }
    }
}
