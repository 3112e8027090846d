/// The meaning of a path: a pure function of the path and the method.
///
///     /collections/{c}                                   a collection and its documents
///     /collections/{c}/{id}                              one document, whatever its key: a slash in it is %2F
///     /collections/{c}/query, /count, /bulk, ...         actions, with POST only: documents may have these keys
///     /collections/{c}/indexes[/{name}]                  its indexes
///     /databases/{d}/collections/{c}/documents[/{id}]    the same with the database in the path
///     /document?collection={c}&id={id}                   one document, also for the keys `.` and `..`
///
/// Clients remove `.` and `..` from a path before they send it, and a variable in a script may be empty:
/// `/collections/users/..` and `/collections/users/$id` can both arrive as `/collections/users/`. Therefore methods that
/// replace or delete are refused for a path with an empty part.

import HTTPTypes
import NexaWire

/// A collection; the database is set if the path names it.
package struct Target: Equatable, Sendable {
    package var database: String?
    package var collection: String

    package init(database: String? = nil, collection: String) {
        self.database = database
        self.collection = collection
    }
}

package enum Route: Equatable, Sendable {
    package enum Action: String, CaseIterable, Sendable {
        case query, count, bulk, update, delete
        case vectorSearch = "vector_search"
        case textSearch = "text_search"
        case hybridSearch = "hybrid_search"
        case distinct, explain, aggregate, materialize, indexes
        case describe, alter, rename
        case importFile = "import"
        case exportFile = "export"
    }

    case collections(database: String?)
    /// A collection by its own path. Only by this path it can be dropped.
    case collection(Target)
    /// The documents of a collection: `.../documents`.
    case documents(Target)
    case document(Target, id: String)
    /// A document that the parameters of the request name.
    case namedDocument
    case action(Target, Action)
    case index(Target, name: String)
    case databases
    case database(String)
    case databaseStatistics(String)
    case databaseLimits(String)
    case databaseRename(String)
    case batch(database: String?)
    case changes
    case consumers
    case consumer(String)
    case channels
    case channel(String)
    case logIn
    case session
    case users
    case newUser
    case user(String)
    case slowQueries
    case load
    case operations
    case operation(id: String)
    case compactions
    case compaction(id: String)
    case live, ready, health, metrics, status, statistics, openAPI

    /// Why a path has no route.
    package enum Failure: Error, Equatable { case unknown, badEncoding, emptyPart }

    /// The methods that are allowed for a path that ends with a slash.
    private static let methodsWithSlash: [HTTPRequest.Method] = [.get, .head, .options, .post]

    /// The decoded segments of a path. Only as many as the longest route has are stored.
    private struct Segments {
        private var texts: [6 of String] = .init(repeating: "")
        private(set) var count: Int = 0
        private(set) var hasEmpty: Bool = false

        /// False if the encoding is invalid.
        mutating func decode(_ path: UnsafeBufferPointer<UInt8>, allowsTrailingSlash: @autoclosure () -> Bool) -> Bool {
            var start: Int = min(1, path.count)
            while start <= path.count {
                let end: Int = path[start...].firstIndex(of: UInt8(ascii: "/")) ?? path.count
                if start == path.count, count > 0, allowsTrailingSlash() { break }
                guard let text = PercentCoding.decode(UnsafeBufferPointer(rebasing: path[start..<end])) else { return false }
                if count < texts.count { texts[count] = text }
                count += 1
                hasEmpty = hasEmpty || start == end
                start = end + 1
            }
            return true
        }

        subscript(index: Int) -> String { texts[index] }
    }

    package init(path: String, method: HTTPRequest.Method) throws(Failure) {
        try self.init(path: ArraySlice(path.utf8), method: method)
    }

    /// `method` decides whether a name like `query` is an action or the key of a document.
    init(path: ArraySlice<UInt8>, method: HTTPRequest.Method) throws(Failure) {
        self = try path.withUnsafeBufferPointer { path throws(Failure) in
            var segments = Segments()
            guard segments.decode(path, allowsTrailingSlash: Self.methodsWithSlash.contains(method)) else { throw .badEncoding }
            guard path.first == UInt8(ascii: "/"), !segments[0].isEmpty else { throw .unknown }
            guard !segments.hasEmpty else { throw .emptyPart }
            guard let route = Self.find(segments, method) else { throw .unknown }
            return route
        }
    }

    private static func find(_ path: Segments, _ method: HTTPRequest.Method) -> Route? {
        switch (path[0], path.count) {
        case ("collections", 1): .collections(database: nil)
        case ("collections", 2...): collection(Target(database: nil, collection: path[1]), path, from: 2, method)
        case ("document", 1): .namedDocument
        case ("vector", 3) where path[2] == "search":
            .action(Target(database: nil, collection: path[1]), .vectorSearch)
        case ("databases", 1): .databases
        case ("databases", 2): .database(path[1])
        case ("databases", 3) where path[2] == "limits": .databaseLimits(path[1])
        case ("databases", 3) where path[2] == "rename": .databaseRename(path[1])
        case ("databases", 3) where path[2] == "stats": .databaseStatistics(path[1])
        case ("databases", 3) where path[2] == "collections": .collections(database: path[1])
        case ("databases", 3) where path[2] == "batch": .batch(database: path[1])
        case ("databases", 4...) where path[2] == "collections":
            inDatabase(Target(database: path[1], collection: path[3]), path, method)
        case ("auth", 2) where path[1] == "login": .logIn
        case ("auth", 2) where path[1] == "session": .session
        case ("batch", 1): .batch(database: nil)
        case ("changes", 1): .changes
        case ("consumers", 1): .consumers
        case ("consumers", 2): .consumer(path[1])
        case ("channels", 1): .channels
        case ("channels", 2): .channel(path[1])
        case ("users", 1): .users
        case ("users", 2): path[1] == "create" && method == .post ? .newUser : .user(path[1])
        case ("slow-queries", 1): .slowQueries
        case ("load", 1): .load
        case ("operations", 1): .operations
        case ("operations", 2): .operation(id: path[1])
        case ("compactions", 1): .compactions
        case ("compactions", 2): .compaction(id: path[1])
        case ("health", 1): .health
        case ("health", 2) where path[1] == "live": .live
        case ("health", 2) where path[1] == "ready": .ready
        case ("metrics", 1): .metrics
        case ("status", 1): .status
        case ("stats", 1): .statistics
        case ("openapi.json", 1): .openAPI
        default: nil
        }
    }

    /// The segments before `start` name the collection.
    private static func collection(_ target: Target, _ path: Segments, from start: Int, _ method: HTTPRequest.Method) -> Route? {
        guard path.count > start else { return .collection(target) }
        let name: String = path[start]
        let isIndexes: Bool = name == "indexes"
        if isIndexes, path.count == start + 2 { return .index(target, name: path[start + 1]) }
        guard path.count == start + 1 else { return nil }
        if isIndexes || method == .post, let action = action(name) { return .action(target, action) }
        return .document(target, id: name)
    }

    /// After `documents`, every name is the key of a document.
    private static func inDatabase(_ target: Target, _ path: Segments, _ method: HTTPRequest.Method) -> Route? {
        guard path[4] == "documents" else { return collection(target, path, from: 4, method) }
        switch path.count {
        case 5: return .documents(target)
        case 6: return .document(target, id: path[5])
        default: return nil
        }
    }

    private static func action(_ name: String) -> Action? { name == "vector-search" ? .vectorSearch : Action(rawValue: name) }

    /// Stored, because an array literal of methods is allocated each time.
    private static let collectionMethods: [HTTPRequest.Method] = [.get, .head, .post, .put, .delete]
    private static let documentMethods: [HTTPRequest.Method] = [.get, .head, .put, .patch, .delete]

    /// The methods that the route supports, for `Allow`.
    package var methods: [HTTPRequest.Method] {
        switch self {
        case .collections(database: nil): [.get, .head]
        case .collections: [.get, .head, .post]
        case .collection: Self.collectionMethods
        case .documents: [.get, .head, .post, .put]
        case .document, .namedDocument: Self.documentMethods
        case .action(_, .indexes): [.get, .head, .post]
        case .index: [.patch, .delete]
        case .action, .batch, .logIn, .newUser, .compactions: [.post]
        case .compaction, .session: [.get, .head]
        case .changes: [.get]
        case .consumers, .channels: [.get, .head]
        case .channel: [.put, .post, .delete]
        case .consumer: [.put, .patch, .delete]
        case .databases, .users: [.get, .head, .post]
        case .database, .operation: [.delete]
        case .user: [.put, .delete]
        case .slowQueries, .load: [.get, .head]
        case .databaseLimits: [.put]
        case .databaseRename: [.post]
        case .databaseStatistics, .operations, .live, .ready, .health, .metrics, .status, .statistics, .openAPI: [.get, .head]
        }
    }
}
