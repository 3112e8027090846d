// The shell around each simulated core: turns the core's effects into work of its disk, frames on its connections, and answers
// to clients.

import NexaReplication
import NexaSystem
import NexaWAL

extension ClusterSimulation {
    /// Carries out the effects that the core of `index` has just returned, in order.
    func perform(_ index: Int) {
        let wanted = effects
        for effect in wanted { perform(effect, on: index) }
        guard machines[index].isRunning else { return }
        let durable = machines[index].core.log.durable
        if durable > machines[index].disk.synced && rules.contains(.acknowledgesOnlyDurable) {
            judge.violate("n\(index) takes LSN \(durable) for durable; its disk has \(machines[index].disk.synced)")
        }
    }

    private func perform(_ effect: NodeEffect, on index: Int) {
        if isTraced { note("\(machines[index].name) -> \(ClusterSimulation.brief(effect))") }
        let life = machines[index].life
        switch effect {
        case .append(_, let first, let last): append(first, last, on: index)
        case .truncate(let lsn, let generation): queue(.truncate(to: lsn, generation: generation), on: index)
        case .installSnapshot(let session, let generation):
            queue(.install(session, generation: generation), on: index, slowly: true)
        case .appendEpochStart(let epoch):
            if machines[index].core.clusterID == Self.secondCluster { judge.violate("n\(index) founds a second cluster") }
            queue(.epochStart(epoch), on: index)
        case .sealWrites: queue(.seal, on: index)
        case .persistVote(let vote, let cluster):
            queue(.vote(vote, cluster, committed: machines[index].core.log.commitHint), on: index)
        case .persistMembers(let members): queue(.members(members), on: index)
        case .persistTopology(let topology): machines[index].disk.topology = topology
        case .membersChanged(let reply): if reply.isDone { report.memberChangeCount += 1 }
        case .retain(let lsn): machines[index].retainFrom = lsn
        case .show(let lsn): machines[index].shownLimit = lsn
        case .readChain(let question, let lsn): queue(.chain(question, lsn), on: index)
        case .connectUpstream(let session, let address):
            let target = machines.indices.first { machines[$0].address == address && $0 != spare }
            schedule.add(.connect(index, life: life, session, target: target), at: now + latency())
        case .send(let session, let message): send(.message(message), from: index, session)
        case .ship(let session, let order): ship(order, session, from: index)
        case .close(let session, let reason): close(session, reason, on: index)
        case .sendPeer(let peer, let message): sendDatagram(message, from: index, to: peer)
        case .gate(let gate): setGate(gate, of: index)
        case .completeReadIndex(let id, let outcome): completeRead(id, outcome, on: index)
        case .committed(let lsn):
            machines[index].committed = lsn
            if machines[index].core.role == .leader {
                let epoch = machines[index].core.vote.epoch
                judge.committed(
                    lsn, by: epoch, machines, leader: index, deciders: changesMembers ? ([], 0) : deciders(under: epoch),
                    replaced: mistakes?.replacedDisks ?? [])
            } else {
                judge.learnedCommitted(lsn, machines[index].disk, on: index)
            }
            if machines[index].isTampered, !isQuiet, machines[index].standing == .member,
                machines[index].disk.synced >= judge.committedLSN
            {
                machines[index].isTampered = false
            }
        case .promoted:
            report.promotionCount += 1
            believedLeader = index
            machines[index].openedAt = now
            openedLeaderships.append((machines[index].core.vote.epoch, now))
            disasterEnds(index)
        case .promotionFailed: disasterGoesOn(index)
        case .coordinate(let request):
            ask(request, from: index)
        case .alarm(let alarm):
            switch alarm {
            case .slotLost, .logFailed: break
            case .duplicateNode where spare.map { machines[$0].life > 0 } == true: report.duplicateCount += 1
            default: judge.violate("n\(index) raises an alarm: \(ClusterSimulation.brief(alarm))")
            }
        case .note(.suspended) where mistakes == nil && disaster.stage == .none:
            judge.violate("n\(index) is suspended, although nobody has touched it")
        case .flow, .switchoverProgress, .slots, .note: break
        }
    }

    private func setGate(_ gate: WriteGate, of index: Int) {
        machines[index].gate = gate
        switch gate {
        case .open(let epoch):
            machines[index].isSealed = false
            machines[index].openEpoch = epoch
        case .parked: queue(.park, on: index)
        case .closed: machines[index].leaderships.end(committed: machines[index].committed)
        }
    }

    // MARK: - The log

    /// Adds work to the end of the machine's log queue.
    func queue(_ work: SimulatedWork, on index: Int, slowly: Bool = false) {
        let duration = UInt64(random.below(slowly ? 100_000 : isOutlier(0.02) ? 40_000 : 800))
        let time = max(machines[index].queueBusyUntil, now) + duration
        machines[index].queueBusyUntil = time
        schedule.add(.work(index, life: machines[index].life, work), at: time)
    }

