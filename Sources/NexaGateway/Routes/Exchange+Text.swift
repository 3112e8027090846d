/// Text and hybrid searches.

import NexaWire

extension Exchange {
    /// POST /collections/{c}/text_search and /hybrid_search
    func textSearch(_ target: Target, _ type: MessageType) async throws(Problem) -> Answer {
        try await textSearch(target, try await map(), type, isHybrid: type == .hybridSearch)
    }

    /// Sends the search in `map` as a request of `type`, which may be EXPLAIN.
    func textSearch(_ target: Target, _ map: RequestMap, _ type: MessageType, isHybrid: Bool) async throws(Problem) -> Answer {
        let names: [StaticString] = Self.searchFields + (isHybrid ? Self.hybridFields : ["min_score"])
        try map.check(onlyHas: names + ["filter", "filters", "projection", "fields"])
        try map.check(hasOneOf: "filter", "filters")
        try map.check(hasOneOf: "projection", "fields")
        var search = NodeRequest(type)
        search.add(target, self)
        for name in names { search.add(name, from: map, name) }
        search.add("filters", from: map, "filter", "filters")
        search.add("projection", from: map, "projection", "fields")
        try search.addReadOptions(self)
        return try await success(try await ask(search.frame()))
    }

    private static let searchFields: [StaticString] = ["text", "limit", "skip", "match", "highlight", "rev", "include_vector"]
    private static let hybridFields: [StaticString] = [
        "vector", "field", "metric", "effort", "exact", "weights", "candidates", "rank_constant",
    ]
}
