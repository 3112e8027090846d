import HTTPTypes
import NexaGateway
import NexaWire
import Testing

@Suite struct RouteTests {
    private let users = Target(collection: "users")
    private let ownUsers = Target(database: "own", collection: "users")

    @Test func pathsMeanWhatTheySay() throws {
        #expect(try Route(path: "/collections", method: .get) == .collections(database: nil))
        #expect(try Route(path: "/collections/", method: .get) == .collections(database: nil))
        #expect(try Route(path: "/collections/users", method: .post) == .collection(users))
        #expect(try Route(path: "/collections/users/anna", method: .get) == .document(users, id: "anna"))
        #expect(try Route(path: "/collections/users/query", method: .post) == .action(users, .query))
        #expect(try Route(path: "/vector/users/search", method: .post) == .action(users, .vectorSearch))
        #expect(
            try Route(path: "/databases/own/collections/users/documents/query", method: .post) == .document(ownUsers, id: "query")
        )
        #expect(
            try Route(path: "/databases/own/collections/users/vector-search", method: .post) == .action(ownUsers, .vectorSearch))
        #expect(try Route(path: "/collections/users/indexes", method: .get) == .action(users, .indexes))
        #expect(try Route(path: "/collections/users/indexes/email_1", method: .delete) == .index(users, name: "email_1"))
        #expect(try Route(path: "/databases/own/collections/users", method: .delete) == .collection(ownUsers))
        #expect(try Route(path: "/databases/own/collections/users/documents", method: .get) == .documents(ownUsers))
        #expect(try Route(path: "/databases/own/stats", method: .get) == .databaseStatistics("own"))
        #expect(try Route(path: "/users/create", method: .post) == .newUser)
        #expect(try Route(path: "/users/create", method: .delete) == .user("create"))
    }

    @Test func documentsMayBeNamedLikeActions() throws {
        #expect(try Route(path: "/collections/users/query", method: .get) == .document(users, id: "query"))
        #expect(try Route(path: "/collections/users/bulk", method: .put) == .document(users, id: "bulk"))
    }

    @Test func encodedSlashesStayInTheirSegment() throws {
        #expect(try Route(path: "/collections/users/a%2Fb%20c", method: .get) == .document(users, id: "a/b c"))
    }

    @Test(arguments: ["", "/", "//", "//x", "collections", "/collections/a/b/c", "/nothing", "*", "/databases/d/x"])
    func whatIsNoPathIsUnknown(path: String) {
        #expect(throws: Route.Failure.unknown) { try Route(path: path, method: .get) }
    }

    @Test(arguments: ["/collections/%", "/collections/a%2", "/collections/%zz", "/collections/%ff", "/collections/%c0%80"])
    func badEncodingIsSaid(path: String) {
        #expect(throws: Route.Failure.badEncoding) { try Route(path: path, method: .get) }
    }

    /// What is left of `/collections/users/$id` when the id is empty, `.` or `..`, and of such paths elsewhere.
    @Test(arguments: [
        "/collections/", "/collections/users/", "/collections/users/anna/", "/collections//users", "/collections//",
        "/databases/own/",
        "/databases/own/collections/", "/databases/own/collections/users/", "/databases/own/collections/users/documents/",
        "/databases//collections/users", "/users/", "/users/ann/",
    ])
    func whatReplacesOrTakesAwayNeedsEveryPartOfItsPath(path: String) {
        for method in [HTTPRequest.Method.delete, .put, .patch] {
            #expect(throws: Route.Failure.emptyPart) { try Route(path: path, method: method) }
        }
    }

    @Test func onlyItsOwnPathDropsACollection() throws {
        #expect(try Route(path: "/collections/users", method: .delete).methods.contains(.delete))
        #expect(try !Route(path: "/databases/own/collections/users/documents", method: .delete).methods.contains(.delete))
        #expect(try Route(path: "/collections/users/..", method: .delete) == .document(users, id: ".."))
        #expect(try Route(path: "/collections/users/%2e", method: .delete) == .document(users, id: "."))
        #expect(try Route(path: "/collections/users/", method: .get) == .collection(users), "who reads may add a slash")
    }

    @Test func encodingIsReadBack() {
        for text in ["", "a/b", "100%", "ü😀", "~-._", "\u{0}", "a+b c"] {
            #expect(PercentCoding.decode(PercentCoding.encode(text)[...]) == text)
        }
    }
}
