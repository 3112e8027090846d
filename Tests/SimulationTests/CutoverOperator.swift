// An operator who loses and restores clusters and etcd at any step, and runs the commands of
// docs/operating/recovering-moves.md between the steps of the movers. The decisions are the product's:
// `Recovery`, `Holding.checkDrop` and the transitions of `Succession.swift`.

import NexaDocumentModel
import NexaDocuments
import NexaWire

struct CutoverOperator {
    enum Bug: CaseIterable {
        case dropWithoutAsking, trustRestoredSource, moveOverNewerCopy, yieldDeletesCopy, reinstateBeforeYield, ignoreDirectory
        case serveBeforeCheck, reuseRevisions, leaveImport
    }

    enum Event { case none, clusterStarted }

    /// A run of `nexadb move`. It asks one cluster, or acts on one, at a time.
    private struct Command {
        enum Kind { case recover, dropCopy, dropCopyByForce }

        let kind: Kind
        var asked: [Int]
        let lost: [String]
        var holdings: [Holding] = []
    }

    let bug: Bug?
    private var command: Command?
    private var disastersLeft = 0
    /// Per thousand steps.
    private var rates = (disasters: 0, commands: 0, returns: 0, etcd: 0)
    private(set) var reinstatementCount = 0

    init(bug: Bug? = nil) { self.bug = bug }

    mutating func prepare(_ world: inout CutoverWorld) {
        (world.hasDirectory, disastersLeft) = (world.happens(600), world.pick([1, 1, 2, 6]))
        rates = (world.pick([3, 10]), world.pick([5, 40]), world.pick([0, 0, 10]), world.pick([0, 0, 5]))
    }

    mutating func act(on world: inout CutoverWorld) -> Event {
        let cluster = world.below(world.clusters.count)
        if world.happens(rates.etcd) { world.restoreDirectory() }
        guard world.clusters[cluster].isRunning else {
            guard world.happens(rates.returns) else { return .none }
            world.start(cluster)
            command = nil
            return .clusterStarted
        }
        if world.happens(300) { world.compareWithDirectory(cluster) }
        if disastersLeft > 0, world.happens(rates.disasters) {
            (disastersLeft, command) = (disastersLeft - 1, nil)
            guard world.running.count > 1, world.happens(500) else {
                world.restore(cluster)
                return .clusterStarted
            }
            world.lose(cluster)
        } else if command == nil, world.happens(rates.commands) {
            // Only the operator knows where a lost cluster was moving the database.
            let isWhole = world.running.count == world.clusters.count
            let other = world.running.filter { $0 != cluster }.shuffled(using: &world.random).prefix(isWhole ? world.below(2) : 1)
            command = Command(
                kind: world.pick([.recover, .recover, .dropCopy, .dropCopyByForce]),
                asked: [cluster] + other, lost: Self.lost(in: world))
        } else if world.happens(5) {
            command = nil
        } else if world.happens(400) {
            advance(&world)
        }
        return .none
    }

    /// With no mover left, the manual must lead to one owner that every cluster redirects to.
    mutating func finish(_ world: inout CutoverWorld) {
        let running = world.running
        settle(&world)
        if world.hasDirectory, running.count(where: world.serves) > 1 { world.fail("the directory leaves two owners") }
        let copies = running.map { world.clusters[$0].tail }.filter(\.holding.hasWholeCopy)
        for host in running {
            for other in running where other != host || running.count == 1 {
                command = Command(kind: .recover, asked: other == host ? [host] : [host, other], lost: Self.lost(in: world))
                for _ in 0..<100 where command != nil {
                    advance(&world)
                    settle(&world)
                }
                if command != nil { world.fail("the recovery does not end") }
            }
        }
        let states = running.map { world.clusters[$0].tail }
        guard !copies.isEmpty else {
            return states.contains { $0.holding.state != nil } ? world.fail("the name is not free") : ()
        }
        let owners = running.filter { world.clusters[$0].tail.takesWrites }
        guard owners.count == 1, world.serves(owners[0]) else { return world.fail("\(owners.count) owners in the end") }
        if states.contains(where: { $0.placement.map { $0.phase != .owner && $0.phase != .released } ?? false }) {
            world.fail("a move is left over")
        }
        for var cluster in running where world.clusters[cluster].tail.placement != nil {
            for _ in running where cluster != owners[0] {
                cluster = Int(world.clusters[cluster].tail.placement?.peer.first ?? "") ?? cluster
            }
            if cluster != owners[0] { world.fail("a redirect leads nowhere") }
        }
        let writes = world.clusters[owners[0]].tail.writes
        guard world.disasterCount == 1, !world.hasDiverged, !world.hasGoneBack || (world.hasDirectory && !world.wasMisled) else {
            return
        }
        if copies.contains(where: { $0.writes.count > writes.count && $0.writes.starts(with: writes) }) {
            world.fail("the owner does not have the newest data")
        }
    }

    private static func lost(in world: CutoverWorld) -> [String] {
        world.clusters.indices.filter { !world.clusters[$0].isRunning }.map { "\($0)" }
    }

