import NexaDocuments

/// The text indexes in `/metrics`.
extension NodeContext {
    /// The most text indexes with labels of their own; the others are only counted by state.
    private static let labelledTextIndexCountMax: Int = 200

    func writeTextIndexes(_ text: inout PrometheusText) {
        let all: [(collection: Collection, index: TextIndex)] = store.catalog.textIndexes().sorted { $0.index.id < $1.index.id }
        text.family("nexadb_text_indexes", "gauge", "Text indexes by state.")
        for state in ["building", "ready", "failed"] {
            text.sample("nexadb_text_indexes", "state=\"\(state)\"", all.count { $0.index.state.name == state })
        }
        guard !all.isEmpty else { return }
        let shown = all.prefix(Self.labelledTextIndexCountMax).map { collection, index in
            let labels: MetricLabels =
                "database=\"\(collection.database)\",collection=\"\(collection.name)\",index=\"\(index.definition.name)\""
            return (labels: labels, index: index)
        }
        func write(_ name: String, _ kind: String, _ help: String, _ value: (TextIndex) -> Int?) {
            text.family(name, kind, help)
            for (labels, index) in shown { if let value = value(index) { text.sample(name, labels, value) } }
        }
        write("nexadb_text_index_segments", "gauge", "Segments of a text index (on the leader).", indexes.segmentCount(of:))
        write("nexadb_text_index_backlog_bytes", "gauge", "Bytes of changes waiting to be folded into segments (on the leader).")
        {
            $0.backlogByteCount
        }
        write("nexadb_text_index_uses_total", "counter", "Searches and filters that used a text index.") { $0.uses.count }
    }
}
