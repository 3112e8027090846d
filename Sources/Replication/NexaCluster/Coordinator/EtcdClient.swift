// A client of etcd's JSON gateway. Endpoints are tried in turn, starting with the last that responded.
// A compare-and-swap may therefore be sent twice. The second then finds a newer revision, and the
// caller reads the key again.
//
// The client logs in only when etcd asks for it. So logins can be enabled and disabled while it
// runs, and the long wait for a login is spent only on an endpoint that has just responded.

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
        /// The login in flight, which all requests share. It outlives those that give up.
        var login: EventLoopFuture<String?>?
        /// By endpoint; as many as there were concurrent requests.
        var idle: [String: [HTTPClient]] = [:]
    }

    private static let slowTimeout: TimeAmount = .seconds(10)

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
        connection.eventLoop.flatSubmit { self.perform(request, triesLeft: self.endpoints.count, until: .now() + .seconds(1)) }
    }

    /// Tries the next endpoint on failure. A `refusal` by etcd says more than a later endpoint that is down.
    private func perform(_ request: EtcdRequest, triesLeft: Int, until deadline: NIODeadline, refusal: SharedRecordFailure? = nil)
        -> EventLoopFuture<EtcdResponse>
    {
        let index: Int = state.value.first
        let endpoint: String = endpoints[index]
        return sendLoggedIn(request, to: endpoint)
            .flatMapThrowing { response in
                if let refusal = response.refusal { throw SharedRecordFailure(refusal) }
                return response
            }
            .flatMapError { error in
                self.state.value.first = (index + 1) % self.endpoints.count
                let failure = SharedRecordFailure("\(endpoint): \(CoordinatorConnection.reason(error))")
                let refusal: SharedRecordFailure? = error is SharedRecordFailure ? failure : refusal
                guard triesLeft > 1, .now() < deadline else {
                    return self.connection.eventLoop.makeFailedFuture(refusal ?? failure)
                }
                return self.perform(request, triesLeft: triesLeft - 1, until: deadline, refusal: refusal)
            }
    }

    /// Logs in at most once.
    private func sendLoggedIn(_ request: EtcdRequest, to endpoint: String) -> EventLoopFuture<EtcdResponse> {
        let token: String? = state.value.token
        return send(request, to: endpoint, token).flatMap { response in
            guard let credentials = self.credentials, let user = credentials.user,
                response.needsAuthentication || (token == nil && response.isDenied)
            else { return self.connection.eventLoop.makeSucceededFuture(response) }
            self.forget(token)
            return self.token(of: user, credentials.password, from: endpoint).flatMap { self.send(request, to: endpoint, $0) }
        }
    }

    /// Nil if etcd's logins are off.
    private func token(of user: String, _ password: String, from endpoint: String) -> EventLoopFuture<String?> {
        if let token = state.value.token { return connection.eventLoop.makeSucceededFuture(token) }
        if let login = state.value.login { return login }
        let login: EventLoopFuture<String?> = send(.logIn(user, password), to: endpoint, nil).flatMapThrowing { response in
            guard response.token != nil || response.hasLoginsOff else {
                throw SharedRecordFailure(response.refusal ?? "it returned no token")
            }
            return response.token
        }
        state.value.login = login
        login.whenComplete { (self.state.value.login, self.state.value.token) = (nil, try? $0.get()) }
        return login
    }

    /// Another request may have got a newer one meanwhile.
    private func forget(_ token: String?) { if state.value.token == token { state.value.token = nil } }

    private func send(_ request: EtcdRequest, to endpoint: String, _ token: String?) -> EventLoopFuture<EtcdResponse> {
        // A connection keeps the timeout with which it was made.
        let reuses: Bool = reusesConnections && !request.isSlow
        var headers: HTTPHeaders = ["Host": endpoint, "Content-Type": "application/json"]
        if !reuses { headers.add(name: "Connection", value: "close") }
        if let token { headers.add(name: "Authorization", value: token) }
        return connection.perform(endpoint, timeout: request.isSlow ? Self.slowTimeout : .seconds(1)) { connector in
            let idle: HTTPClient? = reuses ? state.value.idle[endpoint]?.popLast() : nil
            let client: HTTPClient = idle ?? HTTPClient(connector, bodyByteCountMax: 1 << 20)
            return client.post(ByteBuffer(string: request.body), to: request.path, headers: headers).always { result in
                if reuses { self.state.value.idle[endpoint, default: []].append(client) }
                // A simple token names a position in etcd's log. A restored etcd does not refuse it,
                // but waits for its log to get there.
                if case .failure(ExchangeFailure.timedOut) = result { self.forget(token) }
            }
        }.flatMapThrowing { response in
            guard !response.isTruncated else { throw SharedRecordFailure("not an etcd response") }
            return EtcdResponse(status: Int(response.head.status.code), body: response.body)
        }
    }
}
