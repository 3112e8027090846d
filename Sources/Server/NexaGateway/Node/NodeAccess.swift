/// Sends an HTTP request's requests to the node: over a connection with the client's identity, one after the other, with errors
/// as problems.

import HTTPTypes
import NIOCore
import NexaCommands
import NexaDocuments
import NexaServer
import NexaWire

/// The connection pools of all event loops.
struct NodeAccess: Sendable {
    private let pools: [ObjectIdentifier: NIOLoopBound<ConnectionPool>]

    init(_ node: NexaNode) async throws {
        var pools: [ObjectIdentifier: NIOLoopBound<ConnectionPool>] = [:]
        for port in node.localPorts {
            pools[ObjectIdentifier(port.eventLoop)] = try await port.eventLoop.submit {
                NIOLoopBound(ConnectionPool(port, node.context.store.catalog), eventLoop: port.eventLoop)
            }.get()
        }
        self.pools = pools
    }

    func close() async {
        for pool in pools.values { try? await pool.eventLoop.submit { pool.value.close() }.get() }
    }

    /// A connection that is logged in, and the function that returns it to its pool after its whole answer was read.
    func connect(
        _ identity: Identity, _ channel: any Channel, _ state: ExchangeState, traceparent: String? = nil
    ) async throws(Problem) -> (NodeConnection, giveBack: @Sendable () -> Void) {
        let pool = try pool(of: channel.eventLoop)
        let (taken, isNew) = await Self.take(pool, identity, channel.remoteAddress)
        let connection = NodeConnection(client: taken.client, state: state, traceparent: traceparent)
        if isNew {
            do throws(Problem) {
                _ = try await connection.ask(identity.connect())
            } catch {
                taken.client.close()
                throw error
            }
        }
        return (connection, { Self.giveBack(pool, taken, identity) })
    }

    /// Logs in again even if there is an idle connection, and keeps the new connection for `identity`. Answers the node's
    /// answer.
    func logIn(_ identity: Identity, _ channel: any Channel) async throws(Problem) -> LocalFrame {
        let pool = try pool(of: channel.eventLoop)
        let opened = await Self.open(pool, channel.remoteAddress)
        do throws(Problem) {
            let answer = try await NodeConnection(client: opened.client).ask(identity.connect())
            Self.giveBack(pool, opened, identity)
            return answer
        } catch {
            opened.client.close()
            throw error
        }
    }

    private func pool(of eventLoop: any EventLoop) throws(Problem) -> NIOLoopBound<ConnectionPool> {
        guard let pool = pools[ObjectIdentifier(eventLoop)] else {
            throw Problem(.internal, "The request is on no event loop of the node")
        }
        return pool
    }

    private static func open(_ pool: NIOLoopBound<ConnectionPool>, _ address: SocketAddress?) async -> ConnectionPool.Connection {
        if pool.eventLoop.inEventLoop { return pool.value.open(address: address) }
        return await withCheckedContinuation { continuation in
            pool.eventLoop.execute { continuation.resume(returning: pool.value.open(address: address)) }
        }
    }

    private static func take(
        _ pool: NIOLoopBound<ConnectionPool>, _ identity: Identity, _ address: SocketAddress?
    ) async -> (ConnectionPool.Connection, Bool) {
        if pool.eventLoop.inEventLoop { return pool.value.take(identity, address: address) }
        return await withCheckedContinuation { continuation in
            pool.eventLoop.execute { continuation.resume(returning: pool.value.take(identity, address: address)) }
        }
    }

    private static func giveBack(
        _ pool: NIOLoopBound<ConnectionPool>, _ connection: ConnectionPool.Connection, _ identity: Identity
    ) {
        if pool.eventLoop.inEventLoop { return pool.value.giveBack(connection, of: identity) }
        pool.eventLoop.execute { pool.value.giveBack(connection, of: identity) }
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
        state?.hold(response: answer.claim)
        return try Self.checked(answer)
    }

    /// The next frame of a stream.
    func next() async throws(Problem) -> LocalFrame {
        let answer: LocalFrame
        state?.hold(response: nil)
        do throws(LocalConnectionClosed) { answer = try await client.next() } catch { throw Self.ended(isWrite: false) }
        state?.hold(response: answer.claim)
        return try Self.checked(answer)
    }

    private static func checked(_ frame: LocalFrame) throws(Problem) -> LocalFrame {
        if frame.type == .error || frame.type == .duplicate { throw Problem(answer: frame.payload) }
        return frame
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
