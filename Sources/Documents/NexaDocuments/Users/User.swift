/// An account of a store. Secrets are here as hashes only, so the data directory reveals no password and no API key.

import NexaDocumentModel
import NexaWire

package struct User: Equatable, Sendable {
    /// The most accounts of one store; each costs a few hundred bytes of memory.
    package static let countMax = 10_000

    package let name: String
    package var role: Role
    /// Its grants: the most that it may do in each database. `database/collection` names a
    /// collection. To release 1.0 that is a database which cannot exist.
    package internal(set) var databases: [String: Role]
    /// Whether it is confined to its grants. It stays so when the last of them ends.
    package internal(set) var isRestricted: Bool
    package var limits = TenantLimits()
    /// Argon2id, in the usual text form with its salt and cost.
    package var passwordHash: String
    package var apiKey: StoredKey?
    /// The key that `apiKey` has replaced, which holds until its `expiresAt`.
    package var previousKey: StoredKey?
    /// Microseconds since 1970. Tells an account from a later one of the same name.
    package let createdAt: Int64
    package var passwordChangedAt: Int64?
    /// The stamp of its last change, which orders the changes of its copies on other clusters.
    var changedAt: Int64 = 0
    /// Its changes are not forwarded to other clusters.
    package internal(set) var isDetached: Bool = false
    /// The databases in which a move to this cluster has given it grants, or will replace them.
    var imported: Set<String> = []
    /// The ways to its copies that its grants no longer show, by the name of the database.
    var keptLinks: [String: KeptLink] = [:]
    /// Of a copy that another cluster's CREATE_USER has made: that cluster's `AccountLink.origin`, by
    /// database. Emptied by a later change of its grants, and by any command on this cluster.
    var origins: [String: UInt64] = [:]

    /// What is kept of an API key.
    package struct StoredKey: Equatable, Sendable {
        package var hash: [UInt8]
        /// Its first characters, which tell people which key it is.
        package var prefix: String
        /// Microseconds since 1970; nil: never.
        package var expiresAt: Int64?
        /// What its successor inherits. Nil if it never expires, or was stored without this.
        package var lifetimeSeconds: Int64?

        package init(hash: [UInt8], prefix: String, expiresAt: Int64? = nil, lifetimeSeconds: Int64? = nil) {
            (self.hash, self.prefix, self.expiresAt, self.lifetimeSeconds) = (hash, prefix, expiresAt, lifetimeSeconds)
        }
    }

    package var keys: [StoredKey] { [apiKey, previousKey].compactMap(\.self) }

    package func hasKey(hash: [UInt8], at now: Int64) -> Bool { keys.contains { $0.hash == hash && now < $0.expiresAt ?? .max } }

    /// The present key holds until `overlapEnd`, or its own expiry if that is earlier. Nil ends it at once.
    package mutating func replaceKey(with key: StoredKey, overlapEnd: Int64?) {
        previousKey = overlapEnd.flatMap { end in
            apiKey.map { StoredKey(hash: $0.hash, prefix: $0.prefix, expiresAt: min(end, $0.expiresAt ?? .max)) }
        }
        apiKey = key
    }

    /// Nil leaves either as it is, and empty `grants` lift the restriction. A role that cannot be
    /// restricted has neither grants nor limits.
    package mutating func setAccess(role newRole: Role?, databases grants: [String: Role]?) {
        role = newRole ?? role
        if let grants { (databases, isRestricted) = (grants, !grants.isEmpty) }
        if !role.isForTenants { (databases, isRestricted, limits) = ([:], false, TenantLimits()) }
        imported = imported.intersection(grantedDatabases)
    }

    package init(
        name: String, role: Role, databases: [String: Role] = [:], passwordHash: String, apiKey: StoredKey? = nil,
        createdAt: Int64
    ) {
        self.name = name
        self.role = role
        self.databases = databases
        isRestricted = !databases.isEmpty
        self.passwordHash = passwordHash
        self.apiKey = apiKey
        self.createdAt = createdAt
    }
}

// MARK: - As it is stored

extension User {
    /// Stands for the grants of a restricted user that has none. A stored user without `databases`
    /// has all of them; this key names nothing, so every release reads it as no access.
    private static let noGrant: String = "/"

