// Continuous archiving and scheduled backups inside a node.
//
//     ArchiveMonitor   retains the WAL within its limit, and watches the clock and the schedule
//     ArchiveWorker    follows and extends the archive
//     BackupScheduler  takes and verifies backups, and applies the retention
//
// Each has a thread. The monitor never touches the repository, so the limit holds while that hangs.

import Dispatch
import Glibc
import NexaBackup
import NexaCommands
import NexaObjectStore
import NexaServer
import NexaSettings
import NexaSystem

package final class BackupService: NodeBackups {
    /// How long the final archive pass may take, at least and at most.
    private static let stopNanoseconds: ClosedRange<UInt64> = 1_000_000_000...10_000_000_000

    private let state: SharedState
    /// One for each thread that uses the repository, which can be cancelled.
    private let stores: [any ObjectStore]
    private let threads: [NexaThread]

    /// Fails on settings that cannot work. A repository that is unreachable is only reported, so
    /// that it cannot keep the database from starting.
    package static func check(_ configuration: ServerConfiguration) throws(StartError) {
        guard let location = configuration.backupRepository else { return }
        _ = try store(configuration)
        guard !ObjectStores.isRemote(location) else { return }
        if (resolved(location) + "/").hasPrefix(resolved(configuration.dataDirectory) + "/") {
            throw StartError("backup-repository \(location) is inside data-dir: a backup must outlive the data")
        }
    }

    /// The absolute path without symbolic links, as far as it exists.
    private static func resolved(_ path: String) -> String {
        guard let real = realpath(path, nil) else {
            let parent: String = Path.directory(of: path)
            return parent == path
                ? path : Path.name(of: path).isEmpty ? resolved(parent) : Path.join(resolved(parent), Path.name(of: path))
        }
        defer { free(real) }
        return String(cString: real)
    }

    private static func store(_ configuration: ServerConfiguration) throws(StartError) -> any ObjectStore {
        var location: String = configuration.backupRepository ?? ""
        while location.count > 1, location.hasSuffix("/") { location.removeLast() }
        do throws(BackupError) {
            return try BackupRepository.store(
                at: location,
                ObjectStores.Options(keyFile: configuration.backupKeyFile, spareDirectory: configuration.dataDirectory))
        } catch {
            throw StartError("backup-repository: \(error)")
        }
    }

    @Sendable package static func start(_ node: NexaNode) throws -> (any NodeBackups)? {
        node.context.configuration.backupRepository == nil ? nil : try BackupService(node.context)
    }

    private init(_ node: NodeContext) throws(StartError) {
        let stores: [any ObjectStore] = [try Self.store(node.configuration), try Self.store(node.configuration)]
        let state = SharedState(node, repository: stores[0].location)
        var threads: [NexaThread] = [
            NexaThread(name: "nexa-arch-watch") {
                var monitor = ArchiveMonitor(state)
                monitor.run()
            },
            NexaThread(name: "nexa-backups") {
                var scheduler = BackupScheduler(state, store: stores[0])
                scheduler.run()
            },
        ]
        if node.configuration.archives {
            threads.append(
                NexaThread(name: "nexa-archive") {
                    var worker = ArchiveWorker(state, store: stores[1])
                    worker.run()
                })
        }
        (self.state, self.stores, self.threads) = (state, stores, threads)
    }

    package func stop(deadline: UInt64) async {
        let now: UInt64 = MonotonicClock.nanoseconds()
        let grace: UInt64 = min(
            max(deadline - min(deadline, now), Self.stopNanoseconds.lowerBound), Self.stopNanoseconds.upperBound)
        await withCheckedContinuation { continuation in
            // Joining blocks, which a task must not.
            DispatchQueue.global().async { [self] in
                state.update { $0.isStopping = true }
                state.wait(nanoseconds: grace, evenIfStopping: true) { $0.finishedThreadCount == threads.count }
                for store in stores { store.cancel() }
                state.update { $0.isCancelled = true }
                for thread in threads { thread.join() }
                continuation.resume()
            }
        }
    }
}
