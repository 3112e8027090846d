// An operator who copies, reverts, repairs, renames and readdresses members, and starts them alone.
//
//     prepare: the victim's disk is saved, and a bystander is cut off so that it falls behind
//     commit:  the mistake is made; often the leader is then cut off, and the bystander reconnected
//
// So the victim and the bystander are a majority that lacks committed records. A new mistake waits
// until fewer than half of the voters would be affected. The judge's invariants hold as usual.

import NexaReplication
import NexaSystem

package enum SimulatedMistake: CaseIterable, Sendable {
    /// The directory is replaced by an older copy of its files.
    case restoresCopy
    /// The volume is reverted to a snapshot, inodes and all.
    case revertsInPlace
    /// `nexadb check --salvage-log` discards the end of the log.
    case repairs
    /// The member starts on a clone of another member's volume.
    case renames
    /// A copy of the files runs on another machine with the member's settings.
    case startsCopy
    /// A clone of the volume runs on another machine that advertises its own address.
    case startsClone
    /// The member moves, and the `members` setting of the others changes only when they restart.
    case readdresses
    case startsAlone
}

struct SimulatedOperator {
    /// Separate from the run's, so that other seeds do not depend on it.
    var random: SeededGenerator
    var plan: (mistake: SimulatedMistake, victim: Int, bystander: Int, saved: SimulatedDisk, lives: [Int])?
    /// The disks as they were before each mistake. Their acknowledgements may still be counted.
    var replacedDisks: [SimulatedDisk] = []
    /// No other fault begins before this time.
    var quietUntil: Microseconds = 0
}

extension ClusterSimulation {
    /// The last machine, which is no member and runs only copies.
    var spare: Int? { mistakes == nil ? nil : machines.count - 1 }
    var isQuiet: Bool { now < mistakes?.quietUntil ?? 0 }

    private var voterMachines: [Int] { machines.indices.filter { $0 != spare && present.isVoter(machines[$0].id) } }

    func makeMistake() {
        guard !isHealed, majority == nil else { return }
        if let plan = mistakes!.plan.take() {
            if mayAffect(plan.victim) { make(plan.mistake, plan.victim, plan.bystander, saved: plan.saved, lives: plan.lives) }
            return schedule.add(.mistake, at: now + 300_000 + UInt64(mistakes!.random.below(300_000)))
        }
        let shuffled = voterMachines.shuffled(using: &mistakes!.random)
        guard let bystander = shuffled.dropFirst().first(where: { $0 != believedLeader }), mayAffect(shuffled[0]) else {
            return schedule.add(.mistake, at: now + 30_000)
        }
        let mistake = SimulatedMistake.allCases.randomElement(using: &mistakes!.random)!
        // A snapshot of a running node has what a crash would leave.
        var saved = machines[mistake == .renames ? bystander : shuffled[0]].disk
        saved.truncate(to: saved.synced)
        note("the operator prepares: \(mistake) n\(shuffled[0]), n\(bystander) falls behind")
        mistakes!.plan = (mistake, shuffled[0], bystander, saved, machines.map(\.life))
        for other in machines.indices { setLink(bystander, other, isCut: true) }
        schedule.add(.mistake, at: now + 40_000 + UInt64(mistakes!.random.below(200_000)))
    }

    /// Whether the voters that may lack something stay a minority.
    private func mayAffect(_ victim: Int) -> Bool {
        let affected = voterMachines.filter {
            $0 == victim || machines[$0].disk.vote.standing != .member || machines[$0].isTampered
        }
        let record = coordinator?.record
        // With a coordinator, the voters are those of its record.
        let areAllInSync = coordinator == nil || record?.isSettled == true && record?.voters.count == voterMachines.count
        return 2 * affected.count < voterMachines.count && areAllInSync && hasAgreedMembers && present.isSettled
            && !voterMachines.contains { machines[$0].disk.vote.standing == .founder }
    }

