import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The leader of the source or the target of a move. A request is sent once, and is acknowledged by a
/// majority. After a failure the next one looks for the leader again.
final class MovePeer {
    private let side: MoveSide
    private let database: String
    private let topology: Topology
    private var connection: ClientConnection?
    private var suspect: Endpoint?
    private var hasConnected: Bool = false

    init(_ side: MoveSide, _ topology: Topology, database: String) {
        (self.side, self.topology, self.database) = (side, topology, database)
    }

    /// Those that were given, and those of the members.
    var addresses: [String] { topology.endpoints.prefix(32).map(\.description) }
    /// Whether a node has ever responded, even one that knows no leader.
    var wasReached: Bool { hasConnected || topology.isClustered }
    /// That of the cluster or single node, once it has responded.
    var identity: String? { connection.flatMap { $0.serverInfo[$0.isClustered ? "cluster_id" : "node_id"]?.stringValue } }
    var frameByteCountMax: Int { Int(connection?.serverInfo["max_frame"]?.intValue ?? 16 << 20) }

    @discardableResult
    func run<Step: MoveRequest>(_ step: Step) throws(MoveError) -> Step.Response {
        let common: [MessagePackValue.Entry] = [.init("database", .string(database)), .init("w", "majority")]
        let response: MessagePackValue = try send(Step.type, .map(common + (step.value.mapValue ?? [])))
        do throws(DocumentError) {
            return try Step.Response(MoveFields(response))
        } catch {
            throw .refused("the \(side.rawValue)'s response to \(Step.type.name) cannot be read: \(error.message)")
        }
    }

    func adopt(secret: String) throws(MoveError) {
        _ = try send(.adoptDatabase, ["database": .string(database), "secret": .string(secret)])
    }

    private func send(_ type: MessageType, _ request: MessagePackValue) throws(MoveError) -> MessagePackValue {
        do throws(ClientError) {
            let leader: ClientConnection = try connect()
            (connection, hasConnected) = (leader, true)
            let reply: Reply = try leader.request(type, request)
            guard reply.type == .success else { throw .refused(Refusal(payload: reply.payload)) }
            return reply.payload
        } catch {
            guard error.code != "UNKNOWN_TYPE" else {
                throw .refused("a move needs cluster version 2.0 on both clusters: upgrade the \(side.rawValue)")
            }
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
