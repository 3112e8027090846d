// Persists what must survive a crash besides the WAL: the vote (Raft's `currentTerm` and
// `votedFor`), the cluster ID, the membership, the topology and a hint of the commit point.
//
// Writes run on the WAL worker, so an append that was decided before a vote is durable before it.
// Confined to the replication loop.

import Logging
import NIOCore
import NexaReplication
import NexaStorage
import NexaSystem

final class HardStateStore {
    private static let commitHintInterval: Microseconds = 5_000_000
    private static let commitPointInterval: Microseconds = 20_000
    private static let commitPointRenewalInterval: Microseconds = 1_000_000
    private static let probeInterval: Microseconds = 1_000_000

    private let replica: Replica
    private let environment: ReplicationEnvironment
    private let worker: WALWorker
    /// Writes the commit point, which must not make the WAL worker wait for a sync.
    private let backgroundWorker: WALWorker
    private let connections: ConnectionTable
    private var clusterID: ClusterID
    private var vote: Vote
    private var pendingVoteCount = 0
    private var commitHint: (lsn: LSN, writtenAt: Microseconds) = (0, 0)
    /// The start times of the votes and probes in flight, which complete in order.
    private var awaited: [Microseconds] = []
    private var isWritingHint = false
    private var commitPoint: (lsn: LSN, writtenAt: Microseconds) = (0, 0)
    private var commitPointRenewedAt: Microseconds = 0
    private var isWritingCommitPoint = false

    init(
        _ replica: Replica, _ environment: ReplicationEnvironment, _ state: DurableState, worker: WALWorker,
        backgroundWorker: WALWorker, connections: ConnectionTable
    ) {
        self.replica = replica
        self.environment = environment
        self.worker = worker
        self.backgroundWorker = backgroundWorker
        self.connections = connections
        clusterID = state.clusterID
        vote = state.vote
    }

    /// While this is true, input from the upstream is held back.
    var isPersistingVote: Bool { pendingVoteCount > 0 }

    /// When the oldest vote or probe in flight began. On a follower any job of the worker counts,
    /// because appends queue behind it and never reach the WAL.
    var awaitedSince: Microseconds? { awaited.first ?? (replica.node.role == .follower ? worker.jobStartedAt : nil) }

    func persist(_ vote: Vote, _ cluster: ClusterID) {
        awaited.append(Replica.now())
        self.vote = vote
        if cluster != .none { clusterID = cluster }
        pendingVoteCount += 1
        worker.run(returningTo: environment.eventLoop) { [environment, state] () -> NodeEvent in
            do {
                try environment.engine.usingReserve {
                    try CoordinationFile.store(state, directory: environment.directory, fileSystem: environment.fileSystem)
                }
                return .votePersisted(vote)
            } catch {
                environment.engine.noteFailure(error)
                return .logFailed(reason: "a vote cannot be persisted: \(error)")
            }
        } completion: { [self] event in
            pendingVoteCount -= 1
            awaited.removeFirst()
            replica.handle(event)
            for connection in connections.all where connection.side == .upstream { connection.resumeInput() }
        }
    }

    func persist(_ members: ClusterConfiguration) {
        let notice = MembersNotice(clusterID: clusterID, sender: replica.node.setup.id, configuration: members)
        worker.run(returningTo: environment.eventLoop) { [environment] () -> NodeEvent in
            do {
                try environment.engine.usingReserve {
                    try MembersFile.store(notice, directory: environment.directory, fileSystem: environment.fileSystem)
                }
                return .membersPersisted(members)
            } catch {
                environment.engine.noteFailure(error)
                return .logFailed(reason: "the members cannot be written: \(error)")
            }
        } completion: { [replica] event in
            replica.handle(event)
        }
    }

    func persist(_ topology: StoredTopology) {
        worker.run { [environment] in
            do {
                try TopologyFile.store(topology, directory: environment.directory, fileSystem: environment.fileSystem)
            } catch {
                environment.logger.warning("the topology cannot be written", metadata: ["error": "\(error)"])
            }
        }
    }

    /// Records up to the stored commit point are never truncated. It may lag but is never ahead.
    func persistCommitHintIfDue() {
        persistCommitPointIfDue()
        guard replica.node.log.committed > commitHint.lsn else { return }
        persistCommitHint(interval: Self.commitHintInterval, isProbe: false)
    }

    /// Called for every commit, so that one after a pause is written at once, and by the timer.
    func persistCommitPointIfDue() {
        if !isWritingCommitPoint, Replica.now() - commitPoint.writtenAt >= Self.commitPointInterval {
            persistCommitPoint(isLast: false)
        }
    }

    /// A node without other voters commits whatever it writes, so its commit point says nothing.
    func persistCommitPoint(isLast: Bool) {
        let lsn = replica.node.log.commitHint
        guard lsn > commitPoint.lsn || isLast && lsn > 0 else { return }
        commitPoint = (lsn, Replica.now())
        guard replica.node.clusterMembers.count > 1 else { return }
        isWritingCommitPoint = true
        let renews = isLast || commitPoint.writtenAt - commitPointRenewedAt >= Self.commitPointRenewalInterval
        if renews { commitPointRenewedAt = commitPoint.writtenAt }
        let position = replica.node.log.history.position(at: lsn)
        backgroundWorker.run(returningTo: environment.eventLoop) { [environment] () -> Void in
            IOErrorLog.attempt("writing the commit point") { () throws(StorageError) in
                try CommitPointFile.store(
                    position, renews: renews, directory: environment.directory, fileSystem: environment.fileSystem)
            }
        } completion: { [self] in
            isWritingCommitPoint = false
        }
    }

    /// Gives a leader's disk something to do. A follower's worker may itself be waiting for room.
    func probeDisk() {
        if replica.node.role == .leader { persistCommitHint(interval: Self.probeInterval, isProbe: true) }
    }

    private func persistCommitHint(interval: Microseconds, isProbe: Bool) {
        guard Replica.now() - commitHint.writtenAt > interval, isProbe ? awaited.isEmpty : !isWritingHint else { return }
        commitHint = (replica.node.log.committed, Replica.now())
        if isProbe { awaited.append(Replica.now()) } else { isWritingHint = true }
        worker.run(returningTo: environment.eventLoop) { [environment, state] () -> Void in
            // After a failure the file has the same vote and an older commit point.
            IOErrorLog.attempt("syncing the commit point") { () throws(StorageError) in
                try CoordinationFile.store(state, directory: environment.directory, fileSystem: environment.fileSystem)
            }
        } completion: { [self] in
            if isProbe { awaited.removeFirst() } else { isWritingHint = false }
        }
    }

    private var state: HardState {
        var state = HardState()
        state.vote = vote
        state.clusterID = clusterID
        state.committed = replica.node.log.commitHint
        return state
    }
}
