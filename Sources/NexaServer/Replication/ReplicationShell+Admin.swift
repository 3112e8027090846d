// Requests of administrators and the answers to them: each request is answered, whatever becomes of the node. A second request
// for a promotion waits for the one that is under way.

import Logging
import NexaReplication
import NexaStorage
import NexaWire

extension ReplicationShell {
    func promotionAnswer(epoch: Epoch) -> MessagePackValue {
        .map([
            .init("role", .string(node.role.rawValue)), .init("epoch", .uint(epoch)), .init("lsn", .uint(node.log.end)),
            .init("name", .string(node.setup.name)), .init("address", .string(node.setup.address)),
        ])
    }

    func promote(_ force: PromotionForce, for connection: ReplicationConnection) {
        guard !waitingForPromotion.contains(where: { $0 === connection }) else {
            return connection.refuse(WireError(.conflict, "This connection has asked for that already"))
        }
        waitingForPromotion.append(connection)
        // A leader that takes no writes yet is still being promoted: the request waits for the end of that.
        if waitingForPromotion.count == 1, node.role != .leader { handle(.promote(force)) }
    }

    func beginSwitchover(_ order: Switchover, for connection: ReplicationConnection) {
        guard waitingForSwitchover.isEmpty else {
            let progress = SwitchoverProgress(state: .aborted, lsn: node.log.end, reason: "a switchover is under way")
            return connection.send(.switchoverProgress(progress))
        }
        waitingForSwitchover.append(connection)
        handle(.switchover(target: order.target, timeout: order.timeout))
    }

    /// Begins the leadership transfer of a node that shuts down, if there is a target.
    func beginTransfer(timeout: Microseconds) {
        guard let target = node.successorAtShutdown, !node.isTransferring else { return }
        logger.notice("transferring leadership", metadata: ["to": "\(name(of: target))"])
        handle(.switchover(target: target, timeout: timeout))
    }

    /// Until the new leader is known: parked writes are then redirected to it.
    var isTransferring: Bool { node.role == .leader ? node.isTransferring : gate.isParked }

    func administer(_ request: SlotAdmin, for connection: ReplicationConnection) {
        guard !connection.isChangingSlots else {
            return connection.send(.slotAdminReply(SlotAdminReply(isDone: false, slots: node.status().slots)))
        }
        connection.isChangingSlots = true
        waitingForSlots.append(connection)
        handle(.slotAdmin(request))
    }

    func changeMembers(_ request: MemberChange, for connection: ReplicationConnection) {
        guard waitingForMembers.isEmpty else {
            let reply = MemberChangeReply(isDone: false, reason: "another change is under way", isPassing: true)
            return connection.send(.changeMembersReply(reply))
        }
        waitingForMembers.append(connection)
        handle(.changeMembers(request))
    }

    func membersChanged(_ reply: MemberChangeReply) {
        // With a third member the default write concern changes, before the administrator hears of it.
        publishStatus()
        for connection in waitingForMembers { connection.send(.changeMembersReply(reply)) }
        waitingForMembers.removeAll()
    }

    func promoted() {
        counters.promoted(succeeded: true)
    }

    /// Writes are taken from here on, so the requests for a promotion are answered.
    func opened(_ epoch: Epoch) {
        for connection in waitingForPromotion { connection.answer(.success, promotionAnswer(epoch: epoch)) }
        waitingForPromotion.removeAll()
    }

    func promotionFailed(_ failure: PromotionFailure) {
        counters.promoted(succeeded: false)
        let reason = text(failure)
        logger.warning("promotion failed", metadata: ["reason": "\(reason)"])
        refusePromotions(reason)
    }

    func refusePromotions(_ reason: String) {
        for connection in waitingForPromotion { connection.refuse(WireError(.conflict, "The node was not promoted: \(reason)")) }
        waitingForPromotion.removeAll()
    }

    func switchoverProgress(_ progress: SwitchoverProgress) {
        logger.notice("switchover", metadata: ["state": "\(progress.state.rawValue)", "reason": "\(progress.reason)"])
        for connection in waitingForSwitchover { connection.send(.switchoverProgress(progress)) }
        if progress.state == .done || progress.state == .aborted { waitingForSwitchover.removeAll() }
    }

    func text(_ failure: PromotionFailure) -> String {
        switch failure {
        case .busy: "it is busy with another change of its role or log; try again"
        case .notMember: "it is none of the members"
        case .newcomer: "it came with an empty disk and has not caught up with a leader yet"
        case .outvoted(let promised): "a peer has promised epoch \(promised) to another node"
        case .founderStays(let peer):
            "\(name(of: peer)) founded the cluster, and too few others have caught up with it: promote that one"
        case .behind(let peer, let last):
            "\(name(of: peer)) has more of the log (\(last.epoch):\(last.lsn)): promote that one"
        case .leaderAlive(let peer, let epoch): "\(name(of: peer)) leads epoch \(epoch)"
        case .noQuorum(let promises, let needed): "\(promises) of \(needed) needed members answered"
        case .refusedByStore(let reason): reason
        case .logFailed: "its log has failed, or it is stopping"
        }
    }
}
