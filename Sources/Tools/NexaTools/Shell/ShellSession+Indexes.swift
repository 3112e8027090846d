import NexaBlockingClient
import NexaShell
import NexaWire

/// Commands for indexes.
extension ShellSession {
    /// The node responds after this time at the latest, with the progress of the build.
    private static let waitMilliseconds: Int64 = 2_000

    /// Creates an index and waits until it is built. Ctrl-C stops waiting, but the node continues to build.
    func createIndex(_ collection: String, _ keys: MessagePackValue, _ options: MessagePackValue?) throws -> Int {
        var fields: [MessagePackValue.Entry] = [.init("collection", .string(collection)), .init("keys", keys)]
        if options?["timeout_ms"] == nil { fields.append(.init("timeout_ms", .int(Self.waitMilliseconds))) }
        while true {
            let index = try send(.createIndex, fields, options)
            guard index["state"] == "building", options?["wait"] != false, options?["timeout_ms"] == nil else {
                return try showIndexes([index])
            }
            Console.note("\(Console.counted(index["documents_done"]?.intValue ?? 0, "document")) done")
        }
    }

    func listIndexes(_ collection: String) throws -> Int {
        let answer = try send(.listIndexes, [.init("collection", .string(collection))] + reads.fields)
        return try showIndexes(answer["indexes"]?.arrayValue ?? [])
    }

    /// On a terminal one row per index, otherwise the response of the node.
    private func showIndexes(_ indexes: [MessagePackValue]) throws -> Int {
        guard results.isForPeople else { return try results.write { writer in for index in indexes { writer.add(index) } } }
        return try results.writeTable(indexes.map(Self.row))
    }

    /// On a terminal, shows the compared query plans as rows, the chosen one first, and the cost of the query.
    func showPlans(_ answer: MessagePackValue) throws -> Int {
        guard results.isForPeople, let plan = answer["plan"] else { return try show(answer) }
        let count = try results.writeTable(
            [Self.plan(plan, "taken")] + (plan["rejected"]?.arrayValue ?? []).map { Self.plan($0, "") })
        func number(_ name: String) -> String { Console.grouped(UInt64(answer[name]?.intValue ?? 0)) }
        let examined = Console.counted(answer["documents_examined"]?.intValue ?? 0, "document")
        results.say(
            "\(examined) examined, \(number("documents_matched")) matched, "
                + "\(number("documents_returned")) returned in \(Console.fixed(answer["milliseconds"]?.doubleValue ?? 0, 2)) ms")
        return count
    }

    private static func plan(_ plan: MessagePackValue, _ mark: MessagePackValue) -> MessagePackValue {
        // Additional information about this plan that has no column, such as the bounds in an index.
        let known: Set = ["access", "index", "estimate", "rejected", "filter", "sort"]
        let more = (plan.mapValue ?? []).filter { !known.contains($0.key.stringValue ?? "") }
        return .map([
            .init("", mark), .init("access", plan["access"] ?? .null), .init("index", plan["index"] ?? .null),
            .init("where", .string(more.isEmpty ? "" : JSONText.write(.map(more)))),
            .init("sort", plan["sort"] ?? .null), .init("estimate", plan["estimate"] ?? .null),
        ])
    }

    private static func row(_ index: MessagePackValue) -> MessagePackValue {
        let keys = (index["keys"]?.arrayValue ?? []).map { key in
            let kind: String? = key.arrayValue?.last == -1 ? "down" : key.arrayValue?.last?.stringValue
            return [key.arrayValue?.first?.stringValue, kind].compactMap(\.self).joined(separator: " ")
        }
        var options = ["unique", "sparse"].filter { index[$0] == true }
        if let seconds = index["expire_after"]?.intValue { options.append("expire after \(seconds) s") }
        if let filter = index["filters"] { options.append(JSONText.write(filter, style: .exact(.constructors))) }
        if let collation = index["collation"] { options.append("collation \(JSONText.write(collation))") }
        if let vector = index["vector"] {
            let names = ["metric", "dimensions", "precision"]
            options.append("vector (\(names.compactMap { vector[$0].map { JSONText.write($0) } }.joined(separator: ", ")))")
        }
        if let text = index["text"] { options.append("text \(JSONText.write(text))") }
        var state = index["state"]?.stringValue ?? ""
        if let done = index["documents_done"]?.intValue { state += ", \(Console.counted(done, "document")) done" }
        if let error = index["error"]?.stringValue { state += ": \(error)" }
        return .map([
            .init("name", index["name"] ?? .null), .init("fields", .string(keys.joined(separator: ", "))),
            .init("options", .string(options.joined(separator: ", "))), .init("state", .string(state)),
            .init("entries", index["entries"] ?? index["vectors"] ?? .null),
            .init("uses", index["uses"] ?? .null),
            .init("disk", index["disk_bytes"]?.intValue.map { .string(Console.bytes(UInt64(clamping: $0))) } ?? .null),
        ])
    }
}
