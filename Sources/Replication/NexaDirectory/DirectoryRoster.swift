import Logging
import NexaDocuments
import NexaReplication
import NexaSystem

/// Keeps the directory's list of clusters: a leader registers its own and reports its room, and any
/// node puts back those that etcd has lost, so that the rebuild waits for them.
struct DirectoryRoster {
    /// Between reads of an unchanged list, so that each node reads about ten clusters per second.
    private static let nanosecondsPerCluster: UInt64 = 100_000_000
    private static let leaseSeconds: Int = 10

    private let state: DirectoryState
    private let host: any DirectoryHost
    private let logger: Logger
    private(set) var listed: [DirectoryCluster] = []
    /// The addresses by id, as of the last time that etcd had lost nothing.
    private(set) var remembered: (position: DirectoryPosition, clusters: [String: [String]])?
    private var listedAt: DirectoryPosition?
    private var dueAt: UInt64 = 0
    private var lease: (id: String, freeByteCount: UInt64)?

    init(_ state: DirectoryState, _ host: any DirectoryHost, _ logger: Logger) {
        (self.state, self.host, self.logger) = (state, host, logger)
    }

    /// Returns a head that was read after `listed`.
    mutating func read() throws(SharedRecordFailure) -> DirectoryHead {
        let (head, now): (DirectoryHead, UInt64) = (try state.read([], host).head, MonotonicClock.nanoseconds())
        guard head.position != listedAt || !head.awaited.isEmpty || now >= dueAt else { return head }
        listed = try state.readClusters()
        (listedAt, dueAt) = (head.position, now + UInt64(listed.count) * Self.nanosecondsPerCluster)
        return try state.read([], host).head
    }

    /// Starts or extends a rebuild if etcd has lost data. Returns false if `head` is outdated then.
    mutating func repair(_ head: DirectoryHead) throws(SharedRecordFailure) -> Bool {
        let membership: DirectoryMembership? = host.catalog.view.directoryMembership
        if remembered == nil, let membership {
            remembered = (DirectoryPosition(era: membership.era, changeCount: membership.changeCount), membership.clusters)
        }
        let trust: DirectoryTrust = state.with { $0.trust }
        let ids: Set<String> = Set(listed.map(\.id))
        let missing: [DirectoryCluster] = (remembered?.clusters ?? [:]).filter { !ids.contains($0.key) }
            .map { DirectoryCluster(id: $0.key, addresses: $0.value) }
        let id: String = head.id ?? membership?.directoryID ?? Placement.randomText()
        if trust.hasLostData {
            let awaited: Set<String> = ids.union(missing.map(\.id))
            let identity: (String, UInt64) = (id, trust.position.era + 1)
            if try state.store.rebuild(after: head, registering: missing, awaiting: awaited, identity: identity) {
                logger.warning("etcd has lost data: the directory is rebuilt", metadata: ["clusters": "\(awaited.count)"])
            }
            return false
        }
        // The node that started the rebuild may have known fewer clusters. A backup's list is too old.
        if head.position.era != remembered?.position.era, !missing.isEmpty,
            membership?.clusterID == host.clusterID || membership == nil
        {
            _ = try state.store.rebuild(after: head, registering: missing, awaiting: Set(missing.map(\.id)))
            return false
        }
        if head.id == nil, host.leading != nil {
            _ = try state.store.rebuild(after: head, identity: (id, head.position.era))
            return false
        }
        remembered = (head.position, Dictionary(listed.map { ($0.id, $0.addresses) }) { first, _ in first })
        return true
    }

    /// The registration of `own`'s id at none of its addresses. A copy of a data directory has the
    /// id of the original, and must not get its clients.
    func original(of own: DirectoryCluster) -> DirectoryCluster? {
        listed.first { $0.id == own.id && Set($0.addresses).isDisjoint(with: own.addresses) }
    }

    /// Returns whether it had to.
    func register(_ own: DirectoryCluster) throws(SharedRecordFailure) -> Bool {
        if listed.contains(where: { $0.id == own.id && $0.addresses == own.addresses && $0.gateway == own.gateway }) {
            return false
        }
        try state.store.register(own)
        return true
    }

    mutating func report(_ own: DirectoryCluster) throws(SharedRecordFailure) {
        let free: UInt64 = own.freeByteCount ?? 0
        if listed.contains(where: { $0.id == own.id && $0.freeByteCount != nil }), let lease,
            max(free, lease.freeByteCount) - min(free, lease.freeByteCount) <= free / 20, try state.store.renew(lease.id)
        {
            return
        }
        lease = (try state.store.reportRoom(free, of: own.id, forSeconds: Self.leaseSeconds), free)
        dueAt = 0
    }

    /// Another leader's report replaces this one's.
    mutating func resign() { lease = nil }
}
