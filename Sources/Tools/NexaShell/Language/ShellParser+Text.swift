import NexaWire

/// Text indexes, text searches and hybrid searches.
extension ShellParser {
    /// The options of a CREATE_INDEX. `{field: "text"}` stands for a text index, whose options are
    /// beside the others, as in MongoDB.
    func textIndexOptions(
        _ keys: MessagePackValue, _ options: [MessagePackValue.Entry], at offset: Int
    ) throws(TextProblem) -> [MessagePackValue.Entry] {
        let own = options.filter { ShellWords.textIndexOptions.contains($0.key.stringValue ?? "") }
        guard let fields = keys.mapValue, fields.contains(where: { $0.value == "text" }) else {
            guard let stranger = own.first?.key.stringValue else { return options }
            throw scanner.problem(
                "'\(stranger)' is an option of a text index, as in createIndex({title: \"text\"}, ...)", at: offset)
        }
        guard fields.allSatisfy({ $0.value == "text" }) else {
            throw scanner.problem("all fields of a text index are \"text\"; a search takes other fields as a filter", at: offset)
        }
        if own.isEmpty, options.contains(where: { $0.key == "text" }) { return options }
        let text: [MessagePackValue.Entry] = own.map { $0.key == "default_language" ? .init("language", $0.value) : $0 }
        return options.filter { !own.contains($0) } + [.init("text", .map(text))]
    }

    /// `textSearch(TEXT, OPTIONS)` or `hybridSearch(TEXT, VECTOR, OPTIONS)`.
    func textSearch(_ method: String, _ collection: String, _ arguments: Arguments) throws(TextProblem) -> ShellCommand {
        let isHybrid: Bool = method == "hybridSearch"
        guard let text = arguments.value(0), text.stringValue != nil else {
            throw scanner.problem("argument 1 is the query text, as in \"red mugs\"", at: arguments.offset)
        }
        var fields: [MessagePackValue.Entry] = [.init("text", text)]
        if isHybrid { fields.append(.init("vector", try value(arguments, 1, "the query vector"))) }
        let known: [String] = ShellWords.searchOptions(of: method) + Self.readOptions + ["filter", "rev"]
        let options: [MessagePackValue.Entry] = try options(arguments, fields.count, of: method, known)?.mapValue ?? []
        return .textSearch(
            isHybrid ? .hybridSearch : .textSearch, collection: collection,
            fields: .map(fields + options.filter { $0.key != "comment" }))
    }
}
