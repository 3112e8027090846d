/// The accounts at one moment, by name and by what their API keys hash to. Immutable within a view of the catalog.
package struct UserTable: Sendable {
    private var users: [String: User] = [:]
    private var owners: [[UInt8]: String] = [:]
    /// When the keys that expire do so.
    private var expiries: [[UInt8]: Int64] = [:]
    /// The names of the users with `keptLinks`.
    private var linked: Set<String> = []
    /// Grows with each change.
    private(set) var version: UInt64 = 0

    package var isEmpty: Bool { users.isEmpty }
    package var count: Int { users.count }
    /// In the order of their names.
    package var all: [User] { users.values.sorted { $0.name < $1.name } }

    package subscript(name: String) -> User? { users[name] }

    package func user(withKeyHash hash: [UInt8]) -> User? { owners[hash].flatMap { users[$0] } }

    package func hasGrants(in database: String) -> Bool { users.values.contains { $0.hasGrants(in: database) } }

    /// The users whose grants in `database` only lead to another cluster, as they are without these.
    /// A database that is created here under that name is not theirs.
    func withoutRedirectedGrants(in database: String) -> [User] {
        linked.compactMap { name in
            guard var user = users[name], user.keptLinks[database]?.redirects == true else { return nil }
            user.replaceGrants(in: database, by: [:])
            user.keptLinks[database]?.redirects = false
            return user
        }
    }

    func putting(_ changed: [User]) -> UserTable {
        var table: UserTable = self
        for user in changed { table.put(user) }
        return table
    }

    package func hasKey(expiringIn span: ClosedRange<Int64>) -> Bool { expiries.values.contains(where: span.contains) }

    /// Whether this user is the only admin: without one, the accounts could not be changed any more.
    package func isLastAdmin(_ name: String) -> Bool {
        users[name]?.role == .admin && !users.values.contains { $0.role == .admin && $0.name != name }
    }

    mutating func put(_ user: User) {
        remove(user.name)
        users[user.name] = user
        if !user.keptLinks.isEmpty { linked.insert(user.name) }
        for key in user.keys { (owners[key.hash], expiries[key.hash]) = (user.name, key.expiresAt) }
    }

    mutating func remove(_ name: String) {
        version += 1
        linked.remove(name)
        for key in users.removeValue(forKey: name)?.keys ?? [] { (owners[key.hash], expiries[key.hash]) = (nil, nil) }
    }
}
