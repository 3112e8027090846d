import Logging
import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaWire

/// CREATE_USER, DELETE_USER, LIST_USERS, CHANGE_PASSWORD and ALTER_USER, which run in the work
/// pool.
///
/// Legacy clients display the texts and fields of these responses. No password or API key appears
/// in a log line or an error.
struct UserCommands {
    let authenticator: Authenticator
    let catalog: Catalog
    let policy: RequestPolicy
    let logger: Logger
    let fields: RequestFields

    func create(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Reply {
        let request = try UserRequest(payload)
        let name = try request.username()
        let password = try request.password("password")
        let role = try request.role() ?? .read
        let databases = try request.databases(for: role) ?? [:]
        let lifetime = try request.seconds("api_key_ttl_s", hasNewKey: true)
        let limits = try request.limits(for: role)
        try call.applyWriteConcern(fields, policy)
        // Checked before the password is hashed, which is expensive. The catalog checks it again when it commits.
        if catalog.view.users[name] != nil {
            throw DocumentError(.conflict, "User '\(name)' already exists", details: [.init("username", .string(name))])
        }
        // The catalog refuses a first user that is no admin.
        let isFirst: Bool = catalog.view.users.isEmpty && role == .admin
        try refuseLockout(.add(password: password, role: role, isFirst: isFirst), of: name)
        let (key, now) = (APIKey(), WallClock.system.microseconds())
        var user = User(
            name: name, role: role, databases: databases, passwordHash: PasswordHash(of: password).text,
            apiKey: key.stored(lifetime: lifetime, from: now), createdAt: now)
        user.limits = limits ?? TenantLimits()
        let lsn = try catalog.addUser(user, durability: fields.catalogDurability(policy))
        log("user created", name, session, ["role": "\(role.rawValue)"])
        let entries: [MessagePackValue.Entry] = [
            .init("message", .string("User '\(name)' created successfully")), .init("username", .string(name)),
            .init("api_key", .string(key.text)), .init("role", .string(role.rawValue)),
            .init("note", "Save the API key! It is only shown once."),
        ]
        return Reply(.map(entries), committedAt: lsn)
    }

    func delete(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Reply {
        let name = try UserRequest(payload).username()
        try call.applyWriteConcern(fields, policy)
        try refuseLockout(.remove, of: name)
        let others: String = otherAccounts(of: name)
        let lsn = try catalog.removeUser(name, durability: fields.catalogDurability(policy))
        log("user deleted", name, session)
        return Reply(["message": .string("User '\(name)' deleted successfully" + others)], committedAt: lsn)
    }

    func list() -> Reply {
        let view = catalog.view
        let users = view.users.all
        return Reply(
            .map([
                .init("users", .map(users.map { .init($0.name, $0.publicValue(lastLogin: authenticator.lastLogins[$0])) })),
                .init("count", .int(Int64(users.count))),
            ]), at: view.lsn, hold: view.lsn)
    }

    func changePassword(_ call: inout Call, _ payload: Bytes, _ session: inout Session) throws(DocumentError) -> Reply {
        let request = try UserRequest(payload)
        let name = try request.username()
        let isOwn = session.principal?.user.name == name
        guard session.isUnlimited || isOwn else {
            throw DocumentError(.forbidden, "Permission denied. Only admins can change another user's password.")
        }
        guard session.isUnlimited || session.principal?.isTemporary == false else {
            throw DocumentError(
                .forbidden,
                "Permission denied. A login by a certificate or by an API key that expires cannot change the password.")
        }
        let password = try request.password("new_password")
        try call.applyWriteConcern(fields, policy)
        try refuseLockout(.alter(password: password, role: nil), of: name)
        let hash = PasswordHash(of: password).text
        let now = WallClock.system.microseconds()
        let lsn = try catalog.changeUser(name, durability: fields.catalogDurability(policy)) { user in
            user.passwordHash = hash
            user.passwordChangedAt = now
        }
        passwordChanged(name, hash, &session)
        return Reply(
            ["message": .string("Password changed successfully for user '\(name)'" + otherAccounts(of: name))], committedAt: lsn)
    }

    /// Atomically changes whichever of role, permissions, password and API key the request gives.
    func alter(_ call: inout Call, _ payload: Bytes, _ session: inout Session) throws(DocumentError) -> Reply {
        let request = try UserRequest(payload)
        let name = try request.username()
        guard let before = catalog.view.users[name] else { throw Catalog.noSuchUser(name) }
        let role = try request.role()
        let databases = try request.changedDatabases(for: role ?? before.role)
        let limits = try request.limits(for: role ?? before.role)
        let password = try request.optionalPassword("new_password")
        let key = try request.flag("new_api_key") ? APIKey() : nil
        let lifetime = try request.seconds("api_key_ttl_s", hasNewKey: key != nil)
        let overlap = try request.seconds("api_key_overlap_s", hasNewKey: key != nil)
        try call.applyWriteConcern(fields, policy)
        try refuseLockout(.alter(password: password, role: role), of: name)
        let others: String = otherAccounts(of: name)
        let hash = password.map { PasswordHash(of: $0).text }
        let now = WallClock.system.microseconds()
        let lsn = try catalog.changeUser(name, durability: fields.catalogDurability(policy)) {
            (user: inout User) throws(DocumentError) in
            if let hash {
                user.passwordHash = hash
                user.passwordChangedAt = now
            }
            if let limits { user.limits = limits }
            user.setAccess(role: role, databases: databases)
            try key?.assign(to: &user, lifetime: lifetime, overlap: overlap, now: now)
        }
        if let hash { passwordChanged(name, hash, &session) }
        log("user changed", name, session, ["role": "\((role ?? before.role).rawValue)"])
        var entries: [MessagePackValue.Entry] = [
            .init("message", .string("User '\(name)' changed successfully" + others)), .init("username", .string(name)),
            .init("role", .string((role ?? before.role).rawValue)),
        ]
        if let key { entries.append(.init("api_key", .string(key.text))) }
        return Reply(.map(entries), committedAt: lsn)
    }

    /// The end of a message: a change here does not reach the accounts that moves have made elsewhere.
    private func otherAccounts(of name: String) -> String {
        let view: CatalogView = catalog.view
        let placements: [Placement] = (view.users[name]?.databases.keys.sorted() ?? []).compactMap {
            view.placement(of: String($0.prefix { $0 != "/" }))
        }
        let clusters: Set<String> = Set(placements.filter { !$0.peer.isEmpty }.map { $0.peer.joined(separator: ",") })
        return clusters.isEmpty
            ? "" : "; after a move it may also exist on \(clusters.sorted().joined(separator: " and ")): repeat this there"
    }

    /// CONFLICT for a change after which one member of the cluster could not log in to another.
    private func refuseLockout(_ change: Lockout.Change, of name: String) throws(DocumentError) {
        if !change.isAddition, catalog.view.users[name] == nil { throw Catalog.noSuchUser(name) }
        guard let reason = Lockout.reason(change, of: name, members: authenticator.members.known) else { return }
        throw DocumentError(.conflict, reason, details: [.init("username", .string(name))])
    }

    /// Other sessions of the user must log in again; this one stays valid.
    private func passwordChanged(_ name: String, _ hash: String, _ session: inout Session) {
        if session.principal?.user.name == name { session.principal = session.principal?.takingPassword(hash) }
        log("password changed", name, session)
    }

    /// Logs which user has changed which account.
    private func log(_ what: String, _ name: String, _ session: Session, _ more: Logger.Metadata = [:]) {
        var metadata = more
        metadata["user"] = "\(name)"
        metadata["by"] = "\(session.principal?.user.name ?? "anonymous")"
        logger.notice("\(what)", metadata: metadata)
    }
}

extension User {
    /// What an administrator sees of it.
    fileprivate func publicValue(lastLogin: Int64?) -> MessagePackValue {
        func seconds(_ microseconds: Int64?) -> MessagePackValue { microseconds.map { .double(Double($0) / 1e6) } ?? .null }
        let permissions = databases.sorted { $0.key < $1.key }
        return .map(
            [
                .init("role", .string(role.rawValue)),
                .init("database_permissions", .map(permissions.map { .init($0.key, .string($0.value.rawValue)) })),
                .init("api_key_prefix", .string(apiKey?.prefix ?? "")), .init("created_at", seconds(createdAt)),
                .init("last_login", seconds(lastLogin)), .init("password_changed_at", seconds(passwordChangedAt)),
                .init("api_key_expires_at", seconds(apiKey?.expiresAt)),
                .init("previous_api_key_expires_at", seconds(previousKey?.expiresAt)),
            ] + limits.entries)
    }
}
