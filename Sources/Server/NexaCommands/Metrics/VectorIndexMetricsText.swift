import NexaDocuments
import NexaStorage
import NexaVectorIndex

/// The vector indexes in `/metrics`.
extension NodeContext {
    /// Labels that a scrape has, at most.
    private static let labelledCountMax = 200

    func writeVectorIndexes(_ text: inout PrometheusText) {
        let all = store.catalog.vectorIndexes()
        let built = all.count { $0.index.current != nil }
        text.family("nexadb_vector_indexes", "gauge", "Vector indexes by search method: IVF or exhaustive.")
        text.sample("nexadb_vector_indexes", "state=\"clustered\"", built)
        text.sample("nexadb_vector_indexes", "state=\"exact\"", all.count - built)
        guard !all.isEmpty else { return }
        text.family("nexadb_vector_cache_bytes", "gauge", "Bytes in the vector search cache, by kind.")
        text.sample("nexadb_vector_cache_bytes", "kind=\"clusters\"", indexes.vectorCache.partitionMemory.byteCount)
        text.sample("nexadb_vector_cache_bytes", "kind=\"filters\"", indexes.vectorCache.filterMemory.byteCount)
        let shown = all.prefix(Self.labelledCountMax).map { collection, index in
            let labels: MetricLabels =
                "database=\"\(collection.database)\",collection=\"\(collection.name)\",index=\"\(index.definition.name)\""
            return (labels: labels, index: index)
        }
        func write(_ name: String, _ kind: String, _ help: String, _ value: (VectorIndex) -> Int?) {
            text.family(name, kind, help)
            for (labels, index) in shown { if let value = value(index) { text.sample(name, labels, value) } }
        }
        write("nexadb_vector_index_clusters", "gauge", "IVF lists of a vector index; 0: searches are exhaustive.") {
            $0.current?.partitionCount ?? 0
        }
        write("nexadb_vector_index_vectors", "gauge", "Vectors in an index when its IVF lists were built.") {
            $0.current?.vectorCount ?? 0
        }
        write(
            "nexadb_vector_index_waiting_entries", "gauge",
            "Vector changes waiting to be merged into IVF lists (on the leader)."
        ) {
            $0.current?.waitingEntryCount
        }
        write("nexadb_vector_index_uses_total", "counter", "Searches that used a vector index.") { $0.uses.count }
    }
}