    private func append(_ first: LSN, _ last: LSN, on index: Int) {
        let before = machines[index].disk.end
        if first != before + 1 { return judge.violate("n\(index) appends LSN \(first) behind LSN \(before)") }
        for record in machines[index].arriving {
            machines[index].disk.append(
                epoch: record.epoch, hash: record.hash, beginsEpoch: record.beginsEpoch, leaderDurable: machines[index].shownLimit
            )
            let lsn = machines[index].disk.end
            judge.appended(machines[index].disk.log[Int(lsn) - 1], at: lsn, on: index, byLeader: false)
        }
        if machines[index].disk.end != last {
            judge.violate("n\(index) was to append up to \(last) and has \(machines[index].disk.end)")
        }
        machines[index].arriving = []
        sync(index)
        queue(.apply(upTo: last, generation: machines[index].generation), on: index)
    }

    /// Starts a group sync unless one is running. It covers the records that were appended before it began.
    func sync(_ index: Int) {
        guard machines[index].syncing == nil, machines[index].disk.end > machines[index].disk.synced else { return }
        machines[index].syncing = (machines[index].disk.end, now)
        let work = SimulatedWork.sync(upTo: machines[index].disk.end, generation: machines[index].generation)
        let duration = 100 + UInt64(random.below(isOutlier(0.03) ? 50_000 : 1_500)) + machines[index].ailments.syncDelay
        schedule.add(.work(index, life: machines[index].life, work), at: now + duration)
        guard hasGrayFailures, machines[index].role == .leader else { return }
        let end = machines[index].disk.end
        let event = NodeEvent.appended(end: end, byteCount: end * SimulatedDisk.recordByteCount)
        schedule.add(.event(index, life: machines[index].life, event), at: now + 1)
    }

    func carryOut(_ work: SimulatedWork, on index: Int) {
        guard machines[index].isRunning else { return }
        if machines[index].ailments.stalledUntil > now {
            return schedule.postpone(.work(index, life: machines[index].life, work), to: machines[index].ailments.stalledUntil)
        }
        switch work {
        case .sync(let lsn, let generation):
            machines[index].syncing = nil
            if generation == machines[index].generation {
                let before = machines[index].disk.synced
                machines[index].disk.synced = max(before, lsn)
                judge.synced(machines[index].disk, from: before, on: index, now: now)
            }
            // Reported even if the log was truncated meanwhile: the core has to recognise that by the generation.
            deliver(.durable(lsn, generation: generation), to: index)
            sync(index)
        case .apply(let lsn, let generation): deliver(.applied(lsn, generation: generation), to: index)
        case .vote(let vote, let cluster, let committed):
            machines[index].disk.vote = vote
            machines[index].disk.commitHint = committed
            machines[index].disk.clusterID = cluster
            deliver(.votePersisted(vote), to: index)
        case .members(let members):
            machines[index].disk.members = members
            deliver(.membersPersisted(members), to: index)
        case .truncate(let lsn, let generation):
            report.truncationCount += 1
            judge.truncate(machines[index].disk, to: lsn, on: index)
            machines[index].disk.truncate(to: lsn)
            let before = machines[index].disk.synced
            machines[index].disk.synced = lsn
            if lsn > before { judge.synced(machines[index].disk, from: before, on: index, now: now) }
            machines[index].generation = generation
            machines[index].syncing = nil
            deliver(
                .truncated(end: lsn, chain: machines[index].disk.chain(at: lsn)!, generation: generation), to: index)
        case .epochStart(let epoch): appendEpochStart(epoch, on: index)
        case .seal:
            machines[index].isSealed = true
            let disk = machines[index].disk
            deliver(.writesSealed(end: disk.end, chain: disk.chain(at: disk.end)!), to: index)
        case .park:
            // If the gate has opened again meanwhile, the log stays open.
            if machines[index].gate == .parked { machines[index].isSealed = true }
            deliver(.writesParked(end: machines[index].disk.end), to: index)
        case .install(let session, let generation): install(session, generation, on: index)
        case .chain(let question, let lsn):
            deliver(.chainRead(question, lsn: lsn, chain: machines[index].disk.chain(at: lsn)), to: index)
        }
    }

    private func appendEpochStart(_ epoch: Epoch, on index: Int) {
        machines[index].disk.append(
            epoch: epoch, hash: random.next(), beginsEpoch: true, leaderDurable: machines[index].shownLimit)
        let disk = machines[index].disk
        if isForced(index) { judge.burned(what: machines.map(\.disk), leader: disk) }
        judge.beganToLead(epoch, disk, on: index)
        judge.appended(disk.log[disk.log.count - 1], at: disk.end, on: index, byLeader: true)
        deliver(.epochStartAppended(epoch, lsn: disk.end, chain: disk.chain(at: disk.end)!), to: index)
        sync(index)
        queue(.apply(upTo: disk.end, generation: machines[index].generation), on: index)
    }

