import NexaDocumentModel
import NexaWire

/// A change of an account, as one cluster tells another through a database that has moved.
///
/// Invariants:
/// - It changes only a restricted account that is linked through that database, and gives it no
///   grant in another one.
/// - A copy refuses an update with a lower stamp than its last. So all commands that succeed have
///   applied in the same order everywhere, and a delayed update undoes none of them.
package struct AccountUpdate: Equatable, Sendable {
    package enum Part: String, CaseIterable, Sendable {
        case password, keys, role, limits

        func differs(_ before: User?, _ after: User) -> Bool {
            guard var changed = before else { return true }
            copy(from: after, to: &changed)
            return changed != before
        }

        func copy(from source: User, to user: inout User) {
            switch self {
            case .password: (user.passwordHash, user.passwordChangedAt) = (source.passwordHash, source.passwordChangedAt)
            case .keys: (user.apiKey, user.previousKey) = (source.apiKey, source.previousKey)
            case .role: user.role = source.role
            case .limits: user.limits = source.limits
            }
        }
    }

    enum Granting: String, Sendable {
        /// The account is new. It replaces only what a failed attempt on the same cluster has left.
        case creating
        /// The account has had no grant in the database, so no move has merged it with another.
        case linking
        case replacing
        /// The grants that did not fit the previous update.
        case adding
    }

    enum Action: Equatable, Sendable {
        case remove
        case set(Set<Part>)
        /// Sets the grants in the link's database, and creates the copy if there is none.
        case grant(Granting)
    }

    let action: Action
    /// Has only what the action needs.
    package let account: User
    let stamp: Int64
    /// When the sender's account got the password that is replaced.
    private let passwordSince: Int64
    /// The sender's account has had no grants, so no move has merged it with a namesake.
    private let isSeparate: Bool
    /// Of a creation: the `AccountLink.origin` of the cluster that got the command.
    private let origin: UInt64?

    init(_ action: Action, of user: User, replacing before: User?, stamp: Int64, origin: UInt64? = nil) {
        (self.action, self.stamp, self.origin) = (action, stamp, origin)
        passwordSince = before.map { $0.passwordChangedAt ?? $0.createdAt } ?? 0
        isSeparate = !(before ?? user).isRestricted
        var account = User(name: user.name, role: .read, passwordHash: "", createdAt: user.createdAt)
        var parts: Set<Part> = []
        if case .set(let given) = action { parts = given }
        if case .grant = action, !user.databases.isEmpty { (parts, account.databases) = (Set(Part.allCases), user.databases) }
        for part in parts { part.copy(from: user, to: &account) }
        account.isRestricted = true
        self.account = account
    }

    /// Ignores `passwordSince`: an earlier update that arrives meanwhile must not make a later one fail.
    package static func == (left: AccountUpdate, right: AccountUpdate) -> Bool {
        left.stamp == right.stamp && left.action == right.action && left.account == right.account
    }

    /// Whether it concerns `present` in all its databases, and not only in that of `link`.
    package func changesWhole(_ present: User, through link: AccountLink) -> Bool {
        switch action {
        case .remove: reaches(present, through: link) && present.createdAt == account.createdAt
        case .set: reaches(present, through: link)
        case .grant: false
        }
    }

    package var concernsGrants: Bool { if case .grant = action { true } else { false } }

    /// Throws if the sender knows of a drop or rename that this owner does not, as after a restore, and
    /// passes on grants that it already had. Those may have been given in the successor.
    package func checkTenancy(since firstGeneration: UInt64, through link: AccountLink, in view: CatalogView)
        throws(DocumentError)
    {
        guard action == .grant(.replacing), !account.databases.isEmpty, link.carriesGrants,
            let placement = view.placement(of: link.database), placement.servesReads, placement.firstGeneration < firstGeneration,
            view.users[account.name]?.hasGrants(in: link.database) != true
        else { return }
        throw DocumentError(
            .conflict,
            "the database there is from before a drop or rename, so the grants of '\(account.name)' may be those of its "
                + "successor: leave them out, or give them there",
            details: [.init("reason", "separate")])
    }

    /// This cluster's account after the update; nil if there is none.
    package func result(through link: AccountLink, in view: CatalogView) throws(DocumentError) -> User? {
        guard account.databases.keys.allSatisfy({ User.isGrant($0, in: link.database) }) else {
            throw DocumentError(.forbidden, "The secret of '\(link.database)' gives no grants in other databases")
        }
        guard var user = view.users[account.name] else {
            // A cluster without users asks for no login.
            guard !account.databases.isEmpty, !view.users.isEmpty else { return nil }
            guard view.users.count < User.countMax else { throw Catalog.tooManyUsers }
            return granted(account, through: link)
        }
        guard !wouldTakeOver(user, through: link) else { throw Self.namesake(user.name) }
        let takesGrants: Bool = concernsGrants && user.isRestricted && user.createdAt == account.createdAt
        guard takesGrants || reaches(user, through: link) else {
            if link.isHolder { try checkSeparate(user, in: link.database) }
            return user
        }
        guard !wouldRenewGrants(of: user, through: link) else {
            throw DocumentError(
                .conflict,
                "the grants of '\(user.name)' have ended there with a drop or rename: leave them out, or give them there",
                details: [.init("reason", "separate")])
        }
        guard user.changedAt <= stamp else { throw Self.overtaken(user.name) }
        switch action {
        case .remove where user.createdAt == account.createdAt: return nil
        case .set(let parts): for part in parts { part.copy(from: account, to: &user) }
        // The account's grants under that name are those in another database.
        case .remove where !link.carriesGrants, .grant where !link.carriesGrants:
            if account.databases.isEmpty { user.keptLinks[link.database] = nil }
        // A merged account stays for its own databases.
        case .remove: return user.leaving(link.database).map(stamped)
        case .grant where account.databases.isEmpty: return user.leaving(link.database).map(stamped)
        case .grant(.creating) where user.createdAt != account.createdAt: return granted(account, through: link)
        case .grant(.adding): user.databases.merge(account.databases) { $1 }
        case .grant:
            user.replaceGrants(in: link.database, by: account.databases)
            return granted(user, through: link)
        }
        return stamped(user)
    }

    private func granted(_ user: User, through link: AccountLink) -> User {
        var user: User = stamped(user)
        if let origin { user.origins[link.database] = origin } else { user.origins = [:] }
        return user
    }

    private func reaches(_ user: User, through link: AccountLink) -> Bool {
        user.isLinked(through: link, to: account) && (user.createdAt == account.createdAt || !(isSeparate || user.isDetached))
    }

    /// Whether the sender still has grants that have ended here, and would open a successor.
    private func wouldRenewGrants(of user: User, through link: AccountLink) -> Bool {
        action == .grant(.replacing) && !account.databases.isEmpty && link.carriesGrants
            && user.keptLinks[link.database]?.secret == link.secret && !user.hasGrants(in: link.database)
    }

    /// Whether a first grant meets another account that is linked. The two would then pass for merged,
    /// and the user of either could set the password of both.
    private func wouldTakeOver(_ user: User, through link: AccountLink) -> Bool {
        guard user.createdAt != account.createdAt, !user.isDetached, user.isLinked(through: link, to: account) else {
            return false
        }
        guard action == .grant(.creating) else { return action == .grant(.linking) }
        let isLeftover: Bool =
            origin != nil && user.origins[link.database] == origin && user.keptLinks.isEmpty
            && user.grantedDatabases.isSubset(of: user.origins.keys)
        return !isLeftover
    }

    /// The owner of the database has an account of the same name that is no copy, which an update
    /// cannot change. Throws if that would leave the update without effect on the database.
    private func checkSeparate(_ user: User, in database: String) throws(DocumentError) {
        let hasAccess: Bool = user.isRestricted ? user.hasGrants(in: database) : user.role != .replication
        let isDone: Bool
        switch action {
        case _ where !hasAccess: isDone = account.databases.isEmpty
        case .remove: isDone = false
        case .set(let parts):
            isDone =
                (!parts.contains(.password) || user.passwordChangedAt ?? 0 > passwordSince)
                && (!parts.contains(.role) || account.role.covers(user.role))
        case .grant(.creating), .grant(.adding): isDone = true
        case .grant(.linking), .grant(.replacing): isDone = account.databases[database]?.covers(user.role) == true
        }
        guard !isDone else { return }
        guard hasAccess else { throw Self.namesake(user.name) }
        let access: String = user.isRestricted ? "the database" : "all databases"
        throw DocumentError(
            .conflict, "'\(user.name)' is a separate account there, with access to \(access): change it there first",
            details: [.init("reason", "separate")])
    }

    private static func namesake(_ name: String) -> DocumentError {
        DocumentError(.conflict, "another account there is named '\(name)'", details: [.init("reason", "separate")])
    }

    private func stamped(_ user: User) -> User {
        var user: User = user
        user.changedAt = stamp
        return user
    }

    static func overtaken(_ name: String) -> DocumentError {
        DocumentError(
            .conflict, "'\(name)' was changed, or one of its databases has moved, during the command: repeat it",
            details: [.init("reason", "overtaken")])
    }
}

