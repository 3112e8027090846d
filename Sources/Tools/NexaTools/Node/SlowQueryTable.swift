import NexaSettings
import NexaShell
import NexaWire

/// The response to SLOW_QUERIES as text. Each row is followed by indented lines with the shape and
/// the suggestions, which are too wide for columns.
enum SlowQueryTable {
    static func shapes(_ response: MessagePackValue) -> [String] {
        let shapes: [MessagePackValue] = response["shapes"]?.arrayValue ?? []
        let header: [String] = ["TOTAL", "COUNT", "MEAN", "MAX", "EXAMINED", "RETURNED", "TYPE", "COLLECTION", "PLAN"]
        return lines(response, header, shapes, shownCount: shapes.reduce(0) { $0 + ($1["count"]?.intValue ?? 0) }) { shape in
            let (total, count): (Double, Int64) = (shape["total_ms"]?.doubleValue ?? 0, max(1, shape["count"]?.intValue ?? 1))
            return [
                duration(total), Console.grouped(UInt64(count)), duration(total / Double(count)),
                duration(shape["max_ms"]?.doubleValue), number(shape["documents_examined"], per: count),
                number(shape["documents_returned"], per: count), text(shape["type"]), namespace(shape), text(shape["plan"]),
            ]
        }
    }

    static func queries(_ response: MessagePackValue) -> [String] {
        let queries: [MessagePackValue] = response["queries"]?.arrayValue ?? []
        let header: [String] = [
            "TIME", "DURATION", "QUEUE", "EXECUTE", "DISK", "REPLICATION", "EXAMINED", "TYPE", "COLLECTION", "USER", "CLIENT",
            "RESULT",
        ]
        return lines(response, header, queries, shownCount: Int64(queries.count)) { query in
            let time = TimeOfDay(seconds: Int(query["time"]?.doubleValue ?? 0), nanoseconds: 0)
            let phases: [String] = ["duration", "queue", "execute", "disk", "replication"].map {
                duration(query[$0 + "_ms"]?.doubleValue)
            }
            return [time.text.prefix(19) + "Z"] + phases + [
                number(query["documents_examined"], per: 1), text(query["type"]), namespace(query), text(query["user"]),
                text(query["client"]), query["error"]?.stringValue ?? "ok",
            ]
        }
    }

    private static func lines(
        _ response: MessagePackValue, _ header: [String], _ entries: [MessagePackValue], shownCount: Int64,
        row: (MessagePackValue) -> [String]
    ) -> [String] {
        guard let threshold = response["threshold_ms"]?.doubleValue else {
            return ["the slow-query log is off (slow-query-threshold)"]
        }
        guard !entries.isEmpty else { return ["no request has taken \(duration(threshold)) or more (slow-query-threshold)"] }
        let table: [String] = Console.columns([header] + entries.map(row))
        let total: Int64 = response["total"]?.intValue ?? 0
        let counts: String = shownCount < total ? "\(shownCount) of \(total)" : "\(total)"
        let rows: [String] = zip(table.dropFirst(), entries).flatMap { [$0] + details($1) }
        let summary = "\(counts) \(total == 1 ? "request" : "requests") of at least \(duration(threshold))"
        return [table[0]] + rows + [summary]
    }

    private static func details(_ entry: MessagePackValue) -> [String] {
        var lines: [String] = [entry["request"]?.stringValue ?? entry["shape"]?.stringValue].compactMap(\.self)
        if let keys = entry["suggested_index"], keys != .null, let name = entry["collection"] {
            let collection: String = JSONText.write(name)
            let use: String = entry["database"].map { "use \(JSONText.write($0)); " } ?? ""
            lines.append("suggested index: \(use)db.getCollection(\(collection)).createIndex(\(JSONText.write(keys)))")
        }
        if let option = entry["suggested_option"]?.stringValue { lines.append("suggested option: {\(option): true}") }
        return lines.map { "    " + TerminalText.visible($0) }
    }

    private static func duration(_ milliseconds: Double?) -> String {
        let value: Double = milliseconds ?? 0
        return value < 1_000 ? Console.fixed(value, 0) + " ms" : Console.fixed(value / 1_000, 1) + " s"
    }

    private static func number(_ sum: MessagePackValue?, per count: Int64) -> String {
        sum?.intValue.map { Console.grouped(UInt64(clamping: $0 / count)) } ?? "-"
    }

    private static func text(_ value: MessagePackValue?) -> String { value?.stringValue ?? "-" }

    private static func namespace(_ entry: MessagePackValue) -> String {
        entry["collection"]?.stringValue.map { text(entry["database"]) + "." + $0 } ?? "-"
    }
}
