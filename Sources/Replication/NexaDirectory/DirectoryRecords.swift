/// Which cluster has a database. It is a hint for routing, and the arbiter of new names: ownership
/// is in the clusters' own logs.
package struct DirectoryEntry: Equatable, Sendable {
    package var cluster: String
    /// The number of moves of the database.
    package var generation: UInt64

    package init(cluster: String, generation: UInt64) { (self.cluster, self.generation) = (cluster, generation) }

    /// Whether the owner that this describes has to write it. `stored` may be of a later owner, if
    /// this is a deposed leader, or of another database with the same name.
    package func replaces(_ stored: DirectoryEntry?) -> Bool {
        guard let stored else { return true }
        return stored.cluster == cluster ? stored.generation != generation : stored.generation < generation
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

    /// Where a new database goes. Its size is unknown, and free space is reported late, so among
    /// the clusters within a fifth of the most free space the one with the fewest databases wins.
    package static func withMostRoom(_ clusters: [DirectoryCluster], databaseCounts: [String: Int]) -> DirectoryCluster? {
        let open: [DirectoryCluster] = clusters.filter(\.takesDatabases)
        let most: UInt64 = open.compactMap(\.freeByteCount).max() ?? 0
        return open.filter { $0.freeByteCount ?? 0 >= most - most / 5 }
            .min { (databaseCounts[$0.id] ?? 0, $0.id) < (databaseCounts[$1.id] ?? 0, $1.id) }
    }
}
