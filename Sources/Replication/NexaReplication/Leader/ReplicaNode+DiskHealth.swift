// Leadership requires progress. Heartbeats do not touch the disk, so a leader whose disk has stalled
// would keep its followers from electing another one. It therefore gives up the leadership itself.
//
//     stalled   a write has been in flight for `diskStallTimeout`        steps down at once
//     slow      sync after sync ends long after the followers' syncs     transfers the leadership
//     full      writes that add data are refused                         transfers the leadership
//
// As in Pebble's disk health checks, a stall is measured on the operation in flight. Unlike there,
// the verdict is relative: followers sync the same records at the same time, and the leader yields
// only to a quorum that has been waiting for it. Equally slow disks therefore cause no election.

import NexaSystem

/// What the shell observes of the machine.
package struct HostState: Equatable, Sendable {
    /// The wall clock minus the monotonic clock, in microseconds.
    package var wallClockOffset: Int64?
    /// The start of the disk write in flight for which commits or a vote wait.
    package var diskBusySince: Microseconds?
    /// Writes that add data are refused for lack of space.
    package var isLowOnSpace = false
    /// A follower has no space for its leader's records or snapshot. Implies `isLowOnSpace`.
    package var isPaused = false
    /// That of the store.
    package var clusterVersion: ClusterVersion = .oldestPeer

    package init() {}
}

/// Consecutive syncs of the leader for which its followers had to wait.
struct SlowSyncs: Sendable {
    let since: Microseconds
    var count = 0
}

extension ReplicaNode {
    var diskStallTimeout: Microseconds { 2 * setup.options.electionTimeout }

    /// For how long the disk has been stalled; nil if it is not.
    var diskStall: Microseconds? {
        guard let since = host.diskBusySince, now > since + min(diskStallTimeout, setup.options.deadAfter) else { return nil }
        return now - since
    }

    // MARK: - Stalls

    /// Steps down if the disk has stalled and the followers can do better. A transfer would have to
    /// seal the log, which needs the disk. TimeoutNow spares the followers their election timeout.
    mutating func stepDownIfStalled(into effects: inout [NodeEffect]) {
        guard case .leader(let leading) = state, setup.rules.contains(.yieldsWhenStalled) else { return }
        // Sealing the log takes several syncs, for which a very slow disk is as good as stalled.
        let sealing = leading.transfer.flatMap { $0.isForDisk && ($0.finalLSN ?? .max) > log.durable ? now - $0.since : nil }
        guard let stall = diskStall ?? sealing, stall > diskStallTimeout else { return }
        // Starting a WAL segment takes several syncs in a row, during which nothing is shipped. Where
        // syncs are slow on the followers too, the leader therefore gets more time.
        let followers = healthyFollowers {
            sealing != nil || $0.idleTime(at: now) >= min(max(diskStallTimeout / 2, 6 * $0.singleSyncTime), 2 * diskStallTimeout)
        }
        // A handshake or a snapshot may be waiting for this disk as well.
        guard canTakeOver(followers + downstreams.filter { $0.phase != .streaming }, leading) else { return }
        let target = successor(among: followers, leading)
        effects.append(.note(.yielding(to: target?.node, reason: "its disk has stalled for \(stall / 1_000) ms")))
        stepDown(to: nil, reason: "the leader's disk has stalled", resumeAfter: setup.options.deadAfter, into: &effects)
        guard let target else { return }
        let timeoutNow = Switchover(
            target: target.node, timeout: setup.options.deadAfter, epoch: vote.epoch, finalLSN: target.durable)
        effects.append(.sendPeer(target.node, .switchover(timeoutNow)))
    }

    // MARK: - Slow and full disks

