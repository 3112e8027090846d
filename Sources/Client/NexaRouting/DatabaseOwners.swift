/// Which cluster has each database, as far as redirects have told. Pure: the caller keeps the
/// connections to the clusters, and numbers them in the order in which it meets them.
package struct DatabaseOwners: Sendable {
    /// The number of the cluster that the user named. It is asked for every unknown database.
    package static let configured: Int = 0
    /// Limits on what nodes can make a client keep.
    package static let clusterCountMax: Int = 256
    private static let databaseCountMax: Int = 100_000

    private var owners: [String: (cluster: Int, generation: Int64)] = [:]

    package init() {}

    package func owner(of database: String) -> Int { owners[database]?.cluster ?? Self.configured }

    /// Records that `redirect` names `cluster`.
    /// - Parameter isFromOwner: The leader of the supposed owner has just sent it. Only then does
    ///   news of an older generation count.
    package mutating func learn(_ redirect: Redirect, naming cluster: Int, isFromOwner: Bool) {
        guard !redirect.isHistory else { return }
        if let known = owners[redirect.database] {
            guard redirect.generation >= known.generation || isFromOwner else { return }
        } else if owners.count >= Self.databaseCountMax {
            owners.remove(at: owners.startIndex)
        }
        owners[redirect.database] = (cluster, redirect.generation)
    }

    /// The next request for the database asks the configured cluster.
    package mutating func forget(_ database: String) { owners[database] = nil }

    /// Forgets all databases of a cluster that cannot be reached.
    package mutating func forget(cluster: Int) { owners = owners.filter { $0.value.cluster != cluster } }

    /// The message of the error for `what`, which needs both databases on one cluster.
    package static func spanningMessage(_ what: String, _ database: String, _ other: String) -> String {
        "\(what) cannot span clusters: '\(database)' and '\(other)' are on different ones"
    }
}
