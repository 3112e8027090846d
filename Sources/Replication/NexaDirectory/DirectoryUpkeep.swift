import Logging
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import Synchronization

/// The thread that reconciles a node with the directory, in a round every second. It is
/// level-triggered, so neither a move nor a failover involves etcd.
///
/// A round compares before it writes: an etcd that takes no writes can still tell a cluster that one
/// of its databases has moved.
struct DirectoryUpkeep {
    private static let roundNanoseconds: UInt64 = 1_000_000_000
    /// The least pause, also when a round has left work or a request waits for one.
    private static let hurriedNanoseconds: UInt64 = 20_000_000
    private static let probeNanoseconds: UInt64 = 5_000_000_000
    /// Of the steps in a round that each end with a write after which etcd is read again.
    private static let stepCountMax: Int = 8

    private let state: DirectoryState
    private let host: any DirectoryHost
    private let logger: Logger
    private var roster: DirectoryRoster
    private var held: HeldEntries
    private var copy = DirectoryCopy()
    private var probeAt: UInt64 = 0
    /// Of rounds in a row.
    private var failureCount: Int = 0
    /// This restored cluster has asked the others to enter their databases.
    private var hasAsked: Bool = false
    private var reported: (conflictCount: Int, withheldCount: Int) = (0, 0)

    init(_ state: DirectoryState, _ host: any DirectoryHost, _ logger: Logger) {
        (self.state, self.host, self.logger) = (state, host, logger)
        (roster, held) = (DirectoryRoster(state, host, logger), HeldEntries(state, host))
    }

    mutating func run() {
        while true {
            round()
            let isHurried: Bool = failureCount == 0 ? copy.isInProgress : !isUnreachable
            guard state.pause(Self.hurriedNanoseconds) else { return }
            if !isHurried { state.pause(Self.roundNanoseconds - Self.hurriedNanoseconds, unless: { $0.wantsRound }) }
        }
    }

    /// One endpoint that hangs fails a round, and so does a token of a restored etcd.
    private var isUnreachable: Bool { failureCount >= max(2, state.address.endpoints.count) }

    private mutating func round() {
        state.with { $0.wantsRound = false }
        let (startedAt, lsn): (UInt64, LSN) = (BootTime.nanoseconds(), host.catalog.view.lsn)
        do throws(SharedRecordFailure) {
            for _ in 0..<Self.stepCountMax where state.isRunning { if try step(startedAt) { break } }
            if try copy.step(state) { held.reset() }
            if case let now = MonotonicClock.nanoseconds(), now >= probeAt {
                try state.store.probe()
                probeAt = now + Self.probeNanoseconds
            }
            if state.with({ exchange(&$0.failure, with: nil) }) != nil { logger.notice("the directory is reachable") }
            failureCount = 0
        } catch {
            (probeAt, failureCount) = (0, failureCount + 1)
            if isUnreachable { fail(error.reason, startedAt, lsn) }
        }
    }

    private func fail(_ reason: String, _ startedAt: UInt64, _ lsn: LSN) {
        let id: String? = host.holdsClusterData ? host.clusterID : nil
        let isBehind: Bool? = id.map { host.catalog.view.directoryMembership?.isBehind($0) ?? false }
        let isNew: Bool = state.with { shared in
            guard !shared.isStopped else { return false }
            if let isBehind {
                let text: String = "this cluster may hold an outdated copy, and cannot ask the directory: \(reason)"
                shared.gate.failed(text, isBehind: isBehind, startedAt: startedAt)
            }
            shared.isLeased = false
            return exchange(&shared.failure, with: reason) != reason
        }
        state.enteredLSN.store(lsn, ordering: .releasing)
        if isNew { logger.warning("the directory cannot be used", metadata: ["reason": "\(reason)"]) }
    }

    /// Returns false if it has written something after which it must read again.
    private mutating func step(_ startedAt: UInt64) throws(SharedRecordFailure) -> Bool {
        let head: DirectoryHead = try roster.read()
        guard host.holdsClusterData, let id = host.clusterID else { return try roster.repair(head) }
        let own: DirectoryCluster? = host.leading
        let isRestored: Bool = host.catalog.view.directoryMembership.map { $0.clusterID != id } ?? false
        let predecessors: Set<String> = Set(roster.listed.filter { own?.succeeds($0) == true }.map(\.id))
        let original: DirectoryCluster? = own.flatMap(roster.original)
        let copyText: String? = original.map {
            "this cluster's id is registered at \($0.addresses.joined(separator: ",")). If this is a copy, start it with "
                + "leave-directory; if the cluster has new addresses, run nexadb directory remove \($0.id) --keep-names"
        }
        let comparison: HeldEntries.Comparison = try held.compare(as: id, head, predecessors: predecessors)
        if let copyText, original?.freeByteCount != nil {
            state.with { $0.gate.refuse(copyText, at: startedAt) }
        } else if !isRestored {
            state.with { $0.gate.compared(barred: comparison.barred, startedAt: startedAt) }
        } else {
            let awaited: [String] = head.awaited.keys.filter { $0 != id }
            let cause: String = awaited.isEmpty ? "it is joining the directory" : DirectoryTrust.describe(awaited: awaited)
            state.with { $0.gate.hold("this cluster was restored, and \(cause)", at: startedAt) }
        }
        if comparison.unentered.isEmpty { state.enteredLSN.store(comparison.lsn, ordering: .releasing) }
        if let copyText { throw SharedRecordFailure(copyText) }
        guard try roster.repair(head) else { return false }
        guard let own else {
            roster.resign()
            state.with { ($0.isLeased, $0.conflictCount) = (false, 0) }
            return true
        }
        return try lead(own, head, comparison, isRestored: isRestored, predecessors)
    }

