import NexaDocuments
import NexaStorage

/// The indexes in `/metrics`.
extension NodeContext {
    /// Labels that a scrape has, at most: further indexes are counted by state alone.
    private static let labelledIndexCountMax = 200

    func writeIndexes(_ text: inout PrometheusText) {
        let view = store.catalog.view
        let all = view.databaseNames.flatMap { view.collections(of: $0) ?? [] }.flatMap { collection in
            collection.indexes.map { (collection: collection, index: $0) }
        }
        text.family("nexadb_indexes", "gauge", "Indexes by state.")
        for state in ["building", "ready", "failed"] {
            text.sample("nexadb_indexes", "state=\"\(state)\"", all.count { $0.index.state.name == state })
        }
        let shown = all.prefix(Self.labelledIndexCountMax).map { collection, index in
            let labels: MetricLabels =
                "database=\"\(collection.database)\",collection=\"\(collection.name)\",index=\"\(index.definition.name)\""
            return (labels: labels, index: index)
        }
        guard !shown.isEmpty else { return }
        text.family("nexadb_index_entries", "gauge", "Entries of an index (the first \(Self.labelledIndexCountMax) by name).")
        for (labels, index) in shown {
            guard let count = engine.entryCount(under: index.id, at: engine.visibleLSN)?.count else { continue }
            text.sample("nexadb_index_entries", labels, count)
        }
        text.family("nexadb_index_uses_total", "counter", "Queries that used an index.")
        for (labels, index) in shown { text.sample("nexadb_index_uses_total", labels, index.uses.count) }
        text.family("nexadb_index_last_use_seconds", "gauge", "Last use of an index as Unix time; 0: unused since startup.")
        for (labels, index) in shown {
            text.sample("nexadb_index_last_use_seconds", labels, Double(index.uses.last ?? 0) / 1e6)
        }
    }
}
