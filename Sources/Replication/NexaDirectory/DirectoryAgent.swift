import Logging
import NIOCore
import NIOPosix
import NexaCluster
import NexaReplication
import NexaSettings
import NexaSystem
import NexaTLS
import Synchronization

/// A node's part in the directory. One thread makes the lookups for which requests wait. Another
/// keeps a copy of all entries for the time that etcd is down, and on a leader publishes the cluster
/// and its databases. That is level-triggered, so neither a move nor a failover involves etcd.
package final class DirectoryAgent: Sendable {
    /// The node, as the agent's threads see it.
    package struct Host: Sendable {
        /// Nil until the cluster has an id.
        package let id: @Sendable () -> String?
        /// Nil unless the node leads.
        package let leading: @Sendable () -> DirectoryCluster?
        /// The generation of each database that the cluster owns.
        package let owned: @Sendable () -> [String: UInt64]
        /// Changes when `owned` may have.
        package let version: @Sendable () -> UInt64

        package init(
            id: @escaping @Sendable () -> String?, leading: @escaping @Sendable () -> DirectoryCluster?,
            owned: @escaping @Sendable () -> [String: UInt64], version: @escaping @Sendable () -> UInt64
        ) { (self.id, self.leading, self.owned, self.version) = (id, leading, owned, version) }
    }

    private struct Upkeep {
        var readAllAt: UInt64 = 0
        var readClustersAt: UInt64 = 0
        var lease: (id: String, freeByteCount: UInt64)?
        var publishedVersion: UInt64?
    }

    private static let upkeepNanoseconds: UInt64 = 1_000_000_000
    /// Between lookups, so that a flood of requests is batched.
    private static let lookupNanoseconds: UInt64 = 1_000_000
    /// Between reads of all entries, so that each node reads about 100 per second.
    private static let nanosecondsPerEntry: UInt64 = 10_000_000
    /// Likewise for the clusters. A claim reads them anew.
    private static let nanosecondsPerCluster: UInt64 = 100_000_000
    private static let leaseSeconds: Int = 10
    private static let loops = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    private let store: EtcdDirectory
    private let logger: Logger
    private let condition = NexaCondition()
    nonisolated(unsafe) private var cache = DirectoryCache()  // guarded by `condition`
    nonisolated(unsafe) private var isStopped: Bool = false  // guarded by `condition`
    private let threads = Mutex<[NexaThread]>([])
    private let failure = Mutex<String?>("not reached yet")
    /// The databases of this cluster whose name belongs to another one.
    package let conflictCount = Atomic<Int>(0)

    /// For a reload of the certificates.
    package let tls: ClientTLS?

    package init(_ address: CoordinationAddress, _ configuration: ServerConfiguration, logger: Logger) throws(StartError) {
        let client = try EtcdClient(address, configuration, on: Self.loops.next())
        (store, tls, self.logger) = (EtcdDirectory(client, name: address.name), client.tls, logger)
    }

    /// Whether this node leads, and has reported its cluster's room in the last round.
    package let isLeased = Atomic<Bool>(false)

    package func cachedEntry(of database: String) -> DirectoryEntry? { condition.withLock { cache[database].entry } }

    package var isReachable: Bool { failure.withLock { $0 == nil } }

    package func locate(_ database: String, _ need: DirectoryCache.Need, from own: String, since: UInt64?)
        -> DirectoryCache.Verdict
    {
        condition.withLock {
            let wasWanted: Bool = cache.isWanted
            defer { if !wasWanted, cache.isWanted { condition.broadcast() } }
            return cache.locate(database, need, from: own, since: since, now: MonotonicClock.nanoseconds())
        }
    }

    package func start(_ host: Host) {
        let lookups = NexaThread(name: "nexa-lookup") { [self] in
            while let wanted = nextWanted() {
                lookUp(wanted, host)
                pause(Self.lookupNanoseconds)
            }
        }
        let upkeep = NexaThread(name: "nexa-directory") { [self] in
            var upkeep = Upkeep()
            repeat { keepUp(&upkeep, host) } while pause(Self.upkeepNanoseconds)
        }
        threads.withLock { $0 = [lookups, upkeep] }
    }

    /// Waits for the requests to etcd that are in flight.
    package func stop() {
        condition.withLock {
            isStopped = true
            condition.broadcast()
        }
        for thread in threads.withLock({ exchange(&$0, with: []) }) { thread.join() }
    }

    // MARK: Lookups

    private func nextWanted() -> [String: DirectoryCache.Need]? {
        condition.withLock {
            while !isStopped, !cache.isWanted { condition.wait() }
            return isStopped ? nil : cache.takeWanted()
        }
    }

    private func lookUp(_ wanted: [String: DirectoryCache.Need], _ host: Host) {
        do throws(SharedRecordFailure) {
            for names in Self.batches(Array(wanted.keys)) where isRunning {
                let askedAt: UInt64 = MonotonicClock.nanoseconds()
                let found: [StoredEntry] = try store.read(names)
                let free: [String] = zip(names, found).filter { $1.entry == nil && wanted[$0] != .read }.map(\.0)
                let known: [String: DirectoryCluster] = condition.withLock { cache.clusters }
                if !free.isEmpty || found.contains(where: { $0.entry.map { known[$0.cluster] == nil } ?? false }) {
                    try readClusters()
                }
                condition.withLock { for (name, stored) in zip(names, found) { cache.learn(name, stored, askedAt: askedAt) } }
                if !free.isEmpty, let own = host.id() { try claim(free, wanted, from: own) }
            }
        } catch {
            condition.withLock { cache.fail(wanted.keys, error.reason, at: MonotonicClock.nanoseconds()) }
        }
    }

    /// If another node claims one of the names first, the requests ask again.
    private func claim(_ names: [String], _ wanted: [String: DirectoryCache.Need], from own: String) throws(SharedRecordFailure) {
        var (clusters, counts): ([DirectoryCluster], [String: Int]) = condition.withLock {
            (Array(cache.clusters.values), cache.databaseCounts)
        }
        try write(
            names.map { name in
                let chosen: String? =
                    wanted[name] == .createHere ? nil : DirectoryCluster.withMostRoom(clusters, databaseCounts: counts)?.id
                counts[chosen ?? own, default: 0] += 1
                return (name, DirectoryEntry(cluster: chosen ?? own, generation: 0), .absent)
            })
    }

    @discardableResult
    private func write(_ changes: [EtcdDirectory.Change]) throws(SharedRecordFailure) -> Bool {
        let askedAt: UInt64 = MonotonicClock.nanoseconds()
        guard let version = try store.swap(changes) else { return false }
        condition.withLock {
            for change in changes {
                cache.learn(change.database, StoredEntry(entry: change.entry, version: version), askedAt: askedAt)
            }
        }
        return true
    }

    // MARK: Upkeep

    private func keepUp(_ upkeep: inout Upkeep, _ host: Host) {
        do throws(SharedRecordFailure) {
            if case let now = MonotonicClock.nanoseconds(), now >= upkeep.readClustersAt {
                try readClusters()
                upkeep.readClustersAt = now + UInt64(condition.withLock { cache.clusters.count }) * Self.nanosecondsPerCluster
            }
            let own: DirectoryCluster? = host.leading()
            let listed: DirectoryCluster? = condition.withLock { own.flatMap { cache.clusters[$0.id] } }
            let original: DirectoryCluster? = listed.flatMap {
                Set($0.addresses).isDisjoint(with: own?.addresses ?? []) ? $0 : nil
            }
            if let own, original == nil, listed?.addresses != own.addresses || listed?.gateway != own.gateway {
                try store.register(own)
                // etcd may have lost its data.
                (upkeep.readAllAt, upkeep.readClustersAt) = (0, 0)
            }
            if MonotonicClock.nanoseconds() >= upkeep.readAllAt { try readAll(&upkeep) }
            // A copy of a data directory has the id of the original, and must not get its clients.
            if let original {
                throw SharedRecordFailure(
                    "this cluster's id is registered at \(original.addresses.joined(separator: ",")). If this is a copy, unset "
                        + "directory; if the cluster has new addresses, run nexadb directory remove \(original.id) --keep-names")
            }
            if let own {
                try publish(own.id, &upkeep, host)
                try report(own, isListed: listed?.freeByteCount != nil, &upkeep)
            } else {
                (upkeep.lease, upkeep.publishedVersion) = (nil, nil)
                conflictCount.store(0, ordering: .relaxed)
            }
            isLeased.store(own != nil, ordering: .relaxed)
            if failure.withLock({ exchange(&$0, with: nil) }) != nil { logger.notice("the directory is reachable") }
        } catch {
            upkeep.readClustersAt = 0
            isLeased.store(false, ordering: .relaxed)
            guard failure.withLock({ exchange(&$0, with: error.reason) }) != error.reason else { return }
            logger.warning("the directory cannot be used", metadata: ["reason": "\(error.reason)"])
        }
    }

    private func readClusters() throws(SharedRecordFailure) {
        let all: [DirectoryCluster] = try store.clusters()
        condition.withLock { cache.learn(all) }
    }

    private func readAll(_ upkeep: inout Upkeep) throws(SharedRecordFailure) {
        let start: UInt64 = MonotonicClock.nanoseconds()
        var count: Int = 0
        try store.readAll { name, stored in
            count += 1
            return condition.withLock {
                cache.learn(name, stored, askedAt: start)
                return !isStopped && count < DirectoryCache.entryCountMax
            }
        }
        condition.withLock { cache.forget(before: start) }
        (upkeep.readAllAt, upkeep.publishedVersion) = (start + UInt64(count) * Self.nanosecondsPerEntry, nil)
    }

    private func publish(_ id: String, _ upkeep: inout Upkeep, _ host: Host) throws(SharedRecordFailure) {
        let version: UInt64 = host.version()
        guard version != upkeep.publishedVersion else { return }
        let owned: [String: DirectoryEntry] = host.owned().mapValues { DirectoryEntry(cluster: id, generation: $0) }
        let seen: DirectoryCache = condition.withLock { cache }
        var (isComplete, conflicts): (Bool, [String]) = (true, [])
        for names in Self.batches(owned.filter { seen[$0.key].entry != $0.value }.map(\.key)) where isRunning {
            let askedAt: UInt64 = MonotonicClock.nanoseconds()
            var changes: [EtcdDirectory.Change] = []
            for (name, stored) in zip(names, try store.read(names)) {
                condition.withLock { cache.learn(name, stored, askedAt: askedAt) }
                if owned[name]?.replaces(stored.entry) == true {
                    changes.append((name, owned[name], stored))
                } else if stored.entry?.cluster != id {
                    conflicts.append(name)
                }
            }
            if !changes.isEmpty, try !write(changes) { isComplete = false }
        }
        if isComplete { upkeep.publishedVersion = version }
        // The target of a move may have published it since `owned` was read.
        guard host.version() == version, conflictCount.exchange(conflicts.count, ordering: .relaxed) < conflicts.count else {
            return
        }
        logger.warning(
            "another cluster of the directory has databases of the same names: rename them on one of the two",
            metadata: ["count": "\(conflicts.count)", "databases": "\(conflicts.sorted().prefix(10).joined(separator: ","))"])
    }

    private func report(_ own: DirectoryCluster, isListed: Bool, _ upkeep: inout Upkeep) throws(SharedRecordFailure) {
        let free: UInt64 = own.freeByteCount ?? 0
        if isListed, let lease = upkeep.lease, max(free, lease.freeByteCount) - min(free, lease.freeByteCount) <= free / 20,
            try store.renew(lease.id)
        {
            return
        }
        upkeep.lease = (try store.reportRoom(free, of: own.id, forSeconds: Self.leaseSeconds), free)
        upkeep.readClustersAt = 0
    }

    // MARK: Threads

    private var isRunning: Bool { condition.withLock { !isStopped } }

    /// Returns false once the agent is stopped.
    @discardableResult
    private func pause(_ nanoseconds: UInt64) -> Bool {
        let end: UInt64 = MonotonicClock.nanoseconds() + nanoseconds
        return condition.withLock {
            while !isStopped, case let now = MonotonicClock.nanoseconds(), now < end {
                _ = condition.wait(nanoseconds: end - now)
            }
            return !isStopped
        }
    }

    private static func batches(_ names: [String]) -> [[String]] {
        stride(from: 0, to: names.count, by: EtcdDirectory.batchCountMax).map {
            Array(names[$0...].prefix(EtcdDirectory.batchCountMax))
        }
    }
}
