import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The steps that end a move, delete a copy or recover from a lost cluster. Those that act on what a
/// cluster has reported are refused if its placement has changed since.
struct RecoveryCommands: RequestHandler {
    let executor: Executor
    let moves: MoveKeeper
    let log: ChangeLog
    let consumers: ConsumerRetention

    func inspect(_ request: MoveInspect, _ step: MoveStep, _ call: inout Call) throws(DocumentError) -> MoveInspect.Response {
        let listing: Holding.Listing? = request.lists ? try executor.listing(of: step.database, &call) : nil
        var holding: Holding = try moves.withLock(of: step.database) { () throws(DocumentError) in
            try catalog.holding(of: step.database)
        }
        holding.listing = listing
        let lsn: LSN = max(catalog.view.lsn, engine.visibleLSN)
        let named: [Consumer] = holding.isOwner ? try consumers.table.list(in: step.database, at: lsn) : []
        return MoveInspect.Response(
            holding: holding,
            lacksPosition: try request.position.map { position throws(DocumentError) in try lacks(position) } ?? false,
            consumers: named.filter { $0.name != Consumer.moveName }.map { MoveConsumer($0) }, lsn: lsn)
    }

    /// A mover reads only committed records, so only a restore takes one out of a leader's WAL.
    private func lacks(_ position: StreamPosition) throws(DocumentError) -> Bool {
        do throws(DocumentError) {
            if try log.check(position.log, isToken: true) { try log.verify(position.log) }
            return false
        } catch {
            guard error.code == .tokenLost else { throw error }
            return true
        }
    }

    func abort(_ step: MoveStep) throws(DocumentError) -> MoveAbort.Response {
        let (placement, lsn) = try end(step, "abort") { current throws(DocumentError) in try current?.aborting() }
        return MoveAbort.Response(placement: placement, lsn: lsn)
    }

    func confirm(_ request: MoveConfirm, _ step: MoveStep) throws(DocumentError) -> MoveConfirm.Response {
        MoveConfirm.Response(lsn: try end(step, "confirm") { $0?.confirming(ticket: request.ticket) }.lsn)
    }

    func drop(_ request: MoveDrop, _ step: MoveStep, _ call: inout Call) throws(DocumentError) -> MoveDrop.Response {
        if request.forgets, request.owner != nil { try executor.checkDirectory(forForgetting: step.database, &call) }
        return try moves.withLock(of: step.database) { () throws(DocumentError) in
            let holding: Holding = try catalog.holding(of: step.database)
            try Self.check(holding.placement, is: request.expected)
            try holding.checkDrop(given: request.owner, isForced: request.force)
            let isImport: Bool = request.expected.isImport
            if !isImport, !request.force { try checkReaders(request.consumers, of: holding, step) }
            // From here on the copy counts as partial, also after a crash.
            try catalog.changePlacement(of: step.database) { current, batch in
                if isImport { MoveProgress.store(nil, of: step.database, in: batch) }
                return current?.dismantling()
            }
            try dropData(step, keepsConsumers: isImport && !request.forgets)
            let ended = try end(step, "drop") { current in
                request.forgets ? nil : isImport ? current?.discarding(after: request.owner?.placement) : current
            }
            return MoveDrop.Response(lsn: ended.lsn)
        }
    }

    func yield(_ request: MoveYield, _ step: MoveStep) throws(DocumentError) -> MoveYield.Response {
        try moves.withLock(of: step.database) { () throws(DocumentError) in
            let yielded = try succeed(step, "yield", request.expected, request.lineage, request.cluster) {
                holding throws(DocumentError) in
                try (holding.state ?? .first(lineage: request.lineage)).yielding(
                    to: request.cluster, generation: request.generation,
                    keepsCopy: holding.hasWholeCopy && !(request.contained && holding.placement?.isImport == true))
            }
            guard yielded.placement?.keptGeneration == nil else { return MoveYield.Response(lsn: yielded.lsn) }
            try dropData(step, keepsConsumers: true)
            return MoveYield.Response(lsn: catalog.view.lsn)
        }
    }

