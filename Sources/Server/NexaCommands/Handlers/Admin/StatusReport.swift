/// STATUS: the node at one moment, as a map that `nexadb status` prints and scripts read.

import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaResources
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

extension DiskUsage {
    var value: MessagePackValue {
        .map([
            .init("table_bytes", .uint(tableByteCount)), .init("obsolete_table_bytes", .uint(obsoleteTableByteCount)),
            .init("log_bytes", .uint(logByteCount)), .init("spare_log_bytes", .uint(spareLogByteCount)),
        ])
    }
}

/// The figures of STATUS as a tree; each active client asks its leader once a second.
struct StatusReport {
    let node: NodeContext
    let engine: EngineMetrics
    let visibility: DatabaseVisibility

    var reply: Reply { Reply(value, at: engine.visibleLSN) }

    private var value: MessagePackValue {
        let counters = node.telemetry.metricsSnapshot()
        let catalog = node.store.catalog.view
        let replication = ReplicationReport(node)
        var optional: [MessagePackValue.Entry] = []
        if let replication { optional.append(.init("replication", replication.value(for: visibility))) }
        if case let byteCount = node.jobs.memoryAdvisor.suggestedByteCount.load(ordering: .relaxed), byteCount > 0 {
            optional.append(.init("suggested_memory", .string(ByteCount(byteCount).text)))
        }
        if let consumers = node.jobs.consumers.status(visibility.showsAll) { optional.append(.init("consumers", consumers)) }
        if let backups = node.backups.withLock({ $0 }) { optional.append(.init("backup", backups.value)) }
        return .map(
            [
                .init("status", .string(engine.refusal == nil && node.engine.damagedTables.isEmpty ? "ok" : "degraded")),
                .init("server", .string("NexaDB")),
                .init("version", .string(node.membership.identity.version)),
                .init("node_id", .string(node.membership.identity.id)),
                .init("role_in_cluster", .string(replication?.status.role ?? (node.replication == nil ? "single" : "follower"))),
                .init("uptime_seconds", .double(node.telemetry.uptimeSeconds)),
                .init("cluster_version", .string(node.store.catalog.clusterVersion.current.description)),
                .init("data_dir", .string(node.configuration.dataDirectory)),
                .init("durability", .string(node.policy.durability == .disk ? "disk" : "os")),
                .init("default_write_concern", .string(DefaultWriteConcern.fixed(node.policy.defaultWriteConcern).text)),
                .init("databases", .int(Int64(catalog.databaseCount))),
                .init("collections", .int(Int64(catalog.collectionCount))),
                .init("connections", .int(Int64(node.connectionCount.load(ordering: .relaxed)))),
                .init("streams", .int(Int64(node.streamCount.load(ordering: .relaxed)))),
                .init("subscriptions", .int(Int64(node.changes.counters.subscriptionCount.load(ordering: .relaxed)))),
                .init("subscription_lag_records", .uint(node.changes.lag)),
                .init("requests", .uint(counters.requestCount)),
                .init("buffered_bytes", .int(Int64(node.buffers.byteCount))),
                .init("operations", .int(Int64(node.running.all.count))),
                .init("work_memory", workMemoryValue),
                .init("engine", engineValue),
                .init("disk", engine.disk.value),
                .init("integrity", node.integrityStatus(for: visibility)),
            ] + optional)
    }

    private var workMemoryValue: MessagePackValue {
        let memory = node.store.memory
        let counters = memory.counters
        return .map([
            .init("limit_bytes", .int(Int64(memory.policy.capacity))),
            .init("granted_bytes", .int(Int64(counters.load.grantedByteCount))),
            .init("peak_bytes", .int(Int64(counters.peakByteCount))),
            .init("waiting", .int(Int64(counters.waitingCount))),
            .init("waits", .int(Int64(counters.waitCount))),
            .init("refusals", .int(Int64(counters.refusalCount))),
            .init("temporary_bytes", .int(Int64(memory.temporaryByteCount))),
            .init("temporary_limit_bytes", memory.temporaryLimitValue),
            .init("spilled_bytes", .int(Int64(memory.spilledByteCount))),
        ])
    }

    private var engineValue: MessagePackValue {
        .map([
            .init("epoch", .uint(engine.epoch)),
            .init("applied_lsn", .uint(engine.appliedLSN)),
            .init("durable_lsn", .uint(engine.durableLSN)),
            .init("visible_lsn", .uint(engine.visibleLSN)),
            .init("pressure", .double(engine.pressure)),
            .init("writes_refused", engine.refusal.map { .string($0) } ?? .null),
            .init("batches", .uint(engine.batchCount)),
            .init("operations", .uint(engine.operationCount)),
            .init("log_groups", .uint(engine.logGroupCount)),
            .init("log_syncs", .uint(engine.logSyncCount)),
            .init("log_bytes", .uint(engine.logByteCount)),
            .init("memtable_bytes", .int(Int64(engine.memTableByteCount))),
            .init("flushes", .uint(engine.flushCount)),
            .init("compactions", .uint(engine.compactionCount)),
            .init("level_tables", .array(engine.levelTableCounts.map { .int(Int64($0)) })),
            .init("level_bytes", .array(engine.levelByteCounts.map { .uint($0) })),
            .init("cache_bytes", .int(Int64(engine.cacheByteCount))),
            .init("open_table_bytes", .int(Int64(engine.openTableByteCount))),
            .init("cache_hits", .uint(engine.cacheHitCount)),
            .init("cache_misses", .uint(engine.cacheMissCount)),
            .init("snapshots", .int(Int64(engine.snapshotCount))),
            .init("background_failure", engine.backgroundFailure.map { .string($0) } ?? .null),
        ])
    }
}
