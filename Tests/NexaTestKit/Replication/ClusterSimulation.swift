// The replication test for one seed: two to five nodes, each the real state machine with a simulated disk, on a network that
// loses, delays and duplicates messages, reorders them across connections, and can fail in one direction. Machines crash and
// restart at any step; clients write and read with tokens; an operator promotes nodes and starts switchovers at random. At the
// end all faults are healed, and the cluster has to converge.
//
//     0 ----------- faults ----------- healAt ----------- converges within `patience`
//
// With elections, a majority is healed first (+Elections), and some runs end with gray failures (+GrayFailures).
// In some the operator makes mistakes (+Mistakes).
//
// `ClusterJudge` checks every step. The same seed always gives the same run; a failing one is repeated with a trace.

import NexaReplication
import NexaSystem

/// A simulated cluster with its environment.
package final class ClusterSimulation {
    /// Counts of what happened in a run, for the output of a test.
    package struct Report: Sendable {
        package var seedCount = 0
        package var stepCount = 0
        package var writeCount = 0
        package var acknowledgedCount = 0
        package var unknownCount = 0
        package var readCount = 0
        package var crashCount = 0
        package var promotionCount = 0
        package var switchoverCount = 0
        package var truncationCount = 0
        package var snapshotCount = 0
        package var repairCount = 0
        package var lostTokenCount = 0
        package var committedCount = 0
        /// Elections by a majority that was disconnected from the rest, and leaders that kept their role during the calm phase.
        package var electedCount = 0
        package var memberChangeCount = 0
        package var calmCount = 0
        package var cleanStopCount = 0
        package var rollbackCount = 0
        /// Faults under which liveness was checked.
        package var grayFaultCount = 0
        /// Leaderships that an operator forced, and committed records that were lost with destroyed disks.
        package var forcedCount = 0
        package var burntCount = 0
        package var mistakeCounts: [SimulatedMistake: Int] = [:]
        /// Pairs of live nodes with one name that an upstream has reported.
        package var duplicateCount = 0
        /// Broken invariants, each with its seed.
        package var violations: [String] = []

        package init() {}

        package static func += (total: inout Report, part: Report) {
            total.seedCount += part.seedCount
            total.stepCount += part.stepCount
            total.writeCount += part.writeCount
            total.acknowledgedCount += part.acknowledgedCount
            total.unknownCount += part.unknownCount
            total.readCount += part.readCount
            total.crashCount += part.crashCount
            total.promotionCount += part.promotionCount
            total.switchoverCount += part.switchoverCount
            total.truncationCount += part.truncationCount
            total.snapshotCount += part.snapshotCount
            total.repairCount += part.repairCount
            total.lostTokenCount += part.lostTokenCount
            total.committedCount += part.committedCount
            total.electedCount += part.electedCount
            total.memberChangeCount += part.memberChangeCount
            total.calmCount += part.calmCount
            total.cleanStopCount += part.cleanStopCount
            total.rollbackCount += part.rollbackCount
            total.grayFaultCount += part.grayFaultCount
            total.forcedCount += part.forcedCount
            total.burntCount += part.burntCount
            total.mistakeCounts.merge(part.mistakeCounts, uniquingKeysWith: +)
            total.duplicateCount += part.duplicateCount
            total.violations += part.violations
        }
    }

    struct Connection {
        var client: Int
        var server: Int
        var clientSession: SessionID
        var serverSession: SessionID
        var clientOpen = true
        var serverOpen = true
        /// The times of the last frames: frames of one direction stay in order.
        var lastToServer: Microseconds = 0
        var lastToClient: Microseconds = 0
        /// A frame was lost: as on a real connection, no later frame of this direction arrives.
        var toServerIsDead = false
        var toClientIsDead = false
    }

    static let healAt: Microseconds = 3_000_000
    static let patience: Microseconds = 6_000_000

    let seed: UInt64
    let rules: SafetyRules
    var random: SeededGenerator
    var schedule = SimulatedSchedule()
    var now: Microseconds = 0
    var machines: [SimulatedMachine] = []
    var connections: [Connection] = []
    /// cut[a][b]: messages from a to b are lost.
    var cut: [[Bool]] = []
    /// A node that no other one reaches until the faults end, whatever `cut` says.
    var unreachable: Int?
    /// The leaderships that have taken writes, and since when.
    var openedLeaderships: [(epoch: Epoch, at: Microseconds)] = []
    var judge: ClusterJudge
    var report = Report()
    var configuration: ClusterConfiguration
    var isHealed = false
    var healedAt: Microseconds = 0
    /// Members elect leaders, and after the faults the operator promotes no node.
    let hasElections: Bool
    /// Machines sometimes pause, and clocks jump.
    let hasSlowMachines: Bool
    /// Members are added and removed.
    let changesMembers: Bool
    /// Tables are damaged (+Corruption).
    let hasCorruption: Bool
    /// The run has read replicas, stalled, slow and full disks, slow links and wrong clocks.
    let hasGrayFailures: Bool
    var gray: SimulatedGrayPhase?
    /// Nil if the operator makes none.
    var mistakes: SimulatedOperator?
    /// The phase checks a time bound that leaves no room for latency outliers.
    var hasTightBounds = false
    /// The witness or etcd; nil if there is none.
    var coordinator: SimulatedCoordinator?
    var calm = SimulatedCalm.before
    /// The voters that are the only connected nodes, and since when.
    var majority: (members: [Int], since: Microseconds)?
    var lossPercent = 0
    /// Some seeds change leaders constantly: some errors need three leaderships in quick succession.
    let isStorm: Bool
    /// In some seeds two nodes lead alternately, each for a short time and with as few other nodes as possible. So a leader
    /// meets records that its predecessor but one has sent only in part.
    let isDuel: Bool
    var disaster: SimulatedDisaster
    var clients: [SimulatedClient]
    var pendingReads: [WaiterID: LSN] = [:]
    var nextWaiter: UInt64 = 1
    var effects: [NodeEffect] = []
    /// The node that the operator takes for the leader.
    var believedLeader = 0
    /// A run ends only after this write is committed on all nodes.
    var lastWrite: LogPosition?
    let isTraced: Bool
    var trace: [String] = []

    package init(seed: UInt64, rules: SafetyRules = .all, isTraced: Bool = false) {
        self.seed = seed
        self.rules = rules
        self.isTraced = isTraced
        var random = SeededGenerator(seed: seed &* 0x9E37_79B9_7F4A_7C15 &+ 0x1234_5678)
        let count = [3, 3, 3, 5, 2, 4][random.below(6)]
        var members: [Member] = []
        for index in 0..<count {
            members.append(Member(name: "n\(index)", address: "n\(index)", isVoter: index < 3 || !random.chance(0.3)))
        }
        configuration = ClusterConfiguration(members: members)
        judge = ClusterJudge(quorum: configuration.commitQuorum)
        clients = (0..<3).map { _ in SimulatedClient() }
        cut = Array(repeating: Array(repeating: false, count: count), count: count)
        lossPercent = random.below(4) == 0 ? 0 : random.below(15)
        isStorm = random.chance(0.35)
        isDuel = !isStorm && random.chance(0.25)
        disaster = SimulatedDisaster(count: count)
        // Separate generators, so that these options do not change the runs of existing seeds.
        var fate = SeededGenerator(seed: ~seed &* 3)
        let isElective = !isDuel && configuration.isElective && fate.chance(0.6)
        var dice = SeededGenerator(seed: ~seed &* 5)
        if !isDuel && dice.chance(count == 2 ? 0.8 : 0.15) {
            coordinator = SimulatedCoordinator(count: count + 1, seed: dice.next())
        }
        hasElections = isElective || coordinator != nil
        hasSlowMachines = dice.chance(0.3)
        changesMembers = isElective && coordinator == nil && count > 3 && dice.chance(0.6)
        if changesMembers {
            // The last machine is not a member at first.
            configuration = ClusterConfiguration(
                members: members.filter { $0.name != "n\(count - 1)" }.map {
                    Member(name: $0.name, address: $0.address)
                })
        }
        var rot = SeededGenerator(seed: ~seed &* 23)
        hasCorruption = hasElections && !changesMembers && rot.chance(0.25)
        var fog = SeededGenerator(seed: ~seed &* 29)
        hasGrayFailures = isElective && coordinator == nil && !changesMembers && !hasCorruption && fog.chance(0.6)
        self.random = random
        let cluster = ClusterID(high: 1, low: 1)
        for index in 0..<count {
            let machine = SimulatedMachine(
                name: "n\(index)", id: NodeID(name: "n\(index)"), disk: SimulatedDisk(clusterID: index == 0 ? cluster : .none))
            if index == 0 { machine.disk.vote.standing = .founder }
            machines.append(machine)
        }
        var folly = SeededGenerator(seed: ~seed &* 31)
        if configuration.voterCount > 2, !isDuel, !changesMembers, !hasCorruption, !hasGrayFailures,
            folly.chance(0.6)
        {
            // The membership may have been changed once, and then overrides the setting.
            if coordinator == nil && folly.chance(0.3) { for machine in machines { machine.disk.members = configuration } }
            mistakes = SimulatedOperator(random: folly)
            machines.append(SimulatedMachine(name: "spare", id: NodeID(name: "spare"), disk: SimulatedDisk(clusterID: .none)))
            machines[count].replica = .unreachable
        }
        for name in ["r0", "r1"].prefix(hasGrayFailures ? 1 + fog.below(2) : 0) {
            let machine = SimulatedMachine(name: name, id: NodeID(name: name), disk: SimulatedDisk(clusterID: .none))
            machine.replica = fog.chance(0.7) ? .reachable : .unreachable
            machine.knowsMembers = fog.chance(0.5)
            machines.append(machine)
        }
        cut = Array(repeating: Array(repeating: false, count: machines.count), count: machines.count)
        disaster = SimulatedDisaster(count: machines.count)
        if let spare { disaster.isHeld[spare] = true }
    }

    /// Runs one seed to its end.
    package static func run(seed: UInt64, rules: SafetyRules = .all, isTraced: Bool = false) -> Report {
        let simulation = ClusterSimulation(seed: seed, rules: rules, isTraced: isTraced)
        simulation.play()
        return simulation.report
    }

    /// Runs a failing seed again and answers its last steps.
    package static func story(seed: UInt64, rules: SafetyRules = .all, lineCount: Int = 120) -> String {
        let simulation = ClusterSimulation(seed: seed, rules: rules, isTraced: true)
        simulation.play()
        return (simulation.trace.suffix(lineCount) + simulation.report.violations.prefix(3)).joined(separator: "\n")
    }

    private func play() {
        report.seedCount = 1
        for index in machines.indices where index != spare {
            machines[index].clockOffset = UInt64(random.below(1_000_000))
            start(index, follow: index == 0 ? nil : upstreamOf(index))
        }
        schedule.add(.client, at: 50_000)
        schedule.add(.trouble, at: 100_000)
        schedule.add(.operate, at: 200_000)
        if coordinator != nil { schedule.add(.coordinatorTrouble, at: 300_000) }
        if hasCorruption { schedule.add(.corrupt, at: 500_000) }
        if hasSlowMachines { schedule.add(.slowDown, at: 400_000) }
        if hasGrayFailures { schedule.add(.ail, at: 300_000) }
        if changesMembers { schedule.add(.changeMembers, at: 300_000) }
        if mistakes != nil { schedule.add(.mistake, at: 300_000) }
        // A separate generator, so that seeds without a disaster keep their runs.
        var fate = SeededGenerator(seed: ~seed)
        if !isDuel && fate.chance(0.1) { schedule.add(.disaster, at: 400_000 + UInt64(fate.below(2_000_000))) }
        if hasElections && fate.chance(0.15) { schedule.add(.restartApart, at: 300_000 + UInt64(fate.below(1_000_000))) }
        while let (time, what) = schedule.next() {
            now = max(now, time)
            if !isHealed && now >= ClusterSimulation.healAt {
                unreachable = nil
                for machine in machines { machine.ailments = SimulatedAilments() }
                abandonRollback()
                if majority == nil { undoMistakes() }
            }
            if !isHealed && now >= ClusterSimulation.healAt && !mustElect { heal() }
            report.stepCount += 1
            happen(what)
            if !judge.violations.isEmpty { break }
            if isHealed {
                if hasCorruption { restoreIfUnrepairable() }
                if gray != nil {
                    if isGrayPhaseOver { break }
                } else if hasElections && calm != .before {
                    guard isCalmOver else { continue }
                    guard hasGrayFailures, judge.violations.isEmpty else { break }
                    beginGrayPhase()
                } else if hasConverged {
                    if !hasElections { break }
                    beginCalm()
                } else if now > healedAt + ClusterSimulation.patience + (hasCorruption ? ClusterSimulation.repairTimeMax : 0) {
                    judge.violate("no rest after healing: \(machines.map(describe).joined(separator: "; "))")
                    break
                }
            }
        }
        report.committedCount = Int(judge.committedLSN)
        report.burntCount = judge.burntCount
        report.violations = judge.violations.map { "seed \(seed): \($0)" }
    }

    /// Usually the node that is taken for the leader; sometimes another one, so that followers follow followers.
    func upstreamOf(_ index: Int) -> String {
        if random.chance(0.2) {
            // A read replica that has never reached a member cannot know of the others.
            let other = random.below(machines.count { $0.replica == nil })
            if other != index { return machines[other].address }
        }
        return machines[believedLeader == index ? (index + 1) % machines.count { $0.replica == nil } : believedLeader].address
    }

    private func happen(_ what: SimulatedHappening) {
        if hasSlowMachines, let index = machine(of: what), machines[index].standsStillUntil > now {
            return schedule.postpone(what, to: machines[index].standsStillUntil)
        }
        switch what {
        case .tick(let index, let life):
            guard machines[index].life == life, machines[index].isRunning else { return }
            if hasGrayFailures { deliver(.host(hostState(of: index)), to: index) }
            deliver(.tick, to: index)
            checkSingleLeader(index)
            scheduleTick(index)
        case .event(let index, let life, let event):
            guard machines[index].life == life else { return }
            deliver(event, to: index)
        case .work(let index, let life, let work):
            guard machines[index].life == life else { return }
            carryOut(work, on: index)
        case .datagram(let from, let to, let message): receive(message, from: from, to: to)
        case .connect(let index, let life, let session, let target): connect(index, life, session, to: target)
        case .frame(let connection, let toServer, let frame): receive(frame, on: connection, toServer: toServer)
        case .hangUp(let connection, let toServer): hangUp(connection, toServer: toServer)
        case .client: stepClients()
        case .write(let admitted, let life):
            guard machines[admitted.node].life == life else { return }
            execute(admitted)
        case .trouble: makeTrouble()
        case .operate: operate()
        case .disaster: if !changesMembers && !hasCorruption && !hasGrayFailures && mistakes == nil { strike() }
        case .changeMembers: changeMembers()
        case .mistake: makeMistake()
        case .slowDown: slowDown()
        case .corrupt: corrupt()
        case .ail: ail()
        case .scrub(let index): scrub(index)
        case .coordinate(let index, let life, let request): coordinate(request, from: index, life: life)
        case .restartApart: if !isQuiet { restartApart() }
        case .coordinatorTrouble: troubleCoordinator()
        case .restart(let index): if !machines[index].isRunning && !disaster.isHeld[index] { restart(index) }
        }
    }

    // MARK: - Life and death

    func start(_ index: Int, follow: String?) {
        let (name, address) = (machines[index].name, machines[index].address)
        let members =
            machines[index].knowsMembers ? configuration : ClusterConfiguration(members: [Member(name: name, address: address)])
        var setup = NodeSetup(name: name, address: address, configuration: members, options: options, follow: follow)
        setup.rules = rules
        setup.hasCoordinator = coordinator != nil
        setup.incarnation = UInt64(machines[index].life + 1) << 8 | UInt64(index)
        guard checkOwner(setup, of: machines[index]) else { return note("\(name) refuses to start") }
        machines[index].life += 1
        machines[index].connections = [:]
        machines[index].syncing = nil
        machines[index].queueBusyUntil = now
        machines[index].generation = 0
        machines[index].retainFrom = .max
        machines[index].gate = .closed(leader: nil, address: nil, epoch: 0)
        machines[index].isSealed = true
        machines[index].leaderships = LeadershipLedger()
        machines[index].committed = 0
        machines[index].start(ReplicaNode(setup, machines[index].disk.state, now: clock(index)))
        note("\(machines[index].name) starts, follows \(follow ?? "nobody")")
        effects.removeAll(keepingCapacity: true)
        machines[index].core.start(now: clock(index), into: &effects)
        perform(index)
        scheduleTick(index)
        scheduleScrub(index)
    }

    func crash(_ index: Int) {
        guard machines[index].isRunning else { return }
        let core = machines[index].core
        report.crashCount += 1
        note("\(machines[index].name) crashes")
        machines[index].stop()
        machines[index].life += 1
        if random.chance(0.5) { machines[index].disk.commitHint = core.log.commitHint }
        // The file with the slots is written only from time to time, so a node may restart with an older state.
        machines[index].disk.slots = core.keptSlots(now: clock(index))
        // Of the unsynced records, a random number of the first ones survives.
        let disk = machines[index].disk
        let unsynced = Int(disk.end - disk.synced)
        let kept = disk.synced + LSN(unsynced == 0 ? 0 : random.below(unsynced + 1))
        machines[index].disk.truncate(to: kept)
        let before = disk.synced
        machines[index].disk.synced = kept
        judge.synced(machines[index].disk, from: before, on: index, now: now)
        report.unknownCount += machines[index].waiting.count
        machines[index].waiting = []
        for connection in connections.indices {
            if connections[connection].client == index && connections[connection].clientOpen {
                connections[connection].clientOpen = false
                if connections[connection].serverOpen {
                    schedule.add(.hangUp(connection: connection, toServer: true), at: now + latency())
                }
            }
            if connections[connection].server == index && connections[connection].serverOpen {
                connections[connection].serverOpen = false
                if connections[connection].clientOpen {
                    schedule.add(.hangUp(connection: connection, toServer: false), at: now + latency())
                }
            }
        }
    }

    func restart(_ index: Int) {
        // A former leader starts without a node to follow. Other nodes follow the one in their file, which may be out of date.
        let follow = believedLeader == index || random.chance(0.15) ? nil : upstreamOf(index)
        // Nodes that are not voters do not find the leader by themselves.
        start(index, follow: follow ?? (present.isVoter(machines[index].id) ? nil : upstreamOf(index)))
    }

    func heal() {
        isHealed = true
        healedAt = now
        note("healed")
        lossPercent = 0
        healCoordinator()
        for a in cut.indices { for b in cut.indices { cut[a][b] = false } }
        for index in machines.indices where !machines[index].isRunning && !disaster.isHeld[index] { restart(index) }
    }

    /// Whether all nodes have the leader's log, and a write from after the healing is committed everywhere.
    private var hasConverged: Bool {
        guard let leader = machines.firstIndex(where: { $0.role == .leader && isOpen($0.gate) }), let lastWrite else {
            return false
        }
        // A connection that the faults have broken unnoticed would be a second fault in the calm phase.
        guard !connections.contains(where: { $0.clientOpen && $0.serverOpen && ($0.toServerIsDead || $0.toClientIsDead) })
        else { return false }
        guard !machines.contains(where: \.disk.isDamaged) else { return false }
        let end = machines[leader].disk.end
        if let coordinator {
            // A request of another node for the leadership may still be in transit.
            let isClaimed = machines.indices.contains { $0 != leader && coordinator.lastRequestAt[$0] >= now }
            guard !isClaimed, coordinator.record?.epoch == machines[leader].core.vote.epoch else { return false }
        }
        guard lastWrite.epoch == machines[leader].core.vote.epoch, machines[leader].core.log.committed >= lastWrite.lsn
        else { return false }
        return machines.dropLast(spare == nil ? 0 : 1).allSatisfy {
            $0.isRunning && $0.standing != .suspended && $0.disk.end == end && $0.disk.synced == end
                && $0.disk.log.last == machines[leader].disk.log.last
                && $0.core.log.committed >= lastWrite.lsn && ($0.core.role == .leader) == ($0.id == machines[leader].id)
        }
    }

    func isOpen(_ gate: WriteGate) -> Bool { if case .open = gate { true } else { false } }

    func clock(_ index: Int) -> Microseconds { now + machines[index].clockOffset }

    func latency() -> Microseconds { 50 + UInt64(random.below(isOutlier(0.02) ? 60_000 : 900)) }

    /// Whether a message or a disk is unusually slow.
    func isOutlier(_ chance: Double) -> Bool { !hasTightBounds && !isQuiet && random.chance(chance) }

    // MARK: - Driving the core

    func deliver(_ event: NodeEvent, to index: Int) {
        guard machines[index].isRunning else { return }
        if isTraced { note("\(machines[index].name) <- \(ClusterSimulation.brief(event))") }
        effects.removeAll(keepingCapacity: true)
        machines[index].core.handle(event, now: clock(index), into: &effects)
        perform(index)
        settleWrites(of: index)
    }

    private func scheduleTick(_ index: Int) {
        guard machines[index].isRunning else { return }
        let deadline = machines[index].core.nextDeadline
        let due = deadline - min(deadline, clock(index))
        schedule.add(.tick(index, life: machines[index].life), at: now + max(1_000, due) + UInt64(random.below(3_000)))
    }

    /// Short times, so that every time limit passes within a run of a few virtual seconds. In a duel the windows are small too,
    /// so that a leadership ends while followers are still catching up.
    var options: ReplicationOptions {
        var options = ReplicationOptions()
        options.heartbeatInterval = 60_000
        options.deadAfter = hasElections ? 500_000 : 300_000
        options.stuckAfter = 600_000
        options.reconnectDelay = 20_000
        options.preVoteTimeout = 100_000
        options.campaignTimeout = 250_000
        options.retryInterval = 30_000
        options.windowByteCount = isDuel ? 200 : 1_000
        options.shipByteCountMax = isDuel ? 200 : 800
        options.slotByteCountMax = 4_000
        options.slowSyncMin = 60_000
        options.failover = hasElections ? .auto : .off
        options.electionTimeout = 150_000
        // More than the longest round trip of a datagram.
        options.preVoteGrace = 130_000
        return options
    }

    // MARK: - Telling

    func note(_ text: @autoclosure () -> String) {
        guard isTraced else { return }
        trace.append("\(now) \(text())")
        if trace.count > 40_000 { trace.removeFirst(20_000) }
    }

    static func brief(_ event: Any) -> String {
        String(String(describing: event).replacing("NexaReplication.", with: "").replacing("NexaStorage.", with: "").prefix(260))
    }

    func describe(_ machine: SimulatedMachine) -> String {
        guard machine.isRunning else { return "\(machine.name) down" }
        let core = machine.core
        return
            "\(machine.name) \(core.role.rawValue) \(core.vote.standing) promised \(core.vote.epoch) end \(machine.disk.epoch(at: machine.disk.end)):\(machine.disk.end) synced \(machine.disk.synced) committed \(core.log.committed) \(core.situation)\(machine.disk.isDamaged ? " damaged" : "")"
    }
}
