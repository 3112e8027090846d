/// Drops a collection or a database. Each is possible only by its own path, and is refused if the request also names a part of
/// it, such as a document.

import NexaWire

extension Exchange {
    func dropCollection(_ target: Target) async throws(Problem) -> Answer {
        try checkTagless()
        var drop = NodeRequest(.dropCollection)
        drop.add(target, self)
        try drop.addWriteOptions(self)
        return try await success(try await ask(drop.frame(), isWrite: true))
    }

    func dropDatabase(_ name: String) async throws(Problem) -> Answer {
        try checkTagless()
        var drop = NodeRequest(.dropDatabase)
        drop.add("database", name)
        try drop.addWriteOptions(self)
        return try await success(try await ask(drop.frame(), isWrite: true))
    }
}
