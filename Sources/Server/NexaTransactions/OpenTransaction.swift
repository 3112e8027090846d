import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire
import NexaWorkspace
import Synchronization

/// A transaction from BEGIN until its client ends it. Safe to use from any thread.
///
///     active ──► committing ──► ended
///        └─── abort ────────────► ended: it holds no snapshot or memory, only the error to report
package final class OpenTransaction: Sendable {
    private enum State {
        case active(Transaction)
        /// Cannot be aborted, since the record may already be in the log.
        case committing(Transaction)
        case ended(DocumentError)
    }

    /// A transaction needs no grant of work memory up to this size; `max-transactions` bounds the sum.
    private static let allowanceByteCount: Int = 8 << 10

    /// Unique on the node; its id among the running operations.
    package let id: UInt64
    /// The leadership under which it began; nil on a follower or a standalone node.
    package let leadership: UInt64?
    package let isReadOnly: Bool
    /// Has its work memory and deadline.
    package let context: WorkContext
    /// What it has had its turn for. Later claims on these targets do not stop its commit, or else
    /// no transaction that outlasts its claim could commit.
    package let claimed: [RetryToken.Target]
    /// A statement has been admitted, so it stays on this cluster. Kept only with a directory.
    package let isPlaced = Atomic<Bool>(false)
    private let retry: RetryToken
    private let startedAt: UInt64 = MonotonicClock.nanoseconds()
    private let manager: TransactionManager
    private let didEnd: @Sendable () -> Void
    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var state: State
    nonisolated(unsafe) private var memory: MemoryReservation
    /// Whom its work memory is charged to, and how much.
    nonisolated(unsafe) private var charge: (database: String, byteCount: Int) = ("", 0)

    /// `deadline` is in `MonotonicClock`. `didEnd` is called once, when it stops being active.
    package init(
        _ transaction: Transaction, id: UInt64, leadership: UInt64?, retry: RetryToken, claimed: [RetryToken.Target],
        deadline: UInt64, _ manager: TransactionManager, _ accountant: MemoryAccountant, didEnd: @escaping @Sendable () -> Void
    ) throws(DocumentError) {
        try manager.admit()
        (self.id, self.leadership, self.retry, self.manager, self.didEnd) = (id, leadership, retry, manager, didEnd)
        (self.claimed, isReadOnly) = (claimed, transaction.isReadOnly)
        context = WorkContext(accountant, .committed, allowanceByteCount: Self.allowanceByteCount)
        context.deadline = deadline
        memory = MemoryReservation(context, for: "The transaction", code: .transactionTooLarge)
        state = .active(transaction)
    }

    deinit { end(.aborted, Self.notOpen) }

    var hasEnded: Bool { lock.withLock { if case .ended = state { true } else { false } } }

    package static var notOpen: DocumentError {
        DocumentError(.transactionAborted, "The transaction is not open on this connection: it has ended, or BEGIN has failed")
    }

    /// The transaction, if it is active and within its time; otherwise it is aborted.
    @discardableResult
    package func check() throws(DocumentError) -> Transaction { try check(then: { _ throws(DocumentError) in }) }

    /// Follows each statement or slice, since only those make it grow. Its work memory is charged to
    /// the `database` of the first one that needs any.
    package func checkSize(chargingTo database: () -> String) throws(DocumentError) {
        _ = try check(then: { transaction throws(DocumentError) in try enforceSize(of: transaction, database) })
    }

    @inline(__always)
    private func check(then enforce: (Transaction) throws(DocumentError) -> Void) throws(DocumentError) -> Transaction {
        do throws(DocumentError) {
            return try lock.withLock { () throws(DocumentError) in
                switch state {
                case .active(let transaction):
                    if MonotonicClock.nanoseconds() >= context.deadline { throw timeout }
                    if let name = transaction.invalidated { throw error(for: TransactionConflict(name, .catalog)) }
                    try enforce(transaction)
                    return transaction
                case .committing: throw Self.notOpen
                case .ended(let error): throw error
                }
            }
        } catch {
            abort(error)
            throw error
        }
    }

    private func enforceSize(of transaction: Transaction, _ database: () -> String) throws(DocumentError) {
        let (written, read): (Int, Int) = (transaction.workspace.writes.byteCount, transaction.readByteCount)
        if written > manager.writeByteCountMax {
            throw Self.tooLarge("writes", manager.writeByteCountMax, "transaction-write-bytes", "split it")
        }
        if read > manager.readByteCountMax {
            throw Self.tooLarge(
                "read keys", manager.readByteCountMax, "transaction-read-bytes", "read fewer documents, or make it read-only")
        }
        try memory.grow(to: written + read)
        guard written + read > Self.allowanceByteCount, case let added = context.memoryByteCount - charge.byteCount, added > 0
        else { return }
        if charge.byteCount == 0 { charge.database = database() }
        try manager.charge(added, to: charge.database, capacity: context.accountant.policy.capacity)
        charge.byteCount += added
    }

    /// Ends an active transaction because of `cause`, which later requests report.
    package func abort(_ cause: DocumentError) {
        switch cause.code {
        case .transactionConflict: end(.conflict, cause, unlessCommitting: true)
        case .transactionLost, .transactionAborted, .transactionTimeout, .transactionTooLarge:
            end(.aborted, cause, unlessCommitting: true)
        default:
            let error = DocumentError(
                .transactionAborted, "The transaction was aborted by an earlier error: \(cause.message)",
                details: [.init("cause", .string(cause.code.rawValue))])
            end(.aborted, error, unlessCommitting: true)
        }
    }

    func expire(at now: UInt64) { if now >= context.deadline { abort(timeout) } }

    /// Runs `commit`, during which nothing else can end the transaction. It stays active only if that
    /// throws a deferral.
    package func committing<Result>(_ commit: (Transaction) throws(DocumentError) -> Result) throws(DocumentError) -> Result {
        let transaction: Transaction = try check()
        try lock.withLock { () throws(DocumentError) in
            if case .ended(let error) = state { throw error }
            guard case .active = state else { invariantViolated("a transaction commits once") }
            state = .committing(transaction)
        }
        do throws(DocumentError) {
            let result: Result = try commit(transaction)
            invariant(!hasEnded, "nothing aborts a transaction while it commits")
            end(.committed, Self.notOpen)
            return result
        } catch {
            if error.isDeferral {
                invariant(!hasEnded, "an ended transaction does not become active again")
                lock.withLock { state = .active(transaction) }
            } else {
                end(error.code == .transactionConflict ? .conflict : .aborted, error)
            }
            throw error
        }
    }

    private func end(_ result: TransactionManager.Result, _ error: DocumentError, unlessCommitting: Bool = false) {
        // The workspace is freed outside the lock.
        let ended: State? = lock.withLock {
            if case .ended = state { return nil }
            if case .committing = state, unlessCommitting { return nil }
            defer { state = .ended(error) }
            memory.shrink()
            if charge.byteCount > 0 { manager.refund(charge.byteCount, to: charge.database) }
            context.finish()
            return state
        }
        guard ended != nil else { return }
        manager.claims.release(id)
        manager.didEnd(result)
        didEnd()
    }

    // MARK: Errors

    package func error(for conflict: TransactionConflict) -> DocumentError {
        var token: RetryToken = retry
        token.add(conflict, nanoseconds: MonotonicClock.nanoseconds() &- startedAt)
        var details: [MessagePackValue.Entry] = [.init("retryable", .bool(true)), .init("retry", .binary(token.encoded))]
        if let name = conflict.collection {
            details += [.init("database", .string(name.database)), .init("collection", .string(name.collection))]
        }
        let collection: String =
            conflict.collection.map { "collection '\($0.collection)'" } ?? "a collection or index that it uses"
        let reason: String
        switch conflict.cause {
        case .document(let key), .scanned(let key):
            reason = "a concurrent write of document '\(key)' in \(collection)"
            details.append(.init("id", key.value))
        case .index(let name):
            reason = "a concurrent write in the range that it read of index '\(name)' in \(collection)"
            details.append(.init("index", .string(name)))
        case .catalog: reason = "the drop or change of \(collection)"
        }
        return DocumentError(.transactionConflict, "The transaction conflicts with \(reason): run it again", details: details)
    }

    private var timeout: DocumentError {
        let milliseconds: UInt64 = (context.deadline - min(startedAt, context.deadline) + 500_000) / 1_000_000
        return DocumentError(
            .transactionTimeout, "The transaction was open for more than \(milliseconds) ms (timeout_ms or transaction-timeout)",
            details: [.init("limit", .uint(milliseconds)), .init("setting", "transaction-timeout")])
    }

    private static func tooLarge(_ what: String, _ limit: Int, _ setting: String, _ remedy: String) -> DocumentError {
        DocumentError(
            .transactionTooLarge, "The transaction's \(what) exceed \(limit) bytes (\(setting)): \(remedy)",
            details: [.init("limit", .int(Int64(limit))), .init("setting", .string(setting))])
    }
}
