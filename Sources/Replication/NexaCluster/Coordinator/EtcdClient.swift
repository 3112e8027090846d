// A client of etcd's JSON gateway. Endpoints are tried in turn, starting with the last that responded.
// A compare-and-swap may therefore be sent twice. The second then finds a newer revision, and the
// caller reads the key again.

import NIOCore
import NIOHTTP1
import NexaOutbound
import NexaReplication
import NexaSettings
import NexaTLS

package final class EtcdClient: Sendable {
    private struct State {
        var first = 0
        var token: String?
        /// By endpoint; as many as there were concurrent requests.
        var idle: [String: [HTTPClient]] = [:]
    }

    private let connection: CoordinatorConnection
    private let endpoints: [String]
    private let credentials: CoordinatorCredentials?
    /// A TLS handshake costs etcd more than most requests.
    private let reusesConnections: Bool
    private let state: NIOLoopBoundBox<State>

    init(
        connection: CoordinatorConnection, endpoints: [String], credentials: CoordinatorCredentials?,
        reusesConnections: Bool = false
    ) {
        self.reusesConnections = reusesConnections
        (self.connection, self.endpoints, self.credentials) = (connection, endpoints, credentials)
        state = .makeBoxSendingValue(State(), eventLoop: connection.eventLoop)
    }

    /// With the credentials and TLS files of the settings `coordination-*`.
    package convenience init(_ address: CoordinationAddress, _ configuration: ServerConfiguration, on eventLoop: any EventLoop)
        throws(StartError)
    {
        self.init(
            connection: CoordinatorConnection(eventLoop: eventLoop, tls: try ExternalCoordinator.tls(configuration, for: .etcd)),
            endpoints: address.endpoints, credentials: try CoordinatorCredentials.load(configuration), reusesConnections: true)
    }

    package var tls: ClientTLS? { connection.tls }

    package func perform(_ request: EtcdRequest) -> EventLoopFuture<EtcdResponse> {
        connection.eventLoop.flatSubmit {
            self.perform(request, triesLeft: self.endpoints.count, until: .now() + .seconds(1), mayAuthenticate: true)
        }
    }

    /// Authenticates if necessary, and tries the next endpoint on failure.
    private func perform(
        _ request: EtcdRequest, triesLeft: Int, until deadline: NIODeadline, mayAuthenticate: Bool
    ) -> EventLoopFuture<EtcdResponse> {
        let endpoint = endpoints[state.value.first]
        return token(endpoint).flatMap { token in self.send(request, to: endpoint, token) }
            .flatMapThrowing { response in
                if let refusal = response.refusal, !response.needsAuthentication {
                    throw SharedRecordFailure("\(endpoint): \(refusal)")
                }
                return response
            }
            .flatMap { response in
                guard response.needsAuthentication else { return self.connection.eventLoop.makeSucceededFuture(response) }
                self.state.value.token = nil
                guard mayAuthenticate, self.credentials != nil else {
                    return self.connection.eventLoop.makeFailedFuture(
                        SharedRecordFailure("\(endpoint): \(response.refusal ?? "")"))
                }
                return self.perform(request, triesLeft: triesLeft, until: deadline, mayAuthenticate: false)
            }
            .flatMapError { error in
                self.state.value.first = (self.state.value.first + 1) % self.endpoints.count
                guard triesLeft > 1, .now() < deadline else { return self.connection.eventLoop.makeFailedFuture(error) }
                return self.perform(request, triesLeft: triesLeft - 1, until: deadline, mayAuthenticate: mayAuthenticate)
            }
    }

    /// Nil where no user is configured.
    private func token(_ endpoint: String) -> EventLoopFuture<String?> {
        guard let credentials, let user = credentials.user, state.value.token == nil else {
            return connection.eventLoop.makeSucceededFuture(state.value.token)
        }
        return send(.logIn(user, credentials.password), to: endpoint, nil).flatMapThrowing { response in
            guard let token = response.token else {
                throw SharedRecordFailure("\(endpoint): \(response.refusal ?? "it returned no token")")
            }
            self.state.value.token = token
            return token
        }
    }

    private func send(_ request: EtcdRequest, to endpoint: String, _ token: String?) -> EventLoopFuture<EtcdResponse> {
        var headers: HTTPHeaders = ["Host": endpoint, "Content-Type": "application/json"]
        if !reusesConnections { headers.add(name: "Connection", value: "close") }
        if let token { headers.add(name: "Authorization", value: token) }
        return connection.perform(endpoint) { connector in
            let client: HTTPClient = state.value.idle[endpoint]?.popLast() ?? HTTPClient(connector, bodyByteCountMax: 1 << 20)
            return client.post(ByteBuffer(string: request.body), to: request.path, headers: headers).always { _ in
                if self.reusesConnections { self.state.value.idle[endpoint, default: []].append(client) }
            }
        }.flatMapThrowing { response in
            guard !response.isTruncated else { throw SharedRecordFailure("not an etcd response") }
            return EtcdResponse(status: Int(response.head.status.code), body: response.body)
        }.flatMapErrorThrowing { throw SharedRecordFailure("\(endpoint): \(CoordinatorConnection.reason($0))") }
    }
}
