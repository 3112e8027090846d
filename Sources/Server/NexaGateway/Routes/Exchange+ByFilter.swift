/// Updates and deletes documents that match a filter: UPDATE_BY_FILTER and DELETE_BY_FILTER.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

extension Exchange {
    /// POST /collections/{c}/update and /delete
    func change(_ target: Target, _ type: MessageType) async throws(Problem) -> Answer {
        let map = try await map()
        try checkTagless()
        if let fields = map.value("fields"), fields != [0x80], try map.text("return") ?? "count" == "count" {
            throw Problem(
                .badRequest, "'fields' does not apply unless 'return' asks for the document", details: [.init("field", "fields")])
        }
        try checkShape(isReturned: try map.text("return") ?? "count" != "count", by: "'return'")
        if try map.flag("upsert") == true, map.value("start_after") != nil {
            throw Problem(
                .badRequest, "'upsert' does not apply with 'start_after': a document before that key may have matched",
                details: [.init("field", "upsert")])
        }
        var change = NodeRequest(type)
        change.add(target, self)
        change.add(map, renaming: ["update": "updates", "fields": "projection"])
        if try parameters.flag("include_vector") == false { change.add("include_vector", false) }
        if try parameters.flag("rev") == true { change.add("rev", true) }
        try change.addWriteOptions(self)
        let response: LocalFrame = try await ask(change.frame(), isWrite: true)
        guard response.payload.withUnsafeReadableBytes({ findValue("next", in: $0) == nil }) else {
            throw unfinished(
                .incomplete,
                "The change was interrupted by its time limit (request-timeout or timeout_ms), by overload or by a failover. "
                    + "The documents up to 'next' stay changed: to do the rest, repeat the request "
                    + "with 'next' as 'start_after' and another Idempotency-Key, if it has one", response, in: target)
        }
        return try await fields(of: response, in: target)
    }
}
