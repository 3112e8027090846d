import NexaClientConfiguration
import NexaRouting
import NexaWire

// Routes requests to the cluster that has their database. The connection that a tool has opened
// keeps one more for each cluster that MOVED has named.
extension FailoverConnection {
    /// The connection to the cluster that is believed to have a database; for nil, this one.
    package func owner(of database: String?) -> FailoverConnection {
        cluster(database.map(owners.owner) ?? DatabaseOwners.configured)
    }

    private func cluster(_ number: Int) -> FailoverConnection { number == DatabaseOwners.configured ? self : others[number - 1] }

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
        owners.forget(first)
        guard try locate(first) === cluster else { throw .spanningClusters(what, first, second) }
        return cluster
    }

    /// Calls `body` with the owner of `database`, and after MOVED with the cluster that it names.
    /// A write in doubt stays with its cluster, because its retries happen within `body`.
    package func following<R>(
        _ database: String?, hasOutput: @autoclosure () -> Bool = false, _ body: (FailoverConnection) throws(ClientError) -> R
    ) throws(ClientError) -> R {
        var retries: Retries = Retries(.interactive, limit: limit)
        var cluster: FailoverConnection = owner(of: database)
        while true {
            lastUsed = cluster
            do throws(ClientError) {
                return try body(cluster)
            } catch {
                guard let database else { throw error }
                // After no response, the next request asks the configured cluster again.
                if error.code == nil { owners.forget(database) }
                guard let redirect = Redirect(error), redirect.database == database, !hasOutput(), !isCancelled,
                    let delay = retries.nextRedirectDelay()
                else { throw error }
                sleep(for: delay)
                guard let named = try remember(redirect) else { throw error }
                cluster = named
            }
        }
    }

    /// Sends later requests for the database to the cluster that `redirect` names, and returns the
    /// connection to it; nil if there are too many clusters. The tools send one request at a time, so
    /// the latest redirect is the newest. They need no position, because they connect to the leader.
    func remember(_ redirect: Redirect) throws(ClientError) -> FailoverConnection? {
        guard let number = try number(namedBy: redirect) else { return nil }
        owners.learn(redirect, naming: number, isFromOwner: true)
        return cluster(number)
    }

    private func number(namedBy redirect: Redirect) throws(ClientError) -> Int? {
        if topology.knows(anyOf: redirect.hosts) { return DatabaseOwners.configured }
        if let index = others.firstIndex(where: { $0.topology.knows(anyOf: redirect.hosts) }) {
            for host in redirect.hosts where others[index].topology.isClustered { others[index].topology.add(Endpoint(host)) }
            return index + 1
        }
        guard others.count < DatabaseOwners.clusterCountMax else { return nil }
        // If that cluster cannot be reached, the next request asks the configured one.
        owners.forget(redirect.database)
        notify("the database '\(redirect.database)' is on \(redirect.hosts.map(\.description).joined(separator: ","))")
        others.append(try FailoverConnection(redirect.topology(from: topology), like: self))
        return others.count
    }
}

extension Redirect {
    /// Nil for any other error, and for a MOVED without a usable address.
    package init?(_ error: ClientError) {
        guard case .refused(let refusal) = error else { return nil }
        self.init(payload: refusal.payload)
    }

    /// The cluster that it names, with the credentials and options of `sender`.
    package func topology(from sender: Topology) -> Topology { Topology(hosts.map { Endpoint($0) }, sender.options) }
}

extension ClientError {
    static func spanningClusters(_ what: String, _ database: String, _ other: String) -> ClientError {
        .refused(Refusal(code: "UNSUPPORTED", DatabaseOwners.spanningMessage(what, database, other)))
    }
}
