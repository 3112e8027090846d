/// The node's `/metrics`: counters of all loops, the engine's figures, the process.

import Glibc
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaResources
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaTransactions
import NexaWire
import Synchronization

extension NodeContext {
    package func metricsText() -> String {
        var text = PrometheusText()
        let counters = telemetry.metricsSnapshot()
        writeRequests(counters, &text)
        writeConnections(counters, &text)
        writeSecurity(&text)
        writeChanges(&text)
        writeEngine(engine.metrics(), &text)
        jobs.space.sizes().write(&text)
        writeDatabaseLoad(&text)
        writeDatabaseHoldings(&text)
        writeIntegrity(&text)
        writeHealth(&text)
        writeDirectory(&text)
        backups.withLock { $0 }?.write(&text, configuration)
        writeLimits(&text)
        writeOperations(&text)
        writeWork(&text)
        writeIndexes(&text)
        if configuration.httpAddress != nil { telemetry.http.write(&text) }
        telemetry.tracer?.counters.write(&text)
        ReplicationReport(self)?.write(&text)
        let identity: NodeIdentity = membership.identity
        text.family("nexadb_info", "gauge", "Version and identity of the node.")
        text.sample("nexadb_info", "version=\"\(identity.version)\",node_id=\"\(identity.id)\"", 1)
        text.gauge("nexadb_uptime_seconds", "Seconds since the node started.", telemetry.uptimeSeconds)
        text.gauge(
            "nexadb_cluster_version", "The cluster version: 6 is 1.1, 7 is 2.0.", store.catalog.clusterVersion.current.rawValue)
        text.gauge("process_resident_memory_bytes", "Resident memory.", ProcessFigures.residentByteCount())
        text.gauge("process_open_fds", "Open file descriptors.", ProcessFigures.openFileCount())
        return text.text
    }

    private func writeRequests(_ counters: MetricsSnapshot, _ text: inout PrometheusText) {
        text.family("nexadb_requests_total", "counter", "Requests by type.")
        var unknown: UInt64 = 0
        for byte in UInt8.min...UInt8.max {
            let count = counters.requests(byte)
            if let type = MessageType(rawValue: byte), type.isRequest {
                text.sample("nexadb_requests_total", "type=\"\(type.name)\"", count)
            } else {
                unknown += count
            }
        }
        text.sample("nexadb_requests_total", "type=\"unknown\"", unknown)
        text.family("nexadb_errors_total", "counter", "Error responses by code.")
        for code in ErrorCode.allCases { text.sample("nexadb_errors_total", "code=\"\(code.rawValue)\"", counters.errors(code)) }
        text.family(
            "nexadb_request_seconds", "histogram",
            "Request latency until the response was sent (write, scan) or passed to the socket (read).")
        for latencyClass in LatencyClass.requests {
            let latencies = counters.latencies(latencyClass)
            text.histogram(
                "nexadb_request_seconds", "class=\"\(latencyClass.name)\"", counts: latencies.counts,
                sumNanoseconds: latencies.sumNanoseconds)
        }
        guard replication != nil else { return }
        for (latencyClass, name, help) in [
            (LatencyClass.concernWait, "nexadb_write_concern_wait_seconds", "Time that writes waited for their write concern."),
            (.readWait, "nexadb_read_wait_seconds", "Time that reads waited for a position or for leader confirmation."),
        ] {
            text.family(name, "histogram", help)
            let latencies = counters.latencies(latencyClass)
            text.histogram(name, "", counts: latencies.counts, sumNanoseconds: latencies.sumNanoseconds)
        }
    }

    private func writeOperations(_ text: inout PrometheusText) {
        text.counter("nexadb_slow_queries_total", "Entries of the slow-query log.", telemetry.profiler.slowQueries.count)
        text.gauge("nexadb_transactions_open", "Open transactions.", transactions.openCount)
        text.family("nexadb_transactions_total", "counter", "Ended transactions by result.")
        for result in TransactionManager.Result.allCases {
            text.sample("nexadb_transactions_total", "result=\"\(result.rawValue)\"", transactions.count(of: result))
        }
        let idempotency = store.idempotency
        text.counter(
            "nexadb_op_id_repeats_total", "Retried writes deduplicated by the idempotency table.", idempotency.repeatCount)
        text.counter("nexadb_op_id_turns_total", "Rotations of the idempotency table.", idempotency.rotationCount)
        text.gauge(
            "nexadb_op_id_newest_bytes", "Bytes added to the idempotency table since the last rotation or election.",
            idempotency.newestByteCount)
    }

