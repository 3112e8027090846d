// Connections to other nodes for messages outside a replication stream: vote requests and
// responses (FENCE, FENCED), PROMOTED and SWITCHOVER. Delivery is best effort, because the state
// machine retransmits. A connection is opened on demand and closed when idle.
//
// The other member responds over a connection of its own. Nothing is received here, so a dead
// connection would go unnoticed; none is therefore used for longer than `lifetimeMax`.
//
// Confined to the replication loop.

import NexaReplication

final class PeerConnections {
    private static let idleTimeout: Microseconds = 10_000_000
    /// Longer than connecting and authenticating take, shorter than a candidate waits for votes.
    private static let lifetimeMax: Microseconds = 3_000_000

    private final class Link {
        let address: String
        var connection: ReplicationConnection?
        var dialedAt: Microseconds = 0
        var lastUsedAt: Microseconds = 0

        init(address: String) { self.address = address }

        func close() {
            connection?.close(.quiet)
            connection = nil
        }
    }

    private let replica: Replica
    private let dialer: Dialer
    private var links: [NodeID: Link] = [:]

    init(_ replica: Replica, dialer: Dialer) {
        self.replica = replica
        self.dialer = dialer
    }

    func send(_ message: ReplicationMessage, to peer: NodeID, delegate: any ReplicationConnectionDelegate) {
        guard let address = replica.node.address(of: peer), peer != replica.node.setup.id else { return }
        if links[peer]?.address != address { links.removeValue(forKey: peer)?.close() }
        let link = links[peer] ?? Link(address: address)
        links[peer] = link
        let now = Replica.now()
        link.lastUsedAt = now
        if now - min(now, link.dialedAt) > Self.lifetimeMax { link.close() }
        if link.connection?.isClosed ?? true {
            let connection = dialer.makePeerConnection(delegate: delegate)
            link.connection = connection
            link.dialedAt = now
            dialer.dial(connection, link.address)
        }
        link.connection?.send(message)
    }

    func closeIdle() {
        let now = Replica.now()
        for (peer, link) in links where now - min(now, link.lastUsedAt) > Self.idleTimeout {
            links[peer] = nil
            link.close()
        }
    }

    func closeAll() {
        for link in links.values { link.close() }
        links.removeAll()
    }

    /// Forgets a connection that has ended. The next message dials again.
    func remove(_ connection: ReplicationConnection) {
        for link in links.values where link.connection === connection { link.connection = nil }
    }
}
