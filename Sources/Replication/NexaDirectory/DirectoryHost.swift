import NexaDocumentModel
import NexaDocuments

/// The node, as the threads of its `DirectoryAgent` see it.
package protocol DirectoryHost: Sendable {
    /// Nil until the cluster has an id.
    var clusterID: String? { get }
    /// Nil unless the node leads.
    var leading: DirectoryCluster? { get }
    /// False on a follower that has yet to receive the cluster's data.
    var holdsClusterData: Bool { get }
    var catalog: Catalog { get }
}

extension CatalogView {
    /// The entry that the cluster `id` would write. Nil unless it owns the name; every cluster has
    /// its own default database.
    package func directoryEntry(of name: String, cluster id: String) -> DirectoryEntry? {
        let (placement, database): (Placement?, DatabaseEntry?) = (placement(of: name), database(name))
        // A placement outlives a drop, and the source still redirects here.
        guard name != Self.defaultDatabase, placement?.servesReads ?? (database != nil) else { return nil }
        return DirectoryEntry(
            cluster: id, generation: placement?.generation ?? 0, id: database?.id.text, lineage: placement?.lineage)
    }

    func directoryEntries(cluster id: String) -> [String: DirectoryEntry] {
        var entries: [String: DirectoryEntry] = [:]
        for name in databaseNames + placedNames { entries[name] = directoryEntry(of: name, cluster: id) }
        return entries
    }

    /// Of the databases that have left, and may not have arrived. No cluster owns them, and a rebuilt
    /// directory must still have their names.
    func entriesInTransit(cluster id: String) -> [String: DirectoryEntry] {
        var entries: [String: DirectoryEntry] = [:]
        for name in unsettledDatabases {
            guard let placement = placement(of: name), placement.phase == .released, placement.generation > 0 else { continue }
            entries[name] = DirectoryEntry(cluster: id, generation: placement.generation - 1, lineage: placement.lineage)
        }
        return entries
    }
}
