import NexaRouting
import NexaWire

// Transactions and renames with two databases. Without a directory, only the configured cluster is
// sure to redirect a database that it lacks; another one might create it.
extension NexaClient {
    /// The cluster that has both databases, or nil. `first` is believed to be on another cluster
    /// than the configured one. One with a directory checks `second` itself.
    func commonCluster(of first: String, _ second: String, deadline: UInt64) async throws(NexaError) -> Topology? {
        if let owner = ownerWithDirectory(of: first) { return owner }
        let owner: Topology = try await locate(second, deadline: deadline)
        if owner === router.owner(of: first) { return owner }
        // It may have moved again, or a redirect has named the configured cluster by an alias.
        router.forget(first)
        return try await locate(first, deadline: deadline) === owner ? owner : ownerWithDirectory(of: first)
    }

    /// Nil also until the client has a connection to that cluster.
    private func ownerWithDirectory(of database: String) -> Topology? {
        let owner: Topology = router.owner(of: database)
        return owner.choose(.read(.primaryPreferred))?.hello.hasDirectory == true ? owner : nil
    }

    /// A refusal other than MOVED, as of a database that does not exist, also comes from the owner.
    private func locate(_ database: String, deadline: UInt64) async throws(NexaError) -> Topology {
        do throws(NexaError) {
            _ = try await perform(.listCollections(database: database), deadline: deadline)
        } catch {
            if error.code == nil || error.code == "MOVED" { throw error }
        }
        return router.owner(of: database)
    }

    /// Executes a rename into the database `destination`, unless that is on another cluster. Nil: the client's.
    func rename(_ request: Request, into destination: String?) async throws(NexaError) {
        let (source, destination): (String, String) = (router.name(of: request.database), router.name(of: destination))
        let deadline: UInt64 = deadlineFromNow
        var (request, redirects): (Request, Redirects) = (request, Redirects())
        request.followsRedirects = false
        var mayFallBack: Bool = scope == nil
        while true {
            var cluster: Topology = router.owner(of: source)
            do throws(NexaError) {
                if scope == nil, source != destination, cluster !== topology {
                    // Only a connection tells whether the cluster has a directory.
                    _ = try await router.acquire(.read(.primaryPreferred), on: cluster, deadline: deadline)
                    guard try await commonCluster(of: source, destination, deadline: deadline) != nil else {
                        throw NexaError.spanningClusters("A rename", source, destination)
                    }
                    cluster = router.owner(of: source)
                }
                _ = try await write(request, deadline: deadline)
                return
            } catch {
                let isFirst: Bool = mayFallBack
                mayFallBack = false
                if isFirst, router.fallsBack(from: cluster, after: error, deadline: deadline) { continue }
                guard error.movedDatabase == source else { throw error }
                try await redirects.wait(after: error, deadline: deadline)
            }
        }
    }
}

extension NexaError {
    static func spanningClusters(_ what: String, _ database: String, _ other: String) -> NexaError {
        NexaError(.server, DatabaseOwners.spanningMessage(what, database, other), code: "UNSUPPORTED")
    }
}
