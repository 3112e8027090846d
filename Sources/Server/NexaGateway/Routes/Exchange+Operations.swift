/// The running operations, slow queries, load and manual compactions of this node.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

extension Exchange {
    /// GET /operations
    func listOperations() async throws(Problem) -> Answer {
        try await success(try await ask(NodeRequest(.listOperations).frame()))
    }

    /// GET /slow-queries
    func slowQueries() async throws(Problem) -> Answer {
        var request = NodeRequest(.slowQueries)
        if let limit = try parameters.count("limit") { request.add("limit", limit) }
        return try await success(try await ask(request.frame()))
    }

    /// GET /load
    func collectionLoad() async throws(Problem) -> Answer {
        try await success(try await ask(NodeRequest(.collectionLoad).frame()))
    }

    /// DELETE /operations/{id}
    func killOperation(_ text: String) async throws(Problem) -> Answer {
        try checkTagless()
        try checkKeyless()
        let id: UInt64 = try Self.operationID(text)
        var kill = NodeRequest(.killOperation)
        kill.add("operation", id)
        let frame: LocalFrame = try await ask(kill.frame())
        let response: MessagePackValue? = frame.payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
        guard response?["killed"]?.boolValue == true else { throw Problem(.notFound, "No operation \(id) on this node") }
        return try await success(frame)
    }

    /// POST /compactions
    func startCompaction() async throws(Problem) -> Answer {
        try checkKeyless()
        let scope: RequestMap? = try await optionalMap()
        let databaseName: String? = try RequestMap.agreed("database", scope?.text("database"), parameters.text("database"))
        let collectionName: String? = try scope?.text("collection")
        var compact = NodeRequest(.compact)
        compact.add("database", optional: databaseName ?? database)
        compact.add("collection", optional: collectionName)
        let frame: LocalFrame = try await ask(compact.frame())
        let response: MessagePackValue? = frame.payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
        var answer: Answer = try await success(frame, status: 202)
        if let id = response?["operation"]?.intValue { answer.fields[.location] = "/compactions/\(id)" }
        return answer
    }

    /// GET /compactions/{id}
    func compactionProgress(_ text: String) async throws(Problem) -> Answer {
        let id: UInt64 = try Self.operationID(text)
        var poll = NodeRequest(.compact)
        poll.add("operation", id)
        return try await success(try await ask(poll.frame()))
    }

    private static func operationID(_ text: String) throws(Problem) -> UInt64 {
        guard let id = UInt64(text) else {
            throw Problem(.badRequest, "The id of an operation must be a non-negative integer", details: [.init("field", "id")])
        }
        return id
    }
}
