// Simulates damaged tables. Damage leaves the log intact, is found some time later or when the node serves a snapshot, and ends
// only when a snapshot from an undamaged machine replaces the store. A run converges only when no machine is damaged.

import NexaReplication
import NexaSystem

extension ClusterSimulation {
    /// Repairs take turns, one in ten transfers breaks, and each attempt may wait for the longest backoff, 2 s.
    static let repairTimeMax: Microseconds = 12_000_000

    /// Damages a machine. One voter is always spared.
    func corrupt() {
        guard !isHealed, majority == nil else { return }
        schedule.add(.corrupt, at: now + UInt64(random.below(600_000)))
        let index = random.chance(0.4) ? believedLeader : random.below(machines.count)
        guard machines.contains(where: { $0 !== machines[index] && !$0.disk.isDamaged && present.isVoter($0.id) }) else { return }
        note("a table of \(machines[index].name) is damaged")
        machines[index].disk.isDamaged = true
        scheduleScrub(index)
    }

    func scheduleScrub(_ index: Int) {
        guard machines[index].disk.isDamaged else { return }
        schedule.add(.scrub(index), at: now + UInt64(random.below(200_000)))
    }

    func scrub(_ index: Int) {
        if machines[index].disk.isDamaged { deliver(.damage(isPresent: true), to: index) }
    }

    /// The snapshot that `server` supplies to `index`, which may be one that it made earlier for another follower. Nil if its
    /// tables are damaged, or if the receiver rejects it.
    func snapshot(of server: Int, for index: Int) -> SimulatedDisk? {
        // A snapshot contains only records that the leader cannot lose any more.
        var source = machines[server].disk
        source.truncate(to: min(source.synced, machines[server].shownLimit))
        guard !source.isDamaged else {
            schedule.add(.scrub(server), at: now)
            return nil
        }
        if hasCorruption, !isHealed, random.chance(0.5) {
            source.truncate(to: max(min(source.oldest - 1, source.end), source.end - min(source.end, LSN(random.below(12)))))
        }
        return machines[index].core.acceptsSnapshot(at: source.history.position(at: source.end)) ? source : nil
    }

    /// If no undamaged machine has been able to follow the damaged leader, because all of them need a snapshot, no repair is
    /// possible. The same may hold where voters follow a non-voter.
    /// The operator then restores the leader's tables from a backup.
    func restoreIfUnrepairable() {
        guard now > healedAt + ClusterSimulation.patience / 3,
            let leader = machines.firstIndex(where: { $0.role == .leader && $0.disk.isDamaged })
        else { return }
        let disk = machines[leader].disk
        let canFollow = machines.contains { machine in
            let common = disk.history.commonPoint(end: disk.end, other: machine.disk.history, otherEnd: machine.disk.end)
            return !machine.disk.isDamaged && present.isVoter(machine.id) && common + 1 >= max(disk.oldest, machine.disk.oldest)
        }
        // Leadership is transferred only to direct followers.
        let isShielded = machines.contains {
            $0.isRunning && !$0.disk.isDamaged && !present.isVoter($0.id) && !$0.core.status().peers.isEmpty
        }
        guard !canFollow || isShielded else { return }
        note("the operator restores the tables of \(machines[leader].name)")
        machines[leader].disk.isDamaged = false
        deliver(.damage(isPresent: false), to: leader)
    }
}
