// The environment of the simulated cluster: clients, faults and the operator.

import NexaReplication
import NexaSystem

/// A client that remembers the newest position it has seen.
struct SimulatedClient: Sendable {
    /// Writes that were admitted while the node's gate was open.
    struct Admitted: Sendable {
        var client: Int
        var node: Int
        var leadership: UInt64
        var count: Int
    }

    /// A write that is in the log, but not answered yet.
    struct Write: Sendable {
        var client: Int
        var position: LogPosition
        var concern: WriteConcern
        var leadership: UInt64
        var deadline: Microseconds
    }

    /// The newest position in the answers to this client.
    var token: LogPosition?
}

extension ClusterSimulation {
    // MARK: - Clients

    func stepClients() {
        schedule.add(.client, at: now + UInt64(random.below(isHealed ? 60_000 : 30_000)))
        let client = random.below(clients.count)
        if random.chance(0.6) || isHealed { write(client) }
        if random.chance(0.5) { read(client) }
        if random.chance(0.15) { askReadIndex() }
        checkLiveness()
    }

    private func write(_ client: Int) {
        // Every node that believes it is the leader accepts writes; there may be two.
        let leaders = machines.indices.filter {
            isOpen(machines[$0].gate) && machines[$0].isRunning && !machines[$0].ailments.isFull
        }
        guard !leaders.isEmpty else { return }
        let index = leaders[random.below(leaders.count)]
        let admitted = SimulatedClient.Admitted(
            client: client, node: index, leadership: machines[index].leaderships.current, count: 1 + random.below(4))
        guard random.chance(0.3) else { return execute(admitted) }
        // The gate may close after a write was admitted and before it is in the log.
        let delay = UInt64(random.below(random.chance(0.2) ? 20_000 : 500))
        schedule.add(.write(admitted, life: machines[index].life), at: now + delay)
    }

    func execute(_ admitted: SimulatedClient.Admitted) {
        let index = admitted.node
        for _ in 0..<admitted.count {
            guard let position = commit(on: index) else { return }
            report.writeCount += 1
            if isHealed { lastWrite = position }
            let disk = machines[index].disk
            if random.chance(0.7) {
                let byteCount = disk.end * SimulatedDisk.recordByteCount
                deliver(.appended(end: disk.end, byteCount: byteCount, durable: disk.synced), to: index)
            }
            let concern: WriteConcern = random.chance(0.6) ? .majority : .nodes(1 + random.below(3))
            machines[index].waiting.append(
                SimulatedClient.Write(
                    client: admitted.client, position: position, concern: concern, leadership: admitted.leadership,
                    deadline: clock(index) + UInt64(random.below(400_000))))
        }
    }

    /// Answers the waiting writes whose outcome the machine knows, as a node's connections do.
    func settleWrites(of index: Int) {
        let machine = machines[index]
        guard !machine.waiting.isEmpty, machine.isRunning else { return }
        let now = clock(index)
        let leaderships = machine.leaderships
        // By the number of nodes; `.max`: not asked yet.
        var onNodes = SIMD4<LSN>(repeating: .max)
        var keptCount = 0
        for position in machine.waiting.indices {
            let write = machine.waiting[position]
            let reached: LSN
            switch write.concern {
            case .majority: reached = machine.committed
            case .nodes(let count):
                if onNodes[count] == .max { onNodes[count] = machine.core.durable(onNodes: count) }
                reached = onNodes[count]
            }
            let current = rules.contains(.acknowledgesWithinLeadership) ? leaderships.current : write.leadership
            let verdict = Acknowledgement(
                of: write.position.lsn, in: write.leadership, for: write.concern, reached: reached, current: current,
                atEnd: leaderships.committed(in:))
            switch verdict {
            case .acknowledged: acknowledge(write, on: index)
            case .unknown: report.unknownCount += 1
            case .wait where now >= write.deadline: report.unknownCount += 1
            case .wait:
                if keptCount < position { machine.waiting[keptCount] = write }
                keptCount += 1
            }
        }
        if keptCount < machine.waiting.count { machine.waiting.removeSubrange(keptCount...) }
    }

