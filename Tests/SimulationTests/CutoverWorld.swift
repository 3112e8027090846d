// Three clusters and their directory, and what must hold of them after every change. A cluster is a
// log whose uncommitted tail a failover may drop, and which a restore cuts anywhere.

import NexaDirectory
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTestKit

struct CutoverWorld {
    static let id = "shop"

    struct State: Equatable {
        var placement: Placement?
        var hasDatabase = false
        var writes: [Int] = []
        var imported: StreamPosition?

        var takesWrites: Bool { placement?.takesWrites ?? hasDatabase }

        /// `Catalog.holding`.
        var holding: Holding {
            var holding = Holding(placement: placement, id: hasDatabase ? CutoverWorld.id : nil)
            holding.revisionBase = placement?.revisionBase ?? .zero
            guard let placement, !placement.servesReads else { return holding }
            holding.revisionBase = try! holding.revisionBase.next(afterFence: placement.fence)
            if placement.isImport { holding.imported = imported }
            return holding
        }
    }

    struct Cluster {
        /// The index is the LSN.
        var states: [State]
        /// Tell a record from one with the same LSN after a restore, as the WAL's chain does.
        var stamps: [UInt64] = [0]
        /// The revision of each write of a client, by its LSN.
        var revisions: [Int: Revision] = [:]
        var committed = 0
        var epoch = 0
        var isRunning = true
        /// Its ids in the directory, the current one last.
        var ids: [String]
        /// The generation that the directory has confirmed since the cluster started.
        var confirmed: UInt64?
        /// The greatest generation that it has ever owned.
        var taken: UInt64?
        var tail: State { states.last! }
    }

    private let bug: CutoverOperator.Bug?
    var random: SeededGenerator
    private var counter: UInt64 = 0
    private var acknowledged: [Int] = []
    private var revisions: Set<Revision> = []
    /// All that the directory has had. A restore of etcd goes back to one.
    private var entries: [DirectoryEntry?] = [nil]
    private var newestEntry: DirectoryEntry?
    private(set) var clusters: [Cluster]
    private(set) var violation: String?
    /// Losses and restores of clusters.
    private(set) var disasterCount = 0
    /// Whether a cluster has started again with an old state.
    private(set) var hasGoneBack = false
    /// Whether a cluster has come back after the others went on, has taken writes after a restore, or
    /// was left out of a recovery. The owner need not have the newest copy then.
    var hasDiverged = false
    private var restored: Set<Int> = []
    /// Whether a decision has read an entry older than the newest owner, which the proof assumes away.
    private(set) var wasMisled = false
    var hasDirectory = false
    /// The current change is one for which the operator has passed --force.
    var isForcing = false

    init(seed: UInt64, bug: CutoverOperator.Bug?) {
        (self.bug, random) = (bug, SeededGenerator(seed: seed))
        clusters = (0..<3).map { Cluster(states: [State(hasDatabase: $0 == 0)], ids: ["\($0)"], taken: $0 == 0 ? 0 : nil) }
    }

    var running: [Int] { clusters.indices.filter { clusters[$0].isRunning } }

    mutating func below(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }
    mutating func happens(_ perMille: Int) -> Bool { below(1_000) < perMille }
    mutating func pick<Value>(_ values: [Value]) -> Value { values[below(values.count)] }
    mutating func fail(_ reason: String) { violation = violation ?? reason }

    mutating func unique() -> UInt64 {
        counter += 1
        return counter
    }

    // MARK: Logs

    mutating func change(_ cluster: Int, _ body: (inout State) throws -> Void) rethrows {
        let old = clusters[cluster].tail
        var new = old
        try body(&new)
        guard new != old else { return }
        if new.placement != old.placement { new.placement?.lsn = UInt64(clusters[cluster].states.count) }
        clusters[cluster].states.append(new)
        clusters[cluster].stamps.append(unique())
        if new.takesWrites { clusters[cluster].taken = max(clusters[cluster].taken ?? 0, new.placement?.generation ?? 0) }
        if old.holding.hasWholeCopy, !new.holding.hasWholeCopy || !new.writes.starts(with: old.writes) {
            checkDeletion(of: old.writes)
        }
        check()
    }

    mutating func write(on cluster: Int) {
        let (number, lsn) = (Int(unique()), clusters[cluster].states.count)
        clusters[cluster].revisions[lsn] = (clusters[cluster].tail.placement?.revisionBase ?? .zero).revision(at: UInt64(lsn))
        if restored.contains(cluster) { hasDiverged = true }
        change(cluster) { $0.writes.append(number) }
    }

    mutating func commit(_ cluster: Int) {
        while clusters[cluster].committed < clusters[cluster].states.count - 1 {
            clusters[cluster].committed += 1
            let lsn = clusters[cluster].committed
            guard let revision = clusters[cluster].revisions.removeValue(forKey: lsn) else { continue }
            acknowledged.append(clusters[cluster].states[lsn].writes.last!)
            if !revisions.insert(revision).inserted, disasterCount <= 1, !hasGoneBack { fail("a revision recurs") }
        }
        check()
    }

    mutating func failOver(_ cluster: Int) {
        let committed = clusters[cluster].committed
        cut(cluster, after: committed + below(clusters[cluster].states.count - committed))
    }

    private mutating func cut(_ cluster: Int, after lsn: Int) {
        clusters[cluster].states.removeSubrange((lsn + 1)...)
        clusters[cluster].stamps.removeSubrange((lsn + 1)...)
        clusters[cluster].revisions = clusters[cluster].revisions.filter { $0.key <= lsn }
        clusters[cluster].committed = min(clusters[cluster].committed, lsn)
        clusters[cluster].epoch += 1
    }

