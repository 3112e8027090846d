import NIOCore
import NexaReplication
import NexaWire

/// Receives the input and the life cycle of a `ReplicationConnection`, on the replication loop.
protocol ReplicationConnectionDelegate: AnyObject {
    /// While true, frames from the upstream stay buffered until `resumeInput`.
    var holdsUpstreamInput: Bool { get }

    /// The other end has accepted this node's CONNECT.
    func handshakeSucceeded(_ connection: ReplicationConnection)
    func handshakeFailed(_ connection: ReplicationConnection, reason: String)
    /// A closed connection is still sending its last message on `channel`.
    func channelIsDraining(_ channel: any Channel)
    /// May be called twice for a connection that failed to open.
    func connectionEnded(_ connection: ReplicationConnection)

    func receive(_ message: ReplicationMessage, from connection: ReplicationConnection)
    /// A WAL_BATCH from the upstream. If there is an `owner`, `payload` lies in it at `offset`.
    /// Returns false if the batch cannot be decoded.
    func receiveBatch(_ payload: UnsafeRawBufferPointer, owner: ByteBuffer?, offset: Int, from session: SessionID) -> Bool
    /// A SNAPSHOT_CHUNK from the upstream.
    func receiveChunk(_ header: ChunkHeader, _ bytes: ByteBuffer, from session: SessionID)
    /// A frame on an accepted connection that is not a `ReplicationMessage`. Returns false unless
    /// it is an administrative request.
    func receiveRequest(_ type: MessageType, _ payload: UnsafeRawBufferPointer, from connection: ReplicationConnection) -> Bool
}
