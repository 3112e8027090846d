import NexaDocumentModel
import NexaSystem

/// The way from any state of a database's clusters to one owner with the newest copy, as a pure
/// function of what they report. `nexadb move --recover` takes `next`, asks all clusters again, and
/// repeats; docs/internals/recovery.md argues that this is safe and ends.
///
/// The reports are not of one moment, so a step applies only if the cluster's placement is still the
/// reported one. Every other cluster yields before one is reinstated, so an interrupted recovery adds
/// no owner. No step deletes a whole copy that the newest one does not contain.
package struct Recovery {
    /// A cluster is named by its index in `holdings`.
    package enum Step: Equatable {
        /// A report names this cluster, and it has neither been asked nor declared lost.
        case ask([String])
        /// Delivers a committed release.
        case complete(source: Int, target: Int)
        case abort(Int)
        case yield(Int, to: Int, generation: UInt64)
        case reinstate(Int, Horizon)
        /// Deletes an import that `owner` has aborted.
        case discard(Int, owner: Int)
        /// Deletes a redirect, or a part of a copy, of a database that no longer exists.
        case forget(Int)
        /// The end: this cluster owns the database, and the others lead to it.
        case settled(owner: Int)
        /// The end: no cluster has anything under the name.
        case vacant
        /// No whole copy exists, and the operator has not given the database up.
        case noCopy
        /// The newest copy, which this cluster has kept, is of a database that was dropped or renamed
        /// since, and the operator has not asked for it.
        case ended(Int)
        /// Clients are sent to this cluster, which has another database under the name.
        case nameTaken(Int)
    }

    /// In the order in which they were asked. The first wins a tie.
    package let holdings: [Holding]
    /// That of the first cluster that has anything under the name.
    package let lineage: String?
    private let lost: [String]
    private let givesUp: Bool
    /// Those that have the database, a copy of it or its redirect.
    private let members: [(index: Int, state: Placement)]

    /// - Parameters:
    ///   - lost: addresses of the clusters that the operator has declared lost.
    ///   - givesUp: if no whole copy exists, the name is freed. If the newest is of a database that
    ///     has ended, it is reinstated.
    package init(_ holdings: [Holding], lost: [String] = [], givesUp: Bool = false) {
        let states: [Placement?] = holdings.map(\.state)
        let lineage: String? = states.compactMap { $0?.lineage }.first
        (self.holdings, self.lineage, self.lost, self.givesUp) = (holdings, lineage, lost, givesUp)
        members = states.enumerated().compactMap { index, state in state.flatMap { $0.lineage == lineage ? (index, $0) : nil } }
    }

    package var next: Step {
        if let lead = leads.first(where: { lead in !lead.contains(where: lost.contains) && find(lead) == nil }) {
            return .ask(lead)
        }
        if let release = undeliveredRelease { return release }
        guard let winner = newest else {
            guard let first = members.first else { return .vacant }
            return givesUp ? .forget(first.index) : .noCopy
        }
        if !givesUp, let kept = winner.state.keptGeneration, kept < firstGeneration { return .ended(winner.index) }
        if winner.state.phase == .moving || winner.state.phase == .fenced { return .abort(winner.index) }
        return isUndisputed(winner.index, winner.state) ? tidying(winner.index, winner.state) : reinstating(winner.index)
    }

    /// The last generation in which a cluster knows the database to have been dropped or renamed.
    package var firstGeneration: UInt64 { members.map(\.state.firstGeneration).max() ?? 0 }

    /// The imports whose `isAhead` has to be found out, each with a cluster whose WAL tells.
    package var comparisons: [(copy: Int, source: Int)] {
        members.filter { holdings[$0.index].imported != nil }.flatMap { copy in
            members.filter { $0.state.owned[copy.state.generation] != nil }.map { (copy.index, $0.index) }
        }
    }

    /// The clusters that may have a later state than one that has reported.
    private var leads: [[String]] {
        (members.filter { $0.state.phase != .owner }.map(\.state.peer) + holdings.compactMap { $0.listing?.cluster })
            .filter { !$0.isEmpty }
    }

    private func find(_ addresses: [String]) -> Int? { holdings.firstIndex { $0.isAt(addresses) } }

    private var horizon: Horizon {
        let listed: [UInt64] = holdings.compactMap { $0.listing?.generation }
        return Horizon(
            generation: (members.map(\.state.generation) + listed).max() ?? 0, ticket: members.map(\.state.ticket).max() ?? 0,
            revisionBase: members.map { holdings[$0.index].revisionBase }.max() ?? .zero)
    }

    private var undeliveredRelease: Step? {
        for source in members where source.state.phase == .released && source.state.generation == horizon.generation {
            guard let target = members.first(where: { Placement.isSameSecret(source.state.peerSecret, $0.state.secret) }) else {
                continue
            }
            return .complete(source: source.index, target: target.index)
        }
        return nil
    }

    // MARK: The newest copy

    /// Among the copies of one generation, from old to new.
    private enum Age: Int {
        /// It has yielded before.
        case abandoned
        case imported
        /// The directory's choice beats a rival.
        case contested, served
        case importedBeyondRestore
        /// With all writes up to its release.
        case final
    }

    private typealias Rank = (generation: UInt64, age: Int, importedLSN: LSN)

    private var newest: (index: Int, state: Placement)? {
        var best: (member: (index: Int, state: Placement), rank: Rank)?
        for member in members {
            guard let rank = rank(of: holdings[member.index], member.state), best.map({ rank > $0.rank }) ?? true else {
                continue
            }
            best = (member, rank)
        }
        return best?.member
    }

    private func rank(of holding: Holding, _ state: Placement) -> Rank? {
        // An owner that has dropped the database has its newest state, too.
        if state.servesReads { return (state.generation, (holding.isContested ? Age.contested : .served).rawValue, 0) }
        guard holding.hasWholeCopy else { return nil }
        guard let kept = state.keptGeneration else {
            let age: Age = holding.isAhead == true ? .importedBeyondRestore : .imported
            return (state.generation, age.rawValue, holding.imported?.log.record.lsn ?? state.fence)
        }
        return (kept, (state.owned[kept] == nil ? Age.abandoned : .final).rawValue, 0)
    }

    // MARK: Steps

    /// Whether it is an owner that knows all that the others and the directory do.
    private func isUndisputed(_ winner: Int, _ state: Placement) -> Bool {
        guard state.servesReads, !holdings[winner].isContested, state.generation == horizon.generation else { return false }
        return members.allSatisfy { index, other in
            if index == winner { return true }
            if other.phase == .released { return !other.isLater(than: state) }
            return other.isImport ? other.isAborted(by: state) : other.generation < state.generation
        }
    }

    private func reinstating(_ winner: Int) -> Step {
        let (horizon, expected): (Horizon, [Int]) = (horizon, leads.compactMap(find))
        if let stranger = expected.first(where: { holdings[$0].isOwner && holdings[$0].state?.lineage != lineage }) {
            return .nameTaken(stranger)
        }
        // In this order, since a cluster that yields no longer leads to its peer.
        let vacant: [Int] = expected.filter { holdings[$0].state == nil }
        let others = members.filter { index, state in
            index != winner
                && !(state.phase == .released && state.generation == horizon.generation && holdings[winner].isAt(state.peer))
        }
        let first: Int? = others.first { $0.state.servesReads }?.index ?? vacant.first ?? others.last?.index
        return first.map { .yield($0, to: winner, generation: horizon.generation) } ?? .reinstate(winner, horizon)
    }

    private func tidying(_ owner: Int, _ state: Placement) -> Step {
        for (index, other) in members.reversed() where index != owner {
            if other.isImport, other.generation == state.generation { return .discard(index, owner: owner) }
            let successor: Placement? = members.first { holdings[$0.index].isAt(other.peer) }?.state
            let leadsOn: Bool = successor.map { $0.servesReads || $0.generation > other.generation } ?? false
            guard other.phase != .released || !leadsOn || !other.peerSecret.isEmpty else { continue }
            return .yield(index, to: owner, generation: state.generation)
        }
        return .settled(owner: owner)
    }
}
