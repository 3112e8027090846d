/// The names under which requests are counted in the metrics: the patterns of their paths. The list is fixed, so that names
/// from users never become labels.

extension Route {
    /// The name for an unknown path.
    package static let otherName: StaticString = "other"

    package var name: StaticString {
        switch self {
        case .collections: "/collections"
        case .collection, .documents: "/collections/{collection}"
        case .document, .namedDocument: "/collections/{collection}/{id}"
        case .action(_, .query): "/collections/{collection}/query"
        case .action(_, .count): "/collections/{collection}/count"
        case .action(_, .explain): "/collections/{collection}/explain"
        case .action(_, .bulk): "/collections/{collection}/bulk"
        case .action(_, .update): "/collections/{collection}/update"
        case .action(_, .delete): "/collections/{collection}/delete"
        case .action(_, .vectorSearch): "/collections/{collection}/vector_search"
        case .action(_, .textSearch): "/collections/{collection}/text_search"
        case .action(_, .hybridSearch): "/collections/{collection}/hybrid_search"
        case .action(_, .distinct): "/collections/{collection}/distinct"
        case .action(_, .aggregate): "/collections/{collection}/aggregate"
        case .action(_, .materialize): "/collections/{collection}/materialize"
        case .action(_, .describe): "/collections/{collection}/describe"
        case .action(_, .alter): "/collections/{collection}/alter"
        case .action(_, .rename): "/collections/{collection}/rename"
        case .action(_, .indexes), .index: "/collections/{collection}/indexes"
        case .databases: "/databases"
        case .database: "/databases/{database}"
        case .databaseLimits: "/databases/{database}/limits"
        case .databaseStatistics: "/databases/{database}/stats"
        case .logIn: "/auth/login"
        case .session: "/auth/session"
        case .batch: "/batch"
        case .changes: "/changes"
        case .consumers: "/consumers"
        case .consumer: "/consumers/{name}"
        case .channels: "/channels"
        case .channel: "/channels/{name}"
        case .users: "/users"
        case .newUser: "/users/create"
        case .user: "/users/{name}"
        case .slowQueries: "/slow-queries"
        case .load: "/load"
        case .operations: "/operations"
        case .operation: "/operations/{id}"
        case .compactions: "/compactions"
        case .compaction: "/compactions/{id}"
        case .live: "/health/live"
        case .ready: "/health/ready"
        case .health: "/health"
        case .metrics: "/metrics"
        case .status: "/status"
        case .statistics: "/stats"
        case .openAPI: "/openapi.json"
        }
    }
}
