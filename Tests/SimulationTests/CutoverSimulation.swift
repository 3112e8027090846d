// The transitions of `Cutover.swift` on three simulated clusters, between which one database moves
// again and again. Requests are lost or delivered arbitrarily late; a response waits for the commit of
// what it shows. `CutoverOperator` adds lost and restored clusters, and the commands of the manual.

import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaWire

struct CutoverSimulation {
    enum Bug: CaseIterable {
        case checkAtAdmission, respondBeforeCommit, releaseWithoutFence, writeWithAnyTicket, targetGivesUp, noDeadline, noCourier
    }

    private enum Step: Int {
        case begin, beginImport, read, write, fence, readRest, writeRest, ready, release, adopt, confirm, abort, discard
    }

    /// A mover, and at the same time its request: it carries all that the mover knows.
    private struct Mover {
        var step = Step.begin
        let source: Int, target: Int
        var ofSource: Placement?, ofTarget: Placement?
        var writes: [Int] = []
        var position: StreamPosition?
        var fence: UInt64 = 0
        var ticket: UInt64 { ofSource?.ticket ?? 0 }
    }

    private let bug: Bug?
    private var world: CutoverWorld
    private var person: CutoverOperator?
    /// Per thousand steps. Each run draws its own, since most faults hide others (swarm testing).
    private var rates = (rivals: 0, failovers: 0, deadlines: 0, delays: 0)
    private var requests: [Mover] = []
    private var delayed: [Mover] = []
    private var responses: [(next: Mover, cluster: Int, lsn: Int, epoch: Int)] = []
    private var admitted: [Int] = []

    var violation: String? { world.violation }
    var moveCount: Int { world.clusters.map { $0.tail.placement?.formerOwners.count ?? 0 }.max()! }
    var reinstatementCount: Int { person?.reinstatementCount ?? 0 }

    /// Without an operator no cluster is lost or restored, and the clusters alone must arrive at an owner.
    init(seed: UInt64, bug: Bug? = nil, operator person: CutoverOperator? = nil) {
        (self.bug, self.person, world) = (bug, person, CutoverWorld(seed: seed, bug: person?.bug))
        self.person?.prepare(&world)
        rates = (world.pick([0, 5, 20]), world.pick([0, 10, 40]), world.pick([10, 40, 150]), world.pick([0, 40, 120]))
        for _ in 0..<1_000 where violation == nil { step() }
        (requests, delayed, responses) = ([], [], [])
        for _ in 0..<3 {
            for cluster in world.running {
                world.commit(cluster)
                keep(cluster)
            }
        }
        self.person?.finish(&world)
        if person == nil, !world.clusters.contains(where: \.tail.takesWrites) { world.fail("no owner for good") }
    }

    private mutating func step() {
        // No request outlives a restore, or the time for which a cluster is lost.
        if person?.act(on: &world) == .clusterStarted { (requests, delayed, responses, admitted) = ([], [], [], []) }
        let cluster = world.pick(world.running)
        if world.happens(requests.isEmpty && responses.isEmpty ? 500 : rates.rivals) { startMover(on: cluster) }
        if world.happens(rates.failovers) { world.failOver(cluster) }
        if world.happens(rates.deadlines) { keep(cluster) }
        if !delayed.isEmpty, world.happens(30) { execute(delayed.remove(at: world.below(delayed.count))) }
        switch world.below(10) {
        case ..<3:
            guard !requests.isEmpty else { return }
            let request = requests.remove(at: world.below(requests.count))
            if !world.happens(rates.delays) { return execute(request) }
            if world.below(4) > 0 { delayed.append(request) }
        case 3: if world.serves(cluster) { admitted.append(cluster) }
        case 4:
            guard let cluster = admitted.popLast(), world.serves(cluster) || bug == .checkAtAdmission else { return }
            world.write(on: cluster)
        default:
            world.commit(cluster)
            respond()
        }
    }

    /// Mostly it resumes the move that the source has begun.
    private mutating func startMover(on source: Int) {
        let begun = world.clusters[source].tail.placement.flatMap { $0.phase == .owner ? nil : Int($0.peer[0]) }
        let other = (source + 1 + world.below(2)) % 3
        let mover = Mover(
            step: world.below(8) == 0 ? .abort : .begin, source: source, target: world.below(8) == 0 ? other : begun ?? other)
        guard world.clusters[mover.target].isRunning else { return }
        guard mover.step == .begin else { return requests.append(mover) }
        // `MoveSettler.checkStart`.
        var pair = [source, mover.target].map { world.clusters[$0].tail.holding }
        (pair[0].cluster, pair[1].cluster) = (["\(source)"], ["\(mover.target)"])
        pair = world.comparing(pair)
        guard pair[0].isOwner || world.disasterCount == 0 else { return }
        if (try? pair[0].checkMove(to: pair[1])) != nil || person?.bug == .moveOverNewerCopy { requests.append(mover) }
    }

