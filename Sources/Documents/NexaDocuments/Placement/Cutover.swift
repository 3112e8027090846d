// The transitions of a move, as pure functions of the state at the tail of one cluster's log.
// Tests/Models/cutover.pml is their model.
//
//     source   owner ─► moving ◄─► fenced ─► released        an abort leads back to owner
//     target   importing ◄─► ready ─► owner                  an abort discards the copy
//
// The source's log decides the outcome. The target follows only a state of the source that a majority
// has, which the mover carries, so the clusters need no connection to each other. A mover that is in
// doubt about a request begins again: its new ticket lifts the fence, and makes both clusters refuse
// whatever is still on its way.

import NexaDocumentModel
import NexaSystem
import NexaWire

extension Placement {
    private static func conflict(_ message: String, _ reason: String) -> DocumentError {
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
    package func beginning(to target: [String]) throws(DocumentError) -> Placement {
        if phase == .released { return self }
        guard !isImport else { throw Self.conflict("The database is being moved to this cluster", "importing") }
        guard phase == .owner || peer.contains(where: target.contains) else {
            throw Self.conflict("The database is being moved to \(peer.joined(separator: ",")): abort that move first", "moving")
        }
        var next: Placement = self
        (next.phase, next.peer, next.ticket) = (.moving, target, ticket + 1)
        if phase == .owner { next.move = next.ticket }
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
        (next.fence, next.continuation) = (lsn, StreamPosition(start, generation: next.generation))
        return next
    }

    /// A released database stays as it is.
    package func aborting() throws(DocumentError) -> Placement {
        if phase == .released { return self }
        guard !isImport else { throw Self.conflict("This cluster is the target: abort the move on its source", "importing") }
        var next: Placement = with(.owner)
        next.ticket += 1
        return next
    }

    // MARK: The target

    /// Throws if the name belongs to another database, or to this one as its owner.
    package static func checkTarget(_ current: Placement?, hasDatabase: Bool, lineage: String?) throws(DocumentError) {
        if current?.servesReads ?? hasDatabase { throw conflict("The target has a database of this name", "exists") }
        guard let current, current.lineage != lineage else { return }
        let relation: String = current.isImport ? "is importing another database of this name from" : "redirects this name to"
        throw conflict("The target \(relation) \(current.peer.joined(separator: ","))", "exists")
    }

    /// - Parameter source: a committed state of the source, which has the addresses `cluster`.
    package static func importing(_ current: Placement?, hasDatabase: Bool, from source: Placement, at cluster: [String])
        throws(DocumentError) -> Placement
    {
        try checkTarget(current, hasDatabase: hasDatabase, lineage: source.lineage)
        guard source.phase == .moving, source.ticket > current?.ticket ?? 0 else {
            throw conflict("The move was aborted, or another mover has taken it over", "superseded")
        }
        var next: Placement = source.with(.importing)
        (next.peer, next.owned, next.fence, next.continuation) = (cluster, current?.owned ?? [:], 0, nil)
        return next
    }

    package func readying(ticket: UInt64, fence: LSN) throws(DocumentError) -> Placement {
        try check(ticket: ticket, in: .importing, .ready)
        var next: Placement = with(.ready)
        next.fence = fence
        return next
    }

    /// - Parameter source: a committed state of the source.
    package func adopting(from source: Placement) throws(DocumentError) -> Placement {
        if source.lineage == lineage, source.phase == .released, owned[source.generation] != nil { return self }
        guard source.lineage == lineage, source.phase == .released, phase == .ready, source.ticket == ticket,
            source.fence == fence, let start = source.continuation
        else { throw Self.conflict("The target does not have the copy to which the database was released", "lost") }
        var next: Placement = with(.owner)
        next.formerOwners = source.formerOwners
        next.owned[next.generation] = start.log.record.lsn
        return next
    }

    /// Nil if nothing remains. A former owner redirects again.
    /// - Parameter source: a committed state of the source.
    package func discarding(after source: Placement) -> Placement? {
        guard isImport, source.lineage == lineage, source.phase == .owner, source.ticket > ticket else { return self }
        var next: Placement = with(.released)
        next.ticket = source.ticket
        return owned.isEmpty ? nil : next
    }

    package func with(_ phase: Phase) -> Placement {
        var next: Placement = self
        next.phase = phase
        return next
    }
}
