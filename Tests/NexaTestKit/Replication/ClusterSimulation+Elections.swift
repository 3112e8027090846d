// Elections in a simulated cluster, in which no operator promotes nodes after the faults:
//
//     faults ---> only a majority is connected ---> healed ---> converged ---> calm
//
// With only a majority connected, there has to be a leader within `electionTimeMax`. In the calm at the end, one follower does
// not hear the leader, which has to stay the leader.
//
// An election that takes too long, and the replacement of a leader that works, count as errors like a lost record.

import NexaReplication
import NexaSystem

/// The last phase of a run with elections.
enum SimulatedCalm: Equatable {
    case before
    /// This leader must not change until `end`.
    case since(leader: Int, epoch: Epoch, end: Microseconds)
}

extension ClusterSimulation {
    /// A leader that hears no other node still sends messages for 650 ms, and only then elections can succeed.
    static let electionTimeMax: Microseconds = 3_000_000

    /// Whether the run still waits for a majority to elect a leader while the other nodes are disconnected. This phase begins
    /// with the first call after `healAt`.
    var mustElect: Bool {
        guard hasElections else { return false }
        guard let majority else { return beginMajority() }
        if majority.members.contains(where: { isOpen(machines[$0].gate) && machines[$0].role == .leader }) {
            report.electedCount += 1
            return false
        }
        // The coordinator's record has changed at the last moment: now other nodes or more of them are needed.
        if coordinator != nil && !canElectByRecord(majority.members) { return false }
        if changesMembers && !hasAgreedMembers { return false }
        if now > majority.since + ClusterSimulation.electionTimeMax {
            judge.violate(
                "no leader among the connected majority \(majority.members): \(machines.map(describe).joined(separator: "; "))")
            return false
        }
        return true
    }

    /// Connects only as many voters as an election needs, chosen from those that are members and running; without the former
    /// leader if that is possible.
    private func beginMajority() -> Bool {
        let voters = machines.indices.filter { present.isVoter(machines[$0].id) && $0 != spare }
        let members = voters.filter { machines[$0].standing == .member && $0 != believedLeader }
        let isPossible = canElectByRecord() ?? (members.count >= present.electionQuorum)
        // With a suspended voter, an election may need all of them.
        let areTrusted = !voters.contains { machines[$0].isTampered || machines[$0].disk.vote.standing == .suspended }
        guard disaster.stage == .none, isPossible, hasAgreedMembers, areTrusted else { return false }
        let chosen = coordinator == nil ? Array(members.prefix(present.electionQuorum)) : electorateByRecord
        healCoordinator()
        for index in machines.indices where !chosen.contains(index) { coordinator?.isCut[index] = true }
        note("only \(chosen) are connected")
        majority = (chosen, now)
        lossPercent = 0
        // In some runs the other nodes can still send, but not receive.
        let isDeaf = random.chance(0.3)
        for a in cut.indices { for b in cut.indices { cut[a][b] = !(chosen.contains(b) && (isDeaf || chosen.contains(a))) } }
        return true
    }

    /// Disconnects one follower from the leader in a cluster that has converged. Nothing else happens.
    func beginCalm() {
        let leader = machines.firstIndex { $0.role == .leader }!
        let memberCount = machines.count { $0.replica == nil }
        let other = (leader + 1 + random.below(memberCount - 1)) % memberCount
        note("calm; n\(other) does not hear n\(leader)")
        cut[leader][other] = true
        cut[other][leader] = true
        // Voters behind it are cut off too, and have to reconnect before check quorum fails.
        hasTightBounds = machines[other].core.status().peers.contains { present.isVoter($0.node) }
        calm = .since(leader: leader, epoch: machines[leader].core.vote.epoch, end: now + 1_000_000)
    }

    var isCalmOver: Bool {
        guard case .since(let leader, let epoch, let end) = calm else { return false }
        if machines[leader].role != .leader || machines[leader].core.vote.epoch != epoch {
            judge.violate("n\(leader) was deposed while it served: \(machines.map(describe).joined(separator: "; "))")
        }
        if now >= end { report.calmCount += 1 }
        return now >= end
    }
}
