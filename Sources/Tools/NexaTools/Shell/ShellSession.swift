import ArgumentParser
import NexaBlockingClient
import NexaShell
import NexaWire

/// Runs shell commands against one node and prints their results.
///
/// Documents are written to standard output as they arrive, and all messages to standard error, so that the output can be
/// piped. A failed command throws; `execute` prints the error and throws an exit code.
struct ShellSession {
    let connection: FailoverConnection
    let results: Results
    var database: String
    var reads: ReadOptions
    var transaction: TransactionState = .idle
    /// The clusters of the COMMITs whose outcome is unknown. Any other would report them as lost.
    var unresolved: [(operationID: MessagePackValue, cluster: FailoverConnection)] = []
    var isTimed = false
    /// The number of documents that a find shows if it has no limit; nil: all.
    let findLimit: Int64?
    /// The number of documents per page on a terminal.
    static let page: Int64 = 20
    /// The query for the next page, which `it` requests.
    var pending: ShellCommand.Find?
    /// The number of script files that are being read, each loaded by the previous one.
    var scriptDepth = 0

    /// Options of all reads.
    struct ReadOptions {
        var concern: String?
        var stalenessMillisecondsMax: Int64?

        var fields: [MessagePackValue.Entry] {
            [
                concern.map { .init("read_concern", .string($0)) },
                stalenessMillisecondsMax.map { .init("max_staleness_ms", .int($0)) },
            ]
            .compactMap { $0 }
        }
    }

    /// Errors that do not come from the client.
    enum Failure: Error {
        case notFound(String)
        case duplicate(String)
        case usage(String)
        case file(String)
        case aborted(String)
    }

    init(
        _ connection: FailoverConnection, results: Results, database: String, reads: ReadOptions = ReadOptions(),
        findLimit: Int64?
    ) {
        self.connection = connection
        self.results = results
        self.database = database
        self.reads = reads
        self.findLimit = findLimit
    }

    /// Returns false if the shell is to end.
    mutating func run(_ command: ShellCommand) throws -> Bool {
        switch command {
        case .exit: return false
        case .help(let topic):
            guard let text = HelpText.text(topic) else {
                throw Failure.usage("no help about '\(topic!)'; there is \(HelpText.topics.joined(separator: ", "))")
            }
            results.say(text)
        case .currentDatabase: results.say(database)
        case .use(let name):
            database = name
            Console.note("using \(name)")
        case .setting(let setting): try change(setting)
        case .script(let path): return try runScript(path)
        default:
            if results.wouldOverwrite, let collection = command.queriedCollection {
                // Fails for a misspelt name, whose empty result would replace the file of `.output`.
                _ = try send(.collectionStats, [.init("collection", .string(collection))])
            }
            let start = ContinuousClock.now
            let count = try request(command)
            if isTimed { Console.note(Self.time(.now - start, count)) }
        }
        return true
    }

    /// Runs a command that sends requests. Returns the number of values that were shown.
    private mutating func request(_ command: ShellCommand) throws -> Int {
        switch command {
        case .ping: try show(try connection.request(.ping).payload)
        case .status: try show(try connection.request(.status).payload)
        case .showDatabases: try showNames(try connection.request(.listDatabases).payload, "databases")
        case .showCollections: try showNames(try send(.listCollections), "collections")
        case .showUsers: try showUsers(try connection.request(.listUsers).payload)
        case .showOperations: try showOperations()
        case .showSlowQueries: try showSlowQueries()
        case .showLoad: try showLoad()
        case .killOperation(let id): try killOperation(id)
        case .compact(let name): try show(try send(.compact, name.map { [.init("collection", .string($0))] } ?? []))
        case .databaseStats: try show(try send(.getDatabaseStats))
        case .dropDatabase(let options): try show(try send(.dropDatabase, [], options))
        case .createCollection(let name, let options):
            try show(try send(.createCollection, [.init("collection", .string(name))], options))
        case .begin(let options): try begin(options)
        case .commit(let options): try commit(options)
        case .abort(let options): try abort(options)
        case .raw(let type, let payload): try runRaw(type, payload)
        case .find(let find): try runFind(find)
        case .more: try runMore()
        default: try runOnCollection(command)
        }
    }

    // MARK: Requests

    /// A payload for the current database with `fields` and then `options`.
    func payload(_ fields: [MessagePackValue.Entry], _ options: MessagePackValue? = nil) -> MessagePackValue {
        .map([.init("database", .string(database))] + fields + (options?.mapValue ?? []))
    }

