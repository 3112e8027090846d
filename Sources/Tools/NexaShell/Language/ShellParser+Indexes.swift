import NexaWire

/// Index methods, with the names and options of MongoDB's shell.
extension ShellParser {
    /// The node's name of each option; nil: it asks for what the node always does.
    private static let indexOptions: [String: String?] = [
        "partialFilterExpression": "filters", "filter": "filters", "expireAfterSeconds": "expire_after", "background": nil,
    ]

    /// The request for `method`; nil if it is another method.
    func indexCall(_ method: String, _ collection: String, _ arguments: Arguments) throws(TextProblem) -> ShellCommand? {
        switch method {
        case "createIndex", "ensureIndex":
            let given = try value(arguments, 0, "the fields, as in {email: 1}")
            let known: [String] =
                ShellWords.indexOptions + ShellWords.vectorIndexOptions + ShellWords.textIndexOptions
                + Self.indexOptions.keys.sorted() + Self.writeOptions
            let entries: [MessagePackValue.Entry] = try options(arguments, 1, of: method, known)?.mapValue ?? []
            if entries.contains(where: { $0.key == "background" && $0.value != true }) {
                throw scanner.problem("'background' can only be true: a build never blocks writes", at: arguments.offset)
            }
            let (keys, options) = try vectorIndex(
                given, try textIndexOptions(given, entries, at: arguments.offset), at: arguments.offset)
            return .createIndex(
                collection: collection, keys: keys,
                options: .map(
                    options.compactMap { option in
                        guard let name = option.key.stringValue, let known = Self.indexOptions[name] else { return option }
                        return known.map { MessagePackValue.Entry(key: .string($0), value: option.value) }
                    }))
        case "vectorSearch": return try vectorSearch(collection, arguments)
        case "textSearch", "hybridSearch": return try textSearch(method, collection, arguments)
        case "dropIndex":
            try expectAtMost(1, arguments, of: method)
            return .dropIndex(collection: collection, name: try index(arguments))
        case "getIndexes", "listIndexes", "indexes":
            try expectAtMost(0, arguments, of: method)
            return .showIndexes(collection: collection)
        case "aggregate":
            // The stages are in a list, or each is an argument.
            guard let stages = arguments.values.first?.arrayValue else {
                return .aggregate(collection: collection, pipeline: .array(arguments.values))
            }
            let writes: Bool = stages.last.map { $0["$out"] ?? $0["$merge"] != nil } ?? false
            let known: [String] =
                writes ? Self.writeOptions.filter { $0 != "op_id" } : Self.readOptions + ["batch_size", "stream"]
            let options = try options(arguments, 1, of: method, known + ["any_order", "collation", "hint"])
            return .aggregate(collection: collection, pipeline: .array(stages), options: options)
        default: return nil
        }
    }

    /// The name of an index: given, or derived from its fields in the same way as the node does it.
    func index(_ arguments: Arguments) throws(TextProblem) -> String {
        if let keys = arguments.value(0)?.mapValue, !keys.isEmpty {
            return keys.map { "\($0.key.stringValue ?? "")_\($0.value.stringValue ?? "\($0.value.intValue ?? 1)")" }
                .joined(separator: "_")
        }
        guard let name = arguments.value(0)?.stringValue else {
            throw scanner.problem("argument 1 is the name of an index, or its fields, as in {email: 1}", at: arguments.offset)
        }
        return try notEmpty(name, "the name of the index", at: arguments.offset)
    }
}
