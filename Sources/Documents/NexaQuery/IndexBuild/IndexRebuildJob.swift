import NexaDocumentModel
import NexaDocuments
import NexaStorage

/// Starts the rebuild of an outdated index once every node can maintain it. A rebuild that has
/// failed keeps its reason in the catalog, and only CREATE_INDEX repeats it.
final class IndexRebuildJob: Job {
    let priority = JobPriority.bulk
    private let index: Index
    private let collection: Collection
    private let host: JobHost

    init(_ index: Index, of collection: Collection, _ host: JobHost) {
        (self.index, self.collection, self.host) = (index, collection, host)
    }

    func step() throws(DocumentError) -> JobStep {
        // It has been given a TTL, and needs that job instead.
        guard index.expireAfter == nil else { return .done }
        let catalog: Catalog = host.store.catalog
        guard collection.rebuild(of: index) == nil, collection.indexes.count < Catalog.indexCountMax,
            catalog.view.takesWrites(collection.database)
        else { return .sleepUntilWoken }
        guard host.allowsWideTypes(), host.store.engine.growthProblem == nil else { return .idle }
        try catalog.startRebuild(of: index)
        return .sleepUntilWoken
    }
}