    private func writeWork(_ text: inout PrometheusText) {
        let memory = store.memory
        let counters = memory.counters
        text.gauge("nexadb_operations", "Requests in the work pool, streams and background jobs.", running.all.count)
        text.gauge("nexadb_work_memory_limit_bytes", "Work memory of all operations together.", memory.policy.capacity)
        text.gauge("nexadb_work_memory_bytes", "Work memory granted.", counters.load.grantedByteCount)
        text.gauge("nexadb_work_memory_peak_bytes", "Peak work memory granted since startup.", counters.peakByteCount)
        text.gauge("nexadb_work_memory_waiting", "Operations waiting for work memory.", counters.waitingCount)
        text.counter("nexadb_work_memory_waits_total", "Waits for work memory.", UInt64(counters.waitCount))
        text.counter(
            "nexadb_work_memory_refusals_total", "Operations refused for lack of work memory or temporary space.",
            UInt64(counters.refusalCount))
        text.gauge("nexadb_temporary_bytes", "Bytes in temporary files.", memory.temporaryByteCount)
        text.counter("nexadb_spilled_bytes_total", "Bytes written to temporary files.", UInt64(memory.spilledByteCount))
    }

    private func writeConnections(_ counters: MetricsSnapshot, _ text: inout PrometheusText) {
        for cell in LoopCell.allCases {
            text.counter("nexadb_\(cell.name)_total", cell.help, counters[cell])
        }
        let logIns = authenticator.figures
        text.family("nexadb_logins_total", "counter", "Logins by result.")
        text.sample("nexadb_logins_total", "result=\"succeeded\"", UInt64(logIns.succeeded))
        text.sample("nexadb_logins_total", "result=\"failed\"", UInt64(logIns.failed))
        text.sample("nexadb_logins_total", "result=\"delayed\"", UInt64(logIns.delayed))
        text.gauge("nexadb_connections", "Connections open.", connectionCount.load(ordering: .relaxed))
        text.gauge("nexadb_streams", "Streams open.", streamCount.load(ordering: .relaxed))
        text.gauge("nexadb_buffered_bytes", "Bytes of buffered requests and responses.", buffers.byteCount)
        text.gauge("nexadb_buffer_waiters", "Requests and responses waiting for space in max-buffers.", buffers.waiterCount)
        text.counter(
            "nexadb_connections_evicted_total", "Connections closed because they stalled while others waited for max-buffers.",
            UInt64(buffers.evictionCount))
    }

    private func writeChanges(_ text: inout PrometheusText) {
        text.gauge(
            "nexadb_subscriptions", "Change streams open.", changes.counters.subscriptionCount.load(ordering: .relaxed))
        text.gauge(
            "nexadb_subscription_lag_records", "Lag of the slowest change stream, in records.",
            Int(clamping: changes.lag))
        text.gauge(
            "nexadb_subscription_memory_bytes", "Memory charged to change streams and their filters.",
            changes.counters.memoryByteCount)
        jobs.consumers.writeMetrics(to: &text)
        MoveMetrics(store: store, consumers: jobs.consumers).write(to: &text)
        text.family("nexadb_subscriptions_lost_total", "counter", "Change streams terminated by the node, by reason.")
        for end in SubscriptionEnd.allCases {
            text.sample("nexadb_subscriptions_lost_total", "reason=\"\(end.rawValue)\"", changes.counters.ended(end))
        }
    }

