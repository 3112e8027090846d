// Simulates the loss of so many machines that no leader can be promoted any more, until an operator accepts the loss:
// `nexadb promote --accept-loss`.
//
//     strike: disks are lost
//     burning: the rest runs without a leader, until an operator forces the newest voter. Before that, the lost machines may
//         run for a while with empty disks and their usual settings, while the rest is down
//     forced: it leads
//     over: the lost machines join with empty disks
//
// Only records that were on no other disk are lost. All other guarantees hold as usual, also for the tokens of lost records.
// The operator follows the runbook: a lost machine stays off until there is a leader, and a non-voter whose log is not a prefix
// of the new leader's log is set up again with an empty disk.

import NexaReplication

/// The state of the disaster in a run.
struct SimulatedDisaster: Sendable {
    enum Stage: Sendable { case none, burning, over }

    var stage = Stage.none
    /// Machines that must not start.
    var isHeld: [Bool]
    /// The node that the operator forces, and its life at that time.
    var chosen: (index: Int, life: Int)?
    /// The node whose forced claim is in the witness or etcd.
    var claimant: Int?
    /// From then on no frame of a lost machine is still in transit.
    var settledAt: Microseconds = 0
    /// When the lost machines that run with empty disks are switched off again.
    var emptyRunEnd: Microseconds?

    init(count: Int) { isHeld = Array(repeating: false, count: count) }
}

extension ClusterSimulation {
    static let settleTime: Microseconds = 150_000
    /// The ID that an emptied member draws.
    static let secondCluster = ClusterID(high: 2, low: 2)

    /// Destroys the leader, the candidates and other voters, until neither a vote quorum nor a commit quorum is left.
    func strike() {
        let voters = machines.indices.filter { configuration.isVoter(machines[$0].id) }
        let spared = min(configuration.voteQuorum, configuration.commitQuorum) - 1
        let calm = voters.filter { machines[$0].role == .follower }
        guard !isHealed, disaster.stage == .none, spared > 0 else { return }
        guard calm.count >= spared else { return schedule.add(.disaster, at: now + 50_000) }
        let first = random.below(calm.count)
        let survivors = (0..<spared).map { calm[(first + $0) % calm.count] }
        // Nodes that have never joined the cluster cannot be forced to lead, so at least one other has to remain.
        guard survivors.contains(where: belongs) else { return schedule.add(.disaster, at: now + 50_000) }
        note("disaster: \(survivors.map { machines[$0].name }) are left of the voters")
        disaster.stage = .burning
        disaster.settledAt = now + ClusterSimulation.settleTime
        for index in voters where !survivors.contains(index) { burn(index) }
        // A separate generator, so that other seeds keep their runs.
        var fate = SeededGenerator(seed: ~seed &* 37)
        if coordinator == nil, survivors.allSatisfy({ machines[$0].standing == .member }), fate.chance(0.5) {
            runEmpty(voters.filter { !survivors.contains($0) }, whileDown: survivors)
        }
    }

    /// The emptied machines are a majority, and look like a new cluster to the one that follows nobody.
    private func runEmpty(_ emptied: [Int], whileDown survivors: [Int]) {
        let end: Microseconds = now + 300_000
        disaster.emptyRunEnd = end
        for index in survivors {
            crash(index)
            schedule.add(.restart(index), at: end)
        }
        let founder: Int = emptied[0]
        machines[founder].disk = SimulatedDisk(clusterID: Self.secondCluster)
        machines[founder].disk.vote.standing = .founder
        for index in emptied { start(index, follow: index == founder ? nil : machines[founder].address) }
    }

    /// Whether the node has joined the cluster. Otherwise it cannot be promoted, not even by force.
    private func belongs(_ index: Int) -> Bool { machines[index].disk.clusterID != .none }

    /// Destroys a machine with its disk.
    private func burn(_ index: Int) {
        note("\(machines[index].name) burns")
        crash(index)
        machines[index].disk = SimulatedDisk(clusterID: .none)
        disaster.isHeld[index] = true
    }

    /// The operator's actions while no node can be promoted.
    func recover() {
        schedule.add(.operate, at: now + 50_000 + UInt64(random.below(100_000)))
        if let end = disaster.emptyRunEnd {
            guard now >= end else { return }
            for index in machines.indices where disaster.isHeld[index] { burn(index) }
            (disaster.emptyRunEnd, disaster.settledAt) = (nil, now + ClusterSimulation.settleTime)
        }
        if let chosen = disaster.chosen {
            // The chosen node crashed before it became leader: start again.
            if machines[chosen.index].life != chosen.life || !machines[chosen.index].isRunning { disaster.chosen = nil }
            return
        }
        let left = machines.indices.filter { !disaster.isHeld[$0] }
        let voters = left.filter { configuration.isVoter(machines[$0].id) }
        // The operator cannot see the log of a paused machine, and frames of the lost ones may still wait there.
        guard left.allSatisfy({ machines[$0].standsStillUntil < now }) else { return }
        // A former leader repeatedly becomes a candidate by itself; that does not prevent the recovery.
        guard now >= disaster.settledAt, voters.allSatisfy({ [.follower, .candidate].contains(machines[$0].role) })
        else { return }
        let candidates = voters.filter(belongs)
        guard let best = candidates.max(by: { machines[$0].core.log.durablePosition < machines[$1].core.log.durablePosition })
        else { return }
        for index in left where !voters.contains(index) && !isPrefix(machines[index].disk, of: machines[best].disk) {
            burn(index)
        }
        note("the operator forces n\(best)")
        disaster.chosen = (best, machines[best].life)
        deliver(.promote(.acceptLoss), to: best)
    }

    private func isPrefix(_ a: SimulatedDisk, of b: SimulatedDisk) -> Bool {
        a.end <= b.end && (a.end == 0 || a.log[Int(a.end) - 1] == b.log[Int(a.end) - 1])
    }

    /// Whether `index` leads because the operator accepted the loss.
    func isForced(_ index: Int) -> Bool {
        disaster.stage == .burning && (disaster.chosen?.index == index || disaster.claimant == index)
    }

    /// Ends the disaster when the forced node leads, or another one that the coordinator knows to have everything. The lost
    /// machines then start with empty disks.
    func disasterEnds(_ leader: Int) {
        guard isForced(leader) || disaster.stage == .burning && coordinator != nil else { return }
        if isForced(leader) { report.forcedCount += 1 }
        disaster.stage = .over
        disaster.chosen = nil
        for index in machines.indices where disaster.isHeld[index] {
            disaster.isHeld[index] = false
            start(index, follow: machines[leader].name)
        }
    }

    /// The forced candidate has given up.
    func disasterGoesOn(_ index: Int) {
        if isForced(index) { disaster.chosen = nil }
    }
}