    /// Commits a record on a leader, or on a former leader that has not sealed its log yet.
    func commit(on index: Int) -> LogPosition? {
        guard !machines[index].isSealed, machines[index].isRunning else { return nil }
        let epoch = machines[index].openEpoch
        machines[index].disk.append(epoch: epoch, hash: random.next(), beginsEpoch: false, leaderDurable: .max)
        let disk = machines[index].disk
        judge.appended(disk.log[disk.log.count - 1], at: disk.end, on: index, byLeader: true)
        sync(index)
        queue(.apply(upTo: disk.end, generation: machines[index].generation), on: index)
        return LogPosition(epoch: epoch, lsn: disk.end)
    }

    private func install(_ session: SessionID, _ generation: UInt64, on index: Int) {
        guard let number = machines[index].connections[session], connections[number].clientOpen, connections[number].serverOpen,
            machines[connections[number].server].isRunning, !isCut(connections[number].server, index), !random.chance(0.1)
        else {
            return deliver(.snapshotFailed(session, reason: "the connection broke"), to: index)
        }
        guard let source = snapshot(of: connections[number].server, for: index) else {
            return deliver(.snapshotFailed(session, reason: "the snapshot is damaged or too old"), to: index)
        }
        if machines[index].disk.isDamaged { report.repairCount += 1 }
        machines[index].disk.isDamaged = false
        report.snapshotCount += 1
        judge.truncate(machines[index].disk, to: commonEnd(machines[index].disk, source), on: index)
        machines[index].disk.log = source.log
        machines[index].disk.synced = source.synced
        machines[index].disk.oldest = source.synced + 1
        machines[index].disk.snapshotEnd = source.synced
        machines[index].disk.clusterID = source.clusterID
        machines[index].generation = generation
        machines[index].syncing = nil
        let disk = machines[index].disk
        deliver(
            .snapshotInstalled(
                session, clusterID: disk.clusterID, history: disk.history, end: disk.end, chain: disk.chain(at: disk.end)!,
                generation: generation), to: index)
    }

    private func commonEnd(_ a: SimulatedDisk, _ b: SimulatedDisk) -> LSN {
        var lsn = min(a.end, b.synced)
        while lsn > 0, a.log[Int(lsn) - 1].chain != b.log[Int(lsn) - 1].chain { lsn -= 1 }
        return lsn
    }

    // MARK: - Shipping

    private func ship(_ order: ShipOrder, _ session: SessionID, from index: Int) {
        let disk = machines[index].disk
        let life = machines[index].life
        guard order.first >= disk.oldest else {
            schedule.add(.event(index, life: life, .shipGone(session, oldest: disk.oldest)), at: now + 10)
            return
        }
        let countMax = max(1, order.byteCountMax / Int(SimulatedDisk.recordByteCount))
        var next = order.first
        var sent = 0
        // The engine ships no record before a sync covers it.
        let limit = min(order.limit, hasGrayFailures ? machines[index].syncing?.upTo ?? disk.synced : disk.end)
        while next <= limit, sent < countMax {
            let epoch = disk.epoch(at: next)
            var last = next
            let room = min(countMax - sent, 1 + random.below(6))
            while last < limit, Int(last - next) + 1 < room, disk.epoch(at: last + 1) == epoch { last += 1 }
            let records = Array(disk.log[Int(next) - 1..<Int(last)])
            let header = BatchHeader(
                stamp: order.stamp, recordEpoch: epoch, first: next, last: last, previousChain: disk.chain(at: next - 1) ?? 0)
            sent += records.count
            next = last + 1
            // Rarely, a batch is left out, as by a defective shell, and the stream continues after it. The follower always has
            // to notice.
            if !isHealed && random.chance(0.002) { continue }
            send(.batch(header, records), from: index, session)
        }
        // As in the node, an order that finds no record completes before the next `appended`.
        schedule.add(
            .event(index, life: life, .shipped(session, last: next - 1, byteCount: UInt64(sent) * SimulatedDisk.recordByteCount)),
            at: now + UInt64(random.below(300)) * min(1, UInt64(sent)))
    }

    /// Passes a received batch to the core with its verified chain, as a real shell does.
    func arrive(_ header: BatchHeader, _ records: [SimulatedRecord], _ session: SessionID, on index: Int) {
        var chain = header.previousChain
        for record in records { chain = LogChain.advanced(chain, by: record.hash) }
        machines[index].arriving = records
        deliver(
            .batch(
                session,
                BatchArrival(
                    header: header, lastChain: chain, byteCount: UInt64(records.count) * SimulatedDisk.recordByteCount,
                    beginsEpoch: records[0].beginsEpoch)), to: index)
    }
}
