// Asks the directory about the databases that this cluster does not own.

import NexaAccess
import NexaCluster
import NexaDirectory
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaTransactions
import NexaWire
import Synchronization

extension Executor {
    /// Beyond the time in which a lookup has tried all endpoints.
    static let lookupNanosecondsMax: UInt64 = 8_000_000_000

    /// Returns if a database without a placement may be served, and so created, here.
    func checkDirectory(_ database: String, _ need: DirectoryCache.Need, _ call: inout Call) throws(DocumentError) {
        guard case let view = catalog.view, membership.directory != nil || view.directoryMembership != nil,
            !view.hasDatabase(database), view.placement(of: database) == nil,
            Array(database.utf8).withUnsafeBytes(NameRules.isValidName)
        else { return }
        guard let directory = membership.directory else { throw lackOfSetting("Database '\(database)' is not on this cluster") }
        var need: DirectoryCache.Need = need
        // Its users exist on no other cluster.
        if need == .createAnywhere, view.users.hasGrants(in: database) { need = .createHere }
        if let (cluster, generation) = try lookUp(database, need, &call) {
            throw Placement.moved(database, "is on", cluster.addresses, generation, Self.gateway(of: cluster))
        }
        guard !replicationState.leads, directory.cachedEntry(of: database)?.generation ?? 0 > 0 else { return }
        throw DocumentError(
            .staleRead, "Database '\(database)' has moved to this cluster, and this node has not received it yet",
            details: [.init("retryable", .bool(true))])
    }

    /// While the entry names this cluster, only the placement keeps it from creating the database again.
    func checkDirectory(forForgetting database: String, _ call: inout Call) throws(DocumentError) {
        if membership.directory == nil, catalog.view.directoryMembership != nil {
            throw lackOfSetting("The redirect of '\(database)' may still be needed")
        }
        guard let directory = membership.directory, try lookUp(database, .read, &call) == nil,
            directory.cachedEntry(of: database) != nil
        else { return }
        throw DocumentError(
            .conflict,
            "The directory does not name the new owner, so this cluster must keep redirecting. An owner in the directory "
                + "enters itself within seconds")
    }

    /// The name's entry, read after the request arrived. Nil if there is none, or if it is of
    /// another database.
    func listing(of database: String, _ call: inout Call) throws(DocumentError) -> Holding.Listing? {
        let view: CatalogView = catalog.view
        guard let directory = membership.directory else {
            if view.directoryMembership == nil { return nil }
            throw lackOfSetting("The owner of '\(database)' is not known")
        }
        _ = try settle(directory.refresh(database, since: call.wait.since == 0 ? nil : call.wait.since), database, &call)
        guard let entry = directory.cachedEntry(of: database) else { return nil }
        let here = DirectoryEntry(
            cluster: "", generation: 0, id: view.database(database)?.id.text, lineage: view.placement(of: database)?.lineage)
        guard DirectoryRule.isSameDatabase(here, entry) ?? true else { return nil }
        return Holding.Listing(
            cluster: directory.cachedCluster(entry.cluster)?.addresses ?? [], generation: entry.generation,
            isHere: entry.cluster == membership.directoryID)
    }

    /// Nil if the name is free or this cluster's. Parks the request until that is known.
    private func lookUp(_ database: String, _ need: DirectoryCache.Need, _ call: inout Call) throws(DocumentError)
        -> (DirectoryCluster, generation: UInt64)?
    {
        let since: UInt64? = call.wait.since == 0 ? nil : call.wait.since
        let verdict: DirectoryCache.Verdict? = membership.directoryID.flatMap {
            membership.directory?.locate(database, need, from: $0, since: since)
        }
        return try settle(verdict ?? .wait, database, &call)
    }

    private func settle(_ verdict: DirectoryCache.Verdict, _ database: String, _ call: inout Call) throws(DocumentError)
        -> (DirectoryCluster, generation: UInt64)?
    {
        let reason: String
        switch verdict {
        case .here: return nil
        case .elsewhere(let cluster, let generation): return (cluster, generation)
        case .unavailable(let cause): reason = cause
        case .wait:
            if let wait = try park(&call, forAtMost: Self.lookupNanosecondsMax) { throw wait }
            reason = membership.directory?.doubt ?? "the lookup has timed out"
        }
        throw Self.directoryRefusal(
            "Database '\(database)' may be on another cluster, and the directory is unavailable: \(reason)")
    }