    /// Sends a request for the current database. NOT_FOUND and DUPLICATE are thrown as errors.
    func send(
        _ type: MessageType, _ fields: [MessagePackValue.Entry] = [], _ options: MessagePackValue? = nil
    ) throws -> MessagePackValue {
        let reply = try reply(to: type, payload(fields, options))
        if reply.isSlowDown { Console.note("the node asks for slower writes") }
        try Self.expectSuccess(reply)
        return reply.payload
    }

    static func expectSuccess(_ reply: Reply) throws(Failure) {
        switch reply.type {
        case .notFound: throw Failure.notFound(reply.payload["error"]?.stringValue ?? "Not found")
        case .duplicate: throw Failure.duplicate(reply.payload["error"]?.stringValue ?? "duplicate key")
        default: break
        }
    }

    /// Requests that drop or create a database, or that concern the whole node, must name theirs.
    private static func concernsCurrentDatabase(_ type: MessageType, _ payload: MessagePackValue) -> Bool {
        let kinds: [MessageType] = [
            .listCollections, .getDatabaseStats, .batchWrite, .getVectors, .createCollection, .dropCollection,
        ]
        return payload.mapValue != nil && (payload["collection"] != nil || kinds.contains(type))
            && ["database", "create_database", "drop_database"].allSatisfy { payload[$0] == nil }
    }

    private func runRaw(_ type: MessageType, _ given: MessagePackValue) throws -> Int {
        let payload: MessagePackValue = Self.concernsCurrentDatabase(type, given) ? self.payload([], given) : given
        // A page that is no stream comes as one map, with the token of the next page.
        let isPage = ![.null, false].contains(payload["page"] ?? .null) && payload["stream"] != true
        if type == .aggregate || (type == .query && !isPage) { return try query(payload, type: type) }
        let reply = try reply(to: type, payload)
        if reply.type != .success { Console.note(reply.type.name) }
        guard type.isWrite else { return try show(reply.payload) }
        let count: Int = try showWrite(type == .create ? Self.document(created: reply.payload) : reply.payload)
        try Self.expectSuccess(reply)
        return count
    }

    /// The response to a CREATE without the copy of the key that precedes `_id`. A stored document
    /// begins with `_id`; a response of only these two is that of `return: "id"`.
    static func document(created response: MessagePackValue) -> MessagePackValue {
        guard let entries = response.mapValue, entries.count > 2, entries[0].key == "id", entries[1].key == "_id" else {
            return response
        }
        return .map(Array(entries.dropFirst()))
    }

    /// Shows the response to a write, and then throws if it reports writes that were not applied.
    func showWrite(_ response: MessagePackValue) throws -> Int {
        let count: Int = try show(response)
        if let first = response["errors"]?.arrayValue?.first { throw ClientError.refused(Refusal(payload: first)) }
        if response["done"] == false, response["next"] != nil {
            throw Failure.aborted("the write is not finished: repeat it with its 'next' as 'start_after'")
        }
        return count
    }

    /// Shows the documents of a query as they arrive.
    func query(
        _ payload: MessagePackValue, type: MessageType = .query, _ each: (MessagePackValue) -> Bool = { _ in true }
    ) throws -> Int {
        return try results.write { writer in try documents(of: type, payload) { if each($0) { writer.add($0) } } }
    }

    // MARK: Results

    func show(_ value: MessagePackValue) throws -> Int { try results.write { $0.add(value) } }

    /// Shows the names in `field`: as JSON Lines the response is printed unchanged, in other modes the names are printed as
    /// lines or rows.
    private func showNames(_ payload: MessagePackValue, _ field: String) throws -> Int {
        guard results.mode != .jsonl, let list = payload.arrayValue ?? payload[field]?.arrayValue else {
            return try show(payload)
        }
        let names = list.map { $0.stringValue ?? $0["name"]?.stringValue ?? JSONText.write($0) }
        if results.mode == .json || results.mode == .line {
            for name in names { results.say(TerminalText.visible(name)) }
            return names.count
        }
        return try results.write { writer in for name in names { writer.add(["name": .string(name)]) } }
    }

    /// One row per user; as JSON Lines, the response of the node.
    private func showUsers(_ payload: MessagePackValue) throws -> Int {
        guard results.mode != .jsonl, let users = payload["users"]?.mapValue else { return try show(payload) }
        return try results.write { writer in
            for user in users { writer.add(.map([.init("user", user.key)] + (user.value.mapValue ?? []))) }
        }
    }

    private static func time(_ duration: Duration, _ count: Int) -> String {
        let seconds = Double(duration.components.seconds) + Double(duration.components.attoseconds) / 1e18
        let time = Console.fixed(seconds, 3) + " s"
        if count <= 1 { return time }
        let rate = UInt64(Double(count) / max(seconds, 0.000_001))
        return "\(Console.grouped(UInt64(count))) in \(time) (\(Console.grouped(rate))/s)"
    }
}
