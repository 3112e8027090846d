import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// What the target of a move has to match, so that no application is locked out.
package struct MoveLogins: MoveRecord {
    package let isRequired: Bool
    /// The accounts without grants, which do not move.
    package let users: [String]

    package init(isRequired: Bool, users: [String]) { (self.isRequired, self.users) = (isRequired, users) }

    package init(_ fields: MoveFields) throws(DocumentError) {
        (isRequired, users) = (try fields.value("required"), try fields.value("users"))
    }

    package var value: MessagePackValue { ["required": .bool(isRequired), "users": users.moveValue] }
}

/// The accounts that move with a database. `value` is part of the schema's digest, so equal accounts
/// must have equal bytes.
package struct MoveAccounts: MoveRecord {
    /// Those with grants in the database, and with no others.
    private(set) var users: [User] = []

    init(of database: String, in view: CatalogView) { users = view.users.all.compactMap { $0.confined(to: database) } }

    package init(_ fields: MoveFields) throws(DocumentError) {
        for each in try fields.array("users").map(MoveFields.init) {
            let (name, entry): (String, [UInt8]) = (try each.text("name"), try each.bytes("entry"))
            guard NameRules.isValidUserName(name), let user = entry.withUnsafeBytes({ User(name: name, storedValue: $0) }) else {
                throw Self.malformed
            }
            users.append(user)
        }
    }

    package var value: MessagePackValue {
        ["users": .array(users.map { ["name": .string($0.name), "entry": .binary($0.storedValue)] })]
    }

    private static var malformed: DocumentError {
        DocumentError(.badRequest, "'users' is malformed", details: [.init("field", "users")])
    }

    /// The changes of the target's accounts. Nil removes one.
    /// - Parameters:
    ///   - merges: an account of the same name gets the grants, even if it is no copy of the source's.
    ///   - returns: the target has owned the database before, so its grants there are outdated.
    func accountChanges(_ present: UserTable, in database: String, merges: Bool, returns: Bool) throws(DocumentError)
        -> [String: User?]
    {
        func conflict(_ message: String) -> DocumentError {
            DocumentError(.conflict, message, details: [.init("reason", "users")])
        }
        guard users.allSatisfy({ $0.confined(to: database) == $0 }) else { throw Self.malformed }
        guard users.isEmpty || !present.isEmpty else { throw conflict("The database has users, and the target has no admin") }
        var changes: [String: User?] = [:]
        for user in returns ? present.all : [] where !user.grants(in: database).isEmpty {
            // An account without grants would have access to all databases.
            let rest: User = user.replacingGrants(in: database, by: [:])
            changes[user.name] = .some(rest.databases.isEmpty ? nil : rest)
        }
        for user in users {
            let known: User = present[user.name] ?? user
            guard merges || known.createdAt == user.createdAt else {
                throw conflict("The target has another account named '\(user.name)': --merge-users gives it the grants")
            }
            guard !known.databases.isEmpty else { continue }
            // An account that was left here for this database alone has outdated credentials: a key
            // that the last owner has revoked must not become valid again.
            let isLeftover: Bool = returns && known.createdAt == user.createdAt && known.confined(to: database) == known
            changes[user.name] = isLeftover ? user : known.replacingGrants(in: database, by: user.databases)
        }
        guard present.count + users.count(where: { present[$0.name] == nil }) <= User.countMax else {
            throw DocumentError(.tooLarge, "A node holds at most \(User.countMax) users")
        }
        return changes.filter { present[$0.key] != $0.value }
    }
}

extension User {
    /// Nil if it has no grant in the database.
    fileprivate func confined(to database: String) -> User? {
        var confined: User = self
        let own: [String] = grants(in: database)
        confined.databases = databases.filter { own.contains($0.key) }
        return own.isEmpty ? nil : confined
    }

    fileprivate func replacingGrants(in database: String, by new: [String: Role]) -> User {
        var changed: User = self
        for key in grants(in: database) { changed.databases[key] = nil }
        changed.databases.merge(new) { $1 }
        return changed
    }
}

extension Catalog {
    /// Adds the users and grants of `accounts` to a record, or without one only checks that it can.
    package func importUsers(_ accounts: MoveAccounts, in database: String, merges: Bool, to batch: WriteBatch?)
        throws(DocumentError)
    {
        let returns: Bool = view.placement(of: database)?.owned.isEmpty == false
        let changed: [String: User?] = try accounts.accountChanges(view.users, in: database, merges: merges, returns: returns)
        guard let batch else { return }
        for (name, user) in changed {
            let key: [UInt8] = CatalogRecord.key(.user, name.utf8)
            if let user { put(key, user.storedValue, to: batch) } else { key.withUnsafeBytes { batch.delete(key: $0) } }
        }
    }
}
