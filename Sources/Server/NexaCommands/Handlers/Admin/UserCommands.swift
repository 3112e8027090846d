import Logging
import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire

/// CREATE_USER, DELETE_USER, LIST_USERS, CHANGE_PASSWORD and ALTER_USER, which run in the work
/// pool.
///
/// Legacy clients display the texts and fields of these responses. No password or API key appears
/// in a log line or an error.
struct UserCommands: RequestHandler {
    /// What a request has decided. It is made once, though a request that waits for other clusters is
    /// executed repeatedly.
    struct Change {
        var edit: AccountEdit
        var key: APIKey?
        var passwordHash: String?
        /// The end of the response's message.
        var otherClusters: String = ""
    }

    let executor: Executor
    let authenticator: Authenticator
    let courier: AccountCourier
    let logger: Logger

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
        if catalog.view.users[name] != nil { throw Catalog.userExists(name) }
        // The catalog refuses a first user that is no admin.
        let isFirst: Bool = catalog.view.users.isEmpty && role == .admin
        try refuseLockout(.add(password: password, role: role, isFirst: isFirst), of: name)
        let (change, lsn) = try commit(&call) {
            let (key, now) = (APIKey(), WallClock.system.microseconds())
            var user = User(
                name: name, role: role, databases: databases, passwordHash: PasswordHash(of: password).text,
                apiKey: key.stored(lifetime: lifetime, from: now), createdAt: now)
            user.limits = limits ?? TenantLimits()
            return Change(edit: .adding(user), key: key, passwordHash: user.passwordHash)
        }
        remember(password, change)
        log("user created", name, session, ["role": "\(role.rawValue)"])
        let entries: [MessagePackValue.Entry] = [
            .init("message", .string("User '\(name)' created successfully" + change.otherClusters)),
            .init("username", .string(name)), .init("api_key", change.key.map { .string($0.text) } ?? .null),
            .init("role", .string(role.rawValue)), .init("note", "Save the API key! It is only shown once."),
        ]
        return Reply(.map(entries), committedAt: lsn)
    }

    func delete(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Reply {
        let name = try UserRequest(payload).username()
        try call.applyWriteConcern(fields, policy)
        try refuseLockout(.remove, of: name)
        let (change, lsn) = try commit(&call) { Change(edit: .removing(name)) }
        log("user deleted", name, session)
        return Reply(["message": .string("User '\(name)' deleted successfully" + change.otherClusters)], committedAt: lsn)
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
        let (change, lsn) = try commit(&call) {
            let (hash, now): (String, Int64) = (PasswordHash(of: password).text, WallClock.system.microseconds())
            return Change(edit: .changing(name) { ($0.passwordHash, $0.passwordChangedAt) = (hash, now) }, passwordHash: hash)
        }
        passwordChanged(to: password, change, &session)
        return Reply(
            ["message": .string("Password changed successfully for user '\(name)'" + change.otherClusters)], committedAt: lsn)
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
        let (change, lsn) = try commit(&call) {
            let (hash, now): (String?, Int64) = (password.map { PasswordHash(of: $0).text }, WallClock.system.microseconds())
            var edit = AccountEdit.changing(name) { (user: inout User) throws(DocumentError) in
                if let hash { (user.passwordHash, user.passwordChangedAt) = (hash, now) }
                if let limits { user.limits = limits }
                user.setAccess(role: role, databases: databases)
                try key?.assign(to: &user, lifetime: lifetime, overlap: overlap, now: now)
            }
            if role != nil { edit.parts.insert(.role) }
            if limits != nil { edit.parts.insert(.limits) }
            edit.setsGrants = databases != nil
            return Change(edit: edit, key: key, passwordHash: hash)
        }
        if let password { passwordChanged(to: password, change, &session) }
        log("user changed", name, session, ["role": "\((role ?? before.role).rawValue)"])
        var entries: [MessagePackValue.Entry] = [
            .init("message", .string("User '\(name)' changed successfully" + change.otherClusters)),
            .init("username", .string(name)), .init("role", .string((role ?? before.role).rawValue)),
        ]
        if let key = change.key { entries.append(.init("api_key", .string(key.text))) }
        return Reply(.map(entries), committedAt: lsn)
    }

    /// Commits a change once the account's copies on other clusters have taken it. If one has not, the
    /// account here is as before, so the command can be repeated.
    private func commit(_ call: inout Call, _ decide: () -> Change) throws(DocumentError) -> (Change, LSN) {
        let durability: Durability = try fields.catalogDurability(policy)
        if executor.task?.forwarding == nil {
            var change: Change = decide()
            let plan: AccountPlan = try catalog.plan(change.edit)
            change.otherClusters = otherClusters(of: change.edit.name, plan)
            if plan.deliveries.isEmpty { return (change, try catalog.commit(change.edit, durability: durability)) }
            executor.task?.forwarding = AccountForwarding(errand: try courier.send(plan), change: change)
        }
        guard let forwarding = executor.task?.forwarding, let change = forwarding.change else {
            invariantViolated("accounts are changed in the work pool")
        }
        try forwarding.errand.wait(&call)
        return (change, try catalog.commit(change.edit, after: forwarding.errand.plan, durability: durability))
    }

    private func otherClusters(of name: String, _ plan: AccountPlan) -> String {
        func names(_ links: [AccountLink]) -> String {
            Set(links.flatMap(\.clusters).map { $0.addresses.joined(separator: ",") }).sorted().joined(separator: " and ")
        }
        let view: CatalogView = catalog.view
        guard let user = view.users[name], user.isDetached || !user.isRestricted else {
            return plan.deliveries.isEmpty ? "" : ", also on \(names(plan.deliveries.map(\.link)))"
        }
        let links: [AccountLink] = view.links(of: user)
        return links.isEmpty ? "" : "; an account of that name on \(names(links)) is separate"
    }

    /// CONFLICT for a change after which one member of the cluster could not log in to another.
    private func refuseLockout(_ change: Lockout.Change, of name: String) throws(DocumentError) {
        if !change.isAddition, catalog.view.users[name] == nil { throw Catalog.noSuchUser(name) }
        guard let reason = Lockout.reason(change, of: name, members: authenticator.members.known) else { return }
        throw DocumentError(.conflict, reason, details: [.init("username", .string(name))])
    }

    /// Other sessions of the user must log in again; this one stays valid.
    private func passwordChanged(to password: [UInt8], _ change: Change, _ session: inout Session) {
        if session.principal?.user.name == change.edit.name, let hash = change.passwordHash {
            session.principal = session.principal?.takingPassword(hash)
        }
        remember(password, change)
        log("password changed", change.edit.name, session)
    }

    /// A password in the form of an API key is a random one, with which nobody logs in.
    private func remember(_ password: [UInt8], _ change: Change) {
        guard let user = catalog.view.users[change.edit.name], user.passwordHash == change.passwordHash,
            APIKey(parsing: String(decoding: password, as: UTF8.self)) == nil
        else { return }
        authenticator.note(password, of: user, isLogin: false)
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
            ] + limits.entries + (hasNoAccess ? [.init("no_access", true)] : []))
    }
}
