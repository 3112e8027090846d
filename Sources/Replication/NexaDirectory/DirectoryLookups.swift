import NexaReplication
import NexaSystem

/// The thread that reads and claims the names for which requests wait.
struct DirectoryLookups {
    /// Between lookups, so that a flood of requests is batched.
    private static let pauseNanoseconds: UInt64 = 1_000_000
    /// While the directory is in doubt, the same requests ask again and again.
    private static let doubtPauseNanoseconds: UInt64 = 100_000_000

    let state: DirectoryState
    let host: any DirectoryHost

    func run() {
        while state.pause(nil, unless: { $0.cache.isWanted }) {
            let wanted: [String: DirectoryCache.Need] = state.with { $0.cache.takeWanted() }
            do throws(SharedRecordFailure) {
                for names in EtcdDirectory.batches(Array(wanted.keys)) where state.isRunning { try lookUp(names, wanted) }
            } catch {
                state.with { $0.cache.fail(wanted.keys, error.reason, at: MonotonicClock.nanoseconds()) }
            }
            state.pause(state.with { $0.cache.doubt } == nil ? Self.pauseNanoseconds : Self.doubtPauseNanoseconds)
        }
    }

    private func lookUp(_ names: [String], _ wanted: [String: DirectoryCache.Need]) throws(SharedRecordFailure) {
        let (found, head): ([StoredEntry], DirectoryHead) = try state.read(names, host)
        let known: [String: DirectoryCluster] = state.with { $0.cache.clusters }
        if found.contains(where: { $0.entry.map { known[$0.cluster] == nil } ?? false }) { try state.readClusters() }
        let free: [String] = zip(names, found).filter { $1.entry == nil && wanted[$0] != .read }.map(\.0)
        guard !free.isEmpty, head.awaited.isEmpty, state.with({ $0.cache.doubt }) == nil, let own = host.clusterID else { return }
        let clusters: [DirectoryCluster] = try state.readClusters()
        var counts: [String: Int] = state.with { $0.cache.databaseCounts }
        let claims: [EtcdDirectory.Change] = free.map { name in
            let chosen: String? =
                wanted[name] == .createHere ? nil : DirectoryCluster.withMostRoom(clusters, databaseCounts: counts)?.id
            counts[chosen ?? own, default: 0] += 1
            return (name, DirectoryEntry(cluster: chosen ?? own, generation: 0), .absent)
        }
        // If another node claims one of the names first, the requests ask again.
        _ = try state.swap(claims, after: head, host)
    }
}
