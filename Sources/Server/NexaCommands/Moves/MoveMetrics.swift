import NexaDocumentModel
import NexaDocuments
import NexaSystem

/// The metrics of moves. All but those of throttles come from the log, so every member has them.
struct MoveMetrics {
    /// The oldest moves have series.
    private static let seriesCountMax: Int = 20

    let store: DocumentStore
    let consumers: ConsumerRetention

    func write(to text: inout PrometheusText) {
        let view: CatalogView = store.catalog.view
        let all: [(database: String, placement: Placement)] = view.placements
        text.family("nexadb_moves", "gauge", "Unfinished moves from or to this cluster, by phase.")
        for phase in [Placement.Phase.moving, .fenced, .importing, .ready] {
            text.sample("nexadb_moves", "phase=\"\(phase.rawValue)\"", all.count { $0.placement.phase == phase })
        }
        let released = all.filter { $0.placement.phase == .released }
        text.gauge(
            "nexadb_move_unconfirmed_releases", "Released databases whose target is not known to own them.",
            released.count { !$0.placement.peerSecret.isEmpty })
        text.gauge(
            "nexadb_move_kept_copies", "Databases that have moved away, and of which a copy is still here.",
            released.count { view.hasDatabase($0.database) })
        text.counter(
            "nexadb_move_throttled_writes_total", "Writes that waited because their database outran its move.",
            store.catalog.throttles.delayedCount)
        let unfinished = all.filter(\.placement.isUnderWay)
            .sorted { ($0.placement.beganAt, $0.database) < ($1.placement.beganAt, $1.database) }
        writeSeries(of: Array(unfinished.prefix(Self.seriesCountMax)), to: &text)
    }

    private func writeSeries(of moves: [(database: String, placement: Placement)], to text: inout PrometheusText) {
        let (now, lags): (Int64, [ConsumerLag]) = (store.clock.microseconds(), consumers.lags(named: Consumer.moveName))
        let rates: [String: UInt64] = store.catalog.throttles.rates(at: MonotonicClock.nanoseconds())
        func seconds(since time: Int64) -> Double { max(0, Double(now) - Double(time)) / 1e6 }
        func family(_ name: String, _ help: String, _ value: (String, Placement, ConsumerLag?) -> Double?) {
            text.family(name, "gauge", help + " The \(Self.seriesCountMax) oldest moves have a series.")
            for (database, placement) in moves {
                guard let sample = value(database, placement, lags.first { $0.consumer.database == database }) else { continue }
                text.sample(name, "database=\"\(database)\"", sample)
            }
        }
        family("nexadb_move_age_seconds", "Time since a move began.") { _, placement, _ in
            placement.beganAt == 0 ? nil : seconds(since: placement.beganAt)
        }
        family("nexadb_move_idle_seconds", "Time since the mover last reported to the source.") { _, _, lag in
            lag.map { seconds(since: $0.consumer.updatedAt) }
        }
        family("nexadb_move_lag_records", "WAL records of the source after the position of the target.") { _, _, lag in
            lag.map { Double($0.recordCount) }
        }
        family("nexadb_move_retained_bytes", "WAL that the source retains for a move.") { _, _, lag in
            lag.map { Double($0.retainedByteCount) }
        }
        family("nexadb_move_throttle_bytes_per_second", "The write rate of a throttled database.") { database, _, _ in
            rates[database].map { Double($0) }
        }
    }
}
