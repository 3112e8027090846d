import NexaDocuments

/// The grants of a user who is restricted to databases and collections. They add up.
package struct Grants: Sendable {
    private var databases: [String: Role] = [:]
    private var collections: [String: [String: Role]] = [:]

    /// No grants.
    init() {}

    /// Nil if the user is not restricted.
    package init?(of user: User) {
        guard !user.databases.isEmpty else { return nil }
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

extension User {
    /// The end of the message about a change, if that removes all grants of a restricted user. A
    /// demotion without `--database` would otherwise widen its access unnoticed. Nil: unchanged.
    package func wideningNote(grants: [String: Role]?, role newRole: Role?) -> String {
        guard !databases.isEmpty, grants?.isEmpty == true else { return "" }
        return "; its grants were removed, so it now has the role \((newRole ?? role).rawValue) in ALL databases"
    }
}
