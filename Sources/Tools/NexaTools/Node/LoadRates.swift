import NexaWire

/// The rates by collection or database between two responses to COLLECTION_LOAD.
struct LoadRates {
    private static let counters: [String] = ["reads", "writes", "queries", "documents_examined", "busy_ms"]

    /// The active collections, the busiest first, with the increase of each counter per second.
    private let rows: [(database: String, collection: String, rates: [Double])]

    /// `database` alone, or also `collection`.
    private let nameFields: [String]

    init(from old: MessagePackValue, to new: MessagePackValue, byDatabase: Bool) {
        let list: String = byDatabase ? "databases" : "collections"
        nameFields = byDatabase ? ["database"] : ["database", "collection"]
        func name(_ entry: MessagePackValue) -> [String] { ["database", "collection"].map { entry[$0]?.stringValue ?? "" } }
        func values(_ entry: MessagePackValue?) -> [Double] { Self.counters.map { entry?[$0]?.doubleValue ?? 0 } }
        let seconds: Double = max(1e-3, (new["uptime_seconds"]?.doubleValue ?? 0) - (old["uptime_seconds"]?.doubleValue ?? 0))
        let before: [[String]: MessagePackValue] = Dictionary(
            (old[list]?.arrayValue ?? []).map { (name($0), $0) }, uniquingKeysWith: { first, _ in first })
        rows = (new[list]?.arrayValue ?? []).map { entry in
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
        let header: [String] = [
            nameFields[nameFields.count - 1].uppercased(), "READS/S", "WRITES/S", "QUERIES/S", "EXAMINED/S", "BUSY",
        ]
        let sums: [Double] = Self.counters.indices.map { index in rows.reduce(0) { $0 + $1.rates[index] } }
        return Console.columns(
            [header]
                + rows.prefix(limit).map {
                    row([$0.database, $0.collection].prefix(nameFields.count).joined(separator: "."), $0.rates)
                }
                + (rows.count > 1 ? [row("total of \(rows.count)", sums)] : []))
    }

    func encoded(limit: Int) -> MessagePackValue {
        .array(
            rows.prefix(limit).map { row in
                let rates: [MessagePackValue.Entry] = zip(Self.counters, row.rates).map {
                    .init($0 + "_per_second", .double(($1 * 100).rounded() / 100))
                }
                return .map(zip(nameFields, [row.database, row.collection]).map { .init($0, .string($1)) } + rates)
            })
    }
}
