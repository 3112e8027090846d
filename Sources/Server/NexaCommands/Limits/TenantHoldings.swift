import NexaDocumentModel
import NexaWire

/// What a database holds on this node besides its data, for GET_DATABASE_STATS.
struct TenantHoldings: Sendable {
    let leases: SnapshotLeases
    let consumers: ConsumerRetention
    let temporarySpace: TemporarySpace

    /// Without those that are 0.
    func entries(of database: String) -> [MessagePackValue.Entry] {
        let (consumerCount, logByteCount): (Int, UInt64) = consumers.usage(of: database)
        let counts: [(name: String, value: Int)] = [
            ("snapshot_leases", leases.countsByDatabase[database] ?? 0),
            ("temporary_bytes", temporarySpace.byteCountsByDatabase[database] ?? 0),
            ("consumers", consumerCount), ("retained_log_bytes", Int(logByteCount)),
        ]
        return counts.filter { $0.value > 0 }.map { .init($0.name, .int(Int64($0.value))) }
    }
}
