import NexaDocumentModel
import NexaStorage
import NexaSystem

/// Ends a move, in or out, in the catalog. These calls block, and are for the leader.
extension Catalog {
    /// The listing is left to the caller.
    package func holding(of database: String) throws(DocumentError) -> Holding {
        let view: CatalogView = view
        var holding = Holding(placement: view.placement(of: database), id: view.database(database)?.id.text)
        holding.revisionBase = view.revisionBaseForMove(of: database)
        guard let placement = holding.placement, !placement.servesReads else { return holding }
        // The next owner may have continued from the fence.
        holding.revisionBase = try (placement.revisionBase ?? .beyondAnyLSN).next(afterFence: placement.fence)
        if placement.isImport, let progress = try MoveProgress.load(of: database, engine), progress.isConsistent {
            holding.imported = progress.position
        }
        return holding
    }

    /// As `changePlacement`, and frees what a move holds: the source's WAL and the target's progress.
    /// A copy that is reinstated loses the grants that may be those of another database.
    @discardableResult
    package func endMove(of database: String, _ change: (Placement?) throws(DocumentError) -> Placement?)
        throws(DocumentError) -> (placement: Placement?, lsn: LSN)
    {
        try changePlacement(of: database) { current, batch throws(DocumentError) in
            let next: Placement? = try change(current)
            guard let current, next != current else { return next }
            if current.servesReads { ConsumerTable.delete(Consumer.moveName, in: database, after: engine.newestLSN, in: batch) }
            if current.isImport { MoveProgress.store(nil, of: database, in: batch) }
            if let owner = next, owner.servesReads, !current.servesReads {
                endForeignGrants(in: database, reinstating: current, as: owner, to: batch)
            }
            return next
        }
    }

    /// Gives way to the owner of a later generation, and keeps the copy. Does nothing unless this
    /// cluster serves an earlier one.
    package func yield(_ database: String, to cluster: [String], generation: UInt64) throws(DocumentError) {
        try clusterVersion.require(.release20, for: "Giving up a database")
        try endMove(of: database) { current throws(DocumentError) in
            let holding = Holding(placement: current, id: view.database(database)?.id.text)
            guard let state = holding.state, state.servesReads, state.generation < generation else { return current }
            return try state.yielding(to: cluster, generation: generation, keepsCopy: holding.hasWholeCopy)
        }
    }
}
