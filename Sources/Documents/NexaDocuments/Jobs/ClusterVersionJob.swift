import Logging
import NexaDocumentModel
import NexaStorage
import NexaSystem

/// Raises the cluster version once the node allows it, and runs the migration of each step that is
/// reached. It ends at the latest version, when nothing is left to migrate.
///
/// A migration finds its work in the catalog, so a restart or the next leader continues it.
package final class ClusterVersionJob: Job {
    package let priority = JobPriority.foreground
    private let host: JobHost
    private let versions: ClusterVersionState
    /// The store was blank when the node started: no older release has used it.
    private let isNew: Bool
    private var logged: ClusterVersion
    /// The collections that may still have an index to rebuild; nil before version 2.0.
    private var narrowCollectionIDs: [UInt32]?

    package init(_ host: JobHost) {
        self.host = host
        versions = host.store.catalog.clusterVersion
        isNew = versions.isBlank
        logged = versions.current
        if logged > versions.setting {
            host.logger.warning(
                "max-cluster-version cannot lower the cluster version", metadata: ["cluster_version": "\(logged)"])
        }
        warnOfNarrowIndexes()
    }

    package func step() throws(DocumentError) -> JobStep {
        // The first record of a blank store raises it, and leaves nothing to migrate.
        if versions.isBlank { return versions.due == .latest ? .done : .idle }
        let mayWrite: Bool = host.isLeader() && host.store.engine.growthProblem == nil
        if mayWrite, let due: ClusterVersion = versions.due {
            try persist(due)
            try host.store.catalog.raiseClusterVersion()
        }
        let stored: ClusterVersion = versions.stored
        if !isNew { try persist(stored) }
        if stored > logged {
            logged = stored
            host.logger.notice("cluster version raised", metadata: ["cluster_version": "\(stored)"])
        }
        var isComplete: Bool = stored == .latest
        for version in ClusterVersion.allCases where version <= stored {
            if try !migrate(to: version, mayWrite: mayWrite) { isComplete = false }
        }
        return isComplete ? .done : .idle
    }

    private func persist(_ version: ClusterVersion) throws(DocumentError) {
        try DocumentError.mapping { () throws(StorageError) in try host.store.engine.persistClusterVersion(version) }
    }

    /// Returns whether the migration to `version` is complete.
    private func migrate(to version: ClusterVersion, mayWrite: Bool) throws(DocumentError) -> Bool {
        switch version {
        // These only add kinds of entries, keys and values.
        case .release01, .release02, .release11: return true
        // Compaction converts the tables that gain from format 2.
        case .release03: return true
        // An index of format 1 gives the same results. A text index keeps its analyzer, because
        // another one would change what searches find.
        case .release10: return true
        case .release20:
            let hasBases: Bool = try host.store.catalog.migrateRevisionBases(mayWrite: mayWrite)
            return try rebuildNarrowIndexes(mayWrite: mayWrite) && hasBases
        }
    }

    // MARK: 2.0

    /// Starts a rebuild of each index with `IndexDefinition.TypeNames.narrow`. One that fails keeps
    /// its reason in the catalog, and only CREATE_INDEX repeats it.
    private func rebuildNarrowIndexes(mayWrite: Bool) throws(DocumentError) -> Bool {
        let catalog: Catalog = host.store.catalog
        var remaining: [UInt32] = []
        for id in narrowCollectionIDs ?? catalog.view.table.byID.values.map(\.id) {
            guard let collection: Collection = catalog.view.collection(id: id) else { continue }
            let indexes: [Index] = collection.secondaryIndexes.filter {
                $0.definition.typeNames == .narrow && $0.isKept && collection.rebuild(of: $0) == nil
            }
            if !indexes.isEmpty { remaining.append(id) }
            guard mayWrite else { continue }
            for index in indexes { try catalog.startRebuild(of: index) }
        }
        narrowCollectionIDs = remaining
        return remaining.isEmpty
    }

    private func warnOfNarrowIndexes() {
        for collection in host.store.catalog.view.table.byID.values {
            for index in collection.secondaryIndexes where index.definition.typeNames == .narrow {
                host.logger.warning(
                    """
                    a partial index of an earlier release omits small integers from 'long' and subtypes from 'binData', \
                    also for its uniqueness and TTL; it is rebuilt at cluster version 2.0, \
                    but create it again if its rebuild has failed
                    """,
                    metadata: [
                        "database": "\(collection.database)", "collection": "\(collection.name)", "index": "\(index.name)",
                    ])
            }
        }
    }
}
