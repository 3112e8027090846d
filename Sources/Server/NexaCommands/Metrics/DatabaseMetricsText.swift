import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaTelemetry

extension NodeContext {
    fileprivate static let databaseSeriesCountMax: Int = 100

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

    /// What each database holds of the things that all share.
    func writeDatabaseHoldings(_ text: inout PrometheusText) {
        let catalog: CatalogView = store.catalog.view
        // A request can name a database that does not exist, with any characters.
        func write(_ name: String, _ help: String, _ values: [String: Int]) {
            text.writeByDatabase(name, help, values.filter { catalog.database($0.key) != nil })
        }
        let memory = Dictionary(running.all.map { ($0.status.database, $0.context.memoryByteCount) }, uniquingKeysWith: +)
        write("nexadb_database_work_memory_bytes", "Work memory of the requests to a database", memory)
        write(
            "nexadb_database_temporary_bytes", "Temporary files of a database", store.memory.temporarySpace.byteCountsByDatabase)
        write("nexadb_database_snapshot_leases", "Snapshot leases of a database", jobs.leases.countsByDatabase)
        write("nexadb_database_stored_bytes", "Size of a database that max_stored_bytes limits", jobs.storage.sizes)
        text.counter(
            "nexadb_snapshots_reclaimed_total", "Leases, cursors and transactions that were ended to free disk space.",
            jobs.snapshots.endedCount)
    }
}

extension PrometheusText {
    /// A gauge for the databases with the largest values above 0.
    mutating func writeByDatabase(_ name: String, _ help: String, _ values: [String: Int]) {
        var largest: Largest<String> = Largest(countMax: NodeContext.databaseSeriesCountMax)
        for (database, value) in values where value > 0 { largest.add(database, byteCount: UInt64(value)) }
        let samples: [(element: String, byteCount: UInt64)] = largest.sorted
        guard !samples.isEmpty else { return }
        family(name, "gauge", "\(help) (the \(NodeContext.databaseSeriesCountMax) largest).")
        for (database, value) in samples { sample(name, "database=\"\(database)\"", value) }
    }
}
