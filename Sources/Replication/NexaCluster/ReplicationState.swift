// The replication state that requests read without a hop to the replication loop: whether writes
// are accepted, which node leads, what is committed and to which epoch an LSN belongs.
//
// Written by the replication loop and read by all event loops and pool threads. Flags and LSNs are
// atomics, which never change on a standalone node. The rest is guarded by a lock that only
// rejected writes and conditional reads take.

import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

package final class ReplicationState: Sendable {
    /// What reads with conditions depend on.
    package struct History: Sendable {
        var entries: EpochHistory
        var end: LSN
        var isLeader: Bool
        /// On `BootTime`.
        var freshness: Freshness

        package init(
            entries: EpochHistory = EpochHistory(), end: LSN = 0, isLeader: Bool = true,
            freshness: Freshness = Freshness(at: .max)
        ) {
            self.entries = entries
            self.end = end
            self.isLeader = isLeader
            self.freshness = freshness
        }
    }

    /// Why writes are refused, delayed or have to wait; see the bits below.
    private let refusals: Atomic<UInt8>
    /// Incremented by `park`, `open`, `close` and `retryParked`. Parked writes are then retried.
    private let admissionChangeCount = Atomic<UInt64>(0)
    /// How long flow control holds up one write, in nanoseconds.
    private let delay = Atomic<UInt64>(0)
    private let committed = Atomic<LSN>(0)
    /// The current leadership of `leaderships`, for readers without the lock.
    private let currentLeadership = Atomic<UInt64>(1)
    /// Incremented after every change, so that a reader can detect that it must read again.
    private let changeCount = Atomic<UInt64>(0)
    /// A write has asked to be on a number of nodes. From then on `onNodes` is kept up to date.
    private let wantsNodeCounts = Atomic<Bool>(false)
    /// Index n: the position up to which n nodes have the log on disk. Allocated by hand, because an array cannot hold atomics.
    nonisolated(unsafe) private let onNodes: UnsafeMutablePointer<Atomic<LSN>>
    /// See `feedsUnsynced`.
    private let feeds = Atomic<Bool>(false)
    /// `ReplicaNode.leaseEnd`, on `BootTime`.
    private let leaseEnd = Atomic<Microseconds>(.max)
    private let failsOver = Atomic<Bool>(false)
    private let rollsBack: Atomic<Bool>
    /// Why reads are refused; see the bits below.
    private let readRefusals: Atomic<UInt8>
    private let isClustered: Bool
    /// Unbounded on a standalone node.
    package let clock = ClusterClock()
    private let lock = NexaLock()
    nonisolated(unsafe) private var leader: (address: String?, epoch: Epoch) = (nil, 0)  // guarded by `lock`
    nonisolated(unsafe) private var published: NodeStatus?  // guarded by `lock`
    nonisolated(unsafe) private var history = History()  // guarded by `lock`
    nonisolated(unsafe) private var leaderships = LeadershipLedger()  // guarded by `lock`

    package init(isClustered: Bool) {
        refusals = Atomic(isClustered ? Self.notLeading : 0)
        readRefusals = Atomic(isClustered ? Self.notCaughtUp : 0)
        rollsBack = Atomic(isClustered)
        self.isClustered = isClustered
        onNodes = .allocate(capacity: WriteConcern.nodeCountMax + 1)
        for index in 0...WriteConcern.nodeCountMax { (onNodes + index).initialize(to: Atomic(0)) }
    }

    deinit {
        onNodes.deinitialize(count: WriteConcern.nodeCountMax + 1)
        onNodes.deallocate()
    }

    // MARK: - For requests

    /// One load; the branch that writes pay.
    @inline(__always)
    package var isClosed: Bool { refusals.load(ordering: .relaxed) != 0 }

    private static let notLeading: UInt8 = 1
    /// The followers that a commit needs are too far behind: writes are refused.
    private static let overloaded: UInt8 = 2
    /// A leadership transfer is in progress: writes wait.
    private static let parked: UInt8 = 4
    /// The followers that a commit needs lag: writes are delayed.
    private static let slowing: UInt8 = 8
    /// The node leads, but its EPOCH_START is not durable yet: writes wait.
    private static let starting: UInt8 = 16

    /// The longest time that a write waits for a leadership transfer.
    package static let parkNanosecondsMax: UInt64 = 10_000_000_000

    package enum Admission: Equatable, Sendable {
        case admit, refuse
        /// Until `admissionChanges` advances or the deadline passes.
        case wait(deadline: UInt64)
        case delay(nanoseconds: UInt64)
    }

    /// Decides what happens to a write. `parkDeadline` is the deadline from its first wait, or 0.
    /// Flow control delays a write only once, which `wasDelayed` records.
    package func admit(parkDeadline: UInt64, wasDelayed: Bool, now: UInt64) -> Admission {
        let bits = refusals.load(ordering: .acquiring)
        if bits & (Self.parked | Self.starting) != 0 {
            let deadline = parkDeadline > 0 ? parkDeadline : now &+ Self.parkNanosecondsMax
            return now < deadline ? .wait(deadline: deadline) : .refuse
        }
        if bits & (Self.notLeading | Self.overloaded) != 0 { return .refuse }
        if bits & Self.slowing != 0, !wasDelayed { return .delay(nanoseconds: delay.load(ordering: .relaxed)) }
        return .admit
    }

    package var admissionChanges: UInt64 { admissionChangeCount.load(ordering: .acquiring) }
    package var isParked: Bool { refusals.load(ordering: .relaxed) & Self.parked != 0 }
    @inline(__always)
    package var isSlowing: Bool { refusals.load(ordering: .relaxed) & Self.slowing != 0 }
    /// Flow control: 0 admits writes, 1 delays them, 2 rejects them.
    package var flowStage: Int {
        let bits = refusals.load(ordering: .relaxed)
        return bits & Self.overloaded != 0 ? 2 : bits & Self.slowing != 0 ? 1 : 0
    }

    package var leads: Bool { refusals.load(ordering: .relaxed) & Self.notLeading == 0 }

    /// Whether this node leads and has heard from a quorum within `failover-timeout`. The clock is read
    /// here, so that a process that was paused does not claim the lease before it has caught up.
    package var holdsLease: Bool { leads && BootTime.microseconds() < leaseEnd.load(ordering: .relaxed) }

    /// Whether the members replace a failed leader without an operator.
    @inline(__always)
    package var hasAutomaticFailover: Bool { failsOver.load(ordering: .relaxed) }

    /// `ReplicaNode.mayRollBack`.
    @inline(__always)
    package var mayRollBack: Bool { rollsBack.load(ordering: .relaxed) }

    /// The upstream has rejected this node with BAD_CLUSTER, and the node has not followed or led since.
    package var isOfAnotherCluster: Bool { readRefusals.load(ordering: .relaxed) & Self.otherCluster != 0 }

    private static let otherCluster: UInt8 = 1
    /// See `ReplicaNode.holdsClusterData`.
    private static let notCaughtUp: UInt8 = 2

    /// The node does not hold the cluster's data. One load; the branch that reads pay.
    @inline(__always)
    package var refusesReads: Bool { readRefusals.load(ordering: .relaxed) != 0 }

    /// That of the store. Set by `govern`, before replication starts.
    nonisolated(unsafe) private(set) var clusterVersion: ClusterVersionState?

    /// Lets this node raise the store's cluster version: a standalone node at once, a leader as
    /// `ReplicaNode.versionLimit` allows.
    package func govern(_ version: ClusterVersionState, upTo setting: ClusterVersion?) {
        clusterVersion = version
        version.setting = setting ?? .latest
        if !isClustered { version.allow(VersionLimit(setting: version.setting)) }
    }

    package static let otherClusterAdvice =
        "this node and its upstream belong to different clusters (BAD_CLUSTER). Either may hold the data that you need: "
        + "compare them with nexadb cluster status, and keep that one as it is. Start the other with --follow and a new, "
        + "empty data directory, or restore it with --as-follower"

    /// Position up to which no later leader can lack a record.
    package var committedLSN: LSN { committed.load(ordering: .acquiring) }
    /// The leadership under which a request is executed, as `LeadershipLedger` counts them.
    package var leadership: UInt64 { currentLeadership.load(ordering: .acquiring) }
    package var changes: UInt64 { changeCount.load(ordering: .acquiring) }

    /// The address of the node that this node takes for the leader.
    package var leaderAddress: String? { lock.withLock { leader.address } }

    /// The node as it saw itself a moment ago.
    package var status: NodeStatus? { lock.withLock { published } }

    /// Returns the LSN up to which `concern` is satisfied. Read it before `leadership`: if the LSN
    /// belongs to a later leadership, the caller then sees that leadership's number too.
    package func reachedLSN(for concern: WriteConcern) -> LSN {
        switch concern {
        case .majority: return committedLSN
        case .nodes(let count):
            if !wantsNodeCounts.load(ordering: .relaxed) { wantsNodeCounts.store(true, ordering: .releasing) }
            return onNodes[count].load(ordering: .acquiring)
        }
    }

    /// Returns the commit point with which a past leadership ended.
    package func committedLSN(inLeadership number: UInt64) -> LSN { lock.withLock { leaderships.committed(in: number) } }

    /// The state with which a read's conditions are compared. A standalone node leads a cluster of one.
    package func readView(_ engine: Engine, visible: LSN, now: Microseconds = BootTime.microseconds()) -> ReadView {
        guard isClustered else {
            let history = EpochHistory(engine.epochHistory) ?? EpochHistory()
            return ReadView(
                history: history, end: visible, visible: visible, committed: visible, isLeader: true, staleness: 0)
        }
        let known = lock.withLock { history }
        return ReadView(
            history: known.entries, end: max(known.end, visible), visible: visible, committed: committedLSN,
            isLeader: known.isLeader, staleness: known.freshness.staleness(now: now))
    }

    /// The position of the record at `lsn`, as responses report it.
    package func token(at lsn: LSN, _ engine: Engine) -> PositionToken {
        guard isClustered else { return PositionToken(epoch: engine.epoch, lsn: lsn) }
        let epoch = lock.withLock { history.entries.epoch(at: lsn) }
        return PositionToken(epoch: epoch ?? engine.epoch, lsn: lsn)
    }

    /// The refusal of a write.
    package var refusal: DocumentError {
        guard leads else { return notLeader }
        if isParked {
            return DocumentError(
                .overloaded, "The write timed out waiting for a leadership transfer; try again",
                details: [.init("retryable", .bool(true))])
        }
        var cause = "The replication lag of the commit quorum is too high"
        if case .diskStalled? = status?.problems.first { cause = "The leader's disk is stalled" }
        return DocumentError(.overloaded, cause + "; try again later", details: [.init("retryable", .bool(true))])
    }

    /// On a node that does not lead.
    package var notLeader: DocumentError {
        let (address, epoch) = lock.withLock { leader }
        return DocumentError(
            .notLeader,
            address.map { "This node does not accept writes; the leader is \($0)" }
                ?? "This node does not accept writes, and no leader is currently known",
            details: [
                .init("leader", address.map { .string($0) } ?? .null), .init("epoch", .uint(epoch)),
                .init("retryable", .bool(true)),
            ])
    }

    // MARK: - For the replication loop

    /// Makes writes wait until `open` or `close`: a node that reports itself as the leader must not
    /// return NOT_LEADER.
    func beginLeadership() { refusals.bitwiseOr(Self.starting, ordering: .releasing) }

    package func open(_ epoch: Epoch, address: String) {
        lock.withLock { leader = (address, epoch) }
        refusals.bitwiseAnd(~(Self.notLeading | Self.parked | Self.starting), ordering: .releasing)
        admissionChangeCount.add(1, ordering: .releasing)
    }

    /// Makes writes wait until `open` or `close`.
    package func park() {
        refusals.bitwiseOr(Self.parked, ordering: .releasing)
        admissionChangeCount.add(1, ordering: .releasing)
    }

    package func retryParked() { admissionChangeCount.add(1, ordering: .releasing) }

    /// The leadership has ended. With `keepsParked`, parked writes keep waiting for the next leader.
    package func close(leader address: String?, epoch: Epoch, keepsParked: Bool) {
        refusals.store(keepsParked ? Self.notLeading | Self.parked : Self.notLeading, ordering: .releasing)
        let current = lock.withLock {
            leader = (address, epoch)
            leaderships.end(committed: committedLSN)
            return leaderships.current
        }
        currentLeadership.store(current, ordering: .releasing)
        changeCount.add(1, ordering: .releasing)
        admissionChangeCount.add(1, ordering: .releasing)
    }

    package func setFlow(_ verdict: FlowVerdict) {
        switch verdict {
        case .open: refusals.bitwiseAnd(~(Self.overloaded | Self.slowing), ordering: .releasing)
        case .slow(let microseconds):
            delay.store(microseconds * 1_000, ordering: .relaxed)
            refusals.bitwiseOr(Self.slowing, ordering: .releasing)
            refusals.bitwiseAnd(~Self.overloaded, ordering: .releasing)
        case .refuse: refusals.bitwiseOr(Self.overloaded, ordering: .releasing)
        }
    }

    package func publish(committed lsn: LSN) {
        committed.store(lsn, ordering: .releasing)
        changeCount.add(1, ordering: .releasing)
    }

    /// A follower accepts records that are still being synced here. The replication loop then has to be told when a sync begins.
    var feedsUnsynced: Bool { feeds.load(ordering: .relaxed) }
    func publish(feedsUnsynced: Bool) { feeds.store(feedsUnsynced, ordering: .relaxed) }

    var needsNodeCounts: Bool { wantsNodeCounts.load(ordering: .acquiring) }

    /// Returns whether the LSN has changed.
    func publish(durable lsn: LSN, onNodes count: Int) -> Bool {
        guard onNodes[count].load(ordering: .relaxed) != lsn else { return false }
        onNodes[count].store(lsn, ordering: .releasing)
        changeCount.add(1, ordering: .releasing)
        return true
    }

    func publish(leaseEnd end: Microseconds, hasAutomaticFailover: Bool) {
        leaseEnd.store(end, ordering: .relaxed)
        failsOver.store(hasAutomaticFailover, ordering: .relaxed)
    }

    func publish(mayRollBack: Bool) { rollsBack.store(mayRollBack, ordering: .relaxed) }

    /// Returns the previous value.
    @discardableResult
    func publish(isOfAnotherCluster: Bool) -> Bool { setReadRefusal(Self.otherCluster, to: isOfAnotherCluster) }

    func publish(holdsClusterData: Bool) { _ = setReadRefusal(Self.notCaughtUp, to: !holdsClusterData) }

    /// Stores only a change, so that readers keep the cache line.
    private func setReadRefusal(_ bit: UInt8, to isSet: Bool) -> Bool {
        let wasSet = readRefusals.load(ordering: .relaxed) & bit != 0
        if wasSet != isSet { readRefusals.bitwiseXor(bit, ordering: .releasing) }
        return wasSet
    }

    func publish(_ status: NodeStatus) { lock.withLock { published = status } }
    package func publish(_ history: History) { lock.withLock { self.history = history } }
}
