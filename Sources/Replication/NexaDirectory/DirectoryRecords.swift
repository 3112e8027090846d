/// Which cluster has a database. Ownership is in the clusters' own logs. An entry routes clients,
/// arbitrates new names, and tells a cluster whose log has gone back what it has missed.
package struct DirectoryEntry: Equatable, Sendable {
    package var cluster: String
    /// Grows with each move of the database.
    package var generation: UInt64
    /// The database's id. Nil while the name is only claimed.
    package var id: String?
    /// That of its placement, which outlives a drop. Nil before the first move.
    package var lineage: String?

    package init(cluster: String, generation: UInt64, id: String? = nil, lineage: String? = nil) {
        (self.cluster, self.generation, self.id, self.lineage) = (cluster, generation, id, lineage)
    }

    /// Which of the other clusters' databases gets the name when this entry's cluster is removed:
    /// the newest copy, unless it is outdated, or else another database of that name.
    package func heir(among held: [DirectoryEntry]) -> DirectoryEntry? {
        let copies: [DirectoryEntry] = held.filter { DirectoryRule.isSameDatabase(self, $0) ?? true }
        return copies.isEmpty ? held.first : copies.filter { $0.generation >= generation }.max { $0.generation < $1.generation }
    }
}

/// An entry as it was read, with the version for a compare-and-swap.
package struct StoredEntry: Equatable, Sendable {
    package static let absent = StoredEntry(entry: nil, version: 0)

    package var entry: DirectoryEntry?
    package var version: UInt64

    package init(entry: DirectoryEntry?, version: UInt64) { (self.entry, self.version) = (entry, version) }
}

/// A cluster or single node that has joined the directory.
package struct DirectoryCluster: Equatable, Sendable {
    package let id: String
    package var addresses: [String]
    /// The URL of its leader's HTTP gateway.
    package var gateway: String?
    /// Of its leader's volume, to within a twentieth. Nil if no leader renews the lease.
    package var freeByteCount: UInt64?
    /// It takes no new databases.
    package var isDraining: Bool = false

    package init(id: String, addresses: [String], gateway: String? = nil, freeByteCount: UInt64? = nil) {
        (self.id, self.addresses, self.gateway, self.freeByteCount) = (id, addresses, gateway, freeByteCount)
    }

    package var takesDatabases: Bool { !isDraining && freeByteCount ?? 0 > 0 }

    /// Whether this cluster has taken the place of `other`: it was restored at its address, or was
    /// a single node before.
    package func succeeds(_ other: DirectoryCluster) -> Bool {
        other.id != id && other.freeByteCount == nil && other.addresses.contains(where: addresses.contains)
    }

    /// Where a new database goes. Its size is unknown, and free space is reported late, so among
    /// the clusters within a fifth of the most free space the one with the fewest databases wins.
    package static func withMostRoom(_ clusters: [DirectoryCluster], databaseCounts: [String: Int]) -> DirectoryCluster? {
        let open: [DirectoryCluster] = clusters.filter(\.takesDatabases)
        let most: UInt64 = open.compactMap(\.freeByteCount).max() ?? 0
        return open.filter { $0.freeByteCount ?? 0 >= most - most / 5 }
            .min { (databaseCounts[$0.id] ?? 0, $0.id) < (databaseCounts[$1.id] ?? 0, $1.id) }
    }
}

/// How far a directory has come. It never falls, unless etcd loses data. etcd's own revision cannot
/// tell that: other users of etcd advance it, and so can a restore.
package struct DirectoryPosition: Comparable, Sendable {
    /// The number of losses.
    package var era: UInt64
    package var changeCount: UInt64

    package init(era: UInt64, changeCount: UInt64) { (self.era, self.changeCount) = (era, changeCount) }

    package static func < (left: Self, right: Self) -> Bool { (left.era, left.changeCount) < (right.era, right.changeCount) }
}

/// The state of the directory as a whole, which each read and swap of entries returns.
package struct DirectoryHead: Equatable, Sendable {
    /// A cluster that has to enter its databases again.
    package struct Awaited: Equatable, Sendable {
        package var version: UInt64
        /// It waits for the others itself.
        package var isRestored: Bool

        package init(version: UInt64, isRestored: Bool = false) { (self.version, self.isRestored) = (version, isRestored) }
    }

    /// Nil until the first cluster joins.
    package var id: String?
    package var position = DirectoryPosition(era: 0, changeCount: 0)
    /// By cluster. The directory is being rebuilt while there are any.
    package var awaited: [String: Awaited] = [:]
    /// Of the key with the id and the era.
    var identityVersion: UInt64 = 0
    /// Changes whenever an entry is taken from its cluster.
    var handoverVersion: UInt64 = 0
    /// etcd's revision.
    var revision: UInt64 = 0
    /// Changes with etcd's leader.
    package var term: String = ""

    package init() {}
}
