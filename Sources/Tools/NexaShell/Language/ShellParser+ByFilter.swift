import NexaWire

/// Changes to documents that match a filter, with the names and options of MongoDB's shell.
extension ShellParser {
    /// Options of MongoDB's shell that have another place or name in the request.
    private static let translated: Set = ["arrayFilters", "returnDocument", "returnNewDocument"]

    /// The request for `method`; nil if it is another method, or selects one document by its key, for which a simpler request
    /// exists.
    func changeByFilter(
        _ method: String, _ collection: String, _ arguments: Arguments
    ) throws(TextProblem) -> ShellCommand? {
        if method == "bulkWrite" { return try bulkWrite(collection, arguments) }
        let isDelete = method == "deleteOne" || method == "deleteMany" || method == "findOneAndDelete"
        let replaces = method == "replaceOne" || method == "findOneAndReplace"
        guard isDelete || replaces || ["updateOne", "updateMany", "findOneAndUpdate"].contains(method) else { return nil }
        guard let filters = arguments.value(0), filters.mapValue != nil else {
            if method == "updateOne" || method == "deleteOne" { return nil }
            throw scanner.problem("argument 1 is a filter, as in {age: 30}; {} matches every document", at: arguments.offset)
        }
        if method == "updateOne" || method == "deleteOne", filters.mapValue?.count == 1,
            filters["_id"].flatMap({ DocumentKey($0) })?.hasFormat2 == false,
            ["any_order", "collation", "hint", "sort"].allSatisfy({ arguments.value(isDelete ? 1 : 2)?[$0] == nil }),
            arguments.value(isDelete ? 1 : 2)?["return"] != "before"
        {
            return nil
        }
        let options = try options(arguments, isDelete ? 1 : 2, of: method, Self.changeOptions(method, isDelete, replaces))
        var fields: [MessagePackValue.Entry] = [.init("collection", .string(collection)), .init("filters", filters)]
        if replaces {
            fields.append(.init("data", try value(arguments, 1, "the document that replaces the one found")))
        } else if !isDelete {
            fields.append(.init("updates", Self.updates(try value(arguments, 1, "the change, as in {$inc: {n: 1}}"), options)))
        }
        if method.hasSuffix("Many") { fields.append(.init("many", true)) }
        if method.hasPrefix("findOne") {
            fields.append(.init("return", try returned(options, at: arguments.offset)))
        } else if options?["return"] != "before", options?["return"] != "after" {
            try refuse(
                ["projection", "rev", "include_vector"], in: options, "to a write that returns no document", at: arguments.offset)
        }
        fields += Self.untranslated(options)?.mapValue ?? []
        return .byFilter(isDelete ? .deleteByFilter : .updateByFilter, .map(fields))
    }

    private static func changeOptions(_ method: String, _ isDelete: Bool, _ replaces: Bool) -> [String] {
        var known: [String] = writeOptions + ["collation", "hint", "include_vector", "projection", "rev", "sort", "start_after"]
        if !isDelete { known += replaces ? ["upsert"] : ["arrayFilters", "upsert"] }
        if !method.hasSuffix("Many") { known.append("any_order") }
        if method.hasPrefix("findOne") { return known + ["returnDocument", "returnNewDocument"] }
        return known + (method.hasSuffix("Many") ? ["return"] : ["many", "return"])
    }

    /// The version of the document that a `findOneAnd...` method shows.
    private func returned(_ options: MessagePackValue?, at offset: Int) throws(TextProblem) -> MessagePackValue {
        if let word = options?["returnDocument"] {
            try refuse(["returnNewDocument"], in: options, "beside 'returnDocument'", at: offset)
            guard word == "before" || word == "after" else {
                throw scanner.problem("'returnDocument' is \"before\" or \"after\"", at: offset)
            }
            return word
        }
        guard let flag = options?["returnNewDocument"] else { return "before" }
        guard let isNew = flag.boolValue else { throw scanner.problem("'returnNewDocument' is true or false", at: offset) }
        return isNew ? "after" : "before"
    }

    /// Moves the option `arrayFilters` into the update, where the node expects it.
    static func updates(_ updates: MessagePackValue, _ options: MessagePackValue?) -> MessagePackValue {
        guard let filters = options?["arrayFilters"] else { return updates }
        // The node refuses them in a pipeline.
        if let stages = updates.arrayValue { return .array(stages + [["$arrayFilters": filters]]) }
        guard let entries = updates.mapValue else { return updates }
        return .map(entries + [.init("$arrayFilters", filters)])
    }

    /// The options that the request takes as they are; nil: there are none.
    static func untranslated(_ options: MessagePackValue?) -> MessagePackValue? {
        let entries = (options?.mapValue ?? []).filter { !translated.contains($0.key.stringValue ?? "") }
        return entries.isEmpty ? nil : .map(entries)
    }
}