    private mutating func respond() {
        responses.removeAll { [world] in $0.epoch != world.clusters[$0.cluster].epoch }
        let isDue = { [world, bug] (response: (next: Mover, cluster: Int, lsn: Int, epoch: Int)) in
            response.lsn <= world.clusters[response.cluster].committed || bug == .respondBeforeCommit
        }
        requests += responses.filter(isDue).map(\.next)
        responses.removeAll(where: isDue)
    }

    /// `MoveKeeper`.
    private mutating func keep(_ cluster: Int) {
        guard let placement = world.clusters[cluster].tail.placement else { return }
        if placement.phase == .fenced, bug != .noDeadline {
            world.change(cluster) { $0.placement = placement.unfencing(placement.lsn) }
        }
        if placement.isImport, bug == .targetGivesUp { world.change(cluster) { $0 = .init() } }
        guard !placement.peerSecret.isEmpty, placement.lsn <= world.clusters[cluster].committed, bug != .noCourier else { return }
        execute(Mover(step: .adopt, source: cluster, target: Int(placement.peer[0])!, ofSource: placement))
    }

    /// A refusal ends the mover.
    private mutating func execute(_ request: Mover) {
        var next = request
        let cluster =
            [.beginImport, .write, .writeRest, .ready, .adopt, .discard].contains(request.step) ? request.target : request.source
        guard world.clusters[cluster].isRunning, let state = try? transition(&next, on: cluster) else { return }
        world.change(cluster) { $0 = state }
        let placement = world.clusters[cluster].tail.placement
        switch request.step {
        case .confirm, .discard: return
        case .begin, .abort, .release: next.ofSource = placement
        case .fence: next.fence = placement!.lsn
        case .ready: next.ofTarget = placement
        default: break
        }
        next.step =
            next.ofSource?.phase == .released && request.step != .adopt ? .adopt : Step(rawValue: request.step.rawValue + 1)!
        responses.append((next, cluster, world.clusters[cluster].states.count - 1, world.clusters[cluster].epoch))
        respond()
    }

    private mutating func transition(_ mover: inout Mover, on cluster: Int) throws -> CutoverWorld.State {
        var state = world.clusters[cluster].tail
        if mover.step == .beginImport {
            if state.placement?.move != mover.ofSource!.move { state.imported = nil }
            state.placement = try Placement.importing(
                state.placement, hasDatabase: state.hasDatabase, from: mover.ofSource!, at: ["\(mover.source)"])
            return state
        }
        guard let current = state.holding.state else { throw DocumentError(.conflict, "no database") }
        switch mover.step {
        case .begin, .beginImport:
            guard !current.servesReads || world.isAdmitted(cluster) else { throw DocumentError(.conflict, "withheld") }
            state.placement = try current.beginning(to: ["\(mover.target)"], revisionBase: current.revisionBase ?? .zero)
        case .read, .readRest:
            try current.check(ticket: mover.ticket, in: .moving, .fenced)
            (mover.writes, mover.position) = (state.writes, world.position(of: cluster))
        case .write, .writeRest:
            if bug != .writeWithAnyTicket || !current.isImport { state.placement = try current.reopening(ticket: mover.ticket) }
            (state.hasDatabase, state.writes, state.imported) = (true, mover.writes, mover.position)
        case .fence: state.placement = try current.fencing(ticket: mover.ticket)
        case .ready: state.placement = try current.readying(ticket: mover.ticket, fence: mover.fence, secret: "\(world.unique())")
        case .release:
            var (source, target) = (current, mover.ofTarget!)
            if bug == .releaseWithoutFence, source.phase == .moving { (source.phase, target.fence) = (.fenced, source.lsn) }
            state.placement = try source.releasing(to: target, at: ChangePosition(LogPosition(epoch: 0, lsn: target.lsn)))
        case .adopt: state.placement = try Placement.adopting(state.placement, secret: mover.ofSource!.peerSecret)
        case .confirm: state.placement = state.placement?.confirming(ticket: mover.ticket)
        case .abort: state.placement = try state.placement?.aborting()
        case .discard:
            var pair = [Holding(placement: mover.ofSource, id: CutoverWorld.id), state.holding]
            (pair[0].cluster, pair[1].cluster) = (["\(mover.source)"], ["\(cluster)"])
            guard Recovery(world.comparing(pair)).next == .discard(1, owner: 0) else { break }
            try pair[1].checkDrop(given: pair[0], isForced: false)
            state = .init(placement: current.discarding(after: mover.ofSource))
        }
        return state
    }
}
