// Routes what arrives on a connection to the state machine or to the component that serves it, and
// tells the components when a connection ends. It has no state of its own. Confined to the
// replication loop.

import Logging
import NIOCore
import NexaReplication
import NexaSettings
import NexaStorage
import NexaWire

final class MessageRouter: ReplicationConnectionDelegate {
    private let replica: Replica
    private let environment: ReplicationEnvironment
    private let connections: ConnectionTable
    private let dialer: Dialer
    private let peers: PeerConnections
    private let hardState: HardStateStore
    private let applier: WALApplier
    private let shipper: WALShipper
    private let admin: AdminRequests
    private let verifier: Verifier
    private let snapshotSender: SnapshotSender
    private let snapshotReceiver: SnapshotReceiver

    init(
        _ replica: Replica, _ environment: ReplicationEnvironment, connections: ConnectionTable, dialer: Dialer,
        peers: PeerConnections, hardState: HardStateStore, applier: WALApplier, shipper: WALShipper, admin: AdminRequests,
        verifier: Verifier, snapshotSender: SnapshotSender, snapshotReceiver: SnapshotReceiver
    ) {
        self.replica = replica
        self.environment = environment
        self.connections = connections
        self.dialer = dialer
        self.peers = peers
        self.hardState = hardState
        self.applier = applier
        self.shipper = shipper
        self.admin = admin
        self.verifier = verifier
        self.snapshotSender = snapshotSender
        self.snapshotReceiver = snapshotReceiver
    }

    var holdsUpstreamInput: Bool { hardState.isPersistingVote }

    func hasOpenRequest(from connection: ReplicationConnection) -> Bool {
        admin.hasRequest(from: connection) || verifier.hasRequest(from: connection)
    }

    // MARK: - Connection life cycle

    func handshakeSucceeded(_ connection: ReplicationConnection) {
        if connection.side == .peer, let peer = connection.peer { replica.handle(.peerConnected(peer)) }
        guard connection.side == .upstream else { return }
        dialer.upstreamConnected()
        replica.handle(.upstreamConnected(connection.session))
    }

    func handshakeFailed(_ connection: ReplicationConnection, reason: String) {
        environment.logger.warning("a node refuses replication", metadata: ["reason": "\(reason)"])
        if connection.side == .upstream { dialer.upstreamFailed() }
    }

    func channelIsDraining(_ channel: any Channel) { connections.countAsDraining(channel) }

    func connectionEnded(_ connection: ReplicationConnection) {
        connection.audit?.finish("UNKNOWN")
        admin.remove(connection)
        verifier.cancel(for: connection)
        if connection.side == .peer { return peers.remove(connection) }
        shipper.remove(connection.session)
        guard connections.remove(connection.session) != nil else { return }
        snapshotSender.remove(connection)
        replica.handle(.closed(connection.session))
        snapshotReceiver.abort(connection.session, reason: "the connection ended")
    }

    /// Closes a session for the state machine, which therefore gets no `closed` event.
    func close(_ session: SessionID, _ reason: CloseReason) {
        shipper.remove(session)
        connections.remove(session)?.close(reason)
        snapshotReceiver.abort(session, reason: "the connection was closed")
    }

    // MARK: - Input

    func receiveBatch(_ payload: UnsafeRawBufferPointer, owner: ByteBuffer?, offset: Int, from session: SessionID) -> Bool {
        applier.receive(payload, owner: owner, offset: offset, from: session)
    }

    func receiveChunk(_ header: ChunkHeader, _ bytes: ByteBuffer, from session: SessionID) {
        snapshotReceiver.receive(header, bytes, from: session)
    }

    func receive(_ message: ReplicationMessage, from connection: ReplicationConnection) {
        switch connection.side {
        case .upstream:
            if case .snapshotManifest(let manifest) = message { return snapshotReceiver.receive(manifest, from: connection) }
            replica.handle(.upstream(connection.session, message))
        case .peer: break
        case .downstream: receiveDownstream(message, from: connection)
        }
    }

    func receiveRequest(_ type: MessageType, _ payload: UnsafeRawBufferPointer, from connection: ReplicationConnection) -> Bool {
        switch type {
        case .resync: admin.resync(for: connection)
        case .promote:
            let request = try? MessagePackValue(decoding: payload)
            admin.promote(isForced: request?["force"] == .bool(true), for: connection)
        default: return false
        }
        return true
    }

    private func receiveDownstream(_ message: ReplicationMessage, from connection: ReplicationConnection) {
        switch message {
        case .hello(let hello):
            connection.peer = hello.node
            connection.peerName = hello.name
            connection.isFollower = true
            connection.lastPosition = hello.last
            connection.compressesBatches =
                hello.features.contains(HandshakeFlag.lz4) && environment.compression.applies(to: connection.remoteAddress)
            replica.handle(.downstream(connection.session, message))
        case .voteRequest(let request): replica.handle(.peer(request.candidate, message))
        case .voteResponse(let response): replica.handle(.peer(response.node, message))
        case .promoted(let promoted): replica.handle(.peer(promoted.leader, message))
        case .switchover(let request):
            if request.epoch != nil, let peer = connection.peer {
                replica.handle(.peer(peer, message))
            } else {
                admin.beginSwitchover(request, for: connection)
            }
        case .nodeStatus: connection.send(.nodeStatusReply(replica.node.status()))
        case .slotAdmin(let request): admin.changeSlots(request, for: connection)
        case .members(let notice): replica.handle(.peer(notice.sender, message))
        case .membersKept(let response): replica.handle(.peer(response.node, message))
        case .changeMembers(let request): admin.changeMembers(request, for: connection)
        case .verify(let request): verifier.verify(request, for: connection)
        case .snapshotBegin, .snapshotGet, .snapshotDone:
            replica.handle(.downstream(connection.session, message))
            snapshotSender.receive(message, from: connection)
        case .readIndex(let request):
            replica.handle(.readIndex(connection.session, request, visible: environment.engine.visibleLSN))
        default: replica.handle(.downstream(connection.session, message))
        }
    }
}
