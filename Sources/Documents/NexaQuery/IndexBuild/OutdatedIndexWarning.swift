import Logging
import NexaDocumentModel
import NexaDocuments

/// Logs, once at the start, each index with `IndexDefinition.TypeNames.narrow`. The node does not
/// rebuild one unasked: a unique one could fail and lose the entries that it has, and one with a
/// TTL would delete more documents.
final class OutdatedIndexWarning: Job {
    let priority = JobPriority.system
    private let host: JobHost

    init(_ host: JobHost) { self.host = host }

    func step() throws(DocumentError) -> JobStep {
        let view: CatalogView = host.store.catalog.view
        for database in view.databaseNames {
            for collection in view.collections(of: database) ?? [] {
                for index in collection.secondaryIndexes where index.definition.typeNames == .narrow {
                    host.logger.warning(
                        """
                        a partial index of an earlier release omits small integers from 'long' and subtypes from 'binData', \
                        also for its uniqueness and TTL; create it again when all nodes are upgraded
                        """,
                        metadata: ["database": "\(database)", "collection": "\(collection.name)", "index": "\(index.name)"])
                }
            }
        }
        return .done
    }
}
