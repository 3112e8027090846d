// A blocking OTLP/HTTP client for one receiver. It has its own event loop, so that no request of
// the node waits while a batch is written or encrypted.

import NIOCore
import NIOHTTP1
import NIOPosix
import NexaOutbound
import NexaSettings
import NexaTLS

final class OTLPClient: Sendable {
    /// The default of OpenTelemetry's exporters.
    private static let timeoutSeconds: Int64 = 10

    let endpoint: OTLPEndpoint
    private let headersFile: String?
    private let group: MultiThreadedEventLoopGroup
    private let loop: any EventLoop
    private let http: HTTPClient
    private let headers: NIOLoopBoundBox<HTTPHeaders>

    init(_ endpoint: OTLPEndpoint, headersFile: String?, authority: String?) throws {
        let headers = try OTLPHeaders.read(headersFile)
        let tls = endpoint.usesTLS ? try ClientTLS(authority: authority, allowsTLS12: true) : nil
        let timeout = TimeAmount.seconds(Self.timeoutSeconds)
        self.endpoint = endpoint
        self.headersFile = headersFile
        group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        loop = group.next()
        self.headers = .makeBoxSendingValue(headers, eventLoop: loop)
        let connector = Connector((endpoint.host, endpoint.port), tls: tls, timeouts: (timeout, timeout), on: loop)
        http = HTTPClient(connector, bodyByteCountMax: 64 << 10)
    }

    /// Sends a batch and waits for the response.
    func post(_ body: ByteBuffer) -> ExportOutcome {
        do {
            let response = try loop.flatSubmit { self.send(body) }.wait()
            // The credentials may have been rotated.
            if [401, 403].contains(response.head.status.code), let headers = try? OTLPHeaders.read(headersFile) {
                loop.execute { self.headers.value = headers }
            }
            return ExportOutcome(response.head, body: response.body, now: TimeOfDay.now().seconds)
        } catch {
            return .retry(reason: Self.reason(error), delaySeconds: 0)
        }
    }

    /// After that time, the request in flight and all later ones fail.
    func abort(after nanoseconds: UInt64) { loop.scheduleTask(in: .nanoseconds(Int64(nanoseconds))) { self.http.abort() } }

    /// After the last `post` has returned.
    func shutDown() { try? group.syncShutdownGracefully() }

    private func send(_ body: ByteBuffer) -> EventLoopFuture<HTTPClient.Response> {
        var headers = headers.value
        headers.add(contentsOf: [("Host", endpoint.authority), ("Content-Type", "application/x-protobuf")])
        if !headers.contains(name: "User-Agent") {
            headers.add(name: "User-Agent", value: "nexadb/\(NodeIdentity.currentVersion)")
        }
        return http.post(body, to: endpoint.path, headers: headers)
    }

    private static func reason(_ error: any Error) -> String {
        switch error {
        case ExchangeFailure.unreachable(let reason): reason
        case ExchangeFailure.timedOut: "no response within \(timeoutSeconds) s"
        case ExchangeFailure.aborted: "no response before the node stopped"
        case ExchangeFailure.closed, is IOError: "the receiver closed the connection"
        case is TLSFailure: "TLS: \(error)"
        case is HTTPParserError: "the response is not HTTP/1.1; the usual port of OTLP/HTTP is 4318, while 4317 is gRPC"
        default: "\(error)"
        }
    }
}
