import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// A consumer, and what this node retains for it.
package struct ConsumerLag: Sendable {
    package let consumer: Consumer
    package let recordCount: UInt64
    /// The WAL from the segment of its position on.
    package let retainedByteCount: UInt64
    /// The share of what the node can retain; at 1 its history may be lost at any moment.
    package let retentionUsed: Double
    package let isLost: Bool

    func value(token: [UInt8]) -> MessagePackValue {
        [
            "database": .string(consumer.database), "name": .string(consumer.name), "live": .bool(consumer.isLive),
            "scope": consumer.scope == .undecided ? .null : .string(consumer.scope.text),
            "resume_token": .binary(token), "epoch": .uint(consumer.position.log.record.epoch),
            "lsn": .uint(consumer.position.log.record.lsn), "updated_at": .double(Double(consumer.updatedAt) / 1e6),
            "lag_records": .uint(recordCount), "retained_bytes": .uint(retainedByteCount),
            "retention_used": .double(retentionUsed), "lost": .bool(isLost),
        ]
    }
}

/// Retains the WAL for named consumers, up to `consumer-log-bytes` and within the disk budget. It
/// runs on every node, so a consumer can resume on any.
package final class ConsumerRetention: Job, Sendable {
    private struct State {
        /// As of `lsn`.
        var consumers: [Consumer] = []
        var roster: [UInt8]?
        var lsn: LSN?
        /// The engine starts with a floor of 1.
        var floor: LSN? = 1
    }

    /// The most consumers that have series in the metrics.
    private static let seriesCountMax: Int = 20

    package let priority = JobPriority.system
    let table: ConsumerTable
    private let engine: Engine
    private let catalog: Catalog
    private let clock: WallClock
    private let byteCountMax: UInt64
    /// Held while the table is read, so that an older result cannot replace a newer one.
    private let refreshing = NexaLock()
    private let state = Mutex(State())

    init(_ store: DocumentStore, byteCountMax: Int) {
        (table, engine, self.byteCountMax) = (ConsumerTable(store), store.engine, UInt64(byteCountMax))
        (catalog, clock) = (store.catalog, store.clock)
    }

    private func neededLSN(_ consumer: Consumer) -> LSN? {
        guard let placement = catalog.view.placement(of: consumer.database) else { return consumer.position.neededLSN }
        return placement.neededLSN(from: consumer.position)
    }

    private func inUse(_ consumers: [Consumer]) -> [Consumer] {
        let (view, now): (CatalogView, Int64) = (catalog.view, clock.microseconds())
        return consumers.filter { $0.tenure == .current || !$0.isObsolete(hasDatabase: view.hasDatabase($0.database), now: now) }
    }

    /// The consumers of a database, and the WAL that this node retains for the slowest of them.
    func usage(of database: String) -> (count: Int, retainedByteCount: UInt64) {
        let own: [Consumer] = state.withLock { $0.consumers }.filter { $0.database == database && $0.tenure == .current }
        return (own.count, lags(of: own).map(\.retainedByteCount).max() ?? 0)
    }

    package func step() throws(DocumentError) -> JobStep {
        try refresh(at: engine.appliedLSN)
        return .idle
    }

    /// Moves the WAL's floor to the oldest consumer that is within the limits.
    func refresh(at lsn: LSN) throws(DocumentError) {
        refreshing.lock()
        defer { refreshing.unlock() }
        guard state.withLock({ $0.lsn.map { $0 < lsn } ?? true }) else { return }
        let known: State = state.withLock { $0 }
        let (consumers, roster) = try table.reread(known.consumers, roster: known.roster)
        let floor: LSN? = lags(of: inUse(consumers)).filter { !$0.isLost && $0.retainedByteCount <= byteCountMax }
            .compactMap { neededLSN($0.consumer) }.min()
        let before: State = state.withLock {
            exchange(&$0, with: State(consumers: consumers, roster: roster, lsn: lsn, floor: floor))
        }
        guard floor != before.floor else { return }
        if let floor {
            engine.setRetention(RetentionNames.consumers, oldestNeededLSN: floor)
        } else {
            engine.dropRetention(RetentionNames.consumers)
        }
    }

    /// Retains the WAL for a new consumer at once, without reading the others.
    func add(_ consumer: Consumer) {
        refreshing.lock()
        defer { refreshing.unlock() }
        let needed: LSN? = neededLSN(consumer)
        let lowered: LSN? = state.withLock { state in
            state.consumers.removeAll { $0.name == consumer.name && $0.database == consumer.database }
            state.consumers.append(consumer)
            guard let needed, needed < state.floor ?? .max else { return nil }
            state.floor = needed
            return needed
        }
        if let lowered { engine.setRetention(RetentionNames.consumers, oldestNeededLSN: lowered) }
    }

    func lags(of consumers: [Consumer]) -> [ConsumerLag] {
        let (oldest, end): (LSN, LSN) = (engine.oldestLogLSN ?? 0, engine.visibleLSN + 1)
        let headroom: UInt64 = engine.headroom(of: .consumers) ?? byteCountMax
        var byteCounts: [LSN: UInt64] = [:]
        return consumers.map { consumer in
            let lsn: LSN = min(neededLSN(consumer) ?? end, end)
            let byteCount: UInt64 = lsn < oldest || lsn == end ? 0 : byteCounts[lsn] ?? engine.logByteCount(from: lsn)
            byteCounts[lsn] = byteCount
            let used = Double(byteCount) / Double(max(min(byteCountMax, byteCount + headroom), 1))
            return ConsumerLag(
                consumer: consumer, recordCount: end - lsn, retainedByteCount: byteCount,
                retentionUsed: lsn < oldest ? 1 : min(used, 1), isLost: lsn < oldest)
        }
    }

    /// Of the consumers of this name, in any database.
    func lags(named name: String) -> [ConsumerLag] { lags(of: state.withLock { $0.consumers }.filter { $0.name == name }) }

    /// For STATUS; nil without consumers in the databases that are shown.
    func status(_ isShown: (String) -> Bool) -> MessagePackValue? {
        let oldest: LSN = engine.oldestLogLSN ?? 0
        let all: [Consumer] = state.withLock { $0.consumers }.filter { $0.tenure == .current && isShown($0.database) }
        let held: [Consumer] = all.filter { neededLSN($0) ?? .max >= oldest }
        guard !all.isEmpty else { return nil }
        let slowest: Consumer? = held.min { neededLSN($0) ?? .max < neededLSN($1) ?? .max }
        return [
            "count": .int(Int64(all.count)), "lost": .int(Int64(all.count - held.count)),
            "first_lost": all.first { neededLSN($0) ?? .max < oldest }.map { .string("\($0.database).\($0.name)") }
                ?? .null,
            "slowest": slowest.flatMap { lags(of: [$0])[0].value(token: []).mapValue }
                .map { .map($0.filter { $0.key != "resume_token" }) } ?? .null,
        ]
    }

    func writeMetrics(to text: inout PrometheusText) {
        let all: [ConsumerLag] = lags(of: inUse(state.withLock { $0.consumers }))
        let held: [ConsumerLag] = all.filter { !$0.isLost }
        text.gauge("nexadb_consumers", "Named consumers of change streams.", all.count)
        text.gauge("nexadb_consumers_lost", "Named consumers whose position is no longer in the WAL.", all.count - held.count)
        text.writeByDatabase(
            "nexadb_database_retained_log_bytes", "WAL retained for the slowest consumer of a database",
            Dictionary(held.map { ($0.consumer.database, Int($0.retainedByteCount)) }, uniquingKeysWith: max))
        let slowest = held.sorted { $0.recordCount > $1.recordCount }.prefix(Self.seriesCountMax)
        func family(_ name: String, _ help: String, _ value: (ConsumerLag) -> Double) {
            text.family(name, "gauge", help + " The \(Self.seriesCountMax) slowest have a series.")
            for lag in slowest {
                text.sample(name, "database=\"\(lag.consumer.database)\",consumer=\"\(lag.consumer.name)\"", value(lag))
            }
        }
        family("nexadb_consumer_lag_records", "WAL records after a consumer's position.") { Double($0.recordCount) }
        family("nexadb_consumer_retained_bytes", "WAL retained for a consumer.") { Double($0.retainedByteCount) }
        family("nexadb_consumer_retention_used_ratio", "Its share of the WAL that can be retained.", \.retentionUsed)
    }
}
