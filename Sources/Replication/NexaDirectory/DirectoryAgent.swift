import Logging
import NIOCore
import NIOPosix
import NexaCluster
import NexaDocumentModel
import NexaSettings
import NexaSystem
import NexaTLS
import Synchronization

/// A node's part in the directory (docs/internals/directory.md): what requests ask, and the threads
/// `DirectoryLookups` and `DirectoryUpkeep` that get the answers. No method waits for etcd.
package final class DirectoryAgent: Sendable {
    /// For metrics.
    package struct Status: Sendable {
        package let isReachable: Bool
        /// This node leads, and has reported its cluster's room in the last round.
        package let isLeased: Bool
        package let isServing: Bool
        package let awaitedCount: Int
        /// The databases of this cluster whose name belongs to another one.
        package let conflictCount: Int
        package let withheldCount: Int
    }

    private static let loops = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    private let state: DirectoryState
    private let logger: Logger
    private let running = Mutex<(threads: [NexaThread], ticks: RepeatedTask)?>(nil)
    /// For a reload of the certificates.
    package let tls: ClientTLS?

    package init(_ address: CoordinationAddress, _ configuration: ServerConfiguration, logger: Logger) throws(StartError) {
        let client = try EtcdClient(address, configuration, on: Self.loops.next())
        (state, tls, self.logger) = (DirectoryState(EtcdDirectory(client, name: address.name), address), client.tls, logger)
    }

    package func start(_ host: any DirectoryHost) {
        let threads: [NexaThread] = [
            NexaThread(name: "nexa-lookup") { [state] in DirectoryLookups(state: state, host: host).run() },
            NexaThread(name: "nexa-directory") { [state, logger] in
                var upkeep = DirectoryUpkeep(state, host, logger)
                upkeep.run()
            },
        ]
        // Not on those threads: a slow etcd must not look like a pause of the node.
        let ticks: RepeatedTask = Self.loops.next().scheduleRepeatedTask(initialDelay: .zero, delay: .seconds(1)) { [state] _ in
            state.with { $0.gate.tick(now: BootTime.nanoseconds()) }
        }
        running.withLock { $0 = (threads, ticks) }
    }

    /// Waits for the requests to etcd that are in flight.
    package func stop() {
        state.with { $0.isStopped = true }
        guard let (threads, ticks) = running.withLock({ $0.take() }) else { return }
        ticks.cancel()
        for thread in threads { thread.join() }
    }

    package var status: Status {
        state.with {
            Status(
                isReachable: $0.failure == nil, isLeased: $0.isLeased, isServing: $0.gate.isOpen, awaitedCount: $0.awaitedCount,
                conflictCount: $0.conflictCount, withheldCount: $0.gate.barred.count)
        }
    }

    // MARK: Databases that the cluster does not own

    package func locate(_ database: String, _ need: DirectoryCache.Need, from own: String, since: UInt64?)
        -> DirectoryCache.Verdict
    {
        state.with { $0.cache.locate(database, need, from: own, since: since, now: MonotonicClock.nanoseconds()) }
    }

    /// See `DirectoryCache.refresh`.
    package func refresh(_ database: String, since: UInt64?) -> DirectoryCache.Verdict {
        state.with { $0.cache.refresh(database, since: since) }
    }

    package func cachedEntry(of database: String) -> DirectoryEntry? { state.with { $0.cache[database].entry } }
    package func cachedCluster(_ id: String) -> DirectoryCluster? { state.with { $0.cache.clusters[id] } }
    /// The cluster with one of the addresses that held its lease at the last read.
    package func reportingCluster(at addresses: [String]) -> DirectoryCluster? {
        state.with { shared in
            shared.cache.clusters.values.first { $0.freeByteCount != nil && $0.addresses.contains(where: addresses.contains) }
        }
    }

    /// Why lookups wait although etcd responds.
    package var doubt: String? { state.with { $0.cache.doubt } }

    // MARK: Databases that it owns

    /// True if `verdict` is `.serve` for all of them. Takes no lock.
    package var servesAll: Bool { BootTime.nanoseconds() < state.openUntil.load(ordering: .acquiring) }

    package func verdict(for database: String, held: DirectoryEntry) -> DirectoryGate.Verdict {
        state.with { shared in
            shared.gate.tick(now: BootTime.nanoseconds())
            let verdict: DirectoryGate.Verdict = shared.gate.verdict(for: database, held: held)
            if case .wait = verdict, shared.awaitedCount == 0 { shared.wantsRound = true }
            return verdict
        }
    }

    /// Whether the directory has what the cluster owned at `lsn`, or cannot be used. If not, a round
    /// begins at once. Takes no lock once it has.
    package func hasEntered(_ lsn: LSN) -> Bool {
        if lsn <= state.enteredLSN.load(ordering: .acquiring) { return true }
        return state.with { shared in
            if shared.failure == nil { shared.wantsRound = true }
            return shared.failure != nil
        }
    }
}
