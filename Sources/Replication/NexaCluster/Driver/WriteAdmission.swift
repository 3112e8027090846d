// Switches client writes between accepted, parked (during a leadership transfer) and rejected, and
// applies flow control. Confined to the replication loop.

import Logging
import NIOCore
import NexaReplication
import NexaSystem

final class WriteAdmission {
    /// How long parked writes wait for the next leader to become known.
    private static let transferGracePeriod: Microseconds = 8_000_000

    private let replica: Replica
    private let replicationState: ReplicationState
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let applier: WALApplier
    private let publisher: StatusPublisher
    private let admin: AdminRequests
    /// Counts transitions. A deferred step is dropped if another transition has overtaken it.
    private var generation: UInt64 = 0
    /// When the leadership ended while writes were parked.
    private var steppedDownAt: Microseconds?

    init(
        _ replica: Replica, _ environment: ReplicationEnvironment, applier: WALApplier, publisher: StatusPublisher,
        admin: AdminRequests
    ) {
        self.replica = replica
        self.applier = applier
        self.publisher = publisher
        self.admin = admin
        replicationState = environment.replicationState
        eventLoop = environment.eventLoop
        logger = environment.logger
    }

    func apply(_ state: WriteGate) {
        generation += 1
        switch state {
        case .open(let epoch): acceptWrites(in: epoch)
        case .parked:
            steppedDownAt = nil
            replicationState.park()
            applier.sealWrites { end, _ in .writesParked(end: end) }
        case .closed(let leader, let address, let epoch):
            rejectWrites(leaderAddress: leader == replica.node.setup.id ? nil : address, epoch: epoch)
        }
    }

    /// Delays writes while the followers that a commit needs lag, and rejects writes while those
    /// followers are too far behind.
    func applyFlowControl(_ verdict: FlowVerdict) {
        let stage = replicationState.flowStage
        replicationState.setFlow(verdict)
        if replicationState.flowStage != stage { logger.notice("flow control", metadata: ["verdict": "\(verdict)"]) }
    }

    /// Takes effect after the work that is queued for the WAL.
    private func acceptWrites(in epoch: Epoch) {
        applier.resumeWrites { [self, generation] in
            guard self.generation == generation else { return }
            publisher.publishVersionLimit()
            replicationState.open(epoch, address: replica.node.setup.address)
            admin.completePromotions(epoch: epoch)
            publisher.wakeRequestLoops()
        }
    }

    private func rejectWrites(leaderAddress: String?, epoch: Epoch) {
        var keepsParked = replicationState.isParked && leaderAddress == nil && replica.node.role != .failed
        if keepsParked {
            let since = steppedDownAt ?? Replica.now()
            steppedDownAt = since
            keepsParked = Replica.now() - since < Self.transferGracePeriod
        }
        replicationState.close(leader: leaderAddress, epoch: epoch, keepsParked: keepsParked)
        // A candidate's promotion is still in progress. In any other role the node won its election
        // but lost the leadership before it accepted writes.
        if replica.node.role != .candidate { admin.failPromotions("it lost the leadership before accepting writes") }
        if keepsParked { rejectParkedWritesAfterGracePeriod() }
        publisher.publishHistory()
        publisher.wakeRequestLoops()
    }

    private func rejectParkedWritesAfterGracePeriod() {
        eventLoop.assumeIsolated().scheduleTask(in: .microseconds(Int64(Self.transferGracePeriod))) { [self, generation] in
            guard self.generation == generation, !replica.isStopped else { return }
            replicationState.close(leader: nil, epoch: replica.node.vote.epoch, keepsParked: false)
            publisher.wakeRequestLoops()
        }
    }
}
