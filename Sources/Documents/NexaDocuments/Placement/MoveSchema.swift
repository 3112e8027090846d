import CSupport
import NexaDocumentModel
import NexaSystem
import NexaWire

/// All that the catalog has about one database. A move compares the schemas of source and target
/// instead of replaying catalog records. A collection is the same on both if its name and its time of
/// creation are; so one that is renamed or replaced during a move is copied again.
package struct MoveSchema {
    package struct Member {
        package let name: String
        let createdAt: Int64
        let dimensions: Int?
        let settings: CollectionSettings
        /// The CREATE_INDEX of each index that is ready.
        package let indexes: [MessagePackValue]
    }

    /// In the order of their names.
    package private(set) var collections: [Member] = []
    let limits: TenantLimits
    /// Those with grants in the database, and with no others.
    private(set) var users: [User] = []
    package let buildingCount: Int

    package init(of database: String, in view: CatalogView) throws(DocumentError) {
        guard let all = view.collections(of: database) else { throw Catalog.noSuchDatabase(database) }
        collections = all.map { collection in
            Member(
                name: collection.name, createdAt: collection.createdAt, dimensions: collection.vectorDimensions,
                settings: collection.settings,
                indexes: collection.indexes.filter { $0.state == .ready }.map { .map($0.definitionFields) })
        }
        limits = view.limits(of: database) ?? TenantLimits()
        buildingCount = all.reduce(0) { $0 + $1.indexes.count { $0.state == .building } }
        users = view.users.all.compactMap { $0.confined(to: database) }
    }

    package var value: MessagePackValue {
        let members: [MessagePackValue] = collections.map { member in
            [
                "name": .string(member.name), "created_at": .int(member.createdAt),
                "dimensions": member.dimensions.map { .int(Int64($0)) } ?? .null, "settings": .map(member.settings.entries),
                "indexes": .array(member.indexes),
            ]
        }
        return [
            "collections": .array(members), "limits": limits.value, "building": .int(Int64(buildingCount)),
            "users": .array(users.map { ["name": .string($0.name), "entry": .binary($0.storedValue)] }),
        ]
    }

    /// Changes with the schema.
    package var digest: String { Hex.string(value.encoded().withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }) }

    package init(_ fields: MoveFields, of database: String) throws(DocumentError) {
        (limits, buildingCount) = (TenantLimits(in: fields.map), Int(try fields.number("building")))
        for member in try fields.array("collections").map(MoveFields.init) {
            let (name, settings): (String, MoveFields) = (try member.text("name"), try member.fields("settings"))
            let dimensions: Int? = member.has("dimensions") ? Int(try member.number("dimensions")) : nil
            try Catalog.check(name, isNameOf: "collection")
            try Catalog.check(dimensions: dimensions)
            guard collections.last?.name ?? "" < name else { throw DocumentError(.badRequest, "'collections' must be sorted") }
            collections.append(
                Member(
                    name: name, createdAt: try member.read("created_at", \.intValue), dimensions: dimensions,
                    settings: CollectionSettings(
                        validator: try Validator(stored: settings.map), hasBeforeImages: settings.flag("before_images")),
                    indexes: try member.array("indexes")))
        }
        for each in try fields.array("users").map(MoveFields.init) {
            let (name, entry): (String, [UInt8]) = (try each.text("name"), try each.bytes("entry"))
            guard NameRules.isValidUserName(name),
                let user = entry.withUnsafeBytes({ User(name: name, storedValue: $0) })?.confined(to: database)
            else { throw DocumentError(.badRequest, "'users' is malformed", details: [.init("field", "users")]) }
            users.append(user)
        }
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
