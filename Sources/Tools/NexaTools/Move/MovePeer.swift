import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The leader of the source or the target of a move. A request is sent once, and is acknowledged by a
/// majority. After a failure the next one looks for the leader again.
final class MovePeer<Step: RawRepresentable<String>> {
    private let side: MoveSide
    private let database: String
    private let topology: Topology
    private var connection: ClientConnection?
    private var suspect: Endpoint?
    private var hasConnected: Bool = false

    init(source topology: Topology, database: String) where Step == MoveOutStep {
        (side, self.topology, self.database) = (.source, topology, database)
    }

    init(target topology: Topology, database: String) where Step == MoveInStep {
        (side, self.topology, self.database) = (.target, topology, database)
    }

    /// Those that were given, and those of the members.
    var addresses: MessagePackValue { .array(topology.endpoints.prefix(32).map { .string($0.description) }) }
    /// Whether a node has ever responded, even one that knows no leader.
    var wasReached: Bool { hasConnected || topology.isClustered }
    var frameByteCountMax: Int { Int(connection?.serverInfo["max_frame"]?.intValue ?? 16 << 20) }

    @discardableResult
    func run(_ step: Step, _ arguments: MessagePackValue = [:], entries: ArraySlice<UInt8>? = nil) throws(MoveError)
        -> MoveFields
    {
        let request: MessagePackValue = [
            "database": .string(database), "step": .string(step.rawValue), "arguments": arguments, "w": "majority",
            "entries": entries.map { .binary(Array($0)) } ?? .null,
        ]
        return try send(side == .source ? .moveOut : .moveIn, request)
    }

    func adopt(secret: String) throws(MoveError) {
        _ = try send(.adoptDatabase, ["database": .string(database), "secret": .string(secret)])
    }

    private func send(_ type: MessageType, _ request: MessagePackValue) throws(MoveError) -> MoveFields {
        do throws(ClientError) {
            let leader: ClientConnection = try connect()
            (connection, hasConnected) = (leader, true)
            let reply: Reply = try leader.request(type, request)
            guard reply.type == .success else { throw .refused(Refusal(payload: reply.payload)) }
            return MoveFields(reply.payload)
        } catch {
            let failure: MoveError = .node(error, side: side)
            if failure.isTransient, failure.cause != .wrongPhase {
                (suspect, connection) = (connection?.endpoint ?? suspect, nil)
            }
            throw failure
        }
    }

    private func connect() throws(ClientError) -> ClientConnection {
        if let connection { return connection }
        if !topology.isClustered, case let first = try topology.connect(), !first.isClustered { return first }
        guard let leader = try topology.findLeader(suspecting: suspect) else {
            throw topology.mismatch ?? .cannotConnect(topology.endpoints[0], reason: "the cluster has no leader")
        }
        leader.shouldStopWaiting = topology.failoverCheck(for: leader)
        return leader
    }
}

extension MoveFields {
    func placement() throws(MoveError) -> Placement? {
        try MoveError.reading { () throws(DocumentError) in has("placement") ? try Placement(fields("placement")) : nil }
    }

    func count(_ name: String) throws(MoveError) -> UInt64 {
        try MoveError.reading { () throws(DocumentError) in try number(name) }
    }

    func progress() throws(MoveError) -> MoveProgress? {
        try MoveError.reading { () throws(DocumentError) in has("progress") ? try MoveProgress(fields("progress")) : nil }
    }

    func position() throws(MoveError) -> StreamPosition {
        try MoveError.reading { () throws(DocumentError) in try token("position") }
    }

    /// Nil at the end of a collection.
    func nextKey() throws(MoveError) -> [UInt8]? {
        try MoveError.reading { () throws(DocumentError) in has("next") ? try bytes("next") : nil }
    }

    subscript(name: String) -> MessagePackValue { map[name] ?? .null }
}
