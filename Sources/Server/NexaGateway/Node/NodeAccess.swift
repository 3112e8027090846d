/// Sends an HTTP request's requests to the node: over a connection with the client's identity, one after the other, with errors
/// as problems.

import NIOCore
import NexaServer
import NexaTLS
import NexaWire

/// One for each HTTP connection. `@unchecked Sendable`: confined to its event loop.
final class NodeAccess: @unchecked Sendable {
    let departure: DepartureWatch
    private let pool: ConnectionPool
    private let address: SocketAddress?
    /// The user that the client's certificate names, if the node accepts that as a login.
    var certifiedUser: CertifiedUser?
    private var shelf = ConnectionPool.Shelf(.anonymous)
    /// The `accessVersion` of the headers that `shelf` is for.
    private var version: Int?

    init(_ pool: ConnectionPool, _ address: SocketAddress?, _ departure: DepartureWatch) {
        self.pool = pool
        self.address = address
        self.departure = departure
    }

    /// The identity of the current request.
    var identity: Identity { shelf.identity }

    /// Call at the start of each request. It decodes the credentials only if they have changed.
    func identify(_ headers: RequestHeaders) throws(Problem) {
        guard version != headers.accessVersion else { return }
        shelf = ConnectionPool.Shelf(try Identity(headers, certifiedUser: certifiedUser))
        version = headers.accessVersion
    }

    /// A connection that is logged in as `identity`. Give it back after its whole response was read, or close it.
    @inline(__always)
    func connect(_ state: ExchangeState, traceparent: String? = nil) async throws(Problem) -> ConnectionPool.Connection {
        shelf = pool.listed(shelf)
        if let taken = pool.take(from: shelf, address: address) { return taken }
        return try await logIn(shelf, state, traceparent: traceparent).connection
    }

    func giveBack(_ connection: ConnectionPool.Connection) { pool.giveBack(connection) }

    func giveBack(_ connection: ConnectionPool.Connection, after problem: Problem) {
        if problem.leavesConnectionUsable { giveBack(connection) } else { connection.client.close() }
    }

    /// Logs in again even if there is an idle connection, and keeps the new connection for `identity`. Answers the node's
    /// answer.
    func logIn(_ identity: Identity) async throws(Problem) -> LocalFrame {
        let (connection, response) = try await logIn(ConnectionPool.Shelf(identity), nil, traceparent: nil)
        giveBack(connection)
        return response
    }

    private func logIn(
        _ shelf: ConnectionPool.Shelf, _ state: ExchangeState?, traceparent: String?
    ) async throws(Problem) -> (connection: ConnectionPool.Connection, response: LocalFrame) {
        let opened = pool.open(for: shelf, address: address)
        do throws(Problem) {
            let connection = NodeConnection(client: opened.client, state: state, traceparent: traceparent)
            return (opened, try await connection.ask(shelf.identity.connect()))
        } catch {
            opened.client.close()
            throw error
        }
    }
}

/// A connection to the node that is logged in, used for one HTTP request.
struct NodeConnection: Sendable {
    let client: LocalClient
    /// Keeps the claim of each response until the next one is requested.
    var state: ExchangeState?
    /// Added to each request.
    var traceparent: String?

    /// The answer to `frame`: SUCCESS, NOT_FOUND or the first frame of a stream; anything else is thrown as a problem.
    func ask(_ frame: OutputBytes, isWrite: Bool = false) async throws(Problem) -> LocalFrame {
        let answer: LocalFrame
        state?.hold(response: nil)
        let byteCount: Int = frame.byteCount
        if let traceparent { NodeRequest.append(traceparent: traceparent, to: frame) }
        defer { if traceparent != nil { NodeRequest.removeLastField(of: frame, from: byteCount) } }
        do throws(LocalConnectionClosed) { answer = try await client.request(frame) } catch { throw Self.ended(isWrite: isWrite) }
        try accept(answer)
        return answer
    }

    /// The next frame of a stream.
    func next() async throws(Problem) -> LocalFrame {
        let answer: LocalFrame
        state?.hold(response: nil)
        do throws(LocalConnectionClosed) { answer = try await client.next() } catch { throw Self.ended(isWrite: false) }
        try accept(answer)
        return answer
    }

    private func accept(_ frame: borrowing LocalFrame) throws(Problem) {
        state?.hold(response: frame.claim)
        if frame.type == .error || frame.type == .duplicate { throw Problem(answer: frame.payload) }
    }

    private static func ended(isWrite: Bool) -> Problem {
        var problem = Problem(
            .shuttingDown,
            "The node is shutting down, or the client disconnected" + (isWrite ? ": the outcome of the write is unknown" : ""),
            details: isWrite ? [.init("outcome", "unknown")] : [])
        problem.leavesConnectionUsable = false
        return problem
    }
}
