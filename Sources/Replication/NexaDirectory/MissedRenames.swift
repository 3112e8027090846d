import Logging
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaWire

/// Repeats the renames that a restored cluster has missed, of the databases that have moved since.
/// Entries are compared by name, so under its former name an outdated copy would be served. Under the
/// new one `DirectoryRule` has the cluster yield.
struct MissedRenames {
    let state: DirectoryState
    let catalog: Catalog
    let logger: Logger

    /// Reads all entries, which must be current. Returns whether it has renamed a database.
    /// - Parameters:
    ///   - yielded: the databases that have moved under the name that they have here.
    ///   - clusters: those of the directory.
    func apply(as id: String, except yielded: Set<String>, clusters: Set<String>, predecessors: Set<String>)
        throws(SharedRecordFailure) -> Bool
    {
        let view: CatalogView = catalog.view
        var renames: [String: String] = [:]
        try state.store.readAll { name, stored in
            guard let listed = stored.entry, clusters.contains(listed.cluster),
                let former = listed.id.flatMap(DatabaseID.init(text:)).flatMap(view.databaseName(of:)),
                former != name, !yielded.contains(former), let held = view.directoryEntry(of: former, cluster: id),
                DirectoryRule.hasMoved(held, as: listed, predecessors: predecessors)
            else { return }
            renames[former] = name
        }
        var hasRenamed: Bool = false
        for (former, name) in renames.sorted(by: { $0.key < $1.key }) {
            let metadata: Logger.Metadata = ["database": "\(former)", "name": "\(name)"]
            guard case let now = catalog.view, !now.hasDatabase(name), now.takesWrites(name), now.takesWrites(former) else {
                logger.warning(
                    "a database is outdated: it has moved under another name, which this cluster cannot give it",
                    metadata: metadata)
                continue
            }
            do throws(DocumentError) {
                _ = try catalog.renameDatabase(former, to: name, .move(withGrants: true))
            } catch  where error.code == .conflict {
                logger.warning("a database is outdated, and cannot be renamed: \(error.message)", metadata: metadata)
                continue
            } catch {
                throw SharedRecordFailure("the cluster cannot rename '\(former)', which has moved: \(error.message)")
            }
            logger.warning("a database has moved under another name, which its copy now has too", metadata: metadata)
            hasRenamed = true
        }
        return hasRenamed
    }
}
