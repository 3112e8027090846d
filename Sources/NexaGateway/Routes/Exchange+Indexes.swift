/// Indexes of a collection.

import HTTPTypes
import NexaWire

extension Exchange {
    /// GET /collections/{c}/indexes
    func listIndexes(_ target: Target) async throws(Problem) -> Answer {
        var list = NodeRequest(.listIndexes)
        list.add(target, self)
        try list.addReadOptions(self)
        return try await success(try await ask(list.frame()))
    }

    /// POST /collections/{c}/indexes: answers when the index is built or the request's time limit has passed; `state` says
    /// which.
    func createIndex(_ target: Target) async throws(Problem) -> Answer {
        let text = try await body()
        do throws(Problem) {
            return try await createIndex(
                target, try await map(text, with: FormResolver(convertsData: false, storesFilters: true)))
        } catch {
            // An index that was defined with the conversions of Extended JSON before is not a conflict.
            guard error.code == ErrorCode.conflict.rawValue, !json.keepsTypes else { throw error }
            return try await createIndex(target, try RequestMap(try json.parse(text, .mongoTypes)))
        }
    }

    private func createIndex(_ target: Target, _ map: RequestMap) async throws(Problem) -> Answer {
        try map.check(
            onlyHas: "keys", "key", "fields", "name", "unique", "sparse", "filter", "filters", "expire_after", "vector", "text",
            "wait", "collation")
        try map.check(hasOneOf: "filter", "filters")
        var create = NodeRequest(.createIndex)
        create.add(target, self)
        create.add("keys", from: map, "keys", "key", "fields")
        create.add("name", from: map, "name")
        create.add("unique", from: map, "unique")
        create.add("sparse", from: map, "sparse")
        create.add("filters", from: map, "filter", "filters")
        create.add("expire_after", from: map, "expire_after")
        create.add("vector", from: map, "vector")
        create.add("text", from: map, "text")
        create.add("collation", from: map, "collation")
        create.add("wait", from: map, "wait")
        try create.addWriteOptions(self)
        try create.addTimeout(self)
        return try await success(try await ask(create.frame(), isWrite: true), status: 201)
    }

    /// PATCH /collections/{c}/indexes/{name}
    func alterIndex(_ target: Target, name: String) async throws(Problem) -> Answer {
        let map = try await map()
        try checkTagless()
        try map.check(onlyHas: "expire_after")
        var alter = NodeRequest(.alterIndex)
        alter.add(target, self)
        alter.add("name", name)
        alter.add("expire_after", from: map, "expire_after")
        try alter.addWriteOptions(self)
        return try await success(try await ask(alter.frame(), isWrite: true))
    }

    /// DELETE /collections/{c}/indexes/{name}
    func dropIndex(_ target: Target, name: String) async throws(Problem) -> Answer {
        try checkTagless()
        var drop = NodeRequest(.dropIndex)
        drop.add(target, self)
        drop.add("name", name)
        try drop.addWriteOptions(self)
        return try await success(try await ask(drop.frame(), isWrite: true))
    }
}
