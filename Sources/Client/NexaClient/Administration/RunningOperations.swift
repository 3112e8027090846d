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

    init(_ entry: Document, node: HostAddress) throws(NexaError) {
        guard let id = entry["id"]?.intValue, let type = entry["type"]?.stringValue else {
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

    init(_ response: Document, node: HostAddress) throws(NexaError) {
        operations = try response.list("operations", \.documentValue).map { entry throws(NexaError) in
            try RunningOperation(entry, node: node)
        }
        isTruncated = response["truncated"]?.boolValue == true
        memory = response["memory"]?.documentValue ?? [:]
    }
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

    init(_ response: Document, node: HostAddress) throws(NexaError) {
        operation = try response.field("operation", \.intValue)
        state = try response.field("state") { $0.stringValue.flatMap(State.init) }
        (self.node, details) = (node, response)
    }
}