    private func writeEngine(_ metrics: EngineMetrics, _ text: inout PrometheusText) {
        text.gauge("nexadb_engine_epoch", "Epoch in which records are written.", Int(clamping: metrics.epoch))
        text.gauge("nexadb_engine_applied_lsn", "Last LSN applied in memory.", Int(clamping: metrics.appliedLSN))
        text.gauge("nexadb_engine_durable_lsn", "Last durable LSN.", Int(clamping: metrics.durableLSN))
        text.gauge("nexadb_engine_visible_lsn", "Last LSN visible to readers.", Int(clamping: metrics.visibleLSN))
        text.gauge("nexadb_engine_pressure", "Write backpressure, 0 to 1.", metrics.pressure)
        text.gauge("nexadb_engine_writes_refused", "1 while writes are refused.", metrics.refusal == nil ? 0 : 1)
        text.counter("nexadb_io_errors_total", "I/O errors of flushes, compactions and cleanup.", IOErrorLog.count)
        text.counter("nexadb_engine_batches_total", "Batches committed.", metrics.batchCount)
        text.counter("nexadb_engine_operations_total", "Operations committed.", metrics.operationCount)
        text.counter("nexadb_engine_batch_bytes_total", "Payload bytes committed.", metrics.batchByteCount)
        text.counter("nexadb_engine_log_groups_total", "Group commits written to the WAL.", metrics.logGroupCount)
        text.counter("nexadb_engine_log_syncs_total", "fdatasync calls on the WAL.", metrics.logSyncCount)
        text.counter("nexadb_engine_log_bytes_total", "Bytes appended to the WAL.", metrics.logByteCount)
        text.counter("nexadb_engine_log_nanoseconds_total", "Time spent in WAL writes and syncs.", metrics.logNanoseconds)
        text.gauge("nexadb_engine_log_segments", "WAL segments not yet flushed to tables.", metrics.liveSegmentCount)
        text.gauge("nexadb_engine_memtable_bytes", "Bytes in memtables.", metrics.memTableByteCount)
        text.gauge(
            "nexadb_engine_memtables_waiting", "Immutable memtables waiting to be flushed.", metrics.immutableMemTableCount)
        text.counter("nexadb_engine_flushes_total", "Memtable flushes completed.", metrics.flushCount)
        text.counter("nexadb_engine_flush_bytes_total", "Bytes written by flushes.", metrics.flushByteCount)
        text.counter("nexadb_engine_compactions_total", "Compactions completed.", metrics.compactionCount)
        text.counter("nexadb_engine_compaction_read_bytes_total", "Bytes read by compactions.", metrics.compactionReadByteCount)
        text.counter(
            "nexadb_engine_compaction_written_bytes_total", "Bytes written by compactions.", metrics.compactionWrittenByteCount)
        text.family("nexadb_engine_level_bytes", "gauge", "Table bytes by level.")
        for (level, count) in metrics.levelByteCounts.enumerated() {
            text.sample("nexadb_engine_level_bytes", "level=\"\(level)\"", count)
        }
        metrics.disk.write(&text)
        text.counter("nexadb_engine_cache_hits_total", "Block cache hits.", metrics.cacheHitCount)
        text.counter("nexadb_engine_cache_misses_total", "Block cache misses.", metrics.cacheMissCount)
        text.addReads(of: engine)
        text.gauge("nexadb_engine_cache_bytes", "Bytes in the block cache.", metrics.cacheByteCount)
        text.gauge(
            "nexadb_engine_open_table_bytes", "Indexes and filters of open tables, charged to the block cache.",
            metrics.openTableByteCount)
        text.gauge("nexadb_engine_snapshots", "Snapshots held.", metrics.snapshotCount)
        text.gauge("nexadb_checkpoints", "Checkpoints held for followers and backups.", checkpoints.count)
        text.counter("nexadb_checkpoint_bytes_total", "Checkpoint bytes sent.", checkpoints.servedByteCount)
        text.counter("nexadb_engine_write_delay_nanoseconds_total", "Time spent in write throttling.", metrics.delayNanoseconds)
        text.counter("nexadb_engine_write_stall_nanoseconds_total", "Time spent in write stalls.", metrics.stallNanoseconds)
    }
}

/// Figures of this process from `/proc`.
enum ProcessFigures {
    static func residentByteCount() -> Int {
        var buffer = [UInt8](repeating: 0, count: 256)
        let descriptor = open("/proc/self/statm", O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return 0 }
        defer { close(descriptor) }
        let count = Glibc.read(descriptor, &buffer, buffer.count)
        guard count > 0 else { return 0 }
        let fields = String(decoding: buffer[..<count], as: UTF8.self).split(separator: " ")
        guard fields.count > 1, let pages = Int(fields[1]) else { return 0 }
        return pages * Int(sysconf(Int32(_SC_PAGESIZE)))
    }

    static func openFileCount() -> Int {
        guard let directory = opendir("/proc/self/fd") else { return 0 }
        defer { closedir(directory) }
        var count = -3  // ".", ".." and the directory itself
        while readdir(directory) != nil { count += 1 }
        return max(0, count)
    }
}
