import NexaWire

/// The response to LIST_OPERATIONS as text, for `nexadb ops` and the shell.
enum OperationTable {
    private static let header: [String] = [
        "ID", "TYPE", "USER", "CLIENT", "COLLECTION", "AGE", "STATE", "MEMORY", "TEMPORARY", "EXAMINED", "RETURNED", "PLAN",
    ]

    static func lines(_ response: MessagePackValue) -> [String] {
        let rows: [[String]] = (response["operations"]?.arrayValue ?? []).map(row)
        let memory: MessagePackValue = response["memory"] ?? .null
        let totals: String =
            "work memory: \(bytes(memory["granted_bytes"])) of \(bytes(memory["limit_bytes"])), "
            + "\(count(memory["waiting"])) waiting; temporary files: \(bytes(memory["temporary_bytes"]))"
        return (rows.isEmpty ? ["no operations"] : Console.columns([header] + rows)) + [totals]
    }

    static func noteTruncation(_ response: MessagePackValue) {
        guard response["truncated"]?.boolValue == true else { return }
        Console.note("only the oldest \(response["operations"]?.arrayValue?.count ?? 0) operations are listed")
    }

    private static func row(_ entry: MessagePackValue) -> [String] {
        func text(_ field: String) -> String { entry[field]?.stringValue ?? "-" }
        let namespace: String = entry["collection"]?.stringValue.map { text("database") + "." + $0 } ?? text("database")
        let age: String = Console.fixed(Double(count(entry["age_ms"])) / 1000, 1) + " s"
        return [
            String(count(entry["id"])), text("type"), text("user"), text("client"), namespace, age, text("state"),
            bytes(entry["memory_bytes"]), bytes(entry["temporary_bytes"]), Console.grouped(count(entry["documents_examined"])),
            Console.grouped(count(entry["documents_returned"])), text("plan"),
        ]
    }

    private static func count(_ value: MessagePackValue?) -> UInt64 { UInt64(clamping: value?.intValue ?? 0) }
    private static func bytes(_ value: MessagePackValue?) -> String { Console.bytes(count(value)) }
}
