/// Updates and deletes documents that match a filter: UPDATE_BY_FILTER and DELETE_BY_FILTER.

import HTTPTypes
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
        var change = NodeRequest(type)
        change.add(target, self)
        change.add(map, renaming: ["update": "updates", "fields": "projection"])
        change.add("include_vector", try parameters.flag("include_vector") ?? true)
        if try parameters.flag("rev") == true { change.add("rev", true) }
        try change.addWriteOptions(self)
        return try await success(try await ask(change.frame(), isWrite: true))
    }
}
