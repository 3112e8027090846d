// Requests with `txn`. They run through their ordinary handlers, with the transaction in their
// `Call`. Their results are provisional, so their responses wait for nothing and have no token.

import NexaDocumentModel
import NexaDocuments
import NexaTransactions
import NexaWire
import Synchronization

struct Statements: RequestHandler {
    let executor: Executor

    @inline(never)
    func execute(
        _ call: inout Call, _ payload: Bytes, _ session: inout Session, _ task: PoolTask?, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        guard let table = session.transactions else {
            throw DocumentError(
                .unsupported, "'txn' needs the feature \"transactions\" in CONNECT", details: [.init("field", "txn")])
        }
        guard var reader = fields.raw(.txn).map({ MessagePackReader($0) }), let number = try? reader.readUInt64() else {
            let error: DocumentError = DocumentError.badField(.txn, "'txn' must be the number of a transaction")
            if call.type.isWrite { table.abortAll(error) }
            throw error
        }
        executor.transactionNumber = number
        if !mayBlock, table.hasOffloaded(number) { throw .mustOffload }
        if fields.needsCheck, [.begin, .commit, .abort].contains(call.type) {
            do throws(DocumentError) { try checkFields(payload, as: call.type) } catch {
                table[number]?.abort(error)
                table[number] = nil
                throw error
            }
        }
        switch call.type {
        case .begin: return try executor.transactionCommands.begin(number, in: table, &call, payload, session, output)
        case .commit: return try executor.transactionCommands.commit(number, in: table, &call, session, output)
        case .abort: return executor.transactionCommands.abort(number, in: table, call, session, output)
        default: break
        }
        guard let open = table[number] else { throw OpenTransaction.notOpen }
        call.wantsToken = false
        defer { call.concern = nil }
        let outcome: Outcome = try run(in: open, call.type) { transaction throws(DocumentError) in
            call.transaction = transaction
            defer { call.transaction = nil }
            try checkStatement(call.type, payload)
            try executor.admit(&call, payload, session, task, isStatement: true)
            if executor.membership.directory != nil { open.isPlaced.store(true, ordering: .relaxed) }
            return try executor.dispatch(&call, payload, &session, nil, output)
        } database: {
            fields.databaseOfCollection(session)
        }
        if case .responded = outcome { return .responded(hold: 0, commitCount: 0) }
        if case .work(let work) = outcome { work.transaction = open }
        return outcome
    }

    /// Runs a statement, or one slice of it. A write that fails aborts the transaction, because part
    /// of it may be buffered.
    func run<Result>(
        in open: OpenTransaction, _ type: MessageType, _ body: (Transaction) throws(DocumentError) -> Result,
        database: () -> String
    ) throws(DocumentError) -> Result {
        let transaction: Transaction = try open.check()
        defer { withExtendedLifetime(transaction) {} }
        do throws(DocumentError) {
            if type.isWrite, transaction.isReadOnly {
                throw DocumentError(.badRequest, "\(type.name) cannot be part of a read-only transaction")
            }
            let result: Result = try body(transaction)
            try open.checkSize(chargingTo: database)
            return result
        } catch {
            if error.isDeferral { throw error }
            if let name = transaction.changedCollection(causing: error) {
                open.abort(open.error(for: TransactionConflict(name, .catalog)))
            }
            try open.checkSize(chargingTo: database)
            let error: DocumentError = error.code == .notLeader ? TransactionCommands.leadershipChanged : error
            if type.isWrite { open.abort(error) }
            throw error
        }
    }

    private func checkStatement(_ type: MessageType, _ payload: Bytes) throws(DocumentError) {
        switch type {
        case .read, .multiRead, .query, .count, .distinct, .aggregate, .update, .delete, .batchWrite, .updateByFilter,
            .deleteByFilter:
            break
        case .create: if fields.has(.createDatabase) { throw Self.notTransactional("Creating a database") }
        case .explain:
            let hasTarget: Bool = try VectorOptions(fields, payload).hasTarget
            if hasTarget || fields.has(.vector) || SearchFields.hasText(fields, payload) {
                throw Self.notTransactional("EXPLAIN of a search")
            }
        default: throw Self.notTransactional(type.name)
        }
        for field in [RequestField.after, .maxStalenessMilliseconds, .readConcern] where fields.raw(field) != nil {
            throw DocumentError.badField(field, "A request in a transaction takes no '\(field.name)': BEGIN fixes the snapshot")
        }
        for field in [RequestField.opID, .writeConcern, .durability] where fields.raw(field) != nil {
            throw DocumentError.badField(field, "A request in a transaction takes no '\(field.name)': give it to COMMIT")
        }
    }

    static func notTransactional(_ what: String) -> DocumentError {
        DocumentError(.unsupported, "\(what) cannot be part of a transaction", details: [.init("field", "txn")])
    }

    /// Delays a write outside transactions, once, while a starving transaction claims what it may
    /// write.
    @inline(never)
    func yieldToClaims(_ call: inout Call, _ session: Session) throws(DocumentError) {
        guard !call.wait.isDelayed,
            [.create, .update, .delete, .batchWrite, .channelWrite, .updateByFilter, .deleteByFilter].contains(call.type)
        else { return }
        let names: CollectionNames = fields.requestedNames(session)
        let key: Bytes? = call.type == .update || call.type == .delete ? try? fields.requiredKey("") : nil
        let claim = executor.claims.first { target in
            target.collection.database == names.database
                && (fields.has(.operations) || target.collection.collection == names.collection)
                && (key.flatMap { target.key?.bytes.elementsEqual($0) } ?? true)
        }
        guard let claim else { return }
        throw call.waiting(for: .time, until: claim.end)
    }
}
