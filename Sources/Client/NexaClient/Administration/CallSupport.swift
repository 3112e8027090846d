// What the generated administrative calls are built on, and the calls that are derived from them.

import NexaWire

/// Which updates a validator applies to.
public enum ValidationLevel: String, Sendable {
    case strict
    /// Stored documents that are invalid can still be updated.
    case moderate
}

extension NexaClient {
    /// Gives a user a new API key, which expires after `ttlSeconds`, by default the lifetime of the
    /// old one. That stays valid for `overlapSeconds`; by default it is invalid at once.
    public func renewAPIKey(of name: String, ttlSeconds: Int? = nil, overlapSeconds: Int? = nil) async throws(NexaError) -> String
    {
        let key: String? = try await alterUser(
            name, newAPIKey: true, apiKeyTTLSeconds: ttlSeconds, apiKeyOverlapSeconds: overlapSeconds)
        guard let key else { throw .lacking("api_key") }
        return key
    }

    /// Kills the operation on its node. Returns false if it has already ended.
    @discardableResult
    public func killOperation(_ operation: RunningOperation) async throws(NexaError) -> Bool {
        try await killOperation(operation.id, on: operation.node)
    }

    /// Sends a request that concerns one node; nil: the leader. It gets one attempt: no other node
    /// could serve it, and a node that has restarted has no operations left.
    func send(_ request: Request, to node: HostAddress?) async throws(NexaError) -> (response: Document, host: HostAddress) {
        try request.checkNames()
        let deadline: UInt64 = deadlineFromNow
        let connection: Connection =
            if let node {
                try await topology.acquire(node: node, deadline: deadline)
            } else {
                try await topology.acquireConfirmedLeader(deadline: deadline)
            }
        var request: Request = request
        request.traceparent = telemetry.traceparent(of: nil)
        switch await connection.send(request, Attempt(), StandingFields(), deadline: deadline) {
        case .reply(let reply):
            if reply.isError { throw reply.refusal }
            return (try reply.document(), connection.host)
        case .notSent(let error), .unanswered(let error): throw error
        case .timedOut: throw timeOver(isInDoubt: false, connection.host.description)
        case .cancelled: throw .cancelled
        }
    }
}

extension Document {
    var documentValue: DocumentValue { .document(self) }

    /// A field that every such response has.
    func field<Value>(_ name: String, _ read: (DocumentValue) -> Value?) throws(NexaError) -> Value {
        guard let value = self[name].flatMap(read) else { throw .lacking(name) }
        return value
    }

    /// Likewise for an array.
    func list<Element>(_ name: String, _ read: (DocumentValue) -> Element?) throws(NexaError) -> [Element] {
        let values: [DocumentValue] = try field(name, \.arrayValue)
        let elements: [Element] = values.compactMap(read)
        guard elements.count == values.count else { throw .lacking(name) }
        return elements
    }
}

extension [String: UserRole] {
    /// Refuses an empty map, which a node of release 1.1.0 takes for all databases.
    func grants() throws(NexaError) -> DocumentValue {
        guard !isEmpty else { throw NexaError(.validation, "'databases' must name at least one database") }
        return .document(Document(sorted { $0.key < $1.key }.map { ($0.key, .string($0.value.rawValue)) }))
    }
}

extension NexaError {
    fileprivate static func lacking(_ field: String) -> NexaError {
        NexaError(.protocolViolation, "The response has no valid '\(field)'")
    }
}
