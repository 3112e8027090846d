import ArgumentParser
import NexaBlockingClient
import NexaShell
import NexaWire

/// `begin`, `commit` and `abort`, and the routing of the requests in between.
///
/// Invariant: from `begin` until `commit` or `abort`, no request reads or writes documents outside
/// the transaction. As in PostgreSQL, a failed statement leaves it aborted, and later statements
/// are rejected, so the rest of a pasted block neither runs on its own nor commits a part.
extension ShellSession {
    enum TransactionState {
        case idle
        case open(BlockingTransaction)
        case aborted
    }

    /// Requests that only describe the node or its catalog. They run outside an open transaction.
    private static let descriptive: Set<MessageType> = [
        .ping, .status, .listDatabases, .listCollections, .listIndexes, .listUsers, .collectionStats, .getDatabaseStats,
        .listOperations, .killOperation, .slowQueries, .collectionLoad, .splitPoints,
    ]

    var prompt: String {
        switch transaction {
        case .idle: database + "> "
        case .open(let open): database + (open.isReadOnly ? " (read only)> " : " (transaction)> ")
        case .aborted: database + " (aborted)> "
        }
    }

    /// The options of a read. Those of a transaction were given to BEGIN.
    var readFields: [MessagePackValue.Entry] {
        if case .idle = transaction { reads.fields } else { [] }
    }

    // MARK: Statements

    mutating func begin(_ options: MessagePackValue) throws -> Int {
        guard case .idle = transaction else { throw Failure.usage("a transaction has already begun: commit or abort it") }
        // If this fails, the statements that were meant for the transaction must not run.
        transaction = .aborted
        var fields: [MessagePackValue.Entry] = options.mapValue ?? []
        if options["read_only"] == true {
            // COMMIT satisfies every other read concern.
            guard reads.concern != "linearizable" else {
                throw Failure.usage("'begin read only' may run on a follower: use 'begin' for linearizable reads")
            }
            if options["max_staleness_ms"] == nil { fields += reads.fields.filter { $0.key == "max_staleness_ms" } }
        }
        transaction = .open(try BlockingTransaction(on: connection, database: database, options: .map(fields)))
        return 0
    }

    mutating func commit(_ options: MessagePackValue) throws -> Int {
        if case .idle = transaction, options["op_id"] != nil, options["txn"] == nil {
            let cluster: FailoverConnection = unresolved.last { $0.operationID == options["op_id"] }?.cluster ?? connection
            return try show(try cluster.request(.commit, options).payload)
        }
        if case .aborted = transaction {
            transaction = .idle
            throw Failure.aborted("the transaction was aborted: nothing is committed")
        }
        guard let open = try openTransaction(for: options) else { throw Self.noTransaction }
        transaction = .idle
        switch try open.commit(options: options) {
        case .committed(let response): return try show(response)
        case .unknown(let operationID, let cause):
            Console.complain("it is unknown whether the transaction has committed: \(cause)")
            if let operationID {
                unresolved.append((operationID, open.cluster))
                let place: String = open.cluster === connection ? "" : ", here or in a shell on \(open.cluster.endpoint)"
                Console.note("to find out\(place): commit \(JSONText.write(["op_id": operationID]))")
            }
            throw ToolExit.unavailable
        }
    }

    mutating func abort(_ options: MessagePackValue) throws -> Int {
        if case .idle = transaction { throw Self.noTransaction }
        if case .open = transaction { try openTransaction(for: options)?.abort() }
        transaction = .idle
        return 0
    }

    /// Called after a statement has failed.
    mutating func failTransaction() {
        guard case .open(let open) = transaction else { return }
        open.abort()
        transaction = .aborted
        Console.note("the transaction is aborted: nothing is committed")
    }

    /// Called when the shell ends. Throws if a transaction was left unfinished.
    mutating func finish() throws(ExitCode) {
        if case .idle = transaction { return }
        if case .open(let open) = transaction { open.abort() }
        transaction = .idle
        Console.complain("the shell ends inside a transaction: nothing is committed")
        throw ToolExit.failed
    }

    // MARK: Routing

    func reply(to type: MessageType, _ payload: MessagePackValue) throws -> Reply {
        guard !Self.descriptive.contains(type), let open = try openTransaction(for: payload) else {
            return try connection.request(type, payload)
        }
        let reply: Reply = try open.request(type, payload)
        // Also for a request by name, whose response is otherwise only shown.
        if type.isWrite { try Self.expectSuccess(reply) }
        return reply
    }

    func documents(of type: MessageType, _ payload: MessagePackValue, _ body: (MessagePackValue) -> Void) throws {
        if let open = try openTransaction(for: payload) {
            _ = try open.query(payload, type: type, body)
        } else {
            _ = try connection.query(payload, type: type, body)
        }
    }

    /// The transaction that a request belongs to, or nil if none has begun.
    private func openTransaction(for payload: MessagePackValue) throws(Failure) -> BlockingTransaction? {
        switch transaction {
        case .idle:
            guard payload["txn"] == nil else { throw Self.noTransaction }
            return nil
        case .open(let open):
            guard payload["txn"] ?? open.number == open.number else {
                throw .usage("the open transaction has the number \(JSONText.write(open.number))")
            }
            return open
        case .aborted: throw .aborted("the transaction is aborted: statements are rejected until you type abort")
        }
    }

    private static var noTransaction: Failure { .usage("no transaction is open: begin starts one") }
}
