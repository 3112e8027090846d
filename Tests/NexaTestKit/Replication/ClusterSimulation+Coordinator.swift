// A witness or etcd in a simulated cluster. It stores one record; nodes may be unable to reach it, and its answers can be lost.
// The requests and answers of each node stay in order, as on a connection. Occasionally the store loses its data,
// or is restored from a backup (+Outages).

import NexaReplication
import NexaSystem

struct SimulatedCoordinator: Sendable {
    var record: LeadershipRecord?
    /// The epoch of the record that was lost last.
    var lostEpoch: Epoch?
    /// The records that were written, from which a backup is chosen.
    var history: [LeadershipRecord] = []
    var rollback: SimulatedRollback?
    /// Nodes that cannot reach it at the moment.
    var isCut: [Bool]
    var isDown = false
    /// A generator of its own, so that runs without an external coordinator stay the same for a given seed.
    var random: SeededGenerator
    /// The times of the last request and answer of each node, which keep them in order.
    var lastRequestAt: [Microseconds]
    var lastAnswerAt: [Microseconds]

    init(count: Int, seed: UInt64) {
        isCut = Array(repeating: false, count: count)
        random = SeededGenerator(seed: seed)
        lastRequestAt = Array(repeating: 0, count: count)
        lastAnswerAt = Array(repeating: 0, count: count)
    }

    func isReached(by index: Int) -> Bool { !isDown && !isCut[index] }
}

extension ClusterSimulation {
    func ask(_ request: CoordinationRequest, from index: Int) {
        guard coordinator != nil else {
            guard let answer = StaticCoordination().answer(request) else { return }
            return schedule.add(
                .event(index, life: machines[index].life, .coordination(answer)), at: now + UInt64(random.below(2_000)))
        }
        guard coordinator!.isReached(by: index) else { return }
        let time = max(coordinator!.lastRequestAt[index], now + coordinatorLatency())
        coordinator!.lastRequestAt[index] = time
        schedule.add(.coordinate(index, life: machines[index].life, request), at: time)
    }

    func coordinate(_ request: CoordinationRequest, from index: Int, life: Int) {
        guard admitDuringRollback(request, from: index) else { return }
        let outcome = LeadershipRecord.decide(request, present: coordinator!.record, configuration: configuration)
        let answer: CoordinationEvent
        switch outcome {
        case .answer(let event): answer = event
        case .write(let record, let event):
            coordinator!.record = record
            // A delayed claim keeps the outdated record's voters, so it does not end a rollback.
            if case .votersSet = event { coordinator!.rollback = nil }
            if record != coordinator!.history.last { coordinator!.history.append(record) }
            answer = event
            // From now on this node may lead, even after a crash. Committed records that it lacks are therefore lost with this
            // claim.
            if case .acquire(let claim) = request, claim.isForced { disaster.claimant = index }
            note("the record is \(record.epoch) of \(names([record.leader])), \(names(record.voters)), \(record.isSettled)")
        }
        // The record may be written although its answer is lost.
        guard coordinator!.isReached(by: index) else { return }
        let time = max(coordinator!.lastAnswerAt[index], now + coordinatorLatency())
        coordinator!.lastAnswerAt[index] = time
        schedule.add(.event(index, life: life, .coordination(answer)), at: time)
    }

    private func coordinatorLatency() -> Microseconds {
        100 + UInt64(coordinator!.random.below(coordinator!.random.chance(0.05) ? 60_000 : 2_000))
    }

    func troubleCoordinator() {
        guard !isHealed, majority == nil else { return }
        schedule.add(.coordinatorTrouble, at: now + UInt64(coordinator!.random.below(300_000)))
        switch coordinator!.random.below(8) {
        case 0, 1: coordinator!.isCut[coordinator!.random.below(machines.count)] = true
        case 2: coordinator!.isDown = true
        case 3:
            guard coordinator!.random.chance(0.2) else { return }
            note("the record is lost")
            abandonRollback()
            coordinator!.lostEpoch = coordinator!.record?.epoch ?? coordinator!.lostEpoch
            coordinator!.record = nil
        case 4:
            healCoordinator()
            rollBackRecord()
        default: healCoordinator()
        }
    }

    func healCoordinator() {
        guard coordinator != nil else { return }
        coordinator!.isDown = false
        for index in machines.indices { coordinator!.isCut[index] = false }
    }

    /// Whether the members can elect a leader without an operator, according to the record; nil without an external coordinator.
    func canElectByRecord() -> Bool? { coordinator == nil ? nil : !electorateByRecord.isEmpty }

    /// Whether these members are enough to elect a leader according to the record.
    func canElectByRecord(_ members: [Int]) -> Bool {
        guard let record = coordinator?.record else { return false }
        return members.count { record.voters.contains(machines[$0].id) } >= needed(by: record)
    }

    private func needed(by record: LeadershipRecord) -> Int {
        record.isSettled ? configuration.voteQuorum(among: record.voters.count) : record.voters.count
    }

    /// The fewest members that can elect a leader according to the record, without the former leader if possible; empty if an
    /// operator is needed.
    var electorateByRecord: [Int] {
        guard let record = coordinator?.record else { return [] }
        let members = voters(in: record).filter { machines[$0].hasJoined }
        guard members.count >= needed(by: record) else { return [] }
        let former = members.filter { $0 == believedLeader }
        return Array((members.filter { $0 != believedLeader } + former).prefix(needed(by: record)))
    }

    /// The machines that decide whether this leader may take a record for committed, and how many of them need it; nil if any
    /// quorum is enough.
    func deciders(under epoch: Epoch) -> (machines: [Int], needed: Int)? {
        guard let coordinator else { return nil }
        // The leader was deposed, or the record is lost. The judge then only checks that later leaders have the committed
        // records.
        guard let record = coordinator.record, record.epoch == epoch, coordinator.rollback == nil else { return ([], 0) }
        // A repeated claim has begun the lost record again. Like no record, it lets only all voters together elect a leader.
        guard record.isSettled || coordinator.lostEpoch != epoch else { return ([], 0) }
        return (voters(in: record), configuration.commitQuorum(among: record.voters.count))
    }

    private func voters(in record: LeadershipRecord) -> [Int] {
        machines.indices.filter { record.voters.contains(machines[$0].id) && $0 != spare }
    }

    private func names(_ nodes: [NodeID]) -> [String] { machines.filter { nodes.contains($0.id) }.map(\.name) }
}
