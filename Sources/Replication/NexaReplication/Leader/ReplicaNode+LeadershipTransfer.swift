// Leadership transfer (Raft dissertation, section 3.10), which operators know as a switchover. The
// leader parks writes, waits until the target has its whole log, and tells it to campaign at once.
// That last message is Raft's TimeoutNow, SWITCHOVER on the wire.

import NexaSystem

struct LeadershipTransfer: Sendable {
    let target: NodeID
    let since: Microseconds
    let deadline: Microseconds
    /// The leader's disk is slow or full.
    var isForDisk = false
    /// The final end of the log; nil while local commits are still in flight.
    var finalLSN: LSN?
    /// TimeoutNow has been sent at least once.
    var isTargetNotified = false
    var retry = RetryTimer()
}

extension ReplicaNode {
    // MARK: - Choosing a target

    /// The node to which a leader that shuts down transfers its leadership. Nil where an operator
    /// chooses leaders, or where the members that remain could not commit.
    package var transferTargetAtShutdown: NodeID? {
        guard case .leader(let leading) = state else { return nil }
        let remaining = configuration.voterIDs.count { durable(on: $0) != nil }
        guard hasElections, setup.hasCoordinator || remaining >= configuration.commitQuorum else { return nil }
        return bestTransferTarget(leading)
    }

    /// Of the electable followers that responded within the election timeout, the one with the
    /// longest log.
    private func bestTransferTarget(_ leading: LeaderState) -> NodeID? {
        guard let first = leading.firstLSN else { return nil }
        return downstreams.filter {
            $0.isElectable && !$0.isNewcomer && $0.phase == .streaming && configuration.isVoter($0.node)
                && $0.durable >= first && now - $0.lastHeard <= setup.options.electionTimeout
                && (!setup.hasCoordinator || leading.voters.allows($0.node))
        }.max { ($0.durable, $0.lastHeard) < ($1.durable, $1.lastHeard) }?.node
    }

    /// A leader that is not electable, and leads only because no other node had its log, transfers
    /// the leadership as soon as there is a target.
    func resignIfDue(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard let due = leading.resignAt, now >= due, leading.transfer == nil else { return }
        leading.resignAt = now + setup.options.electionTimeout
        guard let target = bestTransferTarget(leading) else { return }
        // Writes wait during a transfer, so a failed one is not repeated soon.
        leading.resignAt = now + 10 * setup.options.deadAfter
        beginTransfer(to: target, timeout: setup.options.deadAfter, &leading, into: &effects)
    }

    // MARK: - The leader

    /// Whether a transfer is in progress that can still succeed.
    package var isTransferring: Bool {
        guard case .leader(let leading) = state, let transfer = leading.transfer else { return false }
        return transfer.isTargetNotified || durable(on: transfer.target) != nil
    }

    mutating func transferLeadership(to target: NodeID, timeout: Microseconds, into effects: inout [NodeEffect]) {
        guard role == .leader else { return reportAbortedTransfer(Self.notLeaderReason, into: &effects) }
        withLeaderState { node, leading in node.beginTransfer(to: target, timeout: timeout, &leading, into: &effects) }
    }

    func beginTransfer(
        to target: NodeID, timeout: Microseconds, _ leading: inout LeaderState, into effects: inout [NodeEffect]
    ) {
        if let refusal = transferRefusal(target, leading) { return reportAbortedTransfer(refusal, into: &effects) }
        leading.transfer = LeadershipTransfer(
            target: target, since: now, deadline: now + min(timeout, setup.options.switchoverTimeoutMax))
        effects.append(.gate(.parked))
        effects.append(.switchoverProgress(SwitchoverProgress(state: .draining, lsn: log.end)))
    }

    private func transferRefusal(_ target: NodeID, _ leading: LeaderState) -> String? {
        if !leading.isOpen { return Self.notLeaderReason }
        if leading.transfer != nil { return "a switchover is in progress" }
        if leading.membershipChange != nil { return "a membership change is in progress" }
        if target == setup.id { return "the target is already the leader" }
        if !configuration.isVoter(target) { return "the target is not another voter" }
        if setup.hasCoordinator, !leading.voters.allows(target) { return "the target has not caught up yet" }
        if durable(on: target) == nil { return "the target does not follow this node" }
        return nil
    }

    mutating func writesParked(_ end: LSN, _ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard var transfer = leading.transfer else { return }
        log.end = max(log.end, end)
        transfer.finalLSN = log.end
        leading.transfer = transfer
        stepTransfer(&leading, into: &effects)
    }

    func stepTransfer(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard var transfer = leading.transfer else { return }
        if now >= transfer.deadline {
            // The target may still win: its higher epoch then deposes this leader.
            leading.transfer = nil
            var reason = isIndispensableFounder(leading) ? "too few nodes have caught up with the bootstrap node" : "timed out"
            if diskStall != nil { reason = "the leader's disk has stalled; promote the target instead" }
            reportAbortedTransfer(reason, into: &effects)
            return effects.append(.gate(.open(vote.epoch)))
        }
        guard let final = transfer.finalLSN, let reached = durable(on: transfer.target), reached >= final,
            !isIndispensableFounder(leading), transfer.retry.fire(at: now, interval: setup.options.retryInterval)
        else { return }
        if !transfer.isTargetNotified { effects.append(.switchoverProgress(SwitchoverProgress(state: .handedOver, lsn: final))) }
        transfer.isTargetNotified = true
        leading.transfer = transfer
        let timeoutNow = Switchover(
            target: transfer.target, timeout: transfer.deadline - now, epoch: vote.epoch, finalLSN: final)
        effects.append(.sendPeer(transfer.target, .switchover(timeoutNow)))
    }

    func reportAbortedTransfer(_ reason: String, into effects: inout [NodeEffect]) {
        effects.append(.switchoverProgress(SwitchoverProgress(state: .aborted, lsn: log.end, reason: reason)))
    }

    // MARK: - The target

    mutating func handleTimeoutNow(_ request: Switchover, from peer: NodeID, into effects: inout [NodeEffect]) {
        guard role == .follower, request.target == setup.id, request.epoch == vote.epoch, vote.leader == peer,
            let final = request.finalLSN, log.durable >= final
        else { return }
        // With the leader's whole log, a newcomer that the others have confirmed counts as a member.
        // The leader repeats its request.
        guard !vote.standing.isProvisional || vote.standing == .newcomer && isConfirmed else { return }
        campaign(.requested, isTransferTarget: true, into: &effects)
    }
}
