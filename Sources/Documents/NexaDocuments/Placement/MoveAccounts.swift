import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The accounts that move with a database. `value` is part of the schema's digest, so equal accounts
/// must have equal bytes.
package struct MoveAccounts: MoveRecord {
    /// Those with grants in the database, and with no others.
    let users: [User]

    package init(of database: String, in view: CatalogView) {
        users = view.users.all.filter { $0.hasGrants(in: database) }.map { $0.copy(for: database) }
    }

    package init(_ fields: MoveFields) throws(DocumentError) { users = try fields.value("users") }

    package var value: MessagePackValue { ["users": users.moveValue] }

    /// The changes of the target's accounts. Nil removes one.
    /// - Parameter merges: an account of the same name gets the grants, even if it is no copy of the
    ///   source's; and one that a former owner lacks is created.
    package func changes(in database: String, of target: CatalogView, merges: Bool) throws(DocumentError) -> [String: User?] {
        let present: UserTable = target.users
        guard users.allSatisfy({ $0.role.isForTenants && $0.hasGrants(in: database) && $0.copy(for: database) == $0 }) else {
            throw DocumentError(.badRequest, "'users' is malformed", details: [.init("field", "users")])
        }
        guard users.isEmpty || !present.isEmpty else {
            throw Self.conflict("The database has users, and the target has no admin")
        }
        let returns: Bool = target.placement(of: database)?.owned.isEmpty == false
        // What an earlier stay or cutover has left is outdated. Other grants have waited for the database.
        func isOutdated(_ user: User) -> Bool {
            user.isRestricted
                && (user.keptLinks[database]?.redirects == true || user.imported.contains(database)
                    || (returns && user.hasGrants(in: database)))
        }
        var changes: [String: User?] = [:]
        for user in present.all where isOutdated(user) { changes.updateValue(user.leaving(database), forKey: user.name) }
        for user in users {
            // A former owner is told of every account that gets a grant, unless it is detached.
            guard present[user.name] != nil || !returns || merges else {
                throw Self.conflict(
                    "The target has had the database, and has no account '\(user.name)', so it may have been removed there: "
                        + "remove it on the source too, or pass --merge-users to create it")
            }
            let known: User? = present[user.name]
            let isLeftover: Bool = known.map { isOutdated($0) && $0.leaving(database) == nil } ?? false
            var result: User =
                try known.map { (known: User) throws(DocumentError) -> User in
                    try Self.combining(user, with: known, isLeftover: isLeftover, merges: merges)
                } ?? user
            if result.isRestricted {
                result.replaceGrants(in: database, by: user.databases)
                result.imported.insert(database)
                result.keptLinks[database] = nil
            }
            changes[user.name] = result
        }
        guard present.count + users.count(where: { present[$0.name] == nil }) <= User.countMax else { throw Catalog.tooManyUsers }
        return changes.filter { present[$0.key] != $0.value }
    }

    /// The target's account `known` with the credentials that hold after the move. Those that either
    /// cluster has replaced never become valid again there.
    /// - Parameter isLeftover: `known` exists only for the database that moves.
    private static func combining(_ user: User, with known: User, isLeftover: Bool, merges: Bool) throws(DocumentError) -> User {
        guard known.createdAt == user.createdAt else {
            // The source has removed the account and created another one since the target got it.
            if isLeftover, !known.imported.isEmpty, known.changedAt < user.createdAt, known.createdAt < user.createdAt {
                return user
            }
            guard merges else {
                throw conflict(
                    "The target has another account named '\(user.name)': --merge-users gives it the grants. If the two belong "
                        + "to different tenants, replace one by an account of another name instead")
            }
            return known
        }
        guard known.isRestricted, AccountUpdate.Part.allCases.contains(where: { $0.differs(known, user) }) else { return known }
        let isNewer: Bool = user.changedAt > known.changedAt || (user.changedAt == known.changedAt && isLeftover)
        guard isNewer, user.passwordChangedAt ?? 0 >= known.passwordChangedAt ?? 0 else {
            if merges { return known }
            throw conflict(
                "The account '\(user.name)' was changed on the target alone: repeat that on the source, or pass "
                    + "--merge-users to keep the target's password, API keys, role and limits")
        }
        var result: User = known
        for part in AccountUpdate.Part.allCases { part.copy(from: user, to: &result) }
        result.changedAt = user.changedAt
        return result
    }

    private static func conflict(_ message: String) -> DocumentError {
        DocumentError(.conflict, message, details: [.init("reason", "users")])
    }
}

extension Catalog {
    /// Adds the users and grants of `accounts` to a record, or without one only checks that it can.
    package func importUsers(_ accounts: MoveAccounts, in database: String, merges: Bool, to batch: WriteBatch?)
        throws(DocumentError)
    {
        let changed: [String: User?] = try accounts.changes(in: database, of: view, merges: merges)
        if let batch { putUsers(changed, to: batch) }
    }
}
