import NIOCore
import NexaWire

/// The exchange of CONNECT, as pure functions: the client's request, and the reading of the answer.
package enum Handshake {
    /// The protocol features that this client supports. The node's answer names those that both support.
    static let features = [
        "request_id", "token", "stream", "duplicate", "op_id", "guard", "traceparent", "transactions", "collation",
    ]

    /// The payload of CONNECT.
    package static func greeting(_ configuration: ClientConfiguration) -> Document {
        let wanted = features + (configuration.compresses ? ["lz4"] : []) + (configuration.isVerbatim ? ["verbatim"] : [])
        var entries: [(String, DocumentValue)] = [
            ("client", .string(configuration.applicationName ?? "nexadb-swift")), ("version", "1"), ("dialect", "plain"),
            ("features", .array(wanted.map { .string($0) })),
        ]
        if let database = configuration.database { entries.append(("database", .string(database))) }
        if let username = configuration.username { entries.append(("username", .string(username))) }
        if let password = configuration.password { entries.append(("password", .string(password))) }
        if let apiKey = configuration.apiKey { entries.append(("api_key", .string(apiKey))) }
        return Document(entries)
    }

    /// Reads the answer to CONNECT; throws if the node refuses or the answer is of another type.
    package static func welcome(_ reply: Reply, to greeting: Document) throws(NexaError) -> ServerHello {
        switch reply.type {
        case .success:
            let answer: Document = try reply.document()
            let hello = try ServerHello(answer)
            guard !hasVerbatim(greeting) || hasVerbatim(answer) else {
                throw NexaError(.server, "The node is too old for the option verbatim: upgrade it", code: "UNSUPPORTED")
            }
            return hello
        case .error: throw reply.refusal
        default: throw NexaError(.protocolViolation, "\(reply.type.name) in response to CONNECT")
        }
    }

    private static func hasVerbatim(_ message: Document) -> Bool {
        message["features"]?.arrayValue?.contains("verbatim") == true
    }
}

/// What a node says about itself in the answer to CONNECT.
package struct ServerHello: Sendable {
    package enum Role: Sendable, Hashable {
        /// Accepts writes: the leader, or a node without a cluster.
        case primary
        case secondary
        /// A member of a cluster that is neither leader nor follower at the moment.
        case other
    }

    package var role: Role
    package var isInCluster: Bool
    var cluster: ClusterIdentity.Report
    /// Older nodes lack the field. The id in their STATUS arrives too late to compare the seeds.
    var reportsClusterID: Bool
    package var leader: HostAddress?
    package var epoch: Int
    package var hasRequestIDs: Bool
    package var hasTokens: Bool
    package var hasOperationIDs: Bool
    package var hasCompression: Bool
    /// Whether the node checks `filters` on the operations of a batch. Older nodes ignore them.
    package var hasGuards: Bool
    /// Likewise for `collation`.
    package var hasCollation: Bool
    /// Older nodes would ignore `txn` and write at once.
    package var hasTransactions: Bool
    /// Older nodes reject the field in some requests.
    package var takesTraceparent: Bool
    /// Whether the node redirects the databases that it has never had.
    var hasDirectory: Bool
    /// How long the node remembers operation ids; nil: it did not say.
    package var operationIDWindow: Duration?
    /// The largest frame that the node accepts.
    package var frameByteCountMax: Int

    package init(_ answer: Document) throws(NexaError) {
        guard let granted = answer["features"]?.arrayValue?.compactMap(\.stringValue) else {
            throw NexaError(.protocolViolation, "The response to CONNECT lists no features; is this an older server?")
        }
        guard answer["dialect"]?.stringValue ?? "plain" == "plain" else {
            throw NexaError(.protocolViolation, "The node does not support the plain dialect")
        }
        role = Self.role(answer["role_in_cluster"]?.stringValue)
        isInCluster = answer["role_in_cluster"]?.stringValue ?? "single" != "single"
        cluster = .init(role: answer["role_in_cluster"]?.stringValue, clusterID: answer["cluster_id"]?.stringValue)
        reportsClusterID = answer["cluster_id"] != nil
        leader = Self.address(answer["leader"]?.stringValue)
        epoch = answer["epoch"]?.intValue ?? 0
        hasRequestIDs = granted.contains("request_id")
        hasTokens = granted.contains("token")
        hasOperationIDs = granted.contains("op_id")
        hasGuards = granted.contains("guard")
        hasCollation = granted.contains("collation")
        hasTransactions = granted.contains("transactions")
        takesTraceparent = granted.contains("traceparent")
        hasDirectory = answer["directory"]?.boolValue == true
        hasCompression = granted.contains("lz4")
        operationIDWindow = answer["op_id_window_s"]?.intValue.map { .seconds(max(0, min($0, 1 << 31))) }
        frameByteCountMax = max(1024, min(answer["max_frame"]?.intValue ?? 16 << 20, Int(UInt32.max)))
    }

    /// Whether the node certainly still remembers the id of an operation that began at `nanoseconds`. Only half of the window
    /// counts: the rest allows for differences between clocks and for waiting.
    package func remembersOperation(since nanoseconds: UInt64) -> Bool {
        guard let operationIDWindow else { return true }
        let age = NIODeadline.now().uptimeNanoseconds &- nanoseconds
        return age < UInt64(operationIDWindow.nanoseconds) / 2
    }

    package static func role(_ text: String?) -> Role {
        switch text {
        case "single", "leader", nil: .primary
        case "follower": .secondary
        default: .other
        }
    }

    /// The address in `text`, which a node gave for the leader; nil if there is none or it cannot be parsed.
    package static func address(_ text: String?) -> HostAddress? {
        guard let text else { return nil }
        return try? HostAddress(parsing: Substring(text))
    }
}
