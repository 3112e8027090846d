import NexaWire

/// Parses methods of a collection, and methods that are chained to `find`.
extension ShellParser {
    mutating func collectionCall(_ collection: String) throws(TextProblem) -> ShellCommand {
        guard scanner.take(".") else { throw scanner.problem("expected '.' and a method, as in db.\(collection).find()") }
        let start = scanner.position
        guard let method = scanner.name() else { throw scanner.problem("expected a method, such as find") }
        let arguments = try arguments()
        if let change = try changeByFilter(method, collection, arguments) { return change }
        if let command = try indexCall(method, collection, arguments) { return try explained(command, method) }
        if let read = try readCall(method, collection, arguments) { return read }
        switch method {
        case "insert", "insertOne", "insertMany":
            let document = try value(arguments, 0, "a document")
            let known: [String] = Self.writeOptions + ["atomic", "ordered", "return"]
            // A second document is a more likely mistake than an option that resembles no known one.
            if let name = try options(arguments, 1)?.mapValue?.first?.key.stringValue,
                ShellWords.nearest(to: name, among: known) == nil || (name.count < 3 && !known.contains(name))
            {
                throw scanner.problem(
                    "'\(name)' is not a valid option of \(method); pass several documents as one array: [{...}, {...}]",
                    at: arguments.offset)
            }
            let options = try options(arguments, 1, of: method, known)
            if document.arrayValue == nil {
                try refuse(["atomic", "ordered"], in: options, "to a single document", at: arguments.offset)
            } else if options?["ordered"] == false, options?["atomic"] != false {
                throw scanner.problem(
                    "'ordered: false' needs 'atomic: false': otherwise one failure rejects all documents", at: arguments.offset)
            }
            return document.arrayValue == nil
                ? .insert(collection: collection, document: document, options: options)
                : .insertMany(collection: collection, documents: document, options: options)
        case "put":
            return .put(
                collection: collection, key: try key(arguments), document: try value(arguments, 1, "the document"),
                options: try options(arguments, 2, of: method, Self.writeOptions + ShellWords.putConditions))
        case "update", "updateOne":
            let own: [String] = ["arrayFilters", "if_match", "include_vector", "return", "rev", "upsert"]
            let options = try options(arguments, 2, of: method, Self.writeOptions + own)
            let updates = Self.withoutSet(Self.updates(try value(arguments, 1, "the fields to change"), options))
            return .update(collection: collection, key: try key(arguments), updates: updates, options: Self.untranslated(options))
        case "delete", "deleteOne", "remove":
            return .delete(
                collection: collection, key: try key(arguments),
                options: try options(arguments, 1, of: method, Self.writeOptions + ["if_match", "return"]))
        case "compact":
            try expectAtMost(0, arguments, of: method)
            return .compact(collection: collection)
        case "renameCollection": return try renameCollection(collection, arguments)
        case "drop":
            try expectNoName(arguments, "db.\(collection).drop()", "the collection \(collection)")
            return .drop(collection: collection, options: try options(arguments, 0, of: method, Self.writeOptions))
        default: throw unknown("method of a collection", method, among: ShellWords.collectionMethods, at: start)
        }
    }

    /// The request for a method that only reads; nil if it is another method.
    private mutating func readCall(_ method: String, _ collection: String, _ arguments: Arguments) throws(TextProblem)
        -> ShellCommand?
    {
        switch method {
        case "findOne" where arguments.value(0).flatMap { $0.mapValue == nil ? DocumentKey($0) : nil } != nil, "get":
            try expectAtMost(1, arguments, of: "\(method) with a key")
            return .get(collection: collection, key: try key(arguments))
        case "find", "findOne":
            var find = ShellCommand.Find(collection: collection, filters: arguments.value(0))
            // An empty projection holds the place before the options.
            if let fields = arguments.value(1), fields != .null, fields != .map([]) { find.projection = fields }
            find.collation = try options(arguments, 2, of: method, ["collation"])?["collation"]
            if method == "find" { return try chain(find) }
            find.limit = 1
            return .findOne(find)
        case "count", "countDocuments":
            var find = ShellCommand.Find(collection: collection, filters: arguments.value(0))
            find.collation = try options(arguments, 1, of: method, ["collation"])?["collation"]
            return .count(find)
        case "distinct":
            return .distinct(
                collection: collection, field: try text(arguments, 0, "the path of a field"), filters: arguments.value(1),
                options: try options(arguments, 2, of: method, ["collation"]))
        case "stats":
            try expectAtMost(0, arguments, of: method)
            return .stats(collection: collection)
        default: return nil
        }
    }

