/// Databases and collections. Dropping them is in `Exchange+Drop.swift`.

import HTTPTypes
import NexaWire

extension Exchange {
    // MARK: Collections

    func listCollections(of database: String?) async throws(Problem) -> Answer {
        var list = NodeRequest(.listCollections)
        list.add("database", optional: database ?? self.database)
        try list.addReadOptions(self)
        return try await success(try await ask(list.frame()))
    }

    /// POST /databases/{d}/collections `{name}`
    func createCollection(in database: String?) async throws(Problem) -> Answer {
        let map = try await map()
        guard let name = try map.text("name") else {
            throw Problem(.badRequest, "Missing 'name' field", details: [.init("field", "name")])
        }
        return try await create(Target(database: database, collection: name), map)
    }

    /// PUT /collections/{c}: 201, or 200 when it exists.
    func createCollection(_ target: Target) async throws(Problem) -> Answer {
        let map = try await optionalMap() ?? RequestMap()
        try checkTagless()
        let onlyCreates = try condition(.ifNoneMatch) == .any
        do throws(Problem) {
            return try await create(target, map)
        } catch {
            guard error.code == ErrorCode.conflict.rawValue else { throw error }
            if onlyCreates { throw Self.preconditionFailed("The collection exists") }
            // The settings have not been applied.
            if map.value("validator") != nil || map.value("before_images") != nil { throw error }
            return Answer(
                value: .map([
                    .init("status", "success"), .init("database", .string(target.database ?? database ?? "default")),
                    .init("collection", .string(target.collection)), .init("message", "Collection exists"),
                ]))
        }
    }

    private func create(_ target: Target, _ map: RequestMap) async throws(Problem) -> Answer {
        var create = NodeRequest(.createCollection)
        create.add(target, self)
        create.add(map, renaming: ["name": nil])
        try create.addWriteOptions(self, digest: map.digest)
        var answer = try await success(try await ask(create.frame(), isWrite: true), status: 201)
        answer.fields[.location] = Location.collection(target, database: self.database)
        return answer
    }

    /// POST /collections/{c}/describe
    func describeCollection(_ target: Target) async throws(Problem) -> Answer {
        try await checkBodyIsEmpty()
        var describe = NodeRequest(.describeCollection)
        describe.add(target, self)
        try describe.addReadOptions(self)
        return try await success(try await ask(describe.frame()))
    }

    /// POST /collections/{c}/alter `{validator, validation_level, before_images}`
    func alterCollection(_ target: Target) async throws(Problem) -> Answer {
        let map = try await map()
        try checkTagless()
        var alter = NodeRequest(.alterCollection)
        alter.add(target, self)
        alter.add(map)
        try alter.addWriteOptions(self, digest: map.digest)
        return try await success(try await ask(alter.frame(), isWrite: true))
    }

    /// POST /collections/{c}/rename `{to, to_database, drop_target}`
    func renameCollection(_ target: Target) async throws(Problem) -> Answer {
        let map = try await map()
        try checkTagless()
        var rename = NodeRequest(.renameCollection)
        rename.add(target, self)
        rename.add(map)
        try rename.addWriteOptions(self)
        return try await success(try await ask(rename.frame(), isWrite: true))
    }

    // MARK: Databases

    func listDatabases() async throws(Problem) -> Answer {
        var list = NodeRequest(.listDatabases)
        try list.addReadOptions(self)
        return try await success(try await ask(list.frame()))
    }

    /// POST /databases/{d}/rename `{to, swap, move_grants}`
    func renameDatabase(_ name: String) async throws(Problem) -> Answer {
        let map = try await map()
        try checkTagless()
        var rename = NodeRequest(.renameDatabase)
        rename.add("database", name)
        rename.add(map)
        try rename.addWriteOptions(self)
        return try await success(try await ask(rename.frame(), isWrite: true))
    }

    /// POST /databases `{name}`
    func createDatabase() async throws(Problem) -> Answer {
        let map = try await map()
        guard let name = try map.text("name") else {
            throw Problem(.badRequest, "Missing 'name' field", details: [.init("field", "name")])
        }
        var create = NodeRequest(.createDatabase)
        create.add("database", name)
        try create.addWriteOptions(self)
        var answer = try await success(try await ask(create.frame(), isWrite: true), status: 201)
        answer.fields[.location] = "/databases/" + PercentCoding.encode(name)
        return answer
    }

    /// GET /databases/{d}/stats, with `?collection=` for one collection.
    func databaseStatistics(_ name: String) async throws(Problem) -> Answer {
        let collection: String? = parameters.text("collection")
        var ask = NodeRequest(collection == nil ? .getDatabaseStats : .collectionStats)
        ask.add("database", name)
        ask.add("collection", optional: collection)
        if let scans = try parameters.flag("scan") { ask.add("scan", scans) }
        try ask.addReadOptions(self)
        return try await success(try await self.ask(ask.frame()))
    }
}
