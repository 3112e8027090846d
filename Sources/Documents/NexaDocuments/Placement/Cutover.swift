// The transitions of a move, as pure functions of the state at the tail of one cluster's log.
// Tests/Models/cutover.pml is their model.
//
//     source   owner ─► moving ◄─► fenced ─► released        an abort leads back to owner
//     target   importing ◄─► ready ─► owner                  an abort discards the copy
//
// The source's log decides the outcome. The target follows only a state of the source that a majority
// has. The mover carries it; if that dies after the release, the source's leader does. A mover that is in
// doubt about a request begins again: its new ticket lifts the fence, and makes both clusters refuse
// whatever is still on its way.

import NexaDocumentModel
import NexaSystem
import NexaWire

extension Placement {
    package static func conflict(_ message: String, _ reason: String) -> DocumentError {
        DocumentError(.conflict, message, details: [.init("reason", .string(reason))])
    }

    /// Throws unless `ticket` is that of the current mover, and this cluster is in one of `phases`.
    package func check(ticket: UInt64, in phases: Phase...) throws(DocumentError) {
        guard ticket == self.ticket, phase != .owner else {
            throw Self.conflict("The move was aborted, or another mover has taken it over", "superseded")
        }
        guard phases.contains(phase) else { throw Self.conflict("The move is in the phase '\(phase)'", "phase") }
    }

    // MARK: The source

    /// Begins a move or takes it over. A released database stays as it is.
    package func beginning(to target: [String], revisionBase: RevisionBase) throws(DocumentError) -> Placement {
        if phase == .released { return self }
        guard !isImport else { throw Self.conflict("The database is being moved to this cluster", "importing") }
        guard phase == .owner || peer.contains(where: target.contains) else {
            throw Self.conflict("The database is being moved to \(peer.joined(separator: ",")): abort that move first", "moving")
        }
        var next: Placement = self
        (next.phase, next.peer, next.ticket) = (.moving, target, try nextTicket())
        next.revisionBase = revisionBase
        if phase == .owner { next.move = next.ticket }
        if sharedSecret.isEmpty { next.sharedSecret = Self.randomText() }
        return next
    }

    package func fencing(ticket: UInt64) throws(DocumentError) -> Placement {
        try check(ticket: ticket, in: .moving)
        return with(.fenced)
    }

    /// The deadline of the fence at `fence` has passed.
    package func unfencing(_ fence: LSN) -> Placement { phase == .fenced && lsn == fence ? with(.moving) : self }

    /// `target` is the state that a majority of the target has, and `start` the position of that state.
    package func releasing(to target: Placement, at start: ChangePosition) throws(DocumentError) -> Placement {
        try check(ticket: target.ticket, in: .fenced)
        guard target.phase == .ready, target.lineage == lineage, target.fence == lsn else {
            throw Self.conflict("The target does not have the database up to the current fence", "phase")
        }
        var next: Placement = with(.released)
        next.formerOwners.append(target.peer)
        (next.peerSecret, next.keptGeneration) = (target.secret, generation)
        (next.fence, next.continuation) = (lsn, StreamPosition(start, generation: next.generation))
        return next
    }

    /// The target has acknowledged the release of `ticket`.
    package func confirming(ticket: UInt64) -> Placement {
        var next: Placement = self
        if phase == .released, ticket == self.ticket { next.peerSecret = "" }
        return next
    }

    /// A released database stays as it is.
    package func aborting() throws(DocumentError) -> Placement {
        if phase == .released { return self }
        guard !isImport else { throw Self.conflict("This cluster is the target: abort the move on its source", "importing") }
        var next: Placement = with(.owner)
        next.ticket = try nextTicket()
        return next
    }

    // MARK: The target

