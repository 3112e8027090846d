// Two operator actions that look harmless: a rolling restart after which the followers reach each other
// but not the leader, and a coordination record that is restored from a backup.

import NexaReplication
import NexaSystem

/// A coordination record that has been rolled back, while the leader has not yet written it again.
///
/// Only the leader knows that the record is outdated, so the guarantee depends on the leader reading it
/// before anybody claims it: until then the other nodes cannot reach the store. If the leadership ends
/// first, the operator removes the record, as docs/operating/operations.md says.
struct SimulatedRollback: Sendable {
    let leader: Int
    let epoch: Epoch
    /// How often the leader has read the outdated record, with no earlier response outstanding.
    var readCount = 0
}

extension ClusterSimulation {
    // MARK: - Clean stops

    /// Shuts down every node but the leader, and restarts them where the leader cannot reach them.
    func restartApart() {
        guard !isHealed, majority == nil, disaster.stage == .none else { return }
        guard let leader = machines.firstIndex(where: { $0.role == .leader && isOpen($0.gate) }) else {
            return schedule.add(.restartApart, at: now + 50_000)
        }
        note("all but n\(leader) stop cleanly")
        report.cleanStopCount += 1
        for index in machines.indices where index != leader && machines[index].isRunning {
            deliver(.stop, to: index)
            crash(index)
            schedule.add(.restart(index), at: now + 20_000 + UInt64(random.below(50_000)))
        }
        unreachable = leader
    }

    /// A leader has to step down in bounded time once a later one exists. Time in which its machine was
    /// paused does not count.
    func checkSingleLeader(_ index: Int) {
        let machine = machines[index]
        guard hasElections, disaster.stage == .none, machine.role == .leader, isOpen(machine.gate),
            let later = openedLeaderships.first(where: { $0.epoch > machine.core.vote.epoch })
        else { return }
        if now > max(later.at, machine.openedAt, machine.disturbedUntil) + ClusterSimulation.stepDownTimeMax {
            judge.violate("n\(index) still takes writes, long after epoch \(later.epoch) began")
        }
    }

    /// A follower of a follower is reported for 500 ms after it is gone, check quorum takes 300 ms, and
    /// the rest is for ticks and delayed messages.
    private static let stepDownTimeMax: Microseconds = 1_000_000

    // MARK: - A record from a backup

    func rollBackRecord() {
        guard coordinator!.rollback == nil, disaster.stage == .none, let present = coordinator!.record,
            let leader = machines.firstIndex(where: { $0.gate == .open(present.epoch) && $0.role == .leader })
        else { return }
        let backups = coordinator!.history.suffix(4)
        let backup = backups[backups.startIndex + coordinator!.random.below(backups.count)]
        guard backup != present else { return }
        note("the record is rolled back to \(ClusterSimulation.brief(backup))")
        report.rollbackCount += 1
        coordinator!.record = backup
        coordinator!.rollback = SimulatedRollback(leader: leader, epoch: present.epoch)
    }

    /// Returns whether the store serves this request, and ends the rollback when that is due.
    func admitDuringRollback(_ request: CoordinationRequest, from index: Int) -> Bool {
        guard let rollback = coordinator!.rollback else { return true }
        let leader = machines[rollback.leader]
        guard leader.role == .leader, leader.core.vote.epoch == rollback.epoch else {
            abandonRollback()
            return true
        }
        guard index == rollback.leader else { return false }
        // A leader that has noticed stops reading, so one that goes on has accepted the record.
        if request == .read, coordinator!.lastAnswerAt[index] < now { coordinator!.rollback!.readCount += 1 }
        if coordinator!.rollback!.readCount > 4 { coordinator!.rollback = nil }
        return true
    }

    func abandonRollback() {
        guard let rollback = coordinator?.rollback else { return }
        note("the operator removes the outdated record")
        coordinator!.rollback = nil
        coordinator!.lostEpoch = rollback.epoch
        coordinator!.record = nil
    }
}
