import NexaDocumentModel
import NexaWire

/// How the applications of a database log in to the source of a move. The target has to accept the
/// same, since a client that is redirected keeps its credentials and TLS settings.
package struct MoveLogins: MoveRecord {
    /// What a node asks of every client.
    package struct Rules: Sendable {
        package var requiresLogin: Bool = false
        package var requiresTLS: Bool = false
        package var requiresCertificate: Bool = false
        package var logsInByCertificate: Bool = false

        package init() {}
    }

    /// An account that can use the database, with what the source has seen of its logins.
    package struct Login: MoveRecord {
        /// The most that it may do in the database.
        let role: Role
        let limits: TenantLimits
        package let name: String
        /// With the account's creation, this tells a password from all others.
        private let createdAt: Int64
        private let passwordChangedAt: Int64
        private let hasGrants: Bool
        package var usesPassword: Bool = false
        /// A hash with which another node can compare a password that it has seen.
        package var passwordProof: String?
        /// The hashes of the valid API keys that have been used.
        package var keys: [[UInt8]] = []
        package var usesCertificate: Bool = false

        package init(_ user: User, in database: String) {
            let granted: Role = user.grants(in: database).values.max { $1.covers($0) && $0 != $1 } ?? user.role
            (name, role, limits) = (user.name, granted.covers(user.role) ? user.role : granted, user.limits)
            (createdAt, passwordChangedAt, hasGrants) = (user.createdAt, user.passwordChangedAt ?? 0, user.isRestricted)
        }

        package init(_ fields: MoveFields) throws(DocumentError) {
            (name, limits) = (try fields.text("name"), TenantLimits(in: fields.map))
            role = try fields.read("role") { $0.stringValue.flatMap(Role.init) }
            createdAt = try fields.read("created_at", \.intValue)
            passwordChangedAt = try fields.read("password_changed_at", \.intValue)
            (hasGrants, usesPassword) = (fields.flag("grants"), fields.flag("password"))
            (passwordProof, usesCertificate) = (fields.map["proof"]?.stringValue, fields.flag("certificate"))
            for key in try fields.array("keys") { keys.append(try MoveFields(["keys": key]).bytes("keys")) }
        }

        package var value: MessagePackValue {
            [
                "name": .string(name), "role": .string(role.rawValue), "limits": limits.value, "created_at": .int(createdAt),
                "password_changed_at": .int(passwordChangedAt), "grants": .bool(hasGrants), "password": .bool(usesPassword),
                "proof": passwordProof.map { .string($0) } ?? .null, "keys": .array(keys.map { .binary($0) }),
                "certificate": .bool(usesCertificate),
            ]
        }

        /// Why it would not work as `user` of the target; nil if it would.
        fileprivate func problem(as user: User, in database: String, isSamePassword: (User, String) -> Bool?) -> String? {
            let mayUseAll: Bool = !user.isRestricted || user.databases[database]?.covers(role) == true
            guard user.role.covers(role), hasGrants || mayUseAll else {
                return "lacks the role \(role.rawValue) in the database on the target"
            }
            if let kind = TenantLimits.Kind.allCases.first(where: { user.limits[$0] ?? .max < limits[$0] ?? .max }) {
                return "has a lower \(kind.rawValue) on the target"
            }
            guard keys.allSatisfy(user.keys.map(\.hash).contains) else {
                return "logs in with an API key that the target's account of that name lacks: keys move only with an "
                    + "account that has grants"
            }
            guard usesPassword, (createdAt, passwordChangedAt) != (user.createdAt, user.passwordChangedAt ?? 0) else {
                return nil
            }
            switch passwordProof.flatMap({ isSamePassword(user, $0) }) {
            case true?: return nil
            case false?: return "has another password on the target"
            case nil where passwordProof == nil: return "is one of too many accounts whose passwords would have to be compared"
            case nil: return "may have another password on the target: log in to its leader with the source's password once"
            }
        }
    }

    private let rules: Rules
    private let users: [Login]
    private let accounts: MoveAccounts

    package init(_ rules: Rules, users: [Login], accounts: MoveAccounts) {
        (self.rules, self.users, self.accounts) = (rules, users, accounts)
    }

    package init(_ fields: MoveFields) throws(DocumentError) {
        var rules = Rules()
        (rules.requiresLogin, rules.requiresTLS) = (try fields.value("required"), fields.flag("tls"))
        (rules.requiresCertificate, rules.logsInByCertificate) = (fields.flag("certificate"), fields.flag("tls_login"))
        let accounts: MoveFields = fields.has("accounts") ? try fields.fields("accounts") : MoveFields(["users": []])
        self.init(rules, users: try fields.value("users"), accounts: try MoveAccounts(accounts))
    }

    package var value: MessagePackValue {
        [
            "required": .bool(rules.requiresLogin), "tls": .bool(rules.requiresTLS),
            "certificate": .bool(rules.requiresCertificate), "tls_login": .bool(rules.logsInByCertificate),
            "users": users.moveValue, "accounts": accounts.value,
        ]
    }

    /// The target's accounts that the move changes. Throws if it cannot take the source's.
    package func accountChanges(in database: String, of target: CatalogView, merges: Bool) throws(DocumentError)
        -> [String: User?]
    {
        try accounts.changes(in: database, of: target, merges: merges)
    }

    /// Why an application would be locked out of a target with the rules `target`; nil if none would.
    /// - Parameters:
    ///   - account: the target's account of a name after the move.
    ///   - isSamePassword: compares its password with a proof; nil if the target has not seen it.
    package func problem(
        in database: String, on target: Rules, account: (String) -> User?, isSamePassword: (User, String) -> Bool?
    ) -> String? {
        guard target.requiresLogin == rules.requiresLogin else {
            return "Only the \(target.requiresLogin ? "target" : "source") requires a login: give both the same `auth`"
        }
        if target.requiresTLS, !rules.requiresTLS { return "Only the target requires TLS: give both the same `tls-mode`" }
        if target.requiresCertificate, !rules.requiresCertificate {
            return "Only the target requires client certificates: give both a `tls-ca`"
        }
        // An account without grants does not move, since it would get access to all databases of the target.
        let missing: [String] = users.map(\.name).filter { account($0) == nil }
        if target.requiresLogin, !missing.isEmpty {
            let names: String = printable(missing.joined(separator: ", "), characterCountMax: 300)
            return "The target lacks accounts that may use the database: \(names). Create them there"
        }
        for login in users {
            guard let user = account(login.name) else { continue }
            if login.usesCertificate, !target.logsInByCertificate {
                return "'\(user.name)' logs in by certificate: give the target `tls-login`"
            }
            if let problem = login.problem(as: user, in: database, isSamePassword: isSamePassword) {
                return "'\(user.name)' \(problem)"
            }
        }
        return nil
    }
}
