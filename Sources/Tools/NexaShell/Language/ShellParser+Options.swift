import NexaWire

/// Checks the options of methods and the fields of messages. Earlier nodes ignore unknown fields, so a
/// misspelt name would drop a condition or a write concern without an error.
extension ShellParser {
    /// Options of every write. `comment` is a remark for the reader of a script, as in MongoDB.
    static let writeOptions = ["comment", "durability", "op_id", "timeout_ms", "w", "writeConcern", "wtimeout_ms"]
    static let readOptions = ["after", "comment", "max_staleness_ms", "read_concern", "timeout_ms", "wait_ms"]

    /// The options of `method`, which are a map and the last argument; nil if there are none.
    /// `writeConcern` is translated to the fields of the protocol.
    func options(
        _ arguments: Arguments, _ index: Int, of method: String, _ known: [String]
    ) throws(TextProblem) -> MessagePackValue? {
        guard let options = try options(arguments, index) else { return .none }
        try expectKnown(options, "option of \(method)", among: known, at: arguments.offset)
        var entries: [MessagePackValue.Entry] = []
        for entry in options.mapValue ?? [] {
            if entry.key.stringValue == "writeConcern" {
                entries += try writeConcern(entry.value, at: arguments.offset)
            } else {
                entries.append(entry)
            }
        }
        return .map(entries)
    }

    /// Refuses a name in `map` that is not `known`, and a null `if_match` or guard, which the node would treat as no condition.
    func expectKnown(_ map: MessagePackValue, _ kind: String, among known: [String], at offset: Int) throws(TextProblem) {
        for entry in map.mapValue ?? [] {
            let name: String = entry.key.stringValue ?? ""
            guard known.contains(name) else {
                let hint: String =
                    ShellWords.nearest(to: name, among: known).map { "did you mean \($0)?" }
                    ?? "there are \(known.sorted().joined(separator: ", "))"
                throw scanner.problem("'\(name)' is not a valid \(kind); \(hint)", at: offset)
            }
            // Where both names are known, `filters` is the guard of an operation.
            if entry.value == .null, name == "if_match" || (name == "filters" && known.contains("if_match")) {
                throw scanner.problem("'\(name)' is a condition on the document, not null", at: offset)
            }
        }
    }

    /// Refuses those of `names` that `options` has. `context` completes "does not apply".
    func refuse(_ names: [String], in options: MessagePackValue?, _ context: String, at offset: Int) throws(TextProblem) {
        guard let name = names.first(where: { options?[$0] != nil }) else { return }
        throw scanner.problem("'\(name)' does not apply \(context)", at: offset)
    }

    /// The fields for MongoDB's `{w, j, wtimeout}`.
    private func writeConcern(_ concern: MessagePackValue, at offset: Int) throws(TextProblem) -> [MessagePackValue.Entry] {
        guard concern.mapValue != nil else {
            throw scanner.problem("'writeConcern' must be an object, as in {w: \"majority\"}", at: offset)
        }
        try expectKnown(concern, "option of writeConcern", among: ["j", "w", "wtimeout"], at: offset)
        var entries: [MessagePackValue.Entry] = []
        if let nodes = concern["w"] { entries.append(.init("w", nodes)) }
        if let milliseconds = concern["wtimeout"] { entries.append(.init("wtimeout_ms", milliseconds)) }
        if let journal = concern["j"] {
            guard let isSynced = journal.boolValue else { throw scanner.problem("'j' is true or false", at: offset) }
            if isSynced { entries.append(.init("durability", "disk")) }
        }
        return entries
    }

    // MARK: Messages by name

    /// The messages that read or write documents. The message table has all their fields.
    private static let documentMessages: [MessageType] = [
        .create, .read, .update, .delete, .batchWrite, .multiRead, .updateByFilter, .deleteByFilter, .query, .count, .distinct,
        .aggregate, .vectorSearch, .explain,
    ]
    private static let synonyms: [RequestField: [String]] = [
        .key: ["document_id", "id", "_id"], .filters: ["filter", "query"], .vector: ["query_vector", "vectors", "check"],
        .limit: ["top_k", "k"], .data: ["document"], .skip: ["offset"], .updates: ["data", "document"],
    ]

    /// Checks the field names of a message on documents, and those of the operations of a batch.
    func checkFields(_ payload: MessagePackValue, of type: MessageType, at offset: Int) throws(TextProblem) {
        // A node of release 1.1.0 takes an empty map for all databases.
        if type == .createUser || type == .alterUser, let grants = payload["databases"]?.mapValue, grants.isEmpty {
            throw scanner.problem("'databases' must name at least one database", at: offset)
        }
        // The node checks the fields of a text or hybrid search itself.
        guard Self.documentMessages.contains(type), type != .explain || payload["text"] == nil else { return }
        var known: [String] = type.takes(.vector) ? ShellWords.searchOptions : []
        if MessageTable().takes("any_order", in: type) { known.append("any_order") }
        for field in RequestField.allCases where type.takes(field) || field == .txn {
            let names: [String] = ["\(field.name)"] + (Self.synonyms[field] ?? [])
            known += names.filter { !known.contains($0) }
        }
        try expectKnown(payload, "field of \(type.name)", among: known, at: offset)
        let operationFields: [String] = [
            "op", "collection", "key", "document_id", "id", "_id", "data", "document", "updates", "upsert", "if_match", "filters",
        ]
        for operation in payload["operations"]?.arrayValue ?? [] {
            try expectKnown(operation, "field of an operation", among: operationFields, at: offset)
        }
    }
}
