import NexaWire

/// The slow-query log of one node. The entries have the fields that the request reference lists
/// under `SlowQuery` and `SlowQueryShape`.
public struct SlowQueryLog: Sendable {
    public let node: HostAddress
    /// The setting `slow-query-threshold`; nil if the log is off.
    public let threshold: Duration?
    /// The number of slow queries, including those beyond the limit.
    public let total: Int
    /// Newest first.
    public let queries: [Document]
    /// Totals by query shape, the longest total time first.
    public let shapes: [Document]
}

/// The request counters of one node since it started.
public struct CollectionLoad: Sendable {
    public let node: HostAddress
    public let uptime: Duration
    /// The busiest first, each with `database`, `collection`, `reads`, `writes`, `queries`,
    /// `documents_examined` and `busy_ms`.
    public let collections: [Document]
}

extension NexaClient {
    /// The slow-query log of `node`, a node of the cluster; nil: the leader. Admins see all entries,
    /// other users their own.
    ///
    /// - Parameter limit: The maximum number of queries, and of shapes; nil: 100.
    public func slowQueries(limit: Int? = nil, on node: HostAddress? = nil) async throws(NexaError) -> SlowQueryLog {
        let (response, host) = try await send(.slowQueries(limit: limit), to: node)
        return SlowQueryLog(
            node: host, threshold: response.duration("threshold_ms", unit: .milliseconds(1)),
            total: response["total"]?.intValue ?? 0, queries: response.entries("queries"), shapes: response.entries("shapes"))
    }

    /// The counters by collection of `node` (nil: the leader), for the databases that the user may read.
    public func collectionLoad(on node: HostAddress? = nil) async throws(NexaError) -> CollectionLoad {
        let (response, host) = try await send(.collectionLoad(), to: node)
        return CollectionLoad(
            node: host, uptime: response.duration("uptime_seconds", unit: .seconds(1)) ?? .zero,
            collections: response.entries("collections"))
    }
}

extension Document {
    fileprivate func entries(_ name: String) -> [Document] { self[name]?.arrayValue?.compactMap(\.documentValue) ?? [] }

    /// Nil also for a number that `Duration` would trap on.
    fileprivate func duration(_ name: String, unit: Duration) -> Duration? {
        self[name]?.doubleValue.flatMap { (0..<1e15).contains($0) ? unit * $0 : nil }
    }
}
