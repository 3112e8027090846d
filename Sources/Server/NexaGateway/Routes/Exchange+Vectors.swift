/// Vector, text and hybrid searches.

import NexaWire

extension Exchange {
    /// Sends the search in `map` as a request of `type`, which may be EXPLAIN.
    func search(_ target: Target, _ type: MessageType, _ map: RequestMap) async throws(Problem) -> Answer {
        var search = NodeRequest(type)
        search.add(target, self)
        search.add(map, renaming: ["fields": "projection"])
        try search.add(flags: ["include_vector", "rev"], parameters, beside: map)
        try search.addReadOptions(self)
        return try await success(try await ask(search.frame()))
    }
}
