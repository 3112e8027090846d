import NIOCore
import NexaRouting
import NexaWire

/// The exchange of CONNECT, as pure functions: the client's request, and the reading of the answer.
package enum Handshake {
    private static let features: [String] = ["request_id", "token", "stream", "duplicate", "op_id", "transactions"]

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

    /// Reads the answer to CONNECT; throws if the node refuses, is too old, or answers with another type.
    package static func welcome(_ reply: Reply, from host: HostAddress) throws(NexaError) -> ServerHello {
        guard reply.type == .success else {
            throw reply.isError ? reply.refusal : NexaError(.protocolViolation, "\(reply.type.name) in response to CONNECT")
        }
        guard let response = try? MessagePackValue(decoding: try reply.document().bytes) else {
            throw NexaError(.protocolViolation, "Invalid payload in the response to CONNECT")
        }
        let hello: ServerHello = ServerHello(response)
        if let reason = hello.versionRefusal(of: host.description) { throw NexaError(.server, reason, code: "UNSUPPORTED") }
        guard hello.features.contains("request_id"), response["dialect"] ?? "plain" == "plain" else {
            throw NexaError(.protocolViolation, "\(host) has not granted the plain dialect and request ids; is it a NexaDB node?")
        }
        return hello
    }
}

extension ServerHello {
    package var hasCompression: Bool { features.contains("lz4") }

    /// Whether the node certainly still remembers the id of an operation that began at `nanoseconds`. Only half of the window
    /// counts: the rest allows for differences between clocks and for waiting.
    func remembersOperation(since nanoseconds: UInt64) -> Bool {
        NIODeadline.now().uptimeNanoseconds &- nanoseconds < UInt64((operationIDWindow ?? .zero).nanoseconds) / 2
    }
}
