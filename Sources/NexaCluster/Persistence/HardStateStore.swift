// Persists what must survive a crash besides the WAL: the vote (Raft's `currentTerm` and
// `votedFor`), the cluster ID, the membership and a hint of the commit point.
//
// Writes run on the WAL worker, so an append that was decided before a vote is durable before it.
// Confined to the replication loop.

import NIOCore
import NexaReplication
import NexaStorage
import NexaSystem

final class HardStateStore {
    private static let commitHintInterval: Microseconds = 5_000_000

    private let replica: Replica
    private let environment: ReplicationEnvironment
    private let worker: WALWorker
    private let connections: ConnectionTable
    private var clusterID: ClusterID
    private var vote: Vote
    private var pendingVoteCount = 0
    private var commitHint: (lsn: LSN, writtenAt: Microseconds) = (0, 0)

    init(
        _ replica: Replica, _ environment: ReplicationEnvironment, _ state: DurableState, worker: WALWorker,
        connections: ConnectionTable
    ) {
        self.replica = replica
        self.environment = environment
        self.worker = worker
        self.connections = connections
        clusterID = state.clusterID
        vote = state.vote
    }

    /// While this is true, input from the upstream is held back.
    var isPersistingVote: Bool { pendingVoteCount > 0 }

    func persist(_ vote: Vote, _ cluster: ClusterID) {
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

    /// Records up to the stored commit point are never truncated. It may lag but is never ahead.
    func persistCommitHintIfDue() {
        guard Replica.now() - commitHint.writtenAt > Self.commitHintInterval, replica.node.log.committed > commitHint.lsn
        else { return }
        commitHint = (replica.node.log.committed, Replica.now())
        worker.run { [environment, state] in
            try? CoordinationFile.store(state, directory: environment.directory, fileSystem: environment.fileSystem)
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
