import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem

/// The bytes on disk of the largest databases, collections and indexes, as `/metrics` shows them.
struct CatalogSizes: Sendable {
    /// Series of each family, at most.
    private static let labelledCountMax: Int = 200

    private var databases: [(element: MetricLabels, byteCount: UInt64)] = []
    private var collections: [(element: MetricLabels, byteCount: UInt64)] = []
    private var indexes: [(element: MetricLabels, byteCount: UInt64)] = []

    init() {}

    /// Takes time in proportion to the size of the catalog. Omits what lies in a table that cannot be
    /// opened, or, with `mayBlock` false, that is not open.
    init(_ catalog: CatalogView, _ sizes: TableSizes, mayBlock: Bool) {
        var databases: Largest<MetricLabels> = Largest(countMax: Self.labelledCountMax)
        var collections: Largest<MetricLabels> = Largest(countMax: Self.labelledCountMax)
        var indexes: Largest<MetricLabels> = Largest(countMax: Self.labelledCountMax)
        for database in catalog.databaseNames {
            var total: UInt64 = 0
            defer { if total > 0 { databases.add("database=\"\(database)\"", byteCount: total) } }
            for collection in catalog.unsortedCollections(of: database) ?? [] {
                if let byteCount = try? sizes.byteCount(under: collection.id, mayBlock: mayBlock) {
                    total += byteCount
                    collections.add("database=\"\(database)\",collection=\"\(collection.name)\"", byteCount: byteCount)
                }
                for index in collection.indexes {
                    guard let byteCount = try? index.byteCount(in: sizes, mayBlock: mayBlock) else { continue }
                    total += byteCount
                    // A rebuild would repeat the labels of its original.
                    guard collection.original(of: index) == nil else { continue }
                    indexes.add(
                        "database=\"\(database)\",collection=\"\(collection.name)\",index=\"\(index.name)\"",
                        byteCount: byteCount)
                }
            }
        }
        self.databases = databases.sorted
        self.collections = collections.sorted
        self.indexes = indexes.sorted
    }

    func write(_ text: inout PrometheusText) {
        for (name, subject, samples) in [
            ("nexadb_database_disk_bytes", "the documents and indexes of a database", databases),
            ("nexadb_collection_disk_bytes", "the documents of a collection", collections),
            ("nexadb_index_disk_bytes", "an index of any kind", indexes),
        ] where !samples.isEmpty {
            text.family(name, "gauge", "Table bytes of \(subject) (the \(Self.labelledCountMax) largest).")
            for (labels, byteCount) in samples { text.sample(name, labels, byteCount) }
        }
    }
}

extension DiskUsage {
    func write(_ text: inout PrometheusText) {
        text.gauge("nexadb_engine_table_bytes", "Size of the live tables.", Int(tableByteCount))
        text.gauge("nexadb_engine_obsolete_table_bytes", "Size of obsolete tables still on disk.", Int(obsoleteTableByteCount))
        text.gauge("nexadb_engine_log_file_bytes", "Size of the active and retained WAL segments.", Int(logByteCount))
        text.gauge(
            "nexadb_engine_spare_log_bytes", "Size of preallocated and recycled WAL segments.", Int(spareLogByteCount))
    }
}
