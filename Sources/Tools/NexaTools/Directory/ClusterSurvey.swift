import Glibc
import NexaBlockingClient
import NexaDirectory
import NexaWire

/// The databases that a cluster of the directory owns, according to its leader.
struct ClusterSurvey {
    struct Database {
        var byteCount: UInt64 = 0
        var requestsPerSecond: Double = 0
        /// Seconds of request time in each second.
        var busy: Double = 0
    }

    private typealias Counters = (time: Double, databases: [String: (requests: Double, milliseconds: Double)])

    let cluster: DirectoryCluster
    private(set) var databases: [String: Database] = [:]
    /// The database `default` has collections.
    private(set) var usesDefault: Bool = false
    private(set) var failure: ClientError?

    var name: String { cluster.addresses.joined(separator: ",") }
    /// Every cluster has its own `default`.
    var movable: [String: Database] { databases.filter { $0.key != "default" } }

    /// Compares the request counters over at least `seconds`.
    static func take(_ clusters: [DirectoryCluster], _ options: ClientConnection.Options, seconds: Double) -> [ClusterSurvey] {
        let begun: [Result<(ClientConnection, Counters), ClientError>] = clusters.map { cluster in
            Result { () throws(ClientError) in
                let leader: ClientConnection = try Self.leader(of: try topology(of: cluster, options))
                return (leader, try counters(leader))
            }
        }
        usleep(UInt32(seconds * 1e6))
        return zip(clusters, begun).map { cluster, start in
            var survey = ClusterSurvey(cluster: cluster)
            // What responds at its address is its successor, as after a restore.
            let isReplaced: Bool = clusters.contains { $0.freeByteCount != nil && $0.succeeds(cluster) }
            if isReplaced { return survey }
            do throws(ClientError) {
                let (leader, before) = try start.get()
                try survey.read(leader, since: before)
            } catch {
                (survey.failure, survey.databases) = (error, [:])
            }
            return survey
        }
    }

    static func topology(of cluster: DirectoryCluster, _ options: ClientConnection.Options) throws(ClientError) -> Topology {
        let endpoints: [Endpoint] = cluster.addresses.compactMap { Endpoint(parsing: $0) }
        guard !endpoints.isEmpty else {
            throw .protocolViolation("the directory has no valid address of the cluster \(cluster.id)")
        }
        return Topology(endpoints, options)
    }

    /// Of those that respond.
    func membersWithoutDirectory(_ options: ClientConnection.Options) -> [Endpoint] {
        guard let topology = try? Self.topology(of: cluster, options) else { return [] }
        return topology.endpoints.filter { (try? topology.probe($0)).map { $0.serverInfo["directory"] != true } ?? false }
    }

    static func leader(of topology: Topology) throws(ClientError) -> ClientConnection {
        let first: ClientConnection = try topology.connect()
        if !first.isClustered { return first }
        guard let leader = try topology.findLeader() else {
            throw .cannotConnect(first.endpoint, reason: "the cluster has no leader")
        }
        return leader
    }

    static func databaseNames(_ leader: ClientConnection) throws(ClientError) -> [String] {
        try leader.request(.listDatabases).payload["databases"]?.arrayValue?.compactMap(\.stringValue) ?? []
    }

    private mutating func read(_ leader: ClientConnection, since before: Counters) throws(ClientError) {
        let after: Counters = try Self.counters(leader)
        let seconds: Double = max(0.001, after.time - before.time)
        for name in try Self.databaseNames(leader) {
            let stats: MessagePackValue
            do throws(ClientError) {
                stats = try leader.request(.getDatabaseStats, ["database": .string(name), "scan": false]).payload
            } catch {
                // The copy of a move, or dropped meanwhile.
                if error.code == "MOVED" || error.code == "NO_SUCH_DATABASE" { continue }
                throw error
            }
            var database = Database(byteCount: (stats["disk_bytes"]?.number ?? 0) + (stats["index_disk_bytes"]?.number ?? 0))
            if let end = after.databases[name], let start = before.databases[name] {
                database.requestsPerSecond = max(0, end.requests - start.requests) / seconds
                database.busy = max(0, end.milliseconds - start.milliseconds) / 1_000 / seconds
            }
            databases[name] = database
            if name == "default" { usesDefault = stats["collections_count"]?.number ?? 0 > 0 }
        }
    }

    private static func counters(_ leader: ClientConnection) throws(ClientError) -> Counters {
        func number(_ value: MessagePackValue?) -> Double { value?.doubleValue ?? Double(value?.number ?? 0) }
        let load: MessagePackValue = try leader.request(.collectionLoad).payload
        var counters: Counters = (number(load["uptime_seconds"]), [:])
        for each in load["databases"]?.arrayValue ?? [] {
            counters.databases[each["database"]?.stringValue ?? ""] = (
                number(each["reads"]) + number(each["writes"]) + number(each["queries"]), number(each["busy_ms"])
            )
        }
        return counters
    }
}
