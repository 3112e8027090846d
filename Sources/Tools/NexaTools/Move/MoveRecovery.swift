import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments

/// `nexadb move --recover`: carries out the steps that `Recovery` decides on.
struct MoveRecovery {
    /// Far more than the clusters of one database need, unless other commands keep changing them.
    private static let stepCountMax: Int = 200

    let settler: MoveSettler
    /// Addresses of the clusters that the operator has declared lost.
    let lost: [String]
    /// If no whole copy exists, the name is freed. If the newest is of a database that has ended, it is
    /// reinstated.
    let givesUp: Bool

    private func notify(_ text: String) { settler.retry.notify(text) }

    /// Returns what the owner has; nil if the database no longer exists.
    func run() throws(MoveError) -> (owner: Holding?, given: Holding) {
        let survey: HoldingSurvey = try settler.begin(lists: true)
        if let target = settler.target { try survey.ask(target) }
        try checkLost(survey)
        askLastPeer(survey)
        for _ in 0..<Self.stepCountMax {
            try survey.compare()
            let recovery = Recovery(survey.holdings, lost: lost, givesUp: givesUp)
            switch recovery.next {
            case .settled(let owner):
                if let state = survey.holdings[owner].state, state.firstGeneration < recovery.firstGeneration {
                    notify(
                        "\(survey.name(of: owner)) has the database from before it was dropped or renamed, with the grants of "
                            + "that time: drop it again if it is not wanted")
                }
                return (survey.holdings[owner], survey.holdings[0])
            case .vacant: return (nil, survey.holdings[0])
            case .ask(let cluster): try ask(cluster, survey)
            case let step:
                // After a doubt, the next decision is made on new reports.
                var isFirst: Bool = true
                try settler.retry.run { () throws(MoveError) -> Bool? in
                    if exchange(&isFirst, with: false) { try take(step, of: recovery, survey) }
                    try survey.askAgain()
                    return true
                }
            }
            if settler.retry.isInterrupted() { throw .interrupted }
        }
        throw .conflict("the clusters keep changing: stop other commands for this database, and repeat this one")
    }

    /// A cluster that responds may take writes, so it has to take part.
    private func checkLost(_ survey: HoldingSurvey) throws(MoveError) {
        for address in lost {
            guard let endpoint = Endpoint(parsing: address) else { continue }
            do throws(ClientError) { _ = try Topology([endpoint], settler.options).probe(endpoint) } catch {
                if error.code == nil { continue }
            }
            throw .conflict("\(address) responds, so it is not lost: stop it, or omit --lost")
        }
    }

    /// An owner does not depend on the other cluster of its last move, but that may have been restored.
    private func askLastPeer(_ survey: HoldingSurvey) {
        guard let placement = survey.holdings[0].placement, placement.phase == .owner, !placement.peer.isEmpty,
            !placement.peer.contains(where: lost.contains)
        else { return }
        do throws(MoveError) { try survey.ask(placement.peer) } catch {
            notify("going on without \(placement.peer.joined(separator: ",")), the other cluster of the last move: \(error)")
        }
    }

    private func ask(_ cluster: [String], _ survey: HoldingSurvey) throws(MoveError) {
        do throws(MoveError) { try survey.ask(cluster) } catch {
            if case .node(let cause, _) = error, cause.code == nil, let first = cluster.first {
                notify("\(first) may have the database. Start it, or if it is lost and stays stopped, pass --lost \(first)")
            }
            throw error
        }
    }

    private func take(_ step: Recovery.Step, of recovery: Recovery, _ survey: HoldingSurvey) throws(MoveError) {
        let (holdings, lineage): ([Holding], String) = (recovery.holdings, recovery.lineage ?? "")
        switch step {
        case .complete(let source, let target):
            guard let released = holdings[source].placement else { return }
            try settler.deliver(released, from: survey.sites[source].peer, to: survey.sites[target].peer)
            notify("completed the move to \(survey.name(of: target))")
        case .abort(let index):
            try survey.sites[index].peer.run(MoveAbort())
            notify("ended the move on \(survey.name(of: index))")
        case .yield(let index, let owner, let generation):
            let request = MoveYield(
                expected: holdings[index].placement, lineage: lineage, cluster: survey.addresses(of: owner),
                generation: generation,
                contained: holdings[index].isImport(containedIn: holdings[owner]))
            try survey.sites[index].peer.run(request)
            let rest: String = holdings[index].hasWholeCopy && !request.contained ? ", and keeps its copy" : ""
            notify("\(survey.name(of: index)) redirects to \(survey.name(of: owner))\(rest)")
        case .reinstate(let index, let horizon):
            let request = MoveReinstate(
                expected: holdings[index].placement, lineage: lineage, cluster: survey.addresses(of: index),
                generation: horizon.generation, ticket: horizon.ticket, revisionBase: horizon.revisionBase.value)
            try survey.sites[index].peer.run(request)
            notify("\(survey.name(of: index)) \(Self.describe(reinstated: holdings[index]))")
        case .discard(let index, let owner):
            _ = try settler.drop(index, in: survey, given: owner)
            notify("dropped the import on \(survey.name(of: index))")
        case .forget(let index):
            _ = try settler.drop(index, in: survey, given: nil, forgets: true, force: true)
            notify("freed the name on \(survey.name(of: index))")
        case .noCopy:
            throw .conflict("no cluster has a whole copy: restore a backup and repeat this, or pass --force to free the name")
        case .ended(let index):
            throw .conflict(
                "the database of which \(survey.name(of: index)) has kept a copy was dropped or renamed since, and the name may "
                    + "be another tenant's: restore a backup of the last owner and repeat this, or pass --force to reinstate "
                    + "that copy without the grants of any successor")
        case .nameTaken(let index):
            throw .conflict(
                "\(survey.name(of: index)) has another database of this name, and gets its clients: rename or drop that")
        case .ask, .settled, .vacant: preconditionFailure("\(step) changes no cluster")
        }
    }

    private static func describe(reinstated holding: Holding) -> String {
        switch holding.state?.phase {
        case .released? where holding.placement?.areGrantsOfCopy == false:
            "owns the copy that it had kept; writes since it gave the database up are lost. The grants in it have ended, "
                + "as they may be those of another database of this name"
        case .released?: "owns the copy that it had kept; writes since it gave the database up are lost"
        case .ready?: "owns the copy that it has imported; writes since that cutover began are lost"
        case .importing?:
            "owns the copy that it was importing, which is not verified. It may lack the last writes and indexes, and has "
                + "neither the database's users nor its consumers"
        default: "goes on with the data that it has, under a new generation"
        }
    }
}