    // MARK: The leader

    private mutating func lead(
        _ own: DirectoryCluster, _ head: DirectoryHead, _ comparison: HeldEntries.Comparison, isRestored: Bool,
        _ predecessors: Set<String>
    ) throws(SharedRecordFailure) -> Bool {
        if try roster.register(own) {
            // If the cluster was removed, its names may have been freed.
            held.reset()
            return false
        }
        if isRestored, try !awaitOthers(own.id, head, predecessors) {
            try roster.report(own)
            return true
        }
        guard try held.enter(comparison.unentered) else { return false }
        // After the entries, so that a former name does not lead to this cluster's predecessor.
        if isRestored,
            try MissedRenames(state: state, catalog: host.catalog, logger: logger).apply(
                as: own.id, except: Set(comparison.yielded.keys), clusters: Set(roster.listed.map(\.id)),
                predecessors: predecessors)
        {
            return false
        }
        state.enteredLSN.store(comparison.lsn, ordering: .releasing)
        report(comparison)
        try roster.report(own)
        state.with { $0.isLeased = true }
        for (id, awaited) in head.awaited where id == own.id || predecessors.contains(id) {
            _ = try state.store.stopAwaiting(id, awaited)
        }
        try record(own.id, head, comparison)
        return !isRestored
    }

    /// Returns true once every other cluster has entered its databases since this one has started.
    /// A new owner enters its database with a delay, which lasts as long as etcd is down.
    private mutating func awaitOthers(_ id: String, _ head: DirectoryHead, _ predecessors: Set<String>)
        throws(SharedRecordFailure)
        -> Bool
    {
        guard hasAsked else {
            let others: Set<String> = Set(roster.listed.map(\.id)).subtracting([id])
            hasAsked = try state.store.rebuild(after: head, awaiting: others)
            logger.notice("this cluster has a new id: it serves its databases once the other clusters have entered theirs")
            try state.store.awaitAsRestored(id)
            return false
        }
        // Another restored cluster may be waiting for this one's predecessor.
        for (other, awaited) in head.awaited where predecessors.contains(other) && head.awaited[id] != nil {
            _ = try state.store.stopAwaiting(other, awaited)
        }
        if head.awaited.allSatisfy({ $0.key == id || $0.value.isRestored || predecessors.contains($0.key) }) { return true }
        if head.awaited[id]?.isRestored != true { try state.store.awaitAsRestored(id) }
        return false
    }

    /// Writes to the cluster's log what must hold after a restart, and on the other members.
    private func record(_ id: String, _ head: DirectoryHead, _ comparison: HeldEntries.Comparison) throws(SharedRecordFailure) {
        let catalog: Catalog = host.catalog
        guard catalog.clusterVersion.current >= .release20, let directoryID = head.id, let known = roster.remembered else {
            return
        }
        var membership = DirectoryMembership(
            address: state.address.text, directoryID: directoryID, clusterID: id, era: known.position.era,
            changeCount: known.position.changeCount, clusters: known.clusters)
        membership.withholds = !comparison.withheld.isEmpty
        do throws(DocumentError) {
            for (name, entry) in comparison.yielded where catalog.view.directoryEntry(of: name, cluster: id) != nil {
                guard let owner = roster.listed.first(where: { $0.id == entry.cluster }) else {
                    membership.withholds = true
                    continue
                }
                try catalog.yield(name, to: owner.addresses, generation: entry.generation)
                logger.warning(
                    "a database has moved since this cluster's data was saved: its copy is kept, and clients are redirected",
                    metadata: ["database": "\(name)", "cluster": "\(owner.addresses.joined(separator: ","))"])
            }
            try catalog.setDirectoryMembership(membership)
        } catch {
            throw SharedRecordFailure("the cluster cannot store what it knows of the directory: \(error.message)")
        }
    }

    private mutating func report(_ comparison: HeldEntries.Comparison) {
        // The target of a move may have entered it since the catalog was read.
        guard host.catalog.view.lsn == comparison.lsn else { return }
        func warn(_ text: Logger.Message, _ names: [String], before: Int) {
            guard names.count > before else { return }
            logger.warning(
                text, metadata: ["count": "\(names.count)", "databases": "\(names.sorted().prefix(10).joined(separator: ","))"])
        }
        warn(
            "another cluster of the directory has databases of the same names: rename them on one of the two",
            comparison.conflicts, before: reported.conflictCount)
        warn(
            "databases are not served, because the directory names a copy that is as new or newer",
            Array(comparison.withheld.keys), before: reported.withheldCount)
        reported = (comparison.conflicts.count, comparison.withheld.count)
        state.with { $0.conflictCount = comparison.conflicts.count }
    }
}
