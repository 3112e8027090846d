import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// IVF indexes for VECTOR_SEARCH.
package final class VectorAccessMethod: IndexAccessMethod {
    package static let tag = UInt8(ascii: "v")

    package let options: VectorIndexOptions
    package let cache: VectorCache
    private let trainings = TrainingSlots()

    package init(_ engine: Engine, _ options: VectorIndexOptions = VectorIndexOptions()) {
        self.options = options
        cache = VectorCache(engine)
    }

    package static func keySpaces(ofIndex id: UInt32, stored entry: MessagePackValue) -> [UInt32] {
        VectorIndexState(stored: entry, at: 0)?.keySpaces.map(\.id) ?? []
    }

    /// Accepts a request with the field `vector`.
    package func definition(in request: IndexRequest) throws(DocumentError) -> (any CatalogIndexDefinition)? {
        guard let options = request.fields.raw(.vector) else { return nil }
        try request.fields.refuseCollation(in: "a vector index")
        let keys = try request.keys()
        for field: RequestField in [.unique, .sparse, .filters, .expireAfter] where request.fields.has(field) {
            throw .badField(field, "A vector index has no '\(field.name)'")
        }
        return try VectorIndexRequest(keys: keys, options: options).definition(name: request.name(), for: request.collection())
    }

    package func index(_ header: IndexHeader, stored entry: MessagePackValue, at lsn: LSN) -> (any CatalogIndex)? {
        guard let definition = VectorIndexDefinition(stored: entry), let state = VectorIndexState(stored: entry, at: lsn) else {
            return nil
        }
        return VectorIndex(header, definition, state)
    }

    package func makeWriter(_ store: DocumentStore, _ budget: WriteBudget) -> (any IndexWriter)? { VectorChanges(store, budget) }

    package func makeJob(for index: any CatalogIndex, of collection: Collection, _ host: JobHost) -> (any Job)? {
        (index as? VectorIndex).map { VectorIndexJob($0, of: collection, host, trainings) }
    }

    package func makeJobs(_ host: JobHost) -> [any Job] { [VectorCacheJob(cache)] }

    package func writeMetrics(of indexes: [CollectionIndex], _ store: DocumentStore, to text: inout PrometheusText) {
        let builtCount = indexes.count { ($0.index as? VectorIndex)?.current != nil }
        text.family("nexadb_vector_indexes", "gauge", "Vector indexes by search method: IVF or exhaustive.")
        text.sample("nexadb_vector_indexes", "state=\"clustered\"", builtCount)
        text.sample("nexadb_vector_indexes", "state=\"exact\"", indexes.count - builtCount)
        guard !indexes.isEmpty else { return }
        text.family("nexadb_vector_cache_bytes", "gauge", "Bytes in the vector search cache, by kind.")
        text.sample("nexadb_vector_cache_bytes", "kind=\"clusters\"", cache.partitionMemory.byteCount)
        text.sample("nexadb_vector_cache_bytes", "kind=\"documents\"", cache.rowMemory.byteCount)
        text.sample("nexadb_vector_cache_bytes", "kind=\"filters\"", cache.filterMemory.byteCount)
        func write(_ name: String, _ kind: String, _ help: String, _ value: (VectorIndex) -> Int?) {
            text.family(name, kind, help, of: indexes, value)
        }
        write("nexadb_vector_index_clusters", "gauge", "IVF lists of a vector index; 0: searches are exhaustive.") {
            $0.current?.partitionCount ?? 0
        }
        write("nexadb_vector_index_vectors", "gauge", "Vectors in an index when its IVF lists were built.") {
            $0.current?.vectorCount ?? 0
        }
        write(
            "nexadb_vector_index_waiting_entries", "gauge", "Vector changes waiting to be merged into IVF lists (on the leader).",
            \.current?.waitingEntryCount)
        text.family(
            "nexadb_vector_index_recall", "gauge", "Recall at 10 of the default effort, as last measured for new vectors.",
            of: indexes
        ) { (index: VectorIndex) in index.recall?.value }
        write("nexadb_vector_index_uses_total", "counter", "Searches that used a vector index.", \.header.uses.count)
    }
}

extension DocumentStore {
    package var vectorOptions: VectorIndexOptions { catalog.accessMethods[VectorAccessMethod.self].options }
    package var vectorCache: VectorCache { catalog.accessMethods[VectorAccessMethod.self].cache }
}

extension Collection {
    package var vectorIndexes: [VectorIndex] { hasDelegatedIndexes ? delegatedIndexes.compactMap { $0 as? VectorIndex } : [] }

    /// Like `vectorIndexes.first(where:)`, without an allocation.
    package func vectorIndex(where predicate: (VectorIndex) -> Bool) -> VectorIndex? {
        for case let index as VectorIndex in delegatedIndexes where predicate(index) { return index }
        return nil
    }
}
