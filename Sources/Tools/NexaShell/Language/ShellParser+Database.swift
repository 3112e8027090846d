import NexaWire

/// Parses statements that begin with `db`: calls on the database, and the name of a collection.
extension ShellParser {
    mutating func database() throws(TextProblem) -> ShellCommand {
        if scanner.next == UInt8(ascii: "[") {
            try scanner.expect("[", "")
            let start = scanner.position
            let collection = try notEmpty(try scanner.quoted(), "the name of the collection", at: start)
            try scanner.expect("]", "after the name of the collection")
            return try collectionCall(collection)
        }
        guard scanner.next == UInt8(ascii: ".") else { return .currentDatabase }
        try scanner.expect(".", "")
        let start = scanner.position
        guard let word = scanner.name() else { throw scanner.problem("expected the name of a collection after 'db.'") }
        if scanner.next != UInt8(ascii: "(") { return try collectionCall(try restOfName(word)) }
        let arguments = try arguments()
        switch word {
        case "createCollection": return try createCollection(arguments)
        case "renameDatabase": return try renameDatabase(arguments)
        case "runCommand": return try runCommand(arguments)
        case "getCollectionInfos":
            try expectAtMost(1, arguments, of: word)
            try expectKnown(arguments.value(0) ?? [:], "filter of \(word)", among: ["name"], at: arguments.offset)
            guard let filter = arguments.value(0), filter != [:] else { return .describe(collection: nil) }
            guard let name = filter["name"]?.stringValue else {
                throw scanner.problem("the filter of \(word) is {name: \"COLLECTION\"}", at: arguments.offset)
            }
            return .describe(collection: name)
        case "getCollection":
            try expectAtMost(1, arguments, of: word)
            return try collectionCall(try text(arguments, 0, "the name of the collection"))
        case "dropDatabase":
            try expectNoName(arguments, "db.dropDatabase()", "the database in use")
            return .dropDatabase(options: try options(arguments, 0, of: word, Self.writeOptions))
        case "stats", "getCollectionNames":
            try expectAtMost(0, arguments, of: word)
            return word == "stats" ? .databaseStats : .showCollections
        case "currentOp":
            try expectAtMost(0, arguments, of: word)
            return .showOperations
        case "compact":
            try expectAtMost(0, arguments, of: word)
            return .compact(collection: nil)
        case "killOp":
            try expectAtMost(1, arguments, of: word)
            return .killOperation(UInt64(try number(arguments)))
        default: throw unknown("method of a database", word, among: ShellWords.databaseMethods, at: start)
        }
    }

    /// Reads the rest of a collection's name, which may contain dots. The last part before the parenthesis is the method.
    private mutating func restOfName(_ first: String) throws(TextProblem) -> String {
        var name = first
        while true {
            let before = scanner.position
            guard scanner.take("."), let part = scanner.name() else {
                throw scanner.problem("expected '.' and a method, as in db.\(name).find()")
            }
            if scanner.next == UInt8(ascii: "(") {
                scanner.position = before
                return name
            }
            name += "." + part
        }
    }
}
