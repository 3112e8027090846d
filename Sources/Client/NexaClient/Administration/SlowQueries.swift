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

    init(_ response: Document, node: HostAddress) {
        self.node = node
        threshold = response.duration("threshold_ms", unit: .milliseconds(1))
        total = response["total"]?.intValue ?? 0
        (queries, shapes) = (response.entries("queries"), response.entries("shapes"))
    }
}

/// The request counters of one node since it started.
public struct CollectionLoad: Sendable {
    public let node: HostAddress
    public let uptime: Duration
    /// The busiest first, each with `database`, `collection`, `reads`, `writes`, `queries`,
    /// `documents_examined` and `busy_ms`.
    public let collections: [Document]
    /// The same by database.
    public let databases: [Document]

    init(_ response: Document, node: HostAddress) {
        self.node = node
        uptime = response.duration("uptime_seconds", unit: .seconds(1)) ?? .zero
        (collections, databases) = (response.entries("collections"), response.entries("databases"))
    }
}

extension Document {
    fileprivate func entries(_ name: String) -> [Document] { self[name]?.arrayValue?.compactMap(\.documentValue) ?? [] }

    /// Nil also for a number that `Duration` would trap on.
    fileprivate func duration(_ name: String, unit: Duration) -> Duration? {
        self[name]?.doubleValue.flatMap { (0..<1e15).contains($0) ? unit * $0 : nil }
    }
}
