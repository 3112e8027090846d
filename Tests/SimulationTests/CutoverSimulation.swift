// The transitions of `Cutover.swift` on three simulated clusters, between which one database moves
// again and again. A cluster is a log whose uncommitted tail a failover may drop. Requests are lost
// or delivered arbitrarily late; a response waits for the commit of what it shows.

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

    private struct State {
        var placement: Placement?
        var writes: [Int] = []
        var isOwner: Bool { placement?.takesWrites == true }
    }

    private struct Log {
        /// The index is the LSN.
        var states: [State]
        var committed = 0
        var epoch = 0
        var tail: State { states.last! }
    }

    private enum Step: Int {
        case begin, beginImport, read, write, fence, readRest, writeRest, ready, release, adopt, abort, discard
    }

    /// A mover, and at the same time its request: it carries all that the mover knows.
    private struct Mover {
        var step = Step.begin
        let source: Int, target: Int
        var ofSource: Placement?, ofTarget: Placement?
        var writes: [Int] = []
        var fence: UInt64 = 0
        var ticket: UInt64 { ofSource?.ticket ?? 0 }
    }

    private let bug: Bug?
    private var random: SeededGenerator
    private var logs: [Log]
    /// Per thousand steps. Each run draws its own, since most faults hide others (swarm testing).
    private var rates = (rivals: 0, failovers: 0, deadlines: 0, delays: 0)
    private var requests: [Mover] = []
    private var delayed: [Mover] = []
    private var responses: [(next: Mover, cluster: Int, lsn: Int, epoch: Int)] = []
    private var admitted: [Int] = []
    private var acknowledged: [Int] = []
    /// Cluster, LSN and number of each write of a client.
    private var clientWrites: Set<[Int]> = []
    private var counter = 0
    private(set) var violation: String?

    var moveCount: Int { logs.map { $0.tail.placement?.formerOwners.count ?? 0 }.max()! }

    init(seed: UInt64, bug: Bug? = nil) {
        var first = Placement(.owner, lineage: "shop")
        first.owned = [0: 0]
        (self.bug, random) = (bug, SeededGenerator(seed: seed))
        logs = [State(placement: first), State(), State()].map { Log(states: [$0]) }
        rates = ([0, 5, 20][below(3)], [0, 10, 40][below(3)], [10, 40, 150][below(3)], [0, 40, 120][below(3)])
        for _ in 0..<1_000 where violation == nil { step() }
        // All movers die. The clusters alone must arrive at an owner.
        (requests, delayed, responses) = ([], [], [])
        for _ in 0..<3 {
            for cluster in logs.indices {
                commit(cluster, through: logs[cluster].states.count - 1)
                keep(cluster)
            }
        }
        if !logs.contains(where: \.tail.isOwner) { violation = violation ?? "no owner for good" }
    }

    private mutating func below(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }

    private mutating func happens(_ perMille: Int) -> Bool { below(1_000) < perMille }

    private mutating func step() {
        let cluster = below(logs.count)
        if happens(requests.isEmpty && responses.isEmpty ? 500 : rates.rivals) { startMover(on: cluster) }
        if happens(rates.failovers) {
            logs[cluster].states.removeLast(below(logs[cluster].states.count - logs[cluster].committed))
            logs[cluster].epoch += 1
        }
        if happens(rates.deadlines) { keep(cluster) }
        if !delayed.isEmpty, happens(30) { execute(delayed.remove(at: below(delayed.count))) }
        switch below(10) {
        case ..<3:
            guard !requests.isEmpty else { return }
            let request = requests.remove(at: below(requests.count))
            if !happens(rates.delays) { return execute(request) }
            if below(4) > 0 { delayed.append(request) }
        case 3: if logs[cluster].tail.isOwner { admitted.append(cluster) }
        case 4:
            guard let cluster = admitted.popLast(), logs[cluster].tail.isOwner || bug == .checkAtAdmission else { return }
            counter += 1
            append(cluster, logs[cluster].tail.placement, writes: logs[cluster].tail.writes + [counter], isClients: true)
        default: commit(cluster, through: logs[cluster].states.count - 1)
        }
    }

    /// Mostly it resumes the move that the source has begun.
    private mutating func startMover(on source: Int) {
        let begun = logs[source].tail.placement.flatMap { $0.phase == .owner ? nil : Int($0.peer[0]) }
        let other = (source + 1 + below(2)) % 3
        requests.append(
            Mover(step: below(8) == 0 ? .abort : .begin, source: source, target: below(8) == 0 ? other : begun ?? other))
    }

    private mutating func append(_ cluster: Int, _ placement: Placement?, writes: [Int]? = nil, isClients: Bool = false) {
        var state = State(placement: placement, writes: writes ?? logs[cluster].tail.writes)
        if placement != logs[cluster].tail.placement { state.placement?.lsn = UInt64(logs[cluster].states.count) }
        if isClients { clientWrites.insert([cluster, logs[cluster].states.count, counter]) }
        logs[cluster].states.append(state)
        check()
    }

    private mutating func commit(_ cluster: Int, through lsn: Int) {
        while logs[cluster].committed < lsn {
            logs[cluster].committed += 1
            let committed = logs[cluster].committed
            if let last = logs[cluster].states[committed].writes.last, clientWrites.contains([cluster, committed, last]) {
                acknowledged.append(last)
            }
        }
        check()
        respond()
    }

    private mutating func respond() {
        responses.removeAll { [logs] in $0.epoch != logs[$0.cluster].epoch }
        let isDue = { [logs, bug] (response: (next: Mover, cluster: Int, lsn: Int, epoch: Int)) in
            response.lsn <= logs[response.cluster].committed || bug == .respondBeforeCommit
        }
        requests += responses.filter(isDue).map(\.next)
        responses.removeAll(where: isDue)
    }

    private mutating func check() {
        let owners = logs.filter(\.tail.isOwner)
        if owners.count > 1 { violation = "two owners" }
        if owners.contains(where: { !$0.tail.writes.starts(with: acknowledged) }) { violation = "a write is lost" }
    }

    /// `MoveKeeper`.
    private mutating func keep(_ cluster: Int) {
        guard let placement = logs[cluster].tail.placement else { return }
        if placement.phase == .fenced, bug != .noDeadline { append(cluster, placement.unfencing(placement.lsn)) }
        if placement.isImport, bug == .targetGivesUp { append(cluster, nil, writes: []) }
        guard !placement.peerSecret.isEmpty, placement.lsn <= logs[cluster].committed, bug != .noCourier else { return }
        execute(Mover(step: .adopt, source: cluster, target: Int(placement.peer[0])!, ofSource: placement))
    }

    /// A refusal ends the mover.
    private mutating func execute(_ request: Mover) {
        var next = request
        let cluster =
            [.beginImport, .write, .writeRest, .ready, .adopt, .discard].contains(request.step) ? request.target : request.source
        let tail = logs[cluster].tail
        do {
            let (placement, writes) = try transition(&next, tail)
            if placement != tail.placement || writes != tail.writes { append(cluster, placement, writes: writes) }
        } catch {
            return
        }
        let placement = logs[cluster].tail.placement
        switch request.step {
        case .adopt, .discard: return
        case .begin, .abort, .release: next.ofSource = placement
        case .fence: next.fence = placement!.lsn
        case .ready: next.ofTarget = placement
        default: break
        }
        next.step = next.ofSource?.phase == .released ? .adopt : Step(rawValue: request.step.rawValue + 1)!
        responses.append((next, cluster, logs[cluster].states.count - 1, logs[cluster].epoch))
        respond()
    }

    private mutating func transition(_ mover: inout Mover, _ tail: State) throws -> (Placement?, [Int]) {
        if mover.step == .beginImport {
            let source = ["\(mover.source)"]
            return (try Placement.importing(tail.placement, hasDatabase: false, from: mover.ofSource!, at: source), tail.writes)
        }
        guard let current = tail.placement else { throw DocumentError(.conflict, "") }
        switch mover.step {
        case .begin, .beginImport: return (try current.beginning(to: ["\(mover.target)"]), tail.writes)
        case .read, .readRest:
            try current.check(ticket: mover.ticket, in: .moving, .fenced)
            mover.writes = tail.writes
            return (current, tail.writes)
        case .write, .writeRest:
            if bug == .writeWithAnyTicket, current.isImport { return (current, mover.writes) }
            return (try current.reopening(ticket: mover.ticket), mover.writes)
        case .fence: return (try current.fencing(ticket: mover.ticket), tail.writes)
        case .ready:
            counter += 1
            return (try current.readying(ticket: mover.ticket, fence: mover.fence, secret: "\(counter)"), tail.writes)
        case .release:
            var (source, target) = (current, mover.ofTarget!)
            if bug == .releaseWithoutFence, source.phase == .moving { (source.phase, target.fence) = (.fenced, source.lsn) }
            return (try source.releasing(to: target, at: ChangePosition(LogPosition(epoch: 0, lsn: target.lsn))), tail.writes)
        case .adopt: return (try Placement.adopting(current, secret: mover.ofSource!.peerSecret), tail.writes)
        case .abort: return (try current.aborting(), tail.writes)
        case .discard:
            let next = current.discarding(after: mover.ofSource!)
            return (next, next == current ? tail.writes : [])
        }
    }
}