    func reinstate(_ request: MoveReinstate, _ step: MoveStep) throws(DocumentError) -> MoveReinstate.Response {
        guard let base = RevisionBase(request.revisionBase) else {
            throw DocumentError(.badRequest, "'revision_base' is out of range", details: [.init("field", "revision_base")])
        }
        let horizon = Horizon(generation: request.generation, ticket: request.ticket, revisionBase: base)
        return try moves.withLock(of: step.database) { () throws(DocumentError) in
            let reinstated = try succeed(step, "reinstate", request.expected, request.lineage, request.cluster) {
                holding throws(DocumentError) in
                guard var state = holding.state, holding.isOwner || holding.hasWholeCopy else {
                    throw Placement.conflict("This cluster has no whole copy of the database", "no_copy")
                }
                state.revisionBase = state.revisionBase ?? holding.revisionBase
                return try state.reinstating(at: request.cluster, above: horizon, after: engine.newestLSN)
            }
            return MoveReinstate.Response(lsn: reinstated.lsn)
        }
    }

    // MARK: Their parts

    /// Refuses while a consumer of the owner has events to read that are still in this cluster's WAL.
    /// One that is still on an earlier cluster has all of them ahead.
    private func checkReaders(_ named: [MoveConsumer], of holding: Holding, _ step: MoveStep) throws(DocumentError) {
        guard holding.id != nil, let placement = holding.placement else { return }
        var behind: [Consumer] = []
        for each in named {
            let consumer: Consumer = try each.consumer(in: step.database)
            if placement.neededLSN(from: consumer.position) != nil { behind.append(consumer) }
        }
        let names: [String] = consumers.lags(of: behind).filter { !$0.isLost }.map(\.consumer.name)
        guard !names.isEmpty else { return }
        throw Placement.conflict(
            "Consumers have yet to read events from this cluster: \(printable(names.joined(separator: ", "), characterCountMax: 300))"
                + ". Let them catch up, drop them, or pass --force", "readers")
    }

    /// The consumers of a former owner retain its WAL, and end with its entry of the database.
    private func dropData(_ step: MoveStep, keepsConsumers: Bool) throws(DocumentError) {
        moves.memory.forget(step.database)
        let view: CatalogView = catalog.view
        guard keepsConsumers, view.placement(of: step.database)?.owned.isEmpty == false,
            try !consumers.table.list(in: step.database, at: view.lsn).isEmpty
        else { return try catalog.dropDatabaseCopy(step.database) }
        try catalog.dropCopies(view.unsortedCollections(of: step.database) ?? [])
    }

    /// Applies a transition of `Succession.swift`. Under the lock of the database.
    private func succeed(
        _ step: MoveStep, _ name: String, _ expected: Placement?, _ lineage: String, _ cluster: [String],
        _ transition: (Holding) throws(DocumentError) -> Placement
    ) throws(DocumentError) -> (placement: Placement?, lsn: LSN) {
        try catalog.clusterVersion.require(.release20, for: "Recovering a database")
        try MoveStep.check(addresses: cluster)
        let holding: Holding = try catalog.holding(of: step.database)
        return try end(step, name) { current throws(DocumentError) in
            try Self.check(current, is: expected)
            guard holding.placement == current, holding.id == catalog.view.database(step.database)?.id.text,
                holding.state?.lineage ?? lineage == lineage
            else { throw Self.changed }
            return try transition(holding)
        }
    }

    private func end(_ step: MoveStep, _ name: String, _ change: (Placement?) throws(DocumentError) -> Placement?)
        throws(DocumentError) -> (placement: Placement?, lsn: LSN)
    {
        let (placement, lsn) = try catalog.endMove(of: step.database, change)
        try consumers.refresh(at: lsn)
        logMove(of: step.database, step: name, placement)
        return (placement, lsn)
    }

    private static var changed: DocumentError { MoveStep.outOfPhase("The state of the database has changed meanwhile") }

    private static func check(_ current: Placement?, is expected: Placement?) throws(DocumentError) {
        guard current?.value == expected?.value else { throw changed }
    }
}
