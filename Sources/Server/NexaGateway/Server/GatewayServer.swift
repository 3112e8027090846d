/// The HTTP gateway of a node: opened when the node listens, closed before the node stops.
///
///     open:  bind ─► accept on the node's event loops
///     close: no new connections ─► requests in progress are answered ─► (at the deadline, cut) ─► connections to the node close

import Logging
import NIOCore
import NIOPosix
import NexaCommands
import NexaServer
import NexaSettings
import NexaSystem

package final class GatewayServer: NodeGateway {
    package let port: Int
    package let address: String?
    package let consoleAddress: String?
    private let gateway: Gateway
    private let listener: any Channel
    /// Ends when the listener and all connections are closed.
    private let running: Task<Void, Never>

    private init(_ gateway: Gateway, _ listener: any Channel, _ running: Task<Void, Never>, host: String, port: Int) {
        self.gateway = gateway
        self.listener = listener
        self.running = running
        self.port = port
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
        do {
            return try await start(node, host: host, port: port)
        } catch {
            throw BindFailure.error(
                error, host: host, port: port, hostSetting: configuration.httpHost == nil ? "host" : "http-host",
                portSetting: "http-port", otherwise: "; no HTTP: --no-http")
        }
    }

    private static func start(_ node: NexaNode, host: String, port: Int) async throws -> GatewayServer {
        let gateway = try await Gateway(node, listensOn: host)
        let channels = GatewayChannel(gateway, node.eventLoops)
        let (logger, countMax) = (node.context.logger, node.context.configuration.httpConnectionCountMax)
        let listener: NIOAsyncChannel<PendingConnection?, Never>
        do {
            listener = try await ServerBootstrap(group: node.eventLoops)
                .keepingAlive()
                .serverChannelOption(.backlog, value: AcceptGate.backlog)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .serverChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandlers([
                            AcceptGate(node.slots, .http), AcceptedConnections(countMax: countMax),
                        ])
                    }
                }
                .childChannelOption(.allowRemoteHalfClosure, value: true)
                .bind(host: host, port: port, childChannelInitializer: channels.setUp)
        } catch {
            await gateway.access.close()
            throw error
        }
        let running = Task {
            await withDiscardingTaskGroup { group in
                do {
                    try await listener.executeThenClose { accepted in
                        for try await case let pending? in accepted { group.addTask { await channels.serve(pending.take()) } }
                    }
                } catch {
                    logger.error("the HTTP port accepts no more connections", metadata: ["error": "\(error)"])
                }
            }
        }
        let bound: SocketAddress? = listener.channel.localAddress
        return GatewayServer(gateway, listener.channel, running, host: bound?.ipAddress ?? host, port: bound?.port ?? port)
    }

    package func close(deadline: UInt64) async {
        let cut = Task {
            let now = MonotonicClock.nanoseconds()
            try await Task.sleep(nanoseconds: deadline > now ? deadline - now : 0)
            running.cancel()
        }
        try? await listener.close()
        await running.value
        cut.cancel()
        await gateway.access.close()
    }
}
