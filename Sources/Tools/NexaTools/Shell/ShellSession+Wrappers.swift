import NexaBlockingClient
import NexaShell
import NexaWire

/// Statements with Extended JSON, without `--keep-types`.
extension ShellSession {
    /// A class, because sending a request does not mutate the session.
    final class WrapperState {
        var hasWarned = false
        /// Those of the running statement.
        var ids: Set<DocumentKey> = []
    }

    mutating func run(_ command: ShellCommand, with found: StatementWrappers) throws -> Bool {
        if found.losesTypes { warnOfLostTypes() }
        wrappers.ids = found.ids
        defer { wrappers.ids = [] }
        do {
            return try run(command)
        } catch ClientError.refused(let refusal) where refusal.code == "CONFLICT" && !found.convertedIndex.isEmpty {
            return try run(found.convertedIndex[0])
        }
    }

    /// Replaces each id that was written as a wrapper by its string, unless its document exists.
    func resolvingIDs(_ request: MessagePackValue, in outer: MessagePackValue? = nil) throws -> MessagePackValue {
        if let elements = request.arrayValue { return .array(try elements.map { try resolvingIDs($0, in: outer) }) }
        guard let entries = request.mapValue else { return request }
        func resolved(_ id: MessagePackValue, isStored: Bool) throws -> MessagePackValue {
            guard let key = DocumentKey(id), wrappers.ids.contains(key) else { return id }
            let target = ["database", "collection"].compactMap { name in
                (request[name] ?? outer?[name]).map { MessagePackValue.Entry(name, $0) }
            }
            if try route(.read, .map(target + [.init("key", id)] + readFields)).type == .success { return id }
            if isStored { warnOfLostTypes() }
            return id.encoded().withUnsafeBytes { TypedValue($0) }.map { .string($0.text) } ?? id
        }
        /// A replacement or an update. A computed `id` follows the `_id` that it repeats.
        func resolved(fields: MessagePackValue) throws -> MessagePackValue {
            guard let entries = fields.mapValue else { return fields }
            let id = try fields["_id"].map { try resolved($0, isStored: true) }
            return .map(
                try entries.map { entry in
                    var entry = entry
                    switch entry.key.stringValue {
                    case "_id", "id": if let id, entry.value == fields["_id"] { entry.value = id }
                    case "$set", "$setOnInsert": entry.value = try resolved(fields: entry.value)
                    default: break
                    }
                    return entry
                })
        }
        return .map(
            try entries.map { entry in
                var entry = entry
                switch entry.key.stringValue {
                case "key", "start_after", "like":
                    let creates = request["upsert"] == true || request["data"] != nil
                    entry.value = try resolved(entry.value, isStored: creates)
                case "data", "updates": entry.value = try resolved(fields: entry.value)
                case "operations", "pipeline", "$vectorSearch", "$hybridSearch":
                    entry.value = try resolvingIDs(entry.value, in: outer ?? request)
                default: break
                }
                return entry
            })
    }

    private func warnOfLostTypes() {
        guard !wrappers.hasWarned else { return }
        wrappers.hasWarned = true
        Console.note("warning: " + StatementWrappers.warning + ", as does --keep-types")
    }
}
