import NexaBlockingClient
import NexaReplication
import NexaWire

/// Where the files of a checkpoint come from: a node, or a mock of one in tests.
package protocol CheckpointSource: AnyObject {
    /// Makes a checkpoint, or answers the one with `id` if the node still has it.
    func begin(resuming id: UInt64?) throws(ClientError) -> SnapshotManifest
    /// Requests a range of bytes. Several requests can be under way.
    func ask(_ get: SnapshotGet) throws(ClientError)
    /// The answer to the oldest request; nil when the node does not have the checkpoint any more.
    func next() throws(ClientError) -> CheckpointPiece?
    /// Tells the node that it may delete the checkpoint.
    func done(_ id: UInt64)
    /// Opens a new connection after a failure. Requests without an answer are dropped.
    func reconnect() throws(ClientError)
    /// The node's time after the last `begin`, in microseconds since 1970; nil if unknown.
    var checkpointTime: Int64? { get }
    /// The node of the last `begin`, if that can change.
    var name: String? { get }
}

extension CheckpointSource {
    package var name: String? { nil }
}

/// A piece of a file: the header names its place and the XXH3-64 that the bytes have to have.
package struct CheckpointPiece: Sendable {
    package var header: ChunkHeader
    package var bytes: [UInt8]

    package init(header: ChunkHeader, bytes: [UInt8]) {
        self.header = header
        self.bytes = bytes
    }
}

/// A running node: SNAPSHOT_BEGIN, SNAPSHOT_GET and SNAPSHOT_DONE on an ordinary connection.
package final class NodeSource: CheckpointSource {
    private let topology: NexaBlockingClient.Topology
    private let notify: (String) -> Void
    private let slot: String
    private var connection: ClientConnection
    /// Requests without an answer.
    private var owedCount = 0
    package private(set) var checkpointTime: Int64?

    /// The connection leads to another node than the one that made the last checkpoint.
    private var hasMoved: Bool = false

    package var name: String? { connection.endpoint.description }

    package init(_ endpoint: Endpoint, _ options: ClientConnection.Options, notify: @escaping (String) -> Void)
        throws(ClientError)
    {
        topology = NexaBlockingClient.Topology([endpoint], options)
        self.notify = notify
        slot = "backup-\(UInt32.random(in: 0 ... .max))"
        connection = try topology.connect()
    }

    /// Prefers the same node, whose files are partly fetched. Otherwise only the leader is sure to
    /// have every write that was acknowledged when the backup began.
    package func reconnect() throws(ClientError) {
        let endpoint: Endpoint = connection.endpoint
        do throws(ClientError) {
            connection = try topology.isClustered ? topology.probe(endpoint) : topology.connect()
        } catch {
            guard topology.isClustered, let leader = try topology.findLeader(suspecting: endpoint) else { throw error }
            if leader.endpoint != endpoint {
                notify("\(endpoint) does not respond: continuing with the leader, \(leader.endpoint)")
                hasMoved = true
            }
            connection = leader
        }
        owedCount = 0
    }

    package func begin(resuming id: UInt64?) throws(ClientError) -> SnapshotManifest {
        try drain()
        let answer = try connection.request(.snapshotBegin, SnapshotBegin(slot: slot, resume: hasMoved ? nil : id).value)
        hasMoved = false
        guard answer.type == .snapshotManifest else {
            throw .protocolViolation("\(answer.type.name) in response to SNAPSHOT_BEGIN")
        }
        if case .double(let seconds)? = try connection.request(.ping).payload["timestamp"] {
            checkpointTime = Int64(exactly: (seconds * 1e6).rounded(.up))
        }
        do throws(MessageError) {
            return try SnapshotManifest(payload: answer.payload)
        } catch {
            throw .protocolViolation("invalid manifest: \(error.wireError.message)")
        }
    }

    package func ask(_ get: SnapshotGet) throws(ClientError) {
        connection.enqueue(.snapshotGet, get.value)
        owedCount += 1
        try connection.flush()
    }

    package func next() throws(ClientError) -> CheckpointPiece? {
        owedCount -= 1
        let answer = try connection.receive()
        if answer.type == .notFound { return nil }
        guard answer.type == .snapshotChunk, let (header, bytes) = ChunkHeader.read(answer.payload) else {
            throw .protocolViolation("\(answer.type.name) in response to SNAPSHOT_GET")
        }
        return CheckpointPiece(header: header, bytes: bytes)
    }

    package func done(_ id: UInt64) {
        // If the node does not get this message, it deletes the checkpoint by itself a little later.
        guard (try? drain()) != nil else { return }
        _ = try? connection.request(.snapshotDone, SnapshotDone(id: id, isInstalled: true).value)
    }

    /// Receives and drops the answers to requests that are still under way.
    private func drain() throws(ClientError) {
        while owedCount > 0 { _ = try next() }
    }
}

extension ChunkHeader {
    /// A SNAPSHOT_CHUNK's payload as a value: `[id, file, offset, is_end, xxh3_64, bin]`.
    fileprivate static func read(_ payload: MessagePackValue) -> (ChunkHeader, [UInt8])? {
        func number(_ value: MessagePackValue) -> UInt64? {
            switch value {
            case .uint(let number): number
            case .int(let number): UInt64(exactly: number)
            default: nil
            }
        }
        guard let fields = payload.arrayValue, fields.count >= 6, let id = number(fields[0]), let file = number(fields[1]),
            file <= UInt64(SnapshotManifest.fileCountMax), let offset = number(fields[2]), let isEnd = fields[3].boolValue,
            let checksum = number(fields[4]), case .binary(let bytes) = fields[5]
        else { return nil }
        return (ChunkHeader(id: id, file: Int(file), offset: offset, isEnd: isEnd, checksum: checksum), bytes)
    }
}
