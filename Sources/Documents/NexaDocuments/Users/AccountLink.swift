import NexaDocumentModel
import NexaWire

/// The way from an account to its copies on other clusters: a database that has moved between them.
/// A former owner leads only towards the present one, which leads to all former ones.
package struct AccountLink: Equatable, Sendable {
    package struct Cluster: Equatable, Sendable {
        package let addresses: [String]
        /// It has the database, or knows where that is. A former owner may have forgotten it.
        package let leadsToOwner: Bool
    }

    package let database: String
    /// Empty if the last move has made none.
    package let secret: String
    package let generation: UInt64
    package internal(set) var clusters: [Cluster]
    /// This cluster serves the database, or is about to.
    let isHolder: Bool
    /// The account's grants under this name are those in the linked database.
    let carriesGrants: Bool
    /// The first generation that this cluster has owned, which tells it from the other owners.
    let origin: UInt64?

    init(_ database: String, _ placement: Placement) {
        (self.database, secret, generation) = (database, placement.sharedSecret, placement.generation)
        (clusters, isHolder, carriesGrants) = (placement.linkedClusters, placement.phase != .released, true)
        origin = placement.owned.keys.min()
    }

    init(_ database: String, _ kept: KeptLink) {
        (self.database, secret, generation) = (database, kept.secret, kept.generation)
        clusters = kept.cluster.isEmpty ? [] : [Cluster(addresses: kept.cluster, leadsToOwner: true)]
        (isHolder, carriesGrants, origin) = (false, kept.redirects, nil)
    }
}

/// What an account keeps of a link when the redirect is forgotten, or a drop or rename takes its grants.
struct KeptLink: Equatable, MoveRecord {
    let secret: String
    var generation: UInt64 = 0
    /// Empty if the placement of the name has the addresses, or the cluster is detached.
    var cluster: [String] = []
    /// The account still has its grants, so that the directory redirects its clients.
    var redirects: Bool = false

    var value: MessagePackValue {
        ["secret": .string(secret), "generation": .uint(generation), "cluster": cluster.moveValue, "redirects": .bool(redirects)]
    }
}

extension KeptLink {
    init(_ fields: MoveFields) throws(DocumentError) {
        self.init(
            secret: try fields.text("secret"), generation: try fields.number("generation"), cluster: try fields.texts("cluster"),
            redirects: fields.flag("redirects"))
    }
}

extension Placement {
    /// The target of a running move is not among them: it gets the accounts with the schema, whose
    /// digest the release compares.
    var linkedClusters: [AccountLink.Cluster] {
        var clusters: [AccountLink.Cluster] = []
        for (_, cluster) in linkedGenerations where !clusters.contains(where: { $0.addresses == cluster.addresses }) {
            clusters.append(cluster)
        }
        return clusters
    }

    private var linkedGenerations: [(generation: UInt64, cluster: AccountLink.Cluster)] {
        var all: [(generation: UInt64, cluster: AccountLink.Cluster)] = []
        if !servesReads { all.append((generation, .init(addresses: peer, leadsToOwner: true))) }
        for each in 0..<generation where phase != .released && owned[each] == nil {
            all.append((each, .init(addresses: formerOwners[Int(each)], leadsToOwner: false)))
        }
        return all.filter { !$0.cluster.addresses.isEmpty && !detached.contains($0.generation) }
    }

    /// Without the cluster that has `address`; nil if it leads to no such cluster.
    func detaching(_ address: String) -> Placement? {
        let ended: [UInt64] = linkedGenerations.filter { $0.cluster.addresses.contains(address) }.map(\.generation)
        guard !ended.isEmpty else { return nil }
        var next: Placement = self
        next.detached += ended
        // The disks of a cluster that is gone must not open this one. The next move makes a new secret.
        if phase == .owner, next.linkedGenerations.isEmpty { next.sharedSecret = "" }
        return next
    }
}

extension CatalogView {
    /// The links of an account, in the order of their databases. One without grants has no copies, but
    /// the owner of a database that has left may have its namesake. Admins are each cluster's own.
    package func links(of user: User) -> [AccountLink] {
        guard user.role.isForTenants else { return [] }
        var databases: Set<String> = user.grantedDatabases
        if !user.isRestricted { databases = Set(table.closed.keys.filter { placement(of: $0)?.phase == .released }) }
        var links: [AccountLink] = []
        for (database, kept) in user.keptLinks {
            if placement(of: database)?.sharedSecret == kept.secret {
                databases.insert(database)
            } else {
                links.append(AccountLink(database, kept))
            }
        }
        links += databases.compactMap { database in placement(of: database).map { AccountLink(database, $0) } }
        return links.filter { !$0.clusters.isEmpty }.sorted { ($0.database, $0.secret) < ($1.database, $1.secret) }
    }

    /// The link through which the holder of `secret` may reach the account `name`; nil if there is none.
    package func link(through database: String, secret: String, to name: String) -> AccountLink? {
        if let placement = placement(of: database), Placement.isSameSecret(secret, placement.sharedSecret) {
            return AccountLink(database, placement)
        }
        guard let kept = users[name]?.keptLinks[database], Placement.isSameSecret(secret, kept.secret) else { return nil }
        return AccountLink(database, kept)
    }
}
