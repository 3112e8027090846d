import Foundation
import HTTPTypes
import NexaGateway
import Testing

/// The OpenAPI document tells of what the gateway has, and of nothing else.
@Suite struct OpenAPITests {
    private static let methods: [HTTPRequest.Method] = [.get, .post, .put, .patch, .delete]
    private static let target = Target(collection: "c")
    private static let targetInDatabase = Target(database: "d", collection: "c")

    /// One of each kind of route. Whoever adds a kind gets an error in `path` and adds it here.
    private static let routes: [Route] =
        [
            .collections(database: nil), .collections(database: "d"), .documents(targetInDatabase), .namedDocument, .databases,
            .session, .changes, .consumers, .consumer("n"), .batch(database: nil), .batch(database: "d"),
            .database("d"), .databaseStatistics("d"), .databaseLimits("d"), .databaseRename("d"), .logIn, .users, .newUser,
            .user("n"), .live, .ready,
            .health, .metrics,
            .status, .statistics, .openAPI, .operations, .operation(id: "1"), .compactions, .compaction(id: "1"),
            .slowQueries, .load, .channels, .channel("n"),
        ]
        + [target, targetInDatabase].flatMap { target -> [Route] in
            [.collection(target), .document(target, id: "i"), .index(target, name: "n")]
                + Route.Action.allCases.map { .action(target, $0) }
        }

    /// The path of the document that stands for a route.
    private static func path(_ route: Route) -> String {
        func path(_ target: Target, _ rest: String = "") -> String {
            (target.database == nil ? "" : "/databases/{database}") + "/collections/{collection}" + rest
        }
        return switch route {
        case .collections(let database): database == nil ? "/collections" : "/databases/{database}/collections"
        case .collection(let target): path(target)
        case .documents(let target): path(target, "/documents")
        case .document(let target, _): path(target, target.database == nil ? "/{id}" : "/documents/{id}")
        case .namedDocument: "/document"
        case .action(let target, let action): path(target, "/" + action.rawValue)
        case .index(let target, _): path(target, "/indexes/{name}")
        case .databases: "/databases"
        case .database: "/databases/{database}"
        case .databaseStatistics: "/databases/{database}/stats"
        case .databaseLimits: "/databases/{database}/limits"
        case .databaseRename: "/databases/{database}/rename"
        case .logIn: "/auth/login"
        case .session: "/auth/session"
        case .batch(let database): database == nil ? "/batch" : "/databases/{database}/batch"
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

    /// `GET /path` for each operation.
    private static func told() throws -> Set<String> {
        let document = try #require(try JSONSerialization.jsonObject(with: Data(OpenAPIDocument.text.utf8)) as? [String: Any])
        let paths = try #require(document["paths"] as? [String: [String: Any]])
        return Set(
            paths.flatMap { path, item in item.keys.filter { $0 != "parameters" }.map { "\($0.uppercased()) \(path)" } })
    }

    @Test func everyRouteStandsInIt() throws {
        let told = try Self.told()
        for route in Self.routes {
            for method in route.methods where method != .head {
                #expect(told.contains("\(method) \(Self.path(route))"))
            }
        }
    }

    @Test func whatStandsInItIsThere() throws {
        for operation in try Self.told() {
            let parts = operation.split(separator: " ")
            let method = try #require(Self.methods.first { $0.rawValue == parts[0] })
            let path = parts[1].replacing("{", with: "").replacing("}", with: "")
            #expect(try Route(path: String(path), method: method).methods.contains(method), "\(operation)")
        }
    }
}