    private func settle(_ world: inout CutoverWorld) {
        for cluster in world.running + world.running {
            world.compareWithDirectory(cluster)
            world.commit(cluster)
        }
    }

    // MARK: Commands

    private mutating func advance(_ world: inout CutoverWorld) {
        guard var next = command else { return }
        if next.holdings.count < next.asked.count {
            let cluster = next.asked[next.holdings.count]
            next.holdings.append(world.inspect(cluster))
            if next.kind == .recover, bug != .ignoreDirectory {
                next.holdings[next.holdings.count - 1].listing = world.listing(for: cluster)
            }
            command = next
            return
        }
        next.holdings = world.comparing(next.holdings)
        // A refusal ends the command.
        command = try? next.kind == .recover ? recover(next, &world) : dropCopy(next, &world)
    }

    /// Returns nil at the end.
    private mutating func recover(_ command: Command, _ world: inout CutoverWorld) throws -> Command? {
        var next = command
        let (holdings, asked) = (command.holdings, command.asked)
        var step = Recovery(holdings, lost: command.lost, givesUp: true).next
        if bug == .reinstateBeforeYield, case .yield(_, let winner, let generation) = step, !holdings[winner].isOwner {
            step = .reinstate(winner, Horizon(generation: generation, ticket: 0, revisionBase: holdings[winner].revisionBase))
        }
        switch step {
        case .ask(let cluster):
            next.asked.append(Int(cluster[0])!)
            return next
        case .complete(let source, let target):
            let released = holdings[source].placement!
            guard holdings[target].placement?.phase == .ready else {
                world.change(asked[source]) { $0.placement = $0.placement?.confirming(ticket: released.ticket) }
                break
            }
            try world.change(asked[target]) { $0.placement = try Placement.adopting($0.placement, secret: released.peerSecret) }
        case .abort(let index): try world.change(asked[index]) { $0.placement = try $0.placement?.aborting() }
        case .yield(let index, let owner, let generation):
            try change(holdings[index], &world) { [bug] state in
                let holding = state.holding
                state.placement = try (holding.state ?? .first(lineage: CutoverWorld.id)).yielding(
                    to: holdings[owner].cluster, generation: generation,
                    keepsCopy: holding.hasWholeCopy && bug != .yieldDeletesCopy
                        && !holdings[index].isImport(containedIn: holdings[owner]))
                if state.placement?.keptGeneration == nil { state = .init(placement: state.placement) }
            }
        case .reinstate(let index, let horizon):
            let lsn = UInt64(world.clusters[asked[index]].states.count - 1)
            try change(holdings[index], &world) { [bug] state in
                guard var current = state.holding.state, state.holding.hasWholeCopy else {
                    throw DocumentError(.conflict, "no copy")
                }
                current.revisionBase = current.revisionBase ?? .zero
                state.placement = try current.reinstating(at: holdings[index].cluster, above: horizon, after: lsn)
                if bug == .reuseRevisions { state.placement?.revisionBase = horizon.revisionBase }
            }
            reinstatementCount += 1
            // No report has led to these, and the operator has not named them.
            let unknown = world.running.filter { !asked.contains($0) }.map { world.clusters[$0].tail.holding }
            if unknown.contains(where: { $0.hasWholeCopy && !$0.isOwner }) { world.hasDiverged = true }
        case .discard(let index, let owner):
            guard bug != .leaveImport else { return nil }
            try drop(holdings[index], given: holdings[owner], &world)
        case .forget(let index): try drop(holdings[index], given: nil, isForced: true, &world)
        case .settled, .vacant, .noCopy, .ended, .nameTaken: return nil
        }
        next.holdings = []
        return next
    }

    private func dropCopy(_ command: Command, _ world: inout CutoverWorld) throws -> Command? {
        var next = command
        guard command.holdings[0].placement?.phase == .released else { return nil }
        let owner = command.holdings.first(where: \.isOwner)
        if owner == nil, bug != .dropWithoutAsking, case .ask(let cluster) = Recovery(command.holdings, lost: command.lost).next {
            next.asked.append(Int(cluster[0])!)
            return next
        }
        try drop(command.holdings[0], given: owner, isForced: command.kind == .dropCopyByForce, &world)
        return nil
    }

    /// MOVE_DROP. It forgets a database without an owner.
    private func drop(_ copy: Holding, given owner: Holding?, isForced: Bool = false, _ world: inout CutoverWorld) throws {
        world.isForcing = isForced
        defer { world.isForcing = false }
        try change(copy, &world) { state in
            if bug != .dropWithoutAsking { try state.holding.checkDrop(given: owner, isForced: isForced) }
            let rest = state.placement!.dismantling()
            state = .init(
                placement: owner == nil && isForced ? nil : rest.isImport ? rest.discarding(after: owner?.placement) : rest)
        }
    }

    /// Applies only if the placement is still the reported one.
    private func change(_ reported: Holding, _ world: inout CutoverWorld, _ body: (inout CutoverWorld.State) throws -> Void)
        throws
    {
        try world.change(Int(reported.cluster[0])!) { state in
            guard state.placement?.value == reported.placement?.value else { throw DocumentError(.conflict, "changed") }
            try body(&state)
        }
    }
}
