import Logging
import NexaDocumentModel
import NexaDocuments

/// Logs, once at the start, each index with `IndexDefinition.TypeNames.narrow`. `IndexRebuildJob`
/// replaces them, except for those with a TTL, which would then delete more documents.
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
                        also for its uniqueness and TTL; when all nodes are upgraded it is rebuilt, \
                        but create it again if it has a TTL or its rebuild has failed
                        """,
                        metadata: ["database": "\(database)", "collection": "\(collection.name)", "index": "\(index.name)"])
                }
            }
        }
        return .done
    }
}