    /// Replaces `{$set: {a: 1}}`, which MongoDB's shell requires, by `{a: 1}`, which means the same here if all fields are
    /// top-level.
    private static func withoutSet(_ updates: MessagePackValue) -> MessagePackValue {
        guard let entries = updates.mapValue, entries.count == 1, let fields = updates["$set"], let names = fields.mapValue,
            names.allSatisfy({ $0.key.stringValue?.contains(".") == false })
        else { return updates }
        return fields
    }

    /// Parses the methods after `find`: `.sort({})`, `.limit(n)`, `.skip(n)`, `.project({})`, `.hint("name")`, `.pretty()`,
    /// `.collation({})`, `.toArray()`, and at the end `.count()` or `.explain()`.
    private mutating func chain(_ first: ShellCommand.Find) throws(TextProblem) -> ShellCommand {
        var find = first
        while let (method, start) = try link() {
            let arguments = try arguments()
            if ShellWords.chainMethods.contains(method) { try checkLink(method, arguments) }
            let field: String = method == "project" ? "projection" : method
            if MessagePackValue.map(find.fields)[field] != nil, ShellWords.chainMethods.contains(method) {
                throw scanner.problem("the find already has a \(field)", at: start)
            }
            switch method {
            case "sort": find.sort = try value(arguments, 0, "fields with 1 or -1")
            case "project": find.projection = try value(arguments, 0, "fields with 1 or 0")
            case "collation": find.collation = try value(arguments, 0, "a collation, as in {locale: \"en\", strength: 2}")
            case "limit": find.limit = try number(arguments)
            case "skip": find.skip = try number(arguments)
            case "hint": find.hint = try index(arguments)
            case "pretty": break
            case "toArray": find.isWhole = true
            case "count":
                try refuse(["sort", "projection"], in: .map(find.fields), "to count()", at: start)
                return .count(find)
            case "explain": return .explain(find)
            default: throw unknown("method of a find", method, among: ShellWords.chainMethods, at: start)
            }
        }
        return .find(find)
    }

    /// A search may be followed by `.explain()`, a pipeline also by `.toArray()`.
    private mutating func explained(_ command: ShellCommand, _ search: String) throws(TextProblem) -> ShellCommand {
        let explained: ShellCommand
        switch command {
        case .vectorSearch(let collection, let vector, let options):
            explained = .explainVectorSearch(collection: collection, vector: vector, options: options)
        case .textSearch(_, let collection, let fields): explained = .textSearch(.explain, collection: collection, fields: fields)
        case .aggregate(let collection, let pipeline, let options):
            // A pipeline shows all of its rows anyway.
            while let (method, start) = try link() {
                let known: [String] = ["explain", "pretty", "toArray"]
                guard known.contains(method) else { throw unknown("method of an aggregate", method, among: known, at: start) }
                try checkLink(method, try arguments())
                if method == "explain" { return .explainAggregate(collection: collection, pipeline: pipeline, options: options) }
            }
            return command
        default: return command
        }
        guard let (method, start) = try link() else { return command }
        let arguments = try arguments()
        guard method == "explain" else { throw unknown("method of a \(search)", method, among: ["explain"], at: start) }
        try checkLink(method, arguments)
        return explained
    }

    /// Checks the number of arguments of a chained method. `explain` accepts MongoDB's verbosity modes, and always shows both the
    /// plan and the execution statistics.
    private func checkLink(_ method: String, _ arguments: Arguments) throws(TextProblem) {
        let modes: [String] = ["queryPlanner", "executionStats", "allPlansExecution"]
        let isMode: Bool = method == "explain" && modes.contains(arguments.value(0)?.stringValue ?? "")
        try expectAtMost(["count", "explain", "pretty", "toArray"].contains(method) && !isMode ? 0 : 1, arguments, of: method)
    }

    /// The next method of a chain and its offset. A line that begins with a dot continues the chain only if a method of `find`
    /// follows; otherwise it is a command of its own.
    private mutating func link() throws(TextProblem) -> (method: String, start: Int)? {
        let before = scanner.position
        guard scanner.take(".") else {
            // A line break behind the call ends the command.
            scanner.position = before
            return nil
        }
        let isOnNewLine = scanner.bytes[before..<scanner.position].contains(10)
        let start = scanner.position
        let method = scanner.name()
        if isOnNewLine, method.map(ShellWords.chainMethods.contains) != true {
            scanner.position = before
            return nil
        }
        guard let method else { throw scanner.problem("expected a method, such as sort") }
        return (method, start)
    }
}
