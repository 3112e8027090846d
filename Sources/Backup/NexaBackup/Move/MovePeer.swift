import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaWire

package enum MoveError: Error, CustomStringConvertible {
    /// The request that failed was for the `source` or the `target`.
    case node(ClientError, side: String)
    case refused(String)
    case interrupted

    package var description: String {
        switch self {
        case .node(let error, let side): "the \(side): \(error)"
        case .refused(let reason): reason
        case .interrupted: "interrupted"
        }
    }

    /// The code of the node's response, and for a CONFLICT its reason.
    var cause: String? {
        guard case .node(.refused(let refusal), _) = self else { return nil }
        return refusal.code == "CONFLICT" ? refusal.payload["reason"]?.stringValue : refusal.code
    }

    var isTransient: Bool {
        guard case .node(let error, _) = self else { return false }
        // A leader returns the last two while it steps down, in a switchover or after a disk error.
        if ["phase", "READ_ONLY", "STORAGE_FAILED"].contains(cause) { return true }
        return [.unavailable, .notLeader, .connectionLost, .writeConcernTimeout, .overloaded].contains(FailureClass(error))
    }

    /// Decodes a response.
    static func reading<Value>(_ body: () throws(DocumentError) -> Value) throws(MoveError) -> Value {
        do throws(DocumentError) { return try body() } catch { throw .refused("a response cannot be read: \(error.message)") }
    }
}

/// The leader of the source or the target of a move. A request is sent once, and is acknowledged by a
/// majority. After a failure the next one looks for the leader again.
package final class MovePeer {
    private let type: MessageType
    private let database: String
    private let topology: Topology
    private var connection: ClientConnection?
    private var suspect: Endpoint?
    private var hasConnected: Bool = false

    private var side: String { type == .moveOut ? "source" : "target" }

    package init(source topology: Topology, database: String) {
        (type, self.topology, self.database) = (.moveOut, topology, database)
    }
    package init(target topology: Topology, database: String) {
        (type, self.topology, self.database) = (.moveIn, topology, database)
    }

    /// Those that were given, and those of the members.
    var addresses: MessagePackValue { .array(topology.endpoints.prefix(32).map { .string($0.description) }) }
    /// Whether a node has ever responded, even one that knows no leader.
    var wasReached: Bool { hasConnected || topology.isClustered }
    var frameByteCountMax: Int { Int(connection?.serverInfo["max_frame"]?.intValue ?? 16 << 20) }

    @discardableResult
    func run(_ step: String, _ arguments: MessagePackValue = [:], entries: ArraySlice<UInt8>? = nil) throws(MoveError)
        -> MoveFields
    {
        let request: MessagePackValue = [
            "database": .string(database), "step": .string(step), "arguments": arguments, "w": "majority",
            "entries": entries.map { .binary(Array($0)) } ?? .null,
        ]
        return try send(type, request)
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
            if error.code == "UNKNOWN_TYPE" { throw .refused("the \(side) runs a release before 1.1: upgrade it first") }
            let failure: MoveError = .node(error, side: side)
            if failure.isTransient, failure.cause != "phase" { (suspect, connection) = (connection?.endpoint ?? suspect, nil) }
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
