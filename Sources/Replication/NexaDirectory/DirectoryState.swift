import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaSystem
import Synchronization

/// What the requests and the two threads of a `DirectoryAgent` share, behind one lock. Entries are
/// read and written through it, so that no response of etcd escapes the check for lost data.
final class DirectoryState: Sendable {
    struct Shared {
        var cache = DirectoryCache()
        var trust: DirectoryTrust
        var gate = DirectoryGate(now: BootTime.nanoseconds())
        /// When the latest read began whose head was seen.
        var observedAt: UInt64 = 0
        var awaitedCount: Int = 0
        var conflictCount: Int = 0
        /// Why the last round has failed.
        var failure: String? = "not reached yet"
        /// The last round has reported this leader's room.
        var isLeased: Bool = false
        /// A request waits for a round.
        var wantsRound: Bool = false
        var isStopped: Bool = false
    }

    let store: EtcdDirectory
    let address: CoordinationAddress
    /// `gate.openUntil`, for requests that take no lock.
    let openUntil = Atomic<UInt64>(0)
    /// The databases that the cluster owned at this LSN are entered, or etcd was unreachable.
    let enteredLSN = Atomic<LSN>(0)
    private let condition = NexaCondition()
    nonisolated(unsafe) private var shared: Shared  // guarded by `condition`

    init(_ store: EtcdDirectory, _ address: CoordinationAddress) {
        (self.store, self.address, shared) = (store, address, Shared(trust: DirectoryTrust(address)))
    }

    var isRunning: Bool { with { !$0.isStopped } }

    /// Wakes the threads if `body` has given them work.
    func with<Value>(_ body: (inout Shared) -> Value) -> Value {
        condition.withLock {
            let before: (Bool, Bool, Bool) = (shared.cache.isWanted, shared.wantsRound, shared.isStopped)
            let result: Value = body(&shared)
            if before != (shared.cache.isWanted, shared.wantsRound, shared.isStopped) { condition.broadcast() }
            if case let end = shared.gate.openUntil, end != openUntil.load(ordering: .relaxed) {
                openUntil.store(end, ordering: .releasing)
            }
            return result
        }
    }

    /// Returns false once the agent is stopped. Nil waits without a limit.
    @discardableResult
    func pause(_ nanoseconds: UInt64?, unless isDue: (Shared) -> Bool = { _ in false }) -> Bool {
        let end: UInt64? = nanoseconds.map { MonotonicClock.nanoseconds() + $0 }
        return condition.withLock {
            while !shared.isStopped, !isDue(shared), case let now = MonotonicClock.nanoseconds(), now < end ?? .max {
                if let end { _ = condition.wait(nanoseconds: end - now) } else { condition.wait() }
            }
            return !shared.isStopped
        }
    }

    // MARK: etcd

    func read(_ names: [String] = [], _ host: any DirectoryHost) throws(SharedRecordFailure)
        -> (entries: [StoredEntry], head: DirectoryHead)
    {
        try observing(names, host) { () throws(SharedRecordFailure) in try store.read(names) }
    }

    /// Returns the new entries, or none if the swap has failed.
    func swap(_ changes: [EtcdDirectory.Change], after trusted: DirectoryHead? = nil, _ host: any DirectoryHost)
        throws(SharedRecordFailure) -> [StoredEntry]
    {
        try observing(changes.map(\.database), host) { () throws(SharedRecordFailure) in
            let (version, head): (UInt64?, DirectoryHead) = try store.swap(changes, after: trusted)
            return (version.map { version in changes.map { StoredEntry(entry: $0.entry, version: version) } } ?? [], head)
        }.entries
    }

    /// Call it only after a read has shown that this is the cluster's directory.
    @discardableResult
    func readClusters() throws(SharedRecordFailure) -> [DirectoryCluster] {
        let askedAt: UInt64 = MonotonicClock.nanoseconds()
        let all: [DirectoryCluster] = try store.clusters()
        with { $0.cache.learn(all, askedAt: askedAt) }
        return all
    }

    private func observing(
        _ names: [String], _ host: any DirectoryHost,
        _ request: () throws(SharedRecordFailure) -> (entries: [StoredEntry], head: DirectoryHead)
    ) throws(SharedRecordFailure) -> (entries: [StoredEntry], head: DirectoryHead) {
        let membership: DirectoryMembership? = host.catalog.view.directoryMembership
        let (expected, askedAt): (DirectoryPosition, UInt64) = (
            with { $0.trust.expect(membership) }, MonotonicClock.nanoseconds()
        )
        let result: (entries: [StoredEntry], head: DirectoryHead)
        do {
            result = try request()
        } catch {
            with { $0.trust.interrupt() }
            throw error
        }
        let mismatch: String? = with { shared in
            let now: UInt64 = MonotonicClock.nanoseconds()
            shared.trust.observe(result.head, expected: expected, now: now)
            // A follower learns which directory its cluster has joined only with the data.
            if shared.trust.mismatch != nil, !shared.cache.clusters.isEmpty { shared.cache = DirectoryCache() }
            let isAlone: Bool = max(shared.cache.clusters.count, membership?.clusters.count ?? 0) <= 1
            let doubt: String? = shared.trust.doubt(result.head, isAlone: isAlone, now: now)
            // A response that another has overtaken ends no doubt.
            if doubt != nil || askedAt >= shared.observedAt {
                shared.cache.setDoubt(doubt, at: askedAt)
                (shared.observedAt, shared.awaitedCount) = (doubt == nil ? askedAt : now, result.head.awaited.count)
            }
            guard shared.trust.mismatch == nil else { return shared.trust.mismatch }
            for (name, stored) in zip(names, result.entries) { shared.cache.learn(name, stored, askedAt: askedAt) }
            return nil
        }
        if let mismatch { throw SharedRecordFailure(mismatch) }
        return result
    }
}
