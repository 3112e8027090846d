/// Named consumers of change streams. Their tokens are text, as in GET /changes.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

extension Exchange {
    /// GET /consumers
    func listConsumers() async throws(Problem) -> Answer {
        var list = NodeRequest(.listConsumers)
        list.add("database", optional: database)
        try list.addReadOptions(self)
        return try consumerAnswer(try await ask(list.frame()))
    }

    /// PUT, PATCH and DELETE /consumers/{name}
    func changeConsumer(_ name: String) async throws(Problem) -> Answer {
        let map: RequestMap = method == .delete ? RequestMap() : try await optionalMap() ?? RequestMap()
        try checkTagless()
        var change = NodeRequest(method == .put ? .createConsumer : method == .patch ? .advanceConsumer : .dropConsumer)
        change.add("database", optional: database)
        change.add("name", name)
        if let isLive = try map.flag("live") { change.add("live", isLive) }
        if let skips = try map.flag("to_end") { change.add("to_end", skips) }
        if let text = try map.text("resume_after") {
            guard let token = Base64.decode(text, as: .url) else {
                throw Problem(.badRequest, "'resume_after' must be a resume_token", details: [.init("field", "resume_after")])
            }
            change.add("resume_after", binary: token)
        }
        try change.addWriteOptions(self)
        do throws(Problem) { return try consumerAnswer(try await ask(change.frame(), isWrite: true)) } catch {
            throw Self.withTextToken(error)
        }
    }

    private func consumerAnswer(_ frame: LocalFrame) throws(Problem) -> Answer {
        func withText(_ value: MessagePackValue) -> MessagePackValue {
            if let entries = value.mapValue { return .map(entries.map { .init(key: $0.key, value: withText($0.value)) }) }
            return value.arrayValue.map { .array($0.map(withText)) } ?? Self.text(ofToken: value)
        }
        let response: MessagePackValue? = frame.payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
        guard let response, let entries = withText(response).mapValue else { throw JSONBody.unreadable }
        var answer = Answer(value: .map([.init("status", "success")] + entries))
        if response["created"] == true { answer.status = 201 }
        return finish(answer, frame)
    }
}
