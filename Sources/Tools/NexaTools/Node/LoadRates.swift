import NexaWire

/// The rates by collection between two responses to COLLECTION_LOAD.
struct LoadRates {
    private static let counters: [String] = ["reads", "writes", "queries", "documents_examined", "busy_ms"]

    /// The active collections, the busiest first, with the increase of each counter per second.
    private let rows: [(database: String, collection: String, rates: [Double])]

    init(from old: MessagePackValue, to new: MessagePackValue) {
        func name(_ entry: MessagePackValue) -> [String] { ["database", "collection"].map { entry[$0]?.stringValue ?? "" } }
        func values(_ entry: MessagePackValue?) -> [Double] { Self.counters.map { entry?[$0]?.doubleValue ?? 0 } }
        let seconds: Double = max(1e-3, (new["uptime_seconds"]?.doubleValue ?? 0) - (old["uptime_seconds"]?.doubleValue ?? 0))
        let before: [[String]: MessagePackValue] = Dictionary(
            (old["collections"]?.arrayValue ?? []).map { (name($0), $0) }, uniquingKeysWith: { first, _ in first })
        rows = (new["collections"]?.arrayValue ?? []).map { entry in
            let increases: [Double] = zip(values(entry), values(before[name(entry)])).map(-)
            // The counters of a collection that was dropped and created again have restarted.
            let rates: [Double] = (increases.contains { $0 < 0 } ? values(entry) : increases).map { $0 / seconds }
            return (name(entry)[0], name(entry)[1], rates)
        }
        .filter { $0.rates.contains { $0 > 0 } }
        .sorted { $1.rates.reversed().lexicographicallyPrecedes($0.rates.reversed()) }
    }

    func lines(limit: Int) -> [String] {
        guard !rows.isEmpty else { return ["no requests"] }
        func row(_ name: String, _ rates: [Double]) -> [String] {
            let counts: [String] = rates.dropLast().map { $0 > 0 && $0 < 10 ? Console.fixed($0, 1) : Console.grouped(UInt64($0)) }
            return [name] + counts + [Console.fixed(rates[rates.count - 1] / 10, 1) + "%"]
        }
        let header: [String] = ["COLLECTION", "READS/S", "WRITES/S", "QUERIES/S", "EXAMINED/S", "BUSY"]
        let sums: [Double] = Self.counters.indices.map { index in rows.reduce(0) { $0 + $1.rates[index] } }
        return Console.columns(
            [header] + rows.prefix(limit).map { row($0.database + "." + $0.collection, $0.rates) }
                + (rows.count > 1 ? [row("total of \(rows.count)", sums)] : []))
    }

    func encoded(limit: Int) -> MessagePackValue {
        .array(
            rows.prefix(limit).map { row in
                let rates: [MessagePackValue.Entry] = zip(Self.counters, row.rates).map {
                    .init($0 + "_per_second", .double(($1 * 100).rounded() / 100))
                }
                return .map([.init("database", .string(row.database)), .init("collection", .string(row.collection))] + rates)
            })
    }
}
