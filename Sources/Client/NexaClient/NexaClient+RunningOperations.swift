import NIOCore
import NexaWire

/// A request, stream or background job that is running on a node.
public struct RunningOperation: Sendable {
    public let id: Int
    /// The node on which it runs.
    public let node: HostAddress
    /// The type of the request, such as `AGGREGATE`, or the name of the job.
    public let type: String
    public let user: String?
    public let database: String?
    public let collection: String?
    public let age: Duration
    /// The node's whole entry: also the client, state, plan, memory and progress.
    public let details: Document

    init(_ entry: Document?, node: HostAddress) throws(NexaError) {
        guard let entry, let id = entry["id"]?.intValue, let type = entry["type"]?.stringValue else {
            throw NexaError(.protocolViolation, "The node listed an operation without its id or type")
        }
        (self.id, self.node, self.type, details) = (id, node, type, entry)
        user = entry["user"]?.stringValue
        database = entry["database"]?.stringValue
        collection = entry["collection"]?.stringValue
        age = .milliseconds(entry["age_ms"]?.intValue ?? 0)
    }
}

/// The running operations of one node.
public struct OperationList: Sendable {
    /// Oldest first.
    public let operations: [RunningOperation]
    /// There are more operations than the 1,000 listed.
    public let isTruncated: Bool
    /// The node's work memory and temporary files.
    public let memory: Document
}

/// The progress of a manual compaction.
public struct Compaction: Sendable {
    public enum State: String, Sendable {
        case running, done, cancelled
    }

    public let operation: Int
    /// The node on which it runs.
    public let node: HostAddress
    public let state: State
    /// The whole response: also `done_bytes`, `total_bytes`, `table_bytes` and `log_bytes`.
    public let details: Document
}

extension NexaClient {
    /// The running operations of `node`, a node of the cluster; nil: the leader. Admins see all, other users their own.
    public func listOperations(on node: HostAddress? = nil) async throws(NexaError) -> OperationList {
        let (response, host) = try await send(.listOperations(), to: node)
        var operations: [RunningOperation] = []
        for entry in response["operations"]?.arrayValue ?? [] {
            operations.append(try RunningOperation(entry.documentValue, node: host))
        }
        return OperationList(
            operations: operations, isTruncated: response["truncated"]?.boolValue == true,
            memory: response["memory"]?.documentValue ?? [:])
    }

    /// Kills the operation on its node. Returns false if it has already ended.
    @discardableResult
    public func killOperation(_ operation: RunningOperation) async throws(NexaError) -> Bool {
        try await send(.killOperation(operation: operation.id), to: operation.node).response["killed"]?.boolValue == true
    }

    /// Starts a manual compaction of `node` (nil: the leader), or of one database or collection there, and returns at once.
    /// To poll it, pass the `operation` and `node` of the result. Requires the role `admin`.
    public func compact(
        database: String? = nil, collection: String? = nil, operation: Int? = nil, on node: HostAddress? = nil
    ) async throws(NexaError) -> Compaction {
        let request = Request.compact(database: database, collection: collection, operation: operation)
        try request.checkNames()
        let (response, host) = try await send(request, to: node)
        guard let id = response["operation"]?.intValue,
            let state = Compaction.State(rawValue: response["state"]?.stringValue ?? "")
        else { throw NexaError(.protocolViolation, "The response to COMPACT has no operation or state") }
        return Compaction(operation: id, node: host, state: state, details: response)
    }

    /// One attempt: no other node could serve the request, and a node that has restarted has no operations left.
    func send(
        _ request: Request, to node: HostAddress?
    ) async throws(NexaError) -> (response: Document, host: HostAddress) {
        let deadline: UInt64 = timeoutNanoseconds.map { NIODeadline.now().uptimeNanoseconds &+ $0 } ?? .max
        let connection: Connection =
            if let node {
                try await topology.acquire(node: node, deadline: deadline)
            } else {
                try await topology.acquireConfirmedLeader(deadline: deadline)
            }
        var (request, attempt): (Request, Attempt) = (request, Attempt())
        request.traceparent = telemetry.traceparent(of: nil)
        attempt.sendsTraceparent = connection.hello.takesTraceparent
        switch await connection.send(request, attempt, StandingFields(), deadline: deadline) {
        case .reply(let reply):
            if reply.isError { throw reply.refusal.naming(request.type) }
            return (try reply.document(), connection.host)
        case .notSent(let error), .unanswered(let error): throw error
        case .timedOut: throw timeOver(isInDoubt: false, connection.host.description)
        case .cancelled: throw .cancelled
        }
    }
}
