import NexaDocuments

/// How each account has logged in to this node since it started, for the check before a move.
///
/// Stored hashes have different salts, so two clusters cannot tell from them whether an account has the
/// same password on both. A node that has seen a password therefore keeps a digest of it in memory. The
/// digest never leaves the process: a *proof* is its Argon2id hash under a new salt, and as hard to
/// reverse as the stored hash.
package struct LoginHistory: Sendable {
    package struct Entry: Sendable {
        fileprivate let createdAt: Int64
        fileprivate var password: (storedHash: String, digest: [UInt8], proof: String?)?
        fileprivate var hasUsedPassword: Bool = false
        package fileprivate(set) var keys: Set<[UInt8]> = []
        package fileprivate(set) var usesCertificate: Bool = false
        /// Of an admin: the default databases of its connections.
        package fileprivate(set) var databases: Set<String> = []

        /// A password that was only set counts unless the account logs in by other means.
        package var usesPassword: Bool { password != nil && (hasUsedPassword || (keys.isEmpty && !usesCertificate)) }
        package var proof: String? { password?.proof }

        /// Takes an Argon2 run. Nil if the password has not been seen.
        package func makeProof() -> String? { password.map { PasswordHash(of: $0.digest).text } }

        /// Takes an Argon2 run. Nil if the password has not been seen.
        package func matches(proof: String) -> Bool? { password.map { PasswordHash(parsing: proof)?.matches($0.digest) == true } }
    }

    private var entries: [String: Entry] = [:]

    package init() {}

    /// Without the passwords and keys that `user` no longer has.
    package subscript(user: User) -> Entry {
        guard var entry = entries[user.name], entry.createdAt == user.createdAt else { return Entry(createdAt: user.createdAt) }
        if entry.password?.storedHash != user.passwordHash { entry.password = nil }
        if !entry.keys.isEmpty { entry.keys.formIntersection(user.keys.map(\.hash)) }
        return entry
    }

    package static func digest(of password: [UInt8], for name: String) -> [UInt8] {
        PasswordHash.derive(password, cost: .cheap, salt: Array("nexadb login of \(name)".utf8), count: 32)
    }

    /// Whether a login by password would add nothing.
    package func hasPasswordLogin(of user: User) -> Bool {
        entries[user.name].map { $0.hasUsedPassword && $0.password?.storedHash == user.passwordHash } ?? false
    }

    package mutating func note(passwordDigest digest: [UInt8], of user: User, isLogin: Bool) {
        update(user) { entry in
            entry.password = (user.passwordHash, digest, nil)
            if isLogin { entry.hasUsedPassword = true }
        }
    }

    package mutating func note(proof: String, of user: User) { update(user) { $0.password?.proof = proof } }

    /// A login by an API key or a certificate.
    package mutating func note(_ principal: Principal) {
        switch principal.proof {
        case .password: break
        case .key(let hash): update(principal.user) { $0.keys.insert(hash) }
        case .certificate: update(principal.user) { $0.usesCertificate = true }
        }
    }

    package mutating func note(defaultDatabase database: String, of user: User) {
        update(user) { if $0.databases.count < Catalog.databaseCountMax { $0.databases.insert(database) } }
    }

    private mutating func update(_ user: User, _ change: (inout Entry) -> Void) {
        var entry: Entry = self[user]
        entries[user.name] = nil
        if entries.count >= LoginMemory.entryCountMax, let other = entries.keys.first { entries[other] = nil }
        change(&entry)
        entries[user.name] = entry
    }
}
