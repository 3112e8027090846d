import NexaDocuments

/// The grants of a user who is restricted to databases and collections. They add up.
package struct Grants: Sendable {
    private var databases: [String: Role] = [:]
    private var collections: [String: [String: Role]] = [:]

    /// No grants.
    init() {}

    /// Nil if the user is not restricted.
    package init?(of user: User) {
        guard user.isRestricted else { return nil }
        for (key, role) in user.databases {
            guard key.utf8.contains(UInt8(ascii: "/")) else {
                databases[key] = role
                continue
            }
            if case (let database, let collection?)? = User.subject(ofGrant: key) {
                collections[database, default: [:]][collection] = role
            }
        }
    }

    func allow(_ need: Need, in scope: Scope) -> Bool {
        guard let database: String = scope.database else { return true }
        if databases[database]?.meets(need) == true { return true }
        return switch scope {
        case .node, .database: false
        case .collection(_, let name): collections[database]?[name]?.meets(need) == true
        case .anyCollection: collections[database]?.values.contains { $0.meets(need) } == true
        }
    }
}
