// The transitions by which a database gets one owner again after a cluster was lost or restored.
// `Recovery` decides which cluster takes which.
//
//     any phase ─► released     it yields: it stops serving, redirects, and keeps a whole copy
//     any phase ─► owner        it is reinstated, at a generation above all that are known
//
// A generation whose last writes the new owner may lack has no addresses in `formerOwners`: its
// resume tokens are refused, and its copies are not dropped unasked.

import NexaDocumentModel
import NexaSystem
import NexaWire

/// The greatest values that any cluster or the directory is known to have used.
package struct Horizon: Equatable, Sendable {
    package var generation: UInt64
    package var ticket: UInt64
    package var revisionBase: RevisionBase

    package init(generation: UInt64, ticket: UInt64, revisionBase: RevisionBase) {
        (self.generation, self.ticket, self.revisionBase) = (generation, ticket, revisionBase)
    }
}

extension Placement {
    /// A placement stores an entry for each generation, and a request may name any.
    private static let generationMax: UInt64 = 100_000

    /// Whether `owner` descends from the final state of the kept copy, and so has all its writes.
    package func isCopyContained(in owner: Placement) -> Bool {
        guard let kept = keptGeneration, kept < generation, kept < owner.generation else { return false }
        return formerOwners[Int(kept)].contains(where: owner.formerOwners[Int(kept)].contains)
    }

    /// Whether a later owner is known to have dropped or renamed the database of the kept copy.
    package var isCopyEnded: Bool { keptGeneration.map { $0 < firstGeneration } ?? false }

    /// Whether this cluster's grants under the name are known to be those of the kept copy. An owner
    /// tells only the clusters from which it descends of a drop, and so none that has yielded.
    package var areGrantsOfCopy: Bool { !isCopyEnded && keptGeneration.map { owned[$0] != nil } ?? false }

    /// This cluster gives way to `cluster`, which has or will take `generation` or a later one.
    package func yielding(to cluster: [String], generation: UInt64, keepsCopy: Bool) throws(DocumentError) -> Placement {
        var next: Placement = with(.released)
        if phase != .released {
            next.keptGeneration = self.generation
            next.formerOwners.append([])
        }
        // No later owner continues this WAL.
        if servesReads { next.forgetHistory(of: owned.keys.sorted()) }
        if !keepsCopy { next.keptGeneration = nil }
        try next.skip(to: generation)
        // With the ticket 0, any later mover of the new owner may move the database back.
        (next.peer, next.ticket, next.continuation) = (cluster, 0, nil)
        (next.secret, next.peerSecret) = ("", "")
        return next
    }

    /// This cluster, which has the addresses `cluster`, becomes the owner of the whole copy that it
    /// has. The changes of the new generation follow `lsn`.
    package func reinstating(at cluster: [String], above horizon: Horizon, after lsn: LSN) throws(DocumentError) -> Placement {
        var next: Placement = with(.owner)
        if servesReads { next.formerOwners.append(cluster) }
        if isImport { next.formerOwners.append([]) }
        // The owners since the copy was kept took writes that it lacks.
        if let keptGeneration, keptGeneration < generation { next.forgetHistory(of: Array(keptGeneration + 1..<generation)) }
        // A release or a complete import may have given the next generation to a cluster.
        try next.skip(to: max(horizon.generation, isImport ? generation + 1 : generation) + 1)
        next.owned[next.generation] = lsn
        // The generations in between had another database.
        if isCopyEnded { next.firstGeneration = next.generation }
        next.ticket = max(ticket, horizon.ticket)
        next.ticket = try next.nextTicket()
        next.revisionBase = try max(revisionBase ?? .beyondAnyLSN, horizon.revisionBase).next(afterLossSince: fence)
        (next.keptGeneration, next.continuation, next.peerSecret) = (nil, nil, "")
        invariant(next.generation > generation && next.generation > horizon.generation, "no generation has two owners")
        return next
    }

    private mutating func forgetHistory(of generations: [UInt64]) {
        for each in generations {
            owned[each] = nil
            if each < generation { formerOwners[Int(each)] = [] }
        }
    }

    private mutating func skip(to generation: UInt64) throws(DocumentError) {
        guard generation > self.generation else { return }
        guard generation <= Self.generationMax else {
            throw DocumentError(.tooLarge, "A database changes its owner at most \(Self.generationMax) times")
        }
        formerOwners += Array(repeating: [], count: Int(generation - self.generation))
    }
}
