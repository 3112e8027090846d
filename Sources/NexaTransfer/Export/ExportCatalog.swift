import NexaBlockingClient
import NexaWire

/// What an export asks the node about its collection, apart from the documents.
struct ExportCatalog {
    private static let indexOptions: Set<String?> = [
        "name", "keys", "unique", "sparse", "filters", "expire_after", "vector", "text", "collation",
    ]

    let plan: ExportPlan
    let connection: ClientConnection

    /// The payloads of the CREATE_INDEX requests that recreate the collection's indexes.
    func indexes() throws(ClientError) -> [MessagePackValue] {
        let target: [MessagePackValue.Entry] = [
            .init("database", .string(plan.database)), .init("collection", .string(plan.collection)),
        ]
        let listed: [MessagePackValue] = try connection.request(.listIndexes, .map(target)).payload["indexes"]?.arrayValue ?? []
        return listed.filter { $0["state"]?.stringValue != "failed" }.map { index in
            .map(target + (index.mapValue ?? []).filter { Self.indexOptions.contains($0.key.stringValue) })
        }
    }

    /// Throws unless the collection exists: a query does not tell a missing one from an empty one.
    /// The refusal has the details `name`, which was not found, and `known`, the names that exist.
    func requireCollection() throws(ClientError) {
        let request: MessagePackValue = ["database": .string(plan.database)]
        let collections: [MessagePackValue] =
            try connection.request(.listCollections, request).payload["collections"]?.arrayValue ?? []
        if collections.contains(.string(plan.collection)) { return }
        if collections.isEmpty, plan.database != "default",
            let databases = try? connection.request(.listDatabases).payload["databases"]?.arrayValue,
            !databases.contains(.string(plan.database))
        {
            throw Self.missing("NO_SUCH_DATABASE", "Database '\(plan.database)' not found", plan.database, databases)
        }
        throw Self.missing(
            "NO_SUCH_COLLECTION", "Collection '\(plan.collection)' not found in database '\(plan.database)'", plan.collection,
            collections)
    }

    private static func missing(_ code: String, _ message: String, _ name: String, _ known: [MessagePackValue]) -> ClientError {
        .refused(
            Refusal(payload: ["code": .string(code), "error": .string(message), "name": .string(name), "known": .array(known)]))
    }
}
