// Administrative requests: promotion, switchover, slots, membership and resync. Passes each to the
// state machine and holds its connection until the outcome is known. Every request gets a response,
// whatever happens to the node's role. Confined to the replication loop.

import Logging
import NexaReplication
import NexaSystem
import NexaWire

final class AdminRequests {
    private let replica: Replica
    private let replicationState: ReplicationState
    private let logger: Logger
    private let counters: ReplicationCounters
    private let slots: SlotStore
    private let eventLogger: EventLogger
    // An operation is in progress as long as a connection waits for it.
    private var awaitingPromotion: [ReplicationConnection] = []
    private var awaitingSwitchover: [ReplicationConnection] = []
    private var awaitingSlots: [ReplicationConnection] = []
    private var awaitingMembers: [ReplicationConnection] = []
    /// Sessions with an open SLOT_ADMIN, including those whose result is being persisted.
    private var slotSessions: Set<SessionID> = []

    init(_ replica: Replica, _ environment: ReplicationEnvironment, slots: SlotStore, eventLogger: EventLogger) {
        self.replica = replica
        self.slots = slots
        self.eventLogger = eventLogger
        replicationState = environment.replicationState
        logger = environment.logger
        counters = environment.counters
    }

    func hasRequest(from connection: ReplicationConnection) -> Bool {
        slotSessions.contains(connection.session) || awaitingPromotion.contains { $0 === connection }
            || awaitingSwitchover.contains { $0 === connection } || awaitingMembers.contains { $0 === connection }
    }

    func remove(_ connection: ReplicationConnection) {
        awaitingPromotion.removeAll { $0 === connection }
        awaitingSwitchover.removeAll { $0 === connection }
        awaitingSlots.removeAll { $0 === connection }
        awaitingMembers.removeAll { $0 === connection }
        slotSessions.remove(connection.session)
    }

    // MARK: - PROMOTE

    /// A request that arrives during a promotion shares its outcome.
    func promote(isForced: Bool, for connection: ReplicationConnection) {
        if replica.node.role == .leader, replicationState.leads {
            if isForced { replica.handle(.promote(.acceptLoss)) }
            return connection.sendSuccess(promotionResponse(epoch: replica.node.vote.epoch))
        }
        if replica.node.configuration.members.count == 1, replica.node.leader != nil, !isForced {
            return connection.sendError(
                WireError(
                    .conflict,
                    "This node has no quorum to ask (members is not set), so it cannot fence the current leader; "
                        + "use force to promote it anyway"))
        }
        guard !awaitingPromotion.contains(where: { $0 === connection }) else {
            return connection.sendError(WireError(.conflict, "This connection already has such a request in progress"))
        }
        awaitingPromotion.append(connection)
        // A leader that does not accept writes yet is still being promoted.
        if awaitingPromotion.count == 1, replica.node.role != .leader { replica.handle(.promote(isForced ? .acceptLoss : .none)) }
    }

    /// Called once the new leader accepts writes.
    func completePromotions(epoch: Epoch) {
        for connection in awaitingPromotion { connection.sendSuccess(promotionResponse(epoch: epoch)) }
        awaitingPromotion.removeAll()
    }

    func promotionFailed(_ failure: PromotionFailure) {
        counters.promoted(succeeded: false)
        let reason = eventLogger.text(failure)
        logger.warning("promotion failed", metadata: ["reason": "\(reason)"])
        failPromotions(reason)
    }

    func failPromotions(_ reason: String) {
        for connection in awaitingPromotion { connection.sendError(WireError(.conflict, "The node was not promoted: \(reason)")) }
        awaitingPromotion.removeAll()
    }

    private func promotionResponse(epoch: Epoch) -> MessagePackValue {
        let node = replica.node
        return .map([
            .init("role", .string(node.role.rawValue)), .init("epoch", .uint(epoch)), .init("lsn", .uint(node.log.end)),
            .init("name", .string(node.setup.name)), .init("address", .string(node.setup.address)),
        ])
    }

    // MARK: - SWITCHOVER

    func beginSwitchover(_ request: Switchover, for connection: ReplicationConnection) {
        guard awaitingSwitchover.isEmpty else {
            let progress = SwitchoverProgress(state: .aborted, lsn: replica.node.log.end, reason: "a switchover is in progress")
            return connection.send(.switchoverProgress(progress))
        }
        awaitingSwitchover.append(connection)
        replica.handle(.switchover(target: request.target, timeout: request.timeout))
    }

    func switchoverProgressed(_ progress: SwitchoverProgress) {
        logger.notice("switchover", metadata: ["state": "\(progress.state.rawValue)", "reason": "\(progress.reason)"])
        for connection in awaitingSwitchover { connection.send(.switchoverProgress(progress)) }
        if progress.state == .done || progress.state == .aborted { awaitingSwitchover.removeAll() }
    }

    // MARK: - SLOT_ADMIN

    func changeSlots(_ request: SlotAdmin, for connection: ReplicationConnection) {
        guard slotSessions.insert(connection.session).inserted else {
            return connection.send(.slotAdminReply(SlotAdminReply(isDone: false, slots: replica.node.status().slots)))
        }
        awaitingSlots.append(connection)
        replica.handle(.slotAdmin(request))
    }

    /// Responds once the change is durable.
    func slotsChanged(_ reply: SlotAdminReply) {
        let connections = awaitingSlots
        awaitingSlots.removeAll()
        slots.persistChanges { [self] in
            for connection in connections {
                slotSessions.remove(connection.session)
                connection.send(.slotAdminReply(reply))
            }
        }
    }

    // MARK: - CHANGE_MEMBERS

    func changeMembers(_ request: MemberChange, for connection: ReplicationConnection) {
        guard awaitingMembers.isEmpty else {
            let reply = MemberChangeReply(isDone: false, reason: "another change is in progress", isPassing: true)
            return connection.send(.changeMembersReply(reply))
        }
        awaitingMembers.append(connection)
        replica.handle(.changeMembers(request))
    }

    func membersChanged(_ reply: MemberChangeReply) {
        for connection in awaitingMembers { connection.send(.changeMembersReply(reply)) }
        awaitingMembers.removeAll()
    }

    // MARK: - RESYNC

    /// The response means that the repair has begun. It is complete when `integrity.repairs` in
    /// STATUS exceeds the returned count.
    func resync(for connection: ReplicationConnection) {
        if let reason = replica.node.resyncRefusal {
            return connection.sendError(WireError(.conflict, "The node cannot resync: \(reason)"))
        }
        logger.notice("resync requested")
        connection.sendSuccess(.map([.init("repairs", .uint(counters.repairs.count))]))
        counters.repairs.recordRequest()
        replica.handle(.resync)
    }
}