    private func acknowledge(_ write: SimulatedClient.Write, on index: Int) {
        report.acknowledgedCount += 1
        if write.concern == .majority { judge.acknowledgedByMajority(write.position) }
        if machines[index].disk.synced < write.position.lsn {
            judge.violate("\(write.position) was acknowledged before it was on a disk")
        }
        let token = clients[write.client].token
        if token == nil || write.position.lsn > token!.lsn { clients[write.client].token = write.position }
    }

    private func read(_ client: Int) {
        let index = random.below(machines.count)
        let machine = machines[index]
        guard machine.isRunning, machine.role != .failed else { return }
        report.readCount += 1
        let disk = machines[index].disk
        let visible = machines[index].visible
        let committedOnly = random.chance(0.5)
        let token = clients[client].token
        let request = ReadRequest(concern: committedOnly ? .committed : .local, after: token)
        let epoch = machine.core.log.verifiedEpoch
        if let staleness = machine.core.staleness(now: clock(index)), machine.role == .follower, epoch > 0 {
            let age = min(clock(index), staleness)
            if now > age { judge.claimsFreshness(epoch, moment: now - age, visible: visible, on: index) }
        }
        switch ReadGate.decide(request, machine.core.readView(visible: visible, now: clock(index))) {
        case .read(let position):
            judge.read(position, after: token, committedOnly: committedOnly, disk, on: index)
            clients[client].token = position
        case .tokenLost:
            report.lostTokenCount += 1
            judge.saidLost(token!, on: index)
            clients[client].token = nil
        case .wait, .stale: break
        }
    }

    private func askReadIndex() {
        let index = random.below(machines.count)
        guard machines[index].isRunning else { return }
        let id = WaiterID(nextWaiter)
        nextWaiter += 1
        pendingReads[id] = judge.committedLSN
        deliver(.awaitReadIndex(id, visible: machines[index].visible, deadline: clock(index) + 200_000), to: index)
    }

    func completeRead(_ id: WaiterID, _ outcome: ReadIndexOutcome, on index: Int) {
        guard let committed = pendingReads.removeValue(forKey: id) else { return judge.violate("a read was answered twice") }
        guard case .read(let lsn) = outcome else { return }
        if lsn < committed {
            judge.violate("n\(index) would answer a linearizable read at \(lsn); \(committed) was committed before it asked")
        }
    }

    // MARK: - Trouble

    func makeTrouble() {
        guard !isHealed, majority == nil else { return }
        schedule.add(.trouble, at: now + UInt64(random.below(200_000)))
        guard !isQuiet else { return }
        let index = random.below(machines.count)
        switch random.below(isDuel ? 3 : 10) {
        case 0, 1:
            crash(index)
            schedule.add(.restart(index), at: now + UInt64(random.below(400_000)))
        case 2:
            // Drops the oldest part of the log, as far as the core allows.
            recycle(index)
        case 3, 4:
            let other = random.below(machines.count)
            guard other != index else { return }
            note("cut n\(index) -> n\(other)")
            cut[index][other] = true
            if random.chance(0.5) { cut[other][index] = true }
        case 5, 6:
            note("cuts heal")
            for a in cut.indices { for b in cut.indices where random.chance(0.7) { cut[a][b] = false } }
        case 7:
            for other in machines.indices where other != index {
                cut[index][other] = true
                if random.chance(0.7) { cut[other][index] = true }
            }
            note("isolate n\(index)")
        case 8: if !connections.isEmpty { breakConnection(connections.count - 1 - random.below(min(6, connections.count))) }
        default: lossPercent = random.below(30)
        }
    }