    /// The entry's value in the catalog: a map whose unknown fields are ignored. See `CatalogRecord`.
    var storedValue: [UInt8] {
        var entries: [MessagePackValue.Entry] = [
            .init("role", .string(role.rawValue)), .init("password", .string(passwordHash)), .init("created_at", .int(createdAt)),
        ]
        if let passwordChangedAt { entries.append(.init("password_changed_at", .int(passwordChangedAt))) }
        // A key that expires has another name, so that release 1.0 refuses it instead of accepting it for ever.
        for (name, key) in [("expiring_key", apiKey), ("previous_key", previousKey)] {
            guard let key else { continue }
            if let end = key.expiresAt {
                entries.append(.init(name, [.binary(key.hash), .string(key.prefix), .int(end)]))
            } else {
                entries += [.init("key", .binary(key.hash)), .init("key_prefix", .string(key.prefix))]
            }
        }
        if let seconds = apiKey?.lifetimeSeconds { entries.append(.init("key_lifetime", .int(seconds))) }
        if isRestricted {
            let permissions = (databases.isEmpty ? [Self.noGrant: .read] : databases).sorted { $0.key < $1.key }
            entries.append(.init("databases", .map(permissions.map { .init($0.key, .string($0.value.rawValue)) })))
        }
        if changedAt > 0 { entries.append(.init("changed_at", .int(changedAt))) }
        if isDetached { entries.append(.init("detached", true)) }
        if !imported.isEmpty { entries.append(.init("imported", imported.sorted().moveValue)) }
        if !origins.isEmpty {
            entries.append(.init("origins", .map(origins.sorted { $0.key < $1.key }.map { .init($0.key, .uint($0.value)) })))
        }
        if !keptLinks.isEmpty {
            entries.append(.init("links", .map(keptLinks.sorted { $0.key < $1.key }.map { .init($0.key, $0.value.value) })))
        }
        return MessagePackValue.map(entries + limits.entries).encoded()
    }

    /// Nil when the value makes no sense: an account that cannot be read in full must not grant anything.
    init?(name: String, storedValue: UnsafeRawBufferPointer) {
        guard let map = try? MessagePackValue(decoding: storedValue), let role = map["role"]?.stringValue.flatMap(Role.init),
            let passwordHash = map["password"]?.stringValue, let createdAt = map["created_at"]?.intValue
        else { return nil }
        self.init(name: name, role: role, passwordHash: passwordHash, createdAt: createdAt)
        limits = TenantLimits(in: map)
        passwordChangedAt = map["password_changed_at"]?.intValue
        if case .binary(let hash)? = map["key"] {
            apiKey = StoredKey(hash: hash, prefix: map["key_prefix"]?.stringValue ?? "")
        }
        func expiring(_ name: String) -> StoredKey? {
            guard let parts = map[name]?.arrayValue, parts.count == 3, case .binary(let hash) = parts[0],
                let prefix = parts[1].stringValue, let end = parts[2].intValue
            else { return nil }
            return StoredKey(hash: hash, prefix: prefix, expiresAt: end)
        }
        (apiKey, previousKey) = (expiring("expiring_key") ?? apiKey, expiring("previous_key"))
        apiKey?.lifetimeSeconds = map["key_lifetime"]?.intValue
        (changedAt, isDetached) = (map["changed_at"]?.intValue ?? 0, map["detached"] == true)
        guard (0...Int64(MoveFields.numberMax)).contains(changedAt) else { return nil }
        imported = Set(map["imported"]?.arrayValue?.compactMap(\.stringValue) ?? [])
        for entry in map["origins"]?.mapValue ?? [] {
            guard let database = entry.key.stringValue, let origin = entry.value.intValue, origin >= 0 else { return nil }
            origins[database] = UInt64(origin)
        }
        for entry in map["links"]?.mapValue ?? [] {
            guard let database = entry.key.stringValue, let link = try? KeptLink(MoveFields(entry.value)) else { return nil }
            keptLinks[database] = link
        }
        guard let permissions = map["databases"] else { return }
        guard let entries = permissions.mapValue else { return nil }
        for entry in entries {
            guard let database = entry.key.stringValue, let role = entry.value.stringValue.flatMap(Role.init) else { return nil }
            databases[database] = role
        }
        isRestricted = !databases.isEmpty
        databases[Self.noGrant] = nil
    }
}

extension User: MoveRecord {
    package var value: MessagePackValue { ["name": .string(name), "entry": .binary(storedValue)] }

    package init(_ fields: MoveFields) throws(DocumentError) {
        let (name, entry): (String, [UInt8]) = (try fields.text("name"), try fields.bytes("entry"))
        guard NameRules.isValidUserName(name), let user = entry.withUnsafeBytes({ User(name: name, storedValue: $0) }),
            user.databases.allSatisfy({ $0.value.isForTenants && User.subject(ofGrant: $0.key) != nil })
        else { throw DocumentError(.badRequest, "An account is malformed", details: [.init("field", "entry")]) }
        self = user
    }
}