    /// After each sync of the leader. It is slow if the followers waited for it for a noticeable
    /// time, and three times as long as they needed themselves, including the network.
    mutating func compareSync(from previous: LSN, _ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        func hasWaited(_ follower: Downstream) -> Bool {
            follower.idleTime(at: now) >= max(setup.options.slowSyncMin, 3 * follower.syncTime)
        }
        // Nearly every sync ends here, without copying a follower.
        guard
            downstreams.indices.contains(where: {
                downstreams[$0].synced > previous && downstreams[$0].idleTime(at: now) >= setup.options.slowSyncMin
            }), setup.rules.contains(.yieldsWhenSlow), let target = successor(leading, where: hasWaited), target.synced > previous
        else {
            leading.slowSyncs = nil
            return
        }
        var slow = leading.slowSyncs ?? SlowSyncs(since: now - target.idleTime(at: now))
        slow.count += 1
        leading.slowSyncs = slow
        guard slow.count >= 3, now - slow.since >= diskStallTimeout else { return }
        let (own, theirs) = ((target.idleTime(at: now) + target.syncTime) / 1_000, target.syncTime / 1_000)
        yield(to: target.node, "its disk takes \(own) ms for a sync, the follower's \(theirs) ms", &leading, into: &effects)
    }

    /// A refused write waits for this decision only once, so it must not depend on whether a follower
    /// happens to be in the middle of a sync.
    func yieldForSpace(_ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        guard setup.rules.contains(.yieldsWhenFull),
            let target = successor(leading, where: { $0.phase == .streaming && $0.stallTime(at: now) <= diskStallTimeout })
        else { return }
        yield(to: target.node, "its disk is full", &leading, into: &effects)
    }

    /// Writes wait during a transfer, so a target that has failed is not tried again at once.
    private func yield(to target: NodeID, _ reason: String, _ leading: inout LeaderState, into effects: inout [NodeEffect]) {
        if leading.yielding.isDue(at: now) { leading.yieldTargets = [] }
        guard leading.isOpen, leading.transfer == nil, leading.membershipChange == nil, !leading.yieldTargets.contains(target)
        else { return }
        leading.yieldTargets.append(target)
        leading.yielding.restart(at: now, interval: 2 * setup.options.deadAfter)
        effects.append(.note(.yielding(to: target, reason: reason)))
        beginTransfer(to: target, timeout: setup.options.deadAfter, &leading, into: &effects)
        leading.transfer?.isForDisk = true
    }

    /// The followers that are low on space, if a commit needs one of them. The leader then refuses
    /// writes that add data, so that those followers keep their reserve for deletes and drops. With an
    /// external coordinator it goes on without them instead.
    package var fullVoters: [String] {
        guard role == .leader, hasElections, !setup.hasCoordinator else { return [] }
        let connected = configuration.members.filter { $0.isVoter && durable(on: $0.id) != nil }
        let full = connected.filter { directory[$0.id]?.report.isLowOnSpace == true }
        return 1 + connected.count - full.count < configuration.commitQuorum ? full.map(\.name) : []
    }

    // MARK: - Who can do better

    private func successor(_ leading: LeaderState, where isBetter: (Downstream) -> Bool) -> Downstream? {
        let followers = healthyFollowers(where: isBetter)
        return canTakeOver(followers, leading) ? successor(among: followers, leading) : nil
    }

    private func healthyFollowers(where isBetter: (Downstream) -> Bool) -> [Downstream] {
        downstreams.filter {
            $0.gossip.hasResponded && !$0.isNewcomer && now - $0.lastHeard <= setup.options.electionTimeout
                && directory[$0.node]?.report.isLowOnSpace != true && (isBetter($0) || !setup.rules.contains(.comparesDisks))
        }
    }

    /// Whether these followers, with those behind them, can elect a leader and commit without this node.
    private func canTakeOver(_ followers: [Downstream], _ leading: LeaderState) -> Bool {
        guard hasAutomaticFailover(leading) else { return false }
        if setup.hasCoordinator { return successor(among: followers, leading) != nil }
        let voterCount = configuration.voterIDs.count { voter in
            followers.contains { $0.node == voter || $0.relayed.contains { $0.node == voter } }
        }
        return voterCount >= configuration.commitQuorum
    }

    private func successor(among followers: [Downstream], _ leading: LeaderState) -> Downstream? {
        followers.filter {
            $0.isElectable && configuration.isVoter($0.node) && (!setup.hasCoordinator || leading.voters.allows($0.node))
        }.max { ($0.synced, $1.singleSyncTime) < ($1.synced, $0.singleSyncTime) }
    }
}
