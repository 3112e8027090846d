import NexaWire

/// Vector indexes and vector searches.
extension ShellParser {
    /// The keys and options of a CREATE_INDEX: `{field: "vector"}` stands for a vector index, whose options are beside the others.
    func vectorIndex(
        _ keys: MessagePackValue, _ options: [MessagePackValue.Entry], at offset: Int
    ) throws(TextProblem) -> (keys: MessagePackValue, options: [MessagePackValue.Entry]) {
        let own = options.filter { ShellWords.vectorIndexOptions.contains($0.key.stringValue ?? "") }
        guard let fields = keys.mapValue, fields.contains(where: { $0.value == "vector" }) else {
            guard let stranger = own.first?.key.stringValue else { return (keys, options) }
            throw scanner.problem(
                "'\(stranger)' is an option of a vector index, as in createIndex({embedding: \"vector\"}, ...)", at: offset)
        }
        guard fields.count == 1 else { throw scanner.problem("a vector index has one field", at: offset) }
        let others = options.filter { !ShellWords.vectorIndexOptions.contains($0.key.stringValue ?? "") }
        return ([.array([fields[0].key, 1])], others + [.init("vector", .map(own))])
    }

    /// `vectorSearch(VECTOR, OPTIONS)`, `vectorSearch([VECTOR, ...], OPTIONS)` or `vectorSearch({like: KEY, ...})`.
    func vectorSearch(_ collection: String, _ arguments: Arguments) throws(TextProblem) -> ShellCommand {
        let first = try value(arguments, 0, "a vector, or options with the key of a document, as in {like: \"KEY\"}")
        let known: [String] =
            ShellWords.searchOptions + Self.readOptions
            + ["check", "filter", "k", "offset", "query", "query_vector", "rev", "top_k", "vector", "vectors"]
        if first.mapValue != nil {
            return .vectorSearch(
                collection: collection, vector: nil, options: try options(arguments, 0, of: "vectorSearch", known))
        }
        return .vectorSearch(collection: collection, vector: first, options: try options(arguments, 1, of: "vectorSearch", known))
    }
}
