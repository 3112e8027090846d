// A grant is stored under the name of its database, and belongs to the database that has the name,
// or else to the next one. That is as good as its id: the record that ends a database ends its grants.

import NexaDocumentModel
import NexaStorage
import NexaSystem

extension User {
    /// Splits a key of `databases`. Nil if a name in it is invalid.
    package static func subject(ofGrant key: String) -> (database: String, collection: String?)? {
        let names: [String] = key.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        guard names.count <= 2, names.allSatisfy({ Array($0.utf8).withUnsafeBytes { NameRules.isValidName($0) } }) else {
            return nil
        }
        return (names[0], names.count == 2 ? names[1] : nil)
    }

    /// Those of its grants that name a database or one of its collections.
    package func grants(in database: String) -> [String: Role] { databases.filter { Self.isGrant($0.key, in: database) } }

    package func hasGrants(in database: String) -> Bool { databases.keys.contains { Self.isGrant($0, in: database) } }

    /// It has lost its last grant.
    package var hasNoAccess: Bool { isRestricted && databases.isEmpty }

    var grantedDatabases: Set<String> { Set(databases.keys.map { String($0.prefix { $0 != "/" }) }) }

    static func isGrant(_ key: String, in database: String) -> Bool { key == database || key.hasPrefix(database + "/") }

    mutating func replaceGrants(in database: String, by new: [String: Role]) {
        invariant(isRestricted, "only a restricted user has grants")
        databases = databases.filter { !Self.isGrant($0.key, in: database) }.merging(new) { $1 }
        if new.isEmpty { imported.remove(database) }
    }

    /// The account as another cluster gets it with `database`.
    func copy(for database: String) -> User {
        var copy: User = self
        (copy.databases, copy.isRestricted) = (grants(in: database), true)
        (copy.isDetached, copy.imported, copy.keptLinks, copy.origins) = (false, [], [:], [:])
        return copy
    }

    /// The account without `database`, for which alone it may have been on this cluster; nil if so.
    func leaving(_ database: String) -> User? {
        var rest: User = self
        rest.replaceGrants(in: database, by: [:])
        rest.keptLinks[database] = nil
        return rest.databases.isEmpty && rest.keptLinks.isEmpty ? nil : rest
    }
}

extension DatabaseChange {
    func addGrants(_ effect: Effect) throws(DocumentError) {
        // Clients log in at a former owner, and need their grants to be redirected.
        if isOfCopy { return }
        let secret: String? = view.placement(of: name).flatMap { $0.linkedClusters.isEmpty ? nil : $0.sharedSecret }
        var changed: [User] = []
        for var user in view.users.all where user.hasGrants(in: name) {
            let grants: [String: Role] = user.grants(in: name)
            user.replaceGrants(in: name, by: [:])
            if case .follow(let target) = effect {
                for (key, role) in grants { user.databases[target + key.dropFirst(name.count)] = role }
            }
            // The placement stays with the old name, and with it the way to the account's copies. A link
            // without a secret only refuses changes, which a dropped database does not justify.
            if let secret, !secret.isEmpty || effect != .end { user.keptLinks[name] = KeptLink(secret: secret) }
            changed.append(user)
        }
        catalog.putUsers(changed, to: batch)
    }
}

extension Catalog {
    /// Adds to the record that makes `copy` the owner. A cluster that does not serve a name has the
    /// grants of every database that has had it elsewhere, since a drop is not forwarded and the grants
    /// of a successor are. Under `changes`.
    func endForeignGrants(in database: String, reinstating copy: Placement, as owner: Placement, to batch: WriteBatch) {
        func isForeign(_ user: User) -> Bool {
            guard copy.isImport else { return !copy.areGrantsOfCopy }
            // The cutover has brought those of the copy, but a copy that is reopened can be replaced.
            if user.imported.contains(database) { return copy.phase != .ready }
            // Other grants have waited for the database.
            return !copy.owned.isEmpty || user.keptLinks[database]?.redirects == true
        }
        let isLinked: Bool = !owner.sharedSecret.isEmpty && !owner.linkedClusters.isEmpty
        var changed: [User] = []
        for var user in view.users.all where user.hasGrants(in: database) && isForeign(user) {
            user.replaceGrants(in: database, by: [:])
            user.keptLinks[database] = isLinked ? KeptLink(secret: owner.sharedSecret) : nil
            changed.append(user)
        }
        putUsers(changed, to: batch)
    }

    /// Adds to the record that begins an import onto a cluster that has yielded. That has no generation
    /// left to show that it has had the name, so its grants would pass for ones that wait for the
    /// database. As those of an earlier move, they end with the import. Under `changes`.
    func outdateGrants(in database: String, to batch: WriteBatch) {
        for var user in view.users.all where user.hasGrants(in: database) {
            if user.imported.insert(database).inserted { putUsers([user], to: batch) }
        }
    }

    /// Adds to the record that deletes the placement `old`. It frees the name, so no grant may be left
    /// for a later database. Under `changes`.
    func endAccounts(of database: String, after old: Placement, to batch: WriteBatch) {
        let before: CatalogView = view
        var changed: [String: User?] = [:]
        for var user in before.users.all where user.hasGrants(in: database) {
            if old.isImport {
                if user.imported.contains(database) { changed.updateValue(user.leaving(database), forKey: user.name) }
                continue
            }
            let redirects: Bool = before.directoryMembership != nil
            if !redirects { user.replaceGrants(in: database, by: [:]) }
            user.keptLinks[database] = KeptLink(
                secret: old.sharedSecret, generation: old.generation, cluster: old.linkedClusters.first?.addresses ?? [],
                redirects: redirects)
            changed[user.name] = user
        }
        putUsers(changed, to: batch)
    }
}