    func position(of cluster: Int) -> StreamPosition {
        let stamps = clusters[cluster].stamps
        return StreamPosition(ChangePosition(LogPosition(epoch: stamps.last!, lsn: UInt64(stamps.count - 1))))
    }

    func lacks(_ position: StreamPosition, on cluster: Int) -> Bool {
        clusters[cluster].stamps.dropFirst(Int(position.log.record.lsn)).first != position.log.record.epoch
    }

    /// MOVE_INSPECT, without the directory.
    mutating func inspect(_ cluster: Int) -> Holding {
        commit(cluster)
        var holding = clusters[cluster].tail.holding
        holding.cluster = ["\(cluster)"]
        return holding
    }

    /// Asks each import's source whether it has what was imported.
    func comparing(_ holdings: [Holding]) -> [Holding] {
        var holdings = holdings
        for (copy, source) in Recovery(holdings).comparisons where holdings[copy].isAhead != true {
            holdings[copy].isAhead =
                bug != .trustRestoredSource && lacks(holdings[copy].imported!, on: Int(holdings[source].cluster[0])!)
        }
        return holdings
    }

    // MARK: Disasters

    /// From a backup, which gives the cluster a new id, or from a copy of its disks.
    mutating func restore(_ cluster: Int) {
        let committed = clusters[cluster].committed
        cut(cluster, after: committed - below(min(committed, pick([3, 12, 1_000])) + 1))
        if happens(500) { clusters[cluster].ids.append("\(cluster).\(unique())") }
        disasterCount += 1
        restored.insert(cluster)
        start(cluster)
    }

    mutating func lose(_ cluster: Int) {
        cut(cluster, after: clusters[cluster].committed)
        (clusters[cluster].isRunning, disasterCount) = (false, disasterCount + 1)
    }

    mutating func start(_ cluster: Int) {
        if !clusters[cluster].isRunning { hasDiverged = true }
        (clusters[cluster].isRunning, hasGoneBack) = (true, true)
        clusters[cluster].confirmed = bug == .serveBeforeCheck ? clusters[cluster].tail.holding.state?.generation : nil
        check()
    }

    mutating func restoreDirectory() { entries.removeLast(below(entries.count)) }

    // MARK: The directory

    func isAdmitted(_ cluster: Int) -> Bool {
        clusters[cluster].isRunning
            && (!hasDirectory || clusters[cluster].confirmed == clusters[cluster].tail.placement?.generation ?? 0)
    }

    func serves(_ cluster: Int) -> Bool { clusters[cluster].tail.takesWrites && isAdmitted(cluster) }

    mutating func listing(for cluster: Int) -> Holding.Listing? {
        guard hasDirectory else { return nil }
        noteRead(by: cluster)
        return entries.last!.map {
            .init(
                cluster: [String($0.cluster.prefix(1))], generation: $0.generation,
                isHere: $0.cluster == clusters[cluster].ids.last)
        }
    }

    /// A round of the upkeep of `DirectoryAgent`.
    mutating func compareWithDirectory(_ cluster: Int) {
        guard hasDirectory, let state = clusters[cluster].tail.holding.state, state.servesReads else { return }
        if !isAdmitted(cluster) { noteRead(by: cluster) }
        let (ids, listed) = (clusters[cluster].ids, entries.last!)
        let held = DirectoryEntry(cluster: ids.last!, generation: state.generation, id: Self.id, lineage: Self.id)
        clusters[cluster].confirmed = nil
        switch DirectoryRule.decide(held: held, listed: listed, predecessors: Set(ids.dropLast())) {
        case .enter:
            entries.append(held)
            if held.generation >= newestEntry?.generation ?? 0 { newestEntry = held }
            clusters[cluster].confirmed = state.generation
        case .serve, .conflict: clusters[cluster].confirmed = state.generation
        case .yield:
            let owner = [String(listed!.cluster.prefix(1))]
            change(cluster) { $0.placement = try? state.yielding(to: owner, generation: listed!.generation, keepsCopy: true) }
        case .withhold: break
        }
        check()
    }

    private mutating func noteRead(by cluster: Int) {
        let entry = entries.last!
        let others = clusters.indices.filter { $0 != cluster }.compactMap { clusters[$0].taken }
        if entry != newestEntry || others.contains(where: { entry == nil || $0 > entry!.generation }) { wasMisled = true }
    }

    // MARK: Properties

    private mutating func check() {
        if disasterCount == 0 {
            let owners = clusters.filter(\.tail.takesWrites)
            if owners.count > 1 { fail("two owners") }
            if owners.contains(where: { !$0.tail.writes.starts(with: acknowledged) }) { fail("a write is lost") }
        } else if hasDirectory ? !wasMisled : disasterCount == 1 && !hasGoneBack {
            if clusters.indices.count(where: serves) > 1 { fail("two owners acknowledge writes") }
        }
    }

    /// After two disasters the histories can differ in ways that no cluster has recorded.
    private mutating func checkDeletion(of writes: [Int]) {
        let remaining = clusters.filter { $0.tail.holding.hasWholeCopy }.map(\.tail)
        if remaining.isEmpty { fail("the last copy is deleted") }
        guard disasterCount <= 1, !isForcing, !remaining.contains(where: { $0.writes.starts(with: writes) }) else { return }
        fail("the last copy of a write is deleted")
    }
}
