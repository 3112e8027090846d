// Opens outgoing connections. Reconnects to the upstream use exponential backoff with full jitter,
// so that the followers of a returning leader do not all arrive at once. Confined to the
// replication loop.

import Logging
import NIOCore
import NIOPosix
import NexaReplication
import NexaResolver
import NexaSettings
import NexaTLS

final class Dialer {
    private let replica: Replica
    private let environment: ReplicationEnvironment
    private let connections: ConnectionTable
    private var lastUpstream: String?
    /// Consecutive failures to connect to `lastUpstream`.
    private var failureCount = 0
    /// The last logged failure by address. Retries do not log the same reason again.
    private var loggedFailures: [String: String] = [:]

    init(_ replica: Replica, _ environment: ReplicationEnvironment, connections: ConnectionTable) {
        self.replica = replica
        self.environment = environment
        self.connections = connections
    }

    func connectUpstream(_ session: SessionID, to address: String, delegate: any ReplicationConnectionDelegate) {
        connections.insert(ReplicationConnection(.upstream, session: session, replica, environment, delegate: delegate))
        environment.eventLoop.assumeIsolated().scheduleTask(in: backoff(for: address)) { [self] in
            // The state machine may have closed the session in the meantime.
            if let connection = connections[session] { dial(connection, address) }
        }
    }

    /// Returns a connection for `dial`. It is not entered in the table.
    func makePeerConnection(delegate: any ReplicationConnectionDelegate) -> ReplicationConnection {
        ReplicationConnection(.peer, session: connections.nextSession(), replica, environment, delegate: delegate)
    }

    func dial(_ connection: ReplicationConnection, _ address: String) {
        guard let (host, port) = ClusterMember.hostAndPort(address) else { return connection.failedToOpen() }
        let eventLoop = environment.eventLoop
        let (dialer, handler) = (NIOLoopBound(self, eventLoop: eventLoop), NIOLoopBound(connection, eventLoop: eventLoop))
        ClientBootstrap.resolving(on: eventLoop)
            .connectTimeout(.seconds(3))
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(
                .recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 4 << 10, initial: 64 << 10, maximum: 1 << 20)
            )
            .channelInitializer { [tls = environment.tls] channel in
                channel.eventLoop.makeCompletedFuture {
                    try tls?.addHandler(to: channel, host: host)
                    try channel.pipeline.syncOperations.addHandler(handler.value)
                }
            }
            .connect(host: host, port: port)
            .whenFailure { error in dialer.value.dialFailed(handler.value, address, host: host, error) }
    }

    func upstreamConnected() {
        failureCount = 0
        loggedFailures = [:]
    }

    func upstreamFailed() { failureCount += 1 }

    private func dialFailed(_ connection: ReplicationConnection, _ address: String, host: String, _ error: any Error) {
        if connection.side == .upstream { upstreamFailed() }
        if ConnectFailure.isRefusal(error) { replica.handle(.upstreamRefused(connection.session)) }
        let reason = ConnectFailure.reason(error, host: host)
        if loggedFailures.updateValue(reason, forKey: address) != reason {
            environment.logger.warning("cannot reach a node", metadata: ["address": "\(address)", "reason": "\(reason)"])
        }
        connection.failedToOpen()
    }

    /// A new upstream is dialed at once, however long the previous one was unreachable.
    private func backoff(for upstream: String) -> TimeAmount {
        if lastUpstream != upstream { failureCount = 0 }
        lastUpstream = upstream
        guard failureCount > 0 else { return .zero }
        let millisecondsMax = min(1_500, 50 << min(failureCount, 5))
        return .milliseconds(Int64.random(in: 0...Int64(millisecondsMax)))
    }
}
