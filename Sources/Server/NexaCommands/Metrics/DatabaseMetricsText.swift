import NexaDocuments
import NexaSystem
import NexaTelemetry

extension NodeContext {
    private static let databaseSeriesCountMax: Int = 100

    /// The sums over a database's collections, which restart when one of those is dropped.
    func writeDatabaseLoad(_ text: inout PrometheusText) {
        let catalog: CatalogView = store.catalog.view
        let busiest = LoadCounts.sums(
            telemetry.load.counts.compactMap { id, counts in catalog.collection(id: id).map { ($0.database, counts) } }
        )
        .prefix(Self.databaseSeriesCountMax)
        guard !busiest.isEmpty else { return }
        let note: String = " (the \(Self.databaseSeriesCountMax) busiest since the start)."
        text.family("nexadb_database_requests_total", "counter", "Requests to the collections of a database" + note)
        for (name, counts) in busiest {
            text.sample(
                "nexadb_database_requests_total", "database=\"\(name)\"", counts[.reads] + counts[.writes] + counts[.queries])
        }
        text.family("nexadb_database_busy_seconds_total", "counter", "Thread time of the requests to a database" + note)
        for (name, counts) in busiest {
            text.sample("nexadb_database_busy_seconds_total", "database=\"\(name)\"", Double(counts[.busyNanoseconds]) / 1e9)
        }
    }
}