    /// Throws if the name belongs to another database, or to this one as its owner.
    package static func checkTarget(_ current: Placement?, hasDatabase: Bool, lineage: String?) throws(DocumentError) {
        if current?.servesReads ?? hasDatabase { throw conflict("The target has a database of this name", "exists") }
        guard let current, current.lineage != lineage else { return }
        let relation: String = current.isImport ? "is importing another database of this name from" : "redirects this name to"
        let remedy: String = current.isImport ? "--abort" : "--forget"
        throw conflict("The target \(relation) \(current.peer.joined(separator: ",")): see \(remedy) there", "exists")
    }

    /// - Parameter source: a committed state of the source, which has the addresses `cluster`.
    package static func importing(_ current: Placement?, hasDatabase: Bool, from source: Placement, at cluster: [String])
        throws(DocumentError) -> Placement
    {
        try checkTarget(current, hasDatabase: hasDatabase, lineage: source.lineage)
        guard source.phase == .moving, current.map(source.isLater) ?? true else {
            throw conflict("The move was aborted, or another mover has taken it over", "superseded")
        }
        if hasDatabase, let current, current.keptGeneration != nil, !current.isCopyContained(in: source) {
            throw conflict("The target has kept a copy with writes that the source may lack", "diverged")
        }
        var next: Placement = source.with(.importing)
        (next.peer, next.owned, next.fence, next.continuation) = (cluster, current?.owned ?? [:], 0, nil)
        (next.secret, next.peerSecret) = ("", "")
        return next
    }

    package func readying(ticket: UInt64, fence: LSN, secret: String) throws(DocumentError) -> Placement {
        try check(ticket: ticket, in: .importing, .ready)
        // An adoption must not fail.
        _ = try revisionBase?.next(afterFence: fence)
        var next: Placement = with(.ready)
        (next.fence, next.secret) = (fence, secret)
        return next
    }

    /// The copy is about to change.
    package func reopening(ticket: UInt64) throws(DocumentError) -> Placement {
        try check(ticket: ticket, in: .importing, .ready)
        var next: Placement = with(.importing)
        next.secret = ""
        return next
    }

    /// Whoever sends `secret` has seen the source's committed release. A repeat changes nothing.
    package static func adopting(_ current: Placement?, secret: String) throws(DocumentError) -> Placement {
        guard let current, isSameSecret(secret, current.secret) else {
            throw DocumentError(.forbidden, "This cluster has no copy of the database that was released with this secret")
        }
        guard current.phase == .ready else { return current }
        var next: Placement = current.with(.owner)
        next.formerOwners.append(current.peer)
        next.owned[next.generation] = current.lsn
        next.revisionBase = try current.revisionBase?.next(afterFence: current.fence)
        return next
    }

    /// Whether `source`, a committed state of the source, can no longer release the database to this import.
    package func isAborted(by source: Placement) -> Bool {
        isImport && source.lineage == lineage && source.phase == .owner && source.isLater(than: self)
    }

    /// An import or a kept copy is about to be deleted, so it can neither be adopted nor reinstated.
    package func dismantling() -> Placement {
        invariant(!servesReads, "an owner's database is no copy")
        var next: Placement = with(isImport ? .importing : .released)
        (next.secret, next.keptGeneration) = ("", nil)
        return next
    }

    /// The import is dropped. Nil if nothing remains; a former owner redirects again.
    package func discarding(after source: Placement?) -> Placement? {
        invariant(isImport, "only an import is discarded")
        var next: Placement = with(.released)
        (next.ticket, next.secret) = (source?.ticket ?? ticket, "")
        return owned.isEmpty ? nil : next
    }

    /// A ticket arrives with an import, so it can be any that `MoveFields` reads. A node would not start
    /// on a placement with a larger one.
    func nextTicket() throws(DocumentError) -> UInt64 {
        guard ticket < MoveFields.numberMax else { throw DocumentError(.tooLarge, "The move's ticket cannot be incremented") }
        return ticket + 1
    }

    func with(_ phase: Phase) -> Placement {
        var next: Placement = self
        next.phase = phase
        return next
    }
}
