import NexaWire

/// Parses the shell's language: a few words (`show`, `use`, ...), settings that begin with a dot, calls
/// `db.COLLECTION.METHOD(...)` with chained methods, and messages by name. It resembles the MongoDB shell, but is not
/// JavaScript: there are no variables, functions or operators.
package struct ShellParser {
    var scanner: RelaxedJSON

    private init(_ text: String) { scanner = RelaxedJSON(text) }

    /// Parses all statements in `text`: one a line, or separated by `;`. Inside brackets a statement may contain line breaks.
    package static func parse(_ text: String) throws(TextProblem) -> [ShellCommand] {
        var parser = ShellParser(text)
        var commands: [ShellCommand] = []
        while true {
            parser.scanner.skipSpace()
            while parser.scanner.take(";") { parser.scanner.skipSpace() }
            if parser.scanner.isAtEnd { return commands }
            commands.append(try parser.statement())
            try parser.expectEnd()
        }
    }

    /// Checks that the statement ends here: with a line break, a `;` or the end of the text.
    private mutating func expectEnd() throws(TextProblem) {
        let before = scanner.position
        scanner.skipSpace()
        if scanner.isAtEnd || scanner.next == UInt8(ascii: ";") { return }
        guard scanner.bytes[before..<scanner.position].contains(10) else {
            throw scanner.problem("expected the end of the command")
        }
    }

    mutating func statement() throws(TextProblem) -> ShellCommand {
        let start = scanner.position
        if scanner.take(".") { return try dotCommand(at: start) }
        guard let word = scanner.name() else { throw scanner.problem("expected a command; try help") }
        switch word {
        case "help":
            let topics: [String] = try wordsOfLine()
            guard topics.count <= 1 else { throw scanner.problem("help takes one topic", at: start) }
            return .help(topic: topics.first)
        case "exit", "quit": return .exit
        case "it": return .more
        case "ping": return .ping
        case "status": return .status
        case "show": return try show()
        case "use":
            let start = scanner.position
            guard let name = try nameOrText() else { throw scanner.problem("use needs the name of a database") }
            return .use(try notEmpty(name, "the name of the database", at: start))
        case "begin", "BEGIN": return try transactionStatement(.begin, at: start)
        case "commit", "COMMIT": return try transactionStatement(.commit, at: start)
        case "abort", "ABORT": return try transactionStatement(.abort, at: start)
        case "db": return try database()
        default:
            // CURSOR_CREDIT has no answer to show.
            guard let type = MessageType.allCases.first(where: { $0.isRequest && $0 != .cursorCredit && $0.name == word }) else {
                throw unknown("command", word, among: ShellWords.commands + ShellWords.messages, at: start)
            }
            let payload = try payload()
            try checkFields(payload, of: type, at: start)
            return .raw(type, payload)
        }
    }

    /// The error for an unknown word, with a suggestion.
    func unknown(_ kind: String, _ word: String, among words: [String], at offset: Int) -> TextProblem {
        let hint = ShellWords.nearest(to: word, among: words).map { "did you mean \($0)?" } ?? "try help"
        return scanner.problem("unknown \(kind) '\(word)'; \(hint)", at: offset)
    }

    private mutating func show() throws(TextProblem) -> ShellCommand {
        scanner.skipSpace()
        let start = scanner.position
        switch scanner.name() {
        case "dbs", "databases": return .showDatabases
        case "collections", "tables": return .showCollections
        case "users": return .showUsers
        case "operations": return .showOperations
        case "load": return .showLoad
        case "slow":
            scanner.skipSpace()
            guard scanner.name() == "queries" else { throw scanner.problem("expected 'show slow queries'", at: start) }
            return .showSlowQueries
        case let word?: throw unknown("list", word, among: ShellWords.showable, at: start)
        case nil: throw scanner.problem("show databases, collections, users, operations, slow queries or load", at: start)
        }
    }

    /// Reads the payload after the name of a message; an empty map if there is none.
    mutating func payload() throws(TextProblem) -> MessagePackValue {
        let before = scanner.position
        scanner.skipSpace()
        let isOnSameLine = !scanner.bytes[before..<scanner.position].contains(10)
        guard isOnSameLine, let byte = scanner.next, byte != UInt8(ascii: ";") else {
            // The line break ends the statement.
            scanner.position = before
            return [:]
        }
        return try scanner.value()
    }

    mutating func nameOrText() throws(TextProblem) -> String? {
        scanner.skipSpace()
        if scanner.next == UInt8(ascii: "\"") || scanner.next == UInt8(ascii: "'") { return try scanner.quoted() }
        return scanner.name()
    }
}
