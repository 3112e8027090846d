import NexaDocumentModel
import NexaSettings
import NexaWire
import Synchronization

/// What the transactions of a node share: limits, claims and counters.
package final class TransactionManager: Sendable {
    package enum Result: String, CaseIterable, Sendable {
        case committed, conflict, aborted
    }

    package let claims: Claims
    package let timeout: TimeLimit
    package let readByteCountMax: Int
    let writeByteCountMax: Int
    package let openCountMax: Int
    private let open: Atomic<Int> = Atomic(0)
    /// The work memory of transactions. No database has an entry of 0.
    private let memory = Mutex<(byDatabase: [String: Int], byteCount: Int)>(([:], 0))
    private let committed: Atomic<Int> = Atomic(0)
    private let conflicts: Atomic<Int> = Atomic(0)
    private let aborted: Atomic<Int> = Atomic(0)

    package init(_ configuration: ServerConfiguration) {
        claims = Claims(waiterCountMax: configuration.transactionCountMax)
        timeout = configuration.transactionLimit
        readByteCountMax = configuration.transactionReadByteCount.value
        writeByteCountMax = configuration.transactionWriteByteCount.value
        openCountMax = configuration.transactionCountMax
    }

    package var openCount: Int { open.load(ordering: .relaxed) }

    package func count(of result: Result) -> Int {
        switch result {
        case .committed: committed.load(ordering: .relaxed)
        case .conflict: conflicts.load(ordering: .relaxed)
        case .aborted: aborted.load(ordering: .relaxed)
        }
    }

    func didEnd(_ result: Result) {
        release()
        switch result {
        case .committed: committed.add(1, ordering: .relaxed)
        case .conflict: conflicts.add(1, ordering: .relaxed)
        case .aborted: aborted.add(1, ordering: .relaxed)
        }
    }

    func admit() throws(DocumentError) {
        guard open.add(1, ordering: .relaxed).newValue > openCountMax else { return }
        release()
        throw DocumentError(
            .overloaded, "The node has \(openCountMax) open transactions (max-transactions)",
            details: [.init("limit", .int(Int64(openCountMax))), .init("setting", "max-transactions")])
    }

    /// Nothing takes memory back from a transaction, and its client may be idle. So those of a database
    /// get at most three times what all transactions leave of `capacity`: a dynamic threshold, which for
    /// one database alone is the three quarters that one request may use.
    func charge(_ byteCount: Int, to database: String, capacity: Int) throws(DocumentError) {
        try memory.withLock { memory throws(DocumentError) in
            let own: Int = memory.byDatabase[database, default: 0] + byteCount
            guard own <= 3 * (capacity - memory.byteCount - byteCount) else {
                throw DocumentError(
                    .overloaded, "The transactions of database '\(database)' have their share of the work memory (memory)",
                    details: [.init("limit", .int(Int64(capacity))), .init("setting", "memory")])
            }
            memory.byDatabase[database] = own
            memory.byteCount += byteCount
        }
    }

    func refund(_ byteCount: Int, to database: String) {
        memory.withLock { memory in
            let own: Int = memory.byDatabase[database, default: 0] - byteCount
            precondition(own >= 0, "only what was charged is refunded")
            memory.byDatabase[database] = own > 0 ? own : nil
            memory.byteCount -= byteCount
        }
    }

    private func release() { open.subtract(1, ordering: .relaxed) }
}
