/// The HTTP gateway of a node: opened when the node listens, closed before the node stops.
///
///     open:  bind ─► accept on the node's event loops
///     close: no new connections ─► requests in progress are answered ─► (at the deadline, cut) ─► connections to the node close

import NIOCore
import NexaCommands
import NexaServer
import NexaSettings
import NexaSystem

package final class GatewayServer: NodeGateway {
    package let port: Int
    package let address: String?
    package let consoleAddress: String?
    private let gateway: Gateway
    private let listener: ChannelListener
    private let accepted: AsyncStream<GatewayChannel.Connection>.Continuation
    /// Ends when the listener and all connections are closed.
    private let running: Task<Void, Never>

    private init(_ gateway: Gateway, of node: NexaNode, at wanted: (host: String, port: Int)) throws {
        let channels = GatewayChannel(gateway, node.eventLoops)
        let (connections, accepted) = AsyncStream<GatewayChannel.Connection>.makeStream()
        listener = try ChannelListener(.http, at: wanted, slots: node.slots, loops: node.eventLoops) {
            if let connection = try channels.setUp($0, slot: $1) { accepted.yield(connection) }
        }
        running = Task {
            await withDiscardingTaskGroup { group in
                for await connection in connections { group.addTask { await channels.serve(connection) } }
            }
        }
        (self.gateway, self.accepted) = (gateway, accepted)
        port = listener.address.port ?? wanted.port
        let host = listener.address.ipAddress ?? wanted.host
        let scheme = gateway.node.tls == nil ? "http" : "https"
        address = "\(scheme)://\(HostText.bracketed(host)):\(port)"
        // A browser cannot open the wildcard address.
        let reachable: String = HostText.bracketed(["0.0.0.0": "127.0.0.1", "::": "::1"][host] ?? host)
        consoleAddress =
            gateway.node.configuration.servesConsole ? "\(scheme)://\(reachable):\(port)\(ConsoleRoute.directory)" : nil
    }

    /// Opens the gateway if the node's configuration has one.
    package static let open: NodeGatewayOpener = { node in
        let configuration = node.context.configuration
        guard let (host, port) = configuration.httpAddress else { return nil }
        let gateway = try await Gateway(node, listensOn: host)
        do {
            return try GatewayServer(gateway, of: node, at: (host, port))
        } catch {
            await gateway.pools.close()
            throw BindFailure.error(
                error, host: host, port: port, hostSetting: configuration.httpHost == nil ? "host" : "http-host",
                portSetting: "http-port", otherwise: "; no HTTP: --no-http")
        }
    }

    package func close(deadline: UInt64) async {
        // Before `running` can be cancelled: a connection that is accepted later would never be served.
        await listener.close()
        accepted.finish()
        let cut = Task {
            let now = MonotonicClock.nanoseconds()
            try await Task.sleep(nanoseconds: deadline > now ? deadline - now : 0)
            running.cancel()
        }
        await running.value
        cut.cancel()
        await gateway.pools.close()
    }
}