    private func make(_ mistake: SimulatedMistake, _ victim: Int, _ bystander: Int, saved: SimulatedDisk, lives: [Int]) {
        guard mistake != .revertsInPlace || isRevertDetectable(victim, lives: lives) else { return }
        note("the operator errs: \(mistake) n\(victim)")
        report.mistakeCounts[mistake, default: 0] += 1
        let machine = machines[victim]
        crash(victim)
        mistakes!.replacedDisks.append(machine.disk)
        switch mistake {
        case .restoresCopy: machine.disk = saved.copyingFiles
        case .revertsInPlace, .renames: machine.disk = saved
        case .repairs:
            machine.disk.truncate(to: max(min(saved.end, machine.disk.end), machine.disk.oldest - 1))
            if rules.contains(.suspendsRepaired), !machine.disk.vote.standing.isProvisional {
                machine.disk.vote.standing = .suspended
            }
        case .startsCopy: return runOnSpare(machine.disk.copyingFiles, of: victim, address: machine.address)
        case .startsClone: return runOnSpare(machine.disk, of: victim, address: "spare")
        case .readdresses:
            machine.address += "'"
            configuration = configuration.readdressing(machine.id, to: machine.address)
        case .startsAlone:
            machine.knowsMembers = false
            start(victim, follow: nil)
            machine.knowsMembers = true
            if machine.isRunning { return }
        }
        machine.isTampered = mistake != .startsAlone
        if mistake == .revertsInPlace {
            mistakes!.quietUntil = now + 2 * options.preVoteTimeout
            lossPercent = 0
            for other in machines.indices { setLink(victim, other, isCut: false) }
        } else if mistakes!.random.chance(0.6) {
            for other in machines.indices { setLink(believedLeader, other, isCut: true) }
            for other in machines.indices where other != believedLeader { setLink(victim, other, isCut: false) }
        }
        setLink(victim, bystander, isCut: false)
        guard mistakes!.random.chance(0.7) else { return restart(victim) }
        // The victim hears of the bystander first, which does not wait for an election timeout.
        start(victim, follow: machines[bystander].address)
        if machines[bystander].role == .follower { deliver(.promote(.none), to: bystander) }
    }

    /// A revert in place is seen only by the nodes that observed the lost state. They must have been
    /// running since the snapshot, and respond to the survey. No deposed leader may be left either,
    /// because the node acknowledges records before the survey ends.
    private func isRevertDetectable(_ victim: Int, lives: [Int]) -> Bool {
        let epoch = machines[victim].disk.vote.epoch
        return !hasSlowMachines
            && voterMachines.allSatisfy {
                machines[$0].isRunning && machines[$0].life == lives[$0] && machines[$0].core.vote.epoch == epoch
            }
    }

    /// The original is down for a while, so nothing keeps the copy from connecting.
    private func runOnSpare(_ disk: SimulatedDisk, of victim: Int, address: String) {
        crash(spare!)
        let copy = SimulatedMachine(name: machines[victim].name, id: machines[victim].id, disk: disk)
        (copy.life, copy.nextServerSession) = (machines[spare!].life, machines[spare!].nextServerSession)
        (copy.replica, copy.address) = (.unreachable, address)
        machines[spare!] = copy
        for other in machines.indices { setLink(spare!, other, isCut: false) }
        start(spare!, follow: upstreamOf(victim))
        schedule.add(.restart(victim), at: now + UInt64(mistakes!.random.below(400_000)))
    }

    private func setLink(_ a: Int, _ b: Int, isCut: Bool) { (cut[a][b], cut[b][a]) = (isCut, isCut) }

    /// When the faults end, the operator stops the copy and restarts the nodes with outdated addresses.
    func undoMistakes() {
        guard let spare else { return }
        crash(spare)
        for index in machines.indices where machines[index].isRunning && machines[index].core.setup.configuration != configuration
        {
            crash(index)
            restart(index)
        }
    }

    /// What a node's shell does before it starts the state machine. Returns false if it refuses.
    func checkOwner(_ setup: NodeSetup, of machine: SimulatedMachine) -> Bool {
        let isCopy = machine.disk.owner?.file.isSameFile(as: machine.disk.ownerFile) == false
        let decision = StartDecision(setup, machine.disk.state, owner: machine.disk.owner, isCopy: isCopy)
        guard decision.abandonedMembers.isEmpty else { return false }
        if decision.suspension != nil { machine.disk.vote.standing = .suspended }
        machine.disk.members = decision.readdressed ?? machine.disk.members
        machine.disk.owner = DirectoryOwner(setup, file: machine.disk.ownerFile)
        return true
    }
}

extension SimulatedDisk {
    fileprivate var copyingFiles: SimulatedDisk {
        var copy = self
        copy.ownerFile.inode += 1
        return copy
    }
}