    private func recycle(_ index: Int) {
        guard machines[index].isRunning else { return }
        let limit = min(machines[index].retainFrom, machines[index].disk.synced + 1)
        guard limit > machines[index].disk.oldest else { return }
        let span = Int(limit - machines[index].disk.oldest)
        machines[index].disk.oldest += LSN(random.below(span + 1))
        note("\(machines[index].name) recycles its log up to \(machines[index].disk.oldest)")
        deliver(.logRetained(oldest: machines[index].disk.oldest), to: index)
    }

    // MARK: - The operator

    /// Promotes nodes and starts switchovers, at random during the faults. After healing, only where it is needed.
    func operate() {
        if disaster.stage == .burning { return recover() }
        if isDuel && !isHealed { return duel() }
        if majority != nil && !isHealed { return schedule.add(.operate, at: now + 300_000) }
        schedule.add(.operate, at: now + (isHealed ? 300_000 : UInt64(random.below(isStorm ? 200_000 : 600_000))))
        guard !isQuiet else { return }
        let open = machines.indices.filter { isOpen(machines[$0].gate) && machines[$0].role == .leader }
        if isHealed {
            let canElect = canElectByRecord() ?? (hasElections && memberCount >= present.electionQuorum)
            guard open.isEmpty, !canElect else { return }
            // A former leader repeatedly becomes a candidate by itself; that does not prevent a promotion.
            guard !machines.contains(where: { $0.role == .candidate && !$0.core.hasAutomaticCampaign }) else {
                return
            }
            promoteBest()
            return
        }
        if isStorm && random.chance(0.6) {
            deliver(.promote(.none), to: random.below(min(3, machines.count)))
            return
        }
        switch random.below(4) {
        case 0: deliver(.promote(.none), to: random.below(machines.count { $0.replica == nil }))
        case 1, 2: if open.isEmpty { promoteBest() }
        default:
            guard let leader = open.first else { return }
            report.switchoverCount += 1
            let target = machines[random.below(machines.count)].id
            deliver(.switchover(target: target, timeout: 200_000), to: leader)
        }
    }

    /// One of the first two nodes leads with as few other nodes as possible, until the next call.
    private func duel() {
        schedule.add(.operate, at: now + 4_000 + UInt64(random.below(random.chance(0.5) ? 30_000 : 150_000)))
        let leader = random.below(2)
        guard machines[leader].isRunning else { return }
        for a in cut.indices { for b in cut.indices { cut[a][b] = true } }
        var helpers = machines.indices.filter { $0 != leader && present.isVoter(machines[$0].id) }
        while helpers.count > configuration.voteQuorum - 1 { helpers.remove(at: random.below(helpers.count)) }
        for helper in helpers {
            cut[leader][helper] = false
            cut[helper][leader] = false
        }
        note("a turn of n\(leader) with \(helpers)")
        deliver(.promote(.none), to: leader)
    }

    /// Number of voters that have joined the cluster. If they are too few, there can be no election.
    private var memberCount: Int {
        machines.count { present.isVoter($0.id) && $0.hasJoined }
    }

    /// Promotes the member with the newest position, as `nexadb cluster status` shows it. If too many other members lost their
    /// disks and have not caught up, the promotion is forced, as during the disaster.
    private func promoteBest() {
        let members = machines.indices.filter {
            present.isVoter(machines[$0].id) && machines[$0].hasJoined
        }
        let up = members.filter { machines[$0].role == .follower || machines[$0].core.hasAutomaticCampaign }
        // If the coordinator's record was lost before all nodes had joined, no node can know which ones have all records.
        let isForced =
            isHealed && (canElectByRecord().map { !$0 } ?? (disaster.stage == .over && members.count < present.voteQuorum))
        guard let best = up.max(by: { machines[$0].core.log.durablePosition < machines[$1].core.log.durablePosition }) else {
            return
        }
        note("the operator \(isForced ? "forces" : "promotes") n\(best)")
        deliver(.promote(isForced ? .acceptLoss : .none), to: best)
    }
}
