// A machine of the simulation: a disk that keeps synced data and part of the rest after a crash, and a minimal shell around the
// core. Records have no bytes: a record consists of its epoch, a unique number as its content, and the chain up to it.

import NexaReplication
import NexaSystem
import NexaWAL

/// A record of the simulated log.
struct SimulatedRecord: Equatable, Sendable {
    var epoch: Epoch
    var hash: UInt64
    var chain: UInt64
    var beginsEpoch: Bool
    /// The position that was known to be on the leader's disk when this node wrote the record.
    var witness: LSN = 0
}

/// The data that survives a crash.
struct SimulatedDisk: Sendable {
    /// Record n is at index n - 1.
    var log: [SimulatedRecord] = []
    /// The oldest record that can still be read.
    var oldest: LSN = 1
    /// The end of the last installed snapshot, which contains only records that its source could not lose.
    var snapshotEnd: LSN = 0
    /// Records up to here survive a crash.
    var synced: LSN = 0
    var vote = Vote(epoch: 0, leader: nil)
    var clusterID: ClusterID
    var commitHint: LSN = 0
    var slots: [KeptSlot] = []
    var members: ClusterConfiguration?
    var topology: StoredTopology?
    var owner: DirectoryOwner?
    var ownerFile = FileIdentity(inode: 1, birthNanoseconds: 0)
    /// A table is damaged, whether the node knows it or not.
    var isDamaged = false

    var end: LSN { LSN(log.count) }

    func chain(at lsn: LSN) -> UInt64? {
        guard lsn <= end, lsn + 1 >= oldest else { return nil }
        return lsn == 0 ? LogChain.start : log[Int(lsn) - 1].chain
    }

    func epoch(at lsn: LSN) -> Epoch { lsn == 0 || lsn > end ? 0 : log[Int(lsn) - 1].epoch }

    var history: EpochHistory {
        var history = EpochHistory()
        for (index, record) in log.enumerated() where record.epoch > history.lastEpoch {
            history.begin(record.epoch, at: LSN(index) + 1)
        }
        return history
    }

    /// `leaderDurable`: see `LogState`.
    mutating func append(epoch: Epoch, hash: UInt64, beginsEpoch: Bool, leaderDurable: LSN) {
        let chain = LogChain.advanced(log.last?.chain ?? LogChain.start, by: hash)
        log.append(
            SimulatedRecord(
                epoch: epoch, hash: hash, chain: chain, beginsEpoch: beginsEpoch, witness: min(synced, leaderDurable)))
    }

    mutating func truncate(to lsn: LSN) {
        log.removeSubrange(Int(lsn)...)
        synced = min(synced, lsn)
        snapshotEnd = min(snapshotEnd, lsn)
    }

    var state: DurableState {
        var state = DurableState(
            clusterID: clusterID, vote: vote, history: history, end: end, chain: log.last?.chain ?? LogChain.start,
            oldestLSN: oldest, commitHint: commitHint, byteCount: end * SimulatedDisk.recordByteCount,
            leaderDurable: max(snapshotEnd, log.last?.witness ?? 0))
        state.configuration = members
        state.topology = topology
        state.slots = slots.map { slot in
            var slot = slot
            slot.retainedByteCount = (end + 1 - min(end + 1, slot.restartLSN)) * SimulatedDisk.recordByteCount
            return slot
        }
        return state
    }

    static let recordByteCount: UInt64 = 100
}

/// One node of the simulated cluster. A class, because every step accesses machines and none is ever copied.
final class SimulatedMachine {
    /// Whether the members can open a connection to a read replica.
    enum Replica { case reachable, unreachable }

    let name: String
    let id: NodeID
    var address: String
    var disk: SimulatedDisk
    /// An operator has changed its disk or address, and it has not held all committed records as a member since.
    var isTampered = false
    private(set) var isRunning = false
    /// Initialised while the machine runs. Not an optional: looking into one copies the core, which costs as much as a step.
    private let state = UnsafeMutablePointer<ReplicaNode>.allocate(capacity: 1)
    /// Number of the machine's current life. Events from an earlier life are dropped.
    var life = 0
    var gate = WriteGate.closed(leader: nil, address: nil, epoch: 0)
    /// Local commits are refused. Until this is set, a write that was admitted before the gate closed can still be committed.
    var isSealed = true
    /// The epoch of the leadership for which the log was last opened.
    var openEpoch: Epoch = 0
    var leaderships = LeadershipLedger()
    /// The committed position that this machine's connections know.
    var committed: LSN = 0
    /// Readers see no records after this position.
    var shownLimit: LSN = 0
    /// The position that readers of the engine see. The core may not know it yet.
    var visible: LSN { min(isRunning ? core.log.applied : 0, disk.synced, shownLimit) }
    /// Writes whose answers wait for other nodes.
    var waiting: [SimulatedClient.Write] = []
    var retainFrom: LSN = .max
    /// The log queue works in order and is busy until this time.
    var queueBusyUntil: Microseconds = 0
    /// The sync in flight.
    var syncing: (upTo: LSN, since: Microseconds)?
    var ailments = SimulatedAilments()
    /// Nil for a member.
    var replica: Replica?
    /// A read replica may have been started with `follow` alone.
    var knowsMembers = true
    var generation: UInt64 = 0
    /// How far its clock is ahead of the simulation's time. Clocks sometimes jump forward, but never back.
    var clockOffset: Microseconds = 0
    /// The machine is paused until this time.
    var standsStillUntil: Microseconds = 0
    /// The end of its last pause, or the time of the last jump of its clock.
    var disturbedUntil: Microseconds = 0
    /// When its last leadership began to take writes.
    var openedAt: Microseconds = 0
    /// The connection of each session in the machine's current life.
    var connections: [SessionID: Int] = [:]
    var nextServerSession: UInt64 = 1
    /// The received batch that the core is deciding on.
    var arriving: [SimulatedRecord] = []

    init(name: String, id: NodeID, disk: SimulatedDisk) {
        self.name = name
        self.id = id
        address = name
        self.disk = disk
    }

    deinit {
        stop()
        state.deallocate()
    }

    func start(_ core: ReplicaNode) {
        stop()
        state.initialize(to: core)
        isRunning = true
    }

    func stop() {
        if isRunning { state.deinitialize(count: 1) }
        isRunning = false
    }

    /// The core of a machine that runs, in place.
    var core: ReplicaNode {
        unsafeAddress {
            precondition(isRunning, "the machine is down")
            return UnsafePointer(state)
        }
        unsafeMutableAddress {
            precondition(isRunning, "the machine is down")
            return state
        }
    }

    /// Nil while the machine is down.
    var role: NodeRole? { isRunning ? core.role : nil }
    var standing: Standing? { isRunning ? core.vote.standing : nil }
    /// It runs and has joined the cluster.
    var hasJoined: Bool { isRunning && standing != .newcomer }
}
