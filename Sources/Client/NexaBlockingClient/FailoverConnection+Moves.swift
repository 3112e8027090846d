import NexaWire

// Routes requests to the cluster that has their database. The connection that a tool has opened
// keeps one more for each cluster that MOVED has named.
extension FailoverConnection {
    /// The connection to the cluster that is believed to have a database; for nil, this one.
    package func owner(of database: String?) -> FailoverConnection { database.flatMap { owners[$0] } ?? self }

    /// Asks which cluster has a database. A refusal other than MOVED, as of a database that does
    /// not exist, comes from that cluster too.
    package func locate(_ database: String) throws(ClientError) -> FailoverConnection {
        do throws(ClientError) {
            _ = try request(.listCollections, ["database": .string(database)])
        } catch {
            if error.code == nil || error.code == "MOVED" { throw error }
        }
        return owner(of: database)
    }

    /// The cluster that has both databases, for `what`. Throws if none has. Only the configured
    /// cluster is sure to redirect a database that it lacks. Another one might create it, unless it
    /// has a directory and so checks `second` itself.
    func commonCluster(of first: String, _ second: String, for what: String) throws(ClientError) -> FailoverConnection {
        if owner(of: first).hasDirectory { return owner(of: first) }
        let cluster: FailoverConnection = try locate(second)
        if cluster === owner(of: first) { return cluster }
        // It may have moved again, or a redirect has named this cluster by another address.
        owners[first] = nil
        guard try locate(first) === cluster else { throw .spanningClusters(what, first, second) }
        return cluster
    }

    /// Calls `body` with the owner of `database`, and after MOVED with the cluster that it names.
    /// A write in doubt stays with its cluster, because its retries happen within `body`.
    package func following<R>(
        _ database: String?, hasOutput: @autoclosure () -> Bool = false, _ body: (FailoverConnection) throws(ClientError) -> R
    ) throws(ClientError) -> R {
        var backoff: Backoff = Redirect.backoff(limit: limit)
        while true {
            let cluster: FailoverConnection = owner(of: database)
            lastUsed = cluster
            do throws(ClientError) {
                return try body(cluster)
            } catch {
                guard let database else { throw error }
                // After no response, the next request asks the configured cluster again.
                if error.code == nil { owners[database] = nil }
                guard let redirect = Redirect(error), redirect.database == database, !hasOutput(), !isCancelled,
                    backoff.wait() != nil
                else { throw error }
                try remember(redirect)
            }
        }
    }

    /// Sends later requests for the database to the cluster that `redirect` names.
    func remember(_ redirect: Redirect) throws(ClientError) {
        owners[redirect.database] = nil
        if !isNamed(by: redirect) { owners[redirect.database] = try other(namedBy: redirect) }
    }

    private func isNamed(by redirect: Redirect) -> Bool { topology.endpoints.contains(where: redirect.endpoints.contains) }

    private func other(namedBy redirect: Redirect) throws(ClientError) -> FailoverConnection {
        if let known = others.first(where: { $0.isNamed(by: redirect) }) {
            for endpoint in redirect.endpoints where known.topology.isClustered { known.topology.add(endpoint) }
            return known
        }
        notify("the database '\(redirect.database)' is on \(redirect.endpoints.map(\.description).joined(separator: ","))")
        let other: FailoverConnection = try FailoverConnection(redirect.topology(from: topology), like: self)
        others.append(other)
        return other
    }
}

extension ClientError {
    static func spanningClusters(_ what: String, _ database: String, _ other: String) -> ClientError {
        let message: String = "\(what) cannot span clusters: '\(database)' and '\(other)' are on different ones"
        return .refused(Refusal(payload: ["code": "UNSUPPORTED", "error": .string(message)]))
    }
}
