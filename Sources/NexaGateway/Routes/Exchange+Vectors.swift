/// Vector searches.

import NexaWire

extension Exchange {
    /// POST /collections/{c}/vector_search
    func vectorSearch(_ target: Target) async throws(Problem) -> Answer {
        let map = try await map()
        // `fields` is the projection of other requests, not a misspelled `field`.
        try map.check(spellingOf: Self.vectorSearchFields, ignoring: ["fields"])
        var search = NodeRequest(.vectorSearch)
        search.add(target, self)
        Self.addSearch(map, to: &search)
        search.add("include_vector", from: map, "include_vector")
        try search.addReadOptions(self)
        return try await success(try await ask(search.frame()))
    }

    /// POST /collections/{c}/explain, with the body of a vector search.
    func explainVectorSearch(_ target: Target, _ map: RequestMap) async throws(Problem) -> Answer {
        var explain = NodeRequest(.explain)
        explain.add(target, self)
        Self.addSearch(map, to: &explain)
        explain.add("check", from: map, "check")
        try explain.addReadOptions(self)
        return try await success(try await ask(explain.frame()))
    }

    static let vectorSearchFields: [StaticString] =
        QueryDescription.filterFields + [
            "vector", "query_vector", "vectors", "like", "limit", "k", "top_k", "skip", "offset", "field", "metric", "effort",
            "exact", "min_score", "include_vector",
        ]

    static func isVectorSearch(_ map: RequestMap) -> Bool { map.value("vector", "query_vector", "vectors", "like") != nil }

    private static func addSearch(_ map: RequestMap, to request: inout NodeRequest) {
        request.add("vector", from: map, "vector", "query_vector")
        request.add("vectors", from: map, "vectors")
        request.add("like", from: map, "like")
        request.add("limit", from: map, "limit", "k", "top_k")
        request.add("skip", from: map, "skip", "offset")
        request.add("filters", from: map, "filters", "filter", "query")
        request.add("field", from: map, "field")
        request.add("metric", from: map, "metric")
        request.add("effort", from: map, "effort")
        request.add("exact", from: map, "exact")
        request.add("min_score", from: map, "min_score")
        // The node refuses it.
        request.add("collation", from: map, "collation")
    }
}