extension User {
    /// An account that has lost its last grant is still the copy of `original`.
    fileprivate func isLinked(through link: AccountLink, to original: User) -> Bool {
        guard isRestricted else { return false }
        return (link.carriesGrants && hasGrants(in: link.database)) || keptLinks[link.database]?.secret == link.secret
            || (hasNoAccess && createdAt == original.createdAt)
    }
}

extension AccountUpdate: MoveRecord {
    package var value: MessagePackValue {
        let (name, parts): (String, [String]) =
            switch action {
            case .remove: ("remove", [])
            case .set(let parts): ("set", parts.map(\.rawValue).sorted())
            case .grant(let granting): (granting.rawValue, [])
            }
        return [
            "action": .string(name), "parts": parts.moveValue, "account": account.value, "stamp": .int(stamp),
            "password_since": .int(passwordSince), "separate": .bool(isSeparate), "origin": origin.map { .uint($0) } ?? .null,
        ]
    }

    package init(_ fields: MoveFields) throws(DocumentError) {
        let names: [String] = try fields.texts("parts")
        let parts: [Part] = names.compactMap(Part.init)
        let action: Action = try fields.read("action") { (value: MessagePackValue) -> Action? in
            guard parts.count == names.count, let name = value.stringValue else { return nil }
            return name == "remove" ? .remove : name == "set" ? .set(Set(parts)) : Granting(rawValue: name).map(Action.grant)
        }
        let user: User = try fields.value("account")
        // A stamp leaves room for those that follow it.
        let stamp: Int64 = try fields.read("stamp") { $0.intValue.flatMap { (1..<1 << 60).contains($0) ? $0 : nil } }
        (self.action, isSeparate) = (action, fields.flag("separate"))
        origin = fields.has("origin") ? try fields.number("origin") : nil
        (self.stamp, passwordSince) = (stamp, try fields.read("password_since", \.intValue))
        account = AccountUpdate(action, of: user, replacing: nil, stamp: stamp).account
        // A login with an empty hash is taken for that of a member.
        guard account.role.isForTenants,
            !account.passwordHash.isEmpty || (account.databases.isEmpty && !parts.contains(.password))
        else { throw DocumentError(.badRequest, "'account' is no restricted account", details: [.init("field", "account")]) }
    }
}
