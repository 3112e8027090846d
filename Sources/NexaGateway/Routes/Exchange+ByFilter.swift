/// Updates and deletes documents that match a filter: UPDATE_BY_FILTER and DELETE_BY_FILTER.

import HTTPTypes
import NexaWire

extension Exchange {
    /// POST /collections/{c}/update and /delete
    func change(_ target: Target, _ type: MessageType) async throws(Problem) -> Answer {
        let map = try await map()
        try checkTagless()
        try map.check(
            onlyHas: "filter", "filters", "query", "update", "updates", "document", "data", "replacement", "many", "sort",
            "upsert",
            "return", "fields", "projection", "start_after", "hint", "collation")
        try map.check(hasOneOf: "filter", "filters", "query")
        try map.check(hasOneOf: "update", "updates")
        try map.check(hasOneOf: "document", "data", "replacement")
        var change = NodeRequest(type)
        change.add(target, self)
        change.add("filters", from: map, "filter", "filters", "query")
        change.add("updates", from: map, "update", "updates")
        change.add("data", from: map, "document", "data", "replacement")
        change.add("many", from: map, "many")
        change.add("sort", from: map, "sort")
        change.add("upsert", from: map, "upsert")
        change.add("return", from: map, "return")
        change.add("projection", from: map, "fields", "projection")
        change.add("start_after", from: map, "start_after")
        change.add("hint", from: map, "hint")
        change.add("collation", from: map, "collation")
        change.add("include_vector", try parameters.flag("include_vector") ?? true)
        try change.addWriteOptions(self)
        try change.addTimeout(self)
        return try await success(try await ask(change.frame(), isWrite: true))
    }
}
