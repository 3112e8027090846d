import Glibc
import NexaDocumentModel
import NexaSettings
import NexaStorage
import NexaSystem
import Synchronization

/// The health checks and resource limits in `/metrics`, for the rules in cluster/prometheus.
extension NodeContext {
    func writeHealth(_ text: inout PrometheusText) {
        text.gauge("nexadb_healthy", "1 while /health returns 200.", healthProblem() == nil ? 1 : 0)
        text.gauge("nexadb_is_leader", "1 while /leader returns 200.", isLeader() ? 1 : 0)
        if replication != nil {
            text.gauge(
                "nexadb_rollback_timestamp_seconds", "Time of the newest rollback file as Unix time; 0: there is none.",
                newestRollbackTime())
        }
    }

    func writeLimits(_ text: inout PrometheusText) {
        var disk: statvfs = statvfs()
        if statvfs(configuration.dataDirectory, &disk) == 0 {
            // Network file systems report sizes beyond `Int.max`.
            let size = Double(disk.f_blocks) * Double(disk.f_frsize)
            let available = Double(disk.f_bavail) * Double(disk.f_frsize)
            text.gauge("nexadb_filesystem_size_bytes", "Size of the data directory's file system.", size)
            text.gauge("nexadb_filesystem_avail_bytes", "Space available in the data directory's file system.", available)
        }
        writeDiskBudget(&text)
        text.gauge("nexadb_memory_budget_bytes", "The setting memory.", configuration.memory.value)
        text.gauge(
            "nexadb_memory_suggested_bytes", "A larger memory that would avoid block cache misses; 0 if none.",
            jobs.memoryAdvisor.suggestedByteCount.load(ordering: .relaxed))
        if let limit = configuration.memoryLimit {
            text.gauge("nexadb_memory_limit_bytes", "The cgroup limit or physical memory, at startup.", limit.byteCount)
        }
        text.gauge("nexadb_max_connections", "The setting max-connections.", configuration.connectionCountMax)
        text.gauge("nexadb_http_max_connections", "The setting http-max-connections.", configuration.httpConnectionCountMax)
        text.gauge("process_max_fds", "Limit of open file descriptors.", ProcessSetup.fileLimit)
        text.family("process_cpu_seconds_total", "counter", "User and system CPU time.")
        text.sample("process_cpu_seconds_total", "", Double(CoreMeter.processorNanoseconds(CLOCK_PROCESS_CPUTIME_ID)) / 1e9)
    }

    private func writeDiskBudget(_ text: inout PrometheusText) {
        let status = engine.spaceStatus
        text.gauge("nexadb_disk_reserve_bytes", "The setting disk-reserve, or its automatic value.", Int(status.reserveByteCount))
        text.gauge("nexadb_disk_ballast_bytes", "The part of the reserve that is held as a file.", Int(status.ballastByteCount))
        text.gauge("nexadb_disk_full", "1 while writes that add data are refused for lack of space.", engine.isLowOnSpace ? 1 : 0)
        text.family("nexadb_disk_yields_total", "counter", "Times that a holder of disk space had to yield.")
        for holder in SpaceHolder.allCases {
            text.sample("nexadb_disk_yields_total", "holder=\"\(holder.rawValue)\"", status.yieldCounts[holder] ?? 0)
        }
    }

    /// Read from the files, because a rollback usually precedes the first scrape of a process,
    /// where the increase of a counter is invisible.
    private func newestRollbackTime() -> Int {
        let paths: [String] = (try? RollbackFile.paths(in: engine.layout, fileSystem: engine.fileSystem)) ?? []
        var status: stat = stat()
        return paths.map { stat($0, &status) == 0 ? status.st_mtim.tv_sec : 0 }.max() ?? 0
    }
}