    static func directoryRefusal(_ message: String) -> DocumentError {
        DocumentError(.overloaded, message, details: [.init("setting", "directory"), .init("retryable", .bool(true))])
    }

    /// For a node without the setting in a cluster that has joined a directory.
    func lackOfSetting(_ subject: String) -> DocumentError {
        Self.directoryRefusal(
            "\(subject), and this node cannot ask the directory that its cluster has joined: start it with directory = "
                + "\(catalog.view.directoryMembership?.address ?? ""), or with leave-directory")
    }

    /// A subscription has to wait on the cluster that will have its database. One with a token is
    /// served by whichever former owner has its events.
    func checkDirectory(forSubscriptionTo database: String?, _ call: inout Call) throws(DocumentError) {
        guard let database else { return }
        try checkOwner(of: database, catalog.view.placement(of: database), &call)
        try checkDirectory(database, .createAnywhere, &call)
        guard let placement = catalog.view.placement(of: database), placement.phase == .released,
            try fields.resumeToken()?.generation ?? .max >= placement.generation
        else { return }
        throw redirect(database, placement)
    }

    /// What the request needs if its database does not exist.
    func directoryNeed(of type: MessageType, _ session: Session) -> DirectoryCache.Need {
        let isPlaced: Bool = transactionNumber.flatMap { session.transactions?[$0] }?.isPlaced.load(ordering: .relaxed) ?? false
        // A restored database is created on the cluster that the tool has chosen, beside its original.
        let staysHere: Bool = isPlaced || session.features.contains(.restore)
        return switch type {
        case .delete, .deleteByFilter, .dropCollection, .dropDatabase, .dropIndex, .dropChannel, .renameCollection,
            .renameDatabase,
            .alterCollection, .alterIndex, .alterDatabase:
            .read
        default: messages.isWrite(type) ? (staysHere ? .createHere : .createAnywhere) : .read
        }
    }

    /// The redirect for a database that takes part in a move. The directory may know a later owner,
    /// and the cluster in between may be gone. HTTP is led through that cluster while it reports,
    /// because a retry begins at the first URL again, and its `op_id` may be recorded there.
    func redirect(_ database: String, _ placement: Placement) -> DocumentError {
        // Known before the database's entry names it.
        let peer: DirectoryCluster? = membership.directory?.reportingCluster(at: placement.peer)
        let next: [MessagePackValue.Entry] = peer.flatMap { $0.id == membership.directoryID ? nil : Self.gateway(of: $0) } ?? []
        guard placement.phase == .released, let (cluster, generation) = listedOwner(of: database),
            generation >= placement.generation
        else { return placement.redirect(database, next) }
        let http: [MessagePackValue.Entry] = next.isEmpty ? Self.gateway(of: cluster) : next
        if cluster.addresses.contains(where: placement.peer.contains) { return placement.redirect(database, http) }
        // A cluster that has yielded knows better than an entry of that generation which names a lost
        // cluster, or its own former id.
        if placement.continuation == nil, generation == placement.generation {
            let own: [String] = membership.directoryID.flatMap { membership.directory?.cachedCluster($0) }?.addresses ?? []
            if cluster.freeByteCount == nil || cluster.addresses.contains(where: own.contains) {
                return placement.redirect(database, next)
            }
        }
        return Placement.moved(database, "has moved to", cluster.addresses, generation, http)
    }

    /// Nil unless the directory is known to name another cluster. Does not wait.
    private func listedOwner(of database: String) -> (DirectoryCluster, generation: UInt64)? {
        guard let directory = membership.directory, let own = membership.directoryID,
            case .elsewhere(let cluster, let generation) = directory.locate(database, .read, from: own, since: nil)
        else { return nil }
        return (cluster, generation)
    }

    static func gateway(of cluster: DirectoryCluster) -> [MessagePackValue.Entry] {
        cluster.gateway.map { [.init("http", .string($0))] } ?? []
    }
}
