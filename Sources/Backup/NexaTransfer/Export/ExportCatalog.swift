import NexaBlockingClient
import NexaWire

/// What an export asks the node about its collection, apart from the documents.
struct ExportCatalog {
    let plan: ExportPlan
    let connection: ClientConnection

    func read() throws(ClientError) -> CollectionCatalog {
        try CollectionCatalog(database: plan.database, collection: plan.collection) { type, payload throws(ClientError) in
            try connection.request(type, payload).payload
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
