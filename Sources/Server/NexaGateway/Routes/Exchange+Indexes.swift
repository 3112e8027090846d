/// Indexes of a collection.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

extension Exchange {
    /// GET /collections/{c}/indexes
    func listIndexes(_ target: Target) async throws(Problem) -> Answer {
        var list = NodeRequest(.listIndexes)
        list.add(target, self)
        try list.addReadOptions(self)
        return try await success(try await ask(list.frame()))
    }

    /// POST /collections/{c}/indexes: succeeds when the index is built, unless the body has `wait: false`.
    func createIndex(_ target: Target) async throws(Problem) -> Answer {
        let map: RequestMap = try await map()
        var create = NodeRequest(.createIndex)
        create.add(target, self)
        create.add(map)
        try create.addWriteOptions(self, digest: map.digest)
        let response: LocalFrame = try await ask(create.frame(), isWrite: true)
        // The build may still fail, and until it ends a unique index is no promise.
        if try map.flag("wait") != false, try response.payload.text("state") == "building" {
            throw unfinished(.timeout, "The index is still being built: repeat the request to keep waiting", response)
        }
        return try await success(response, status: 201)
    }

    /// PATCH /collections/{c}/indexes/{name}
    func alterIndex(_ target: Target, name: String) async throws(Problem) -> Answer {
        let map = try await map()
        try checkTagless()
        var alter = NodeRequest(.alterIndex)
        alter.add(target, self)
        alter.add("name", name)
        alter.add(map)
        try alter.addWriteOptions(self, digest: map.digest)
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
