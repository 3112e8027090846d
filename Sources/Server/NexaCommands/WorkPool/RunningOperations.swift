import NIOCore
import NexaDocumentModel
import NexaQuery
import NexaSystem

/// A request in the work pool, a transaction or a background job, as LIST_OPERATIONS shows it. Safe to use from
/// any thread.
package final class RunningOperation: Sendable {
    package enum State: String, Sendable {
        /// Waits for a thread.
        case queued
        case running
        case waitingForMemory = "waiting for memory"
        /// Waits for a log position, the leader, an index build or flow control.
        case waiting
        /// A stream whose client has not asked for the next chunk, or an open transaction.
        case idle
    }

    /// The mutable state. Names are empty until the request is parsed.
    package struct Status: Sendable {
        package var state: State = .queued
        package var database: String = ""
        package var collection: String = ""
        /// The query plan; nil if it is unknown or there is none.
        package var plan: QueryPlan?
        package var examinedCount: Int = 0
        /// Index entries examined.
        package var entryCount = 0
        /// Rows returned, or documents modified.
        package var resultCount: Int = 0
        /// The documents that it would have read with an ideal index.
        var neededCount: Int = 0
        /// Its pipeline keeps a key order that no stage asks for.
        var retainsKeyOrder: Bool = false
        /// The snapshot that it holds for as long as its client likes.
        var snapshotLSN: LSN?
    }

    package let id: UInt64
    /// The name of the message type, or of the job.
    package let kind: String
    /// Nil on a node without accounts, and for background jobs.
    package let user: String?
    package let client: SocketAddress?
    /// In `MonotonicClock`.
    package let startedAt: UInt64
    /// Has its memory, temporary files and deadline.
    package let context: WorkContext
    /// Ends it; nil: it cannot be killed.
    package let kill: (@Sendable () -> Void)?
    private let lock = NexaLock()
    nonisolated(unsafe) private var current = Status()  // guarded by `lock`

    package init(
        id: UInt64, kind: String, user: String? = nil, client: SocketAddress? = nil, _ context: WorkContext,
        kill: (@Sendable () -> Void)?
    ) {
        self.id = id
        self.kind = kind
        self.user = user
        self.client = client
        self.context = context
        self.kill = kill
        startedAt = MonotonicClock.nanoseconds()
    }

    /// Ends it with `error` instead of that of KILL_OPERATION.
    func revoke(_ error: DocumentError) {
        context.revoke(error)
        kill?()
    }

    package var status: Status { lock.withLock { current } }

    var examined: (documents: Int, entries: Int) { lock.withLock { (current.examinedCount, current.entryCount) } }

    package func update(_ change: (inout Status) -> Void) { lock.withLock { change(&current) } }
}

/// The node's running operations. Requests that an event loop completes by itself never appear
/// here.
package final class RunningOperations: Sendable {
    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var operations: [UInt64: RunningOperation] = [:]
    /// Starts at a random number, so that an id from another node or an earlier run is unlikely to
    /// name an operation here.
    nonisolated(unsafe) private var lastID: UInt64 = .random(in: 1...9_000) * 1_000_000

    package init() {}

    package func takeID() -> UInt64 {
        lock.withLock {
            lastID += 1
            return lastID
        }
    }

    package func add(_ operation: RunningOperation) { lock.withLock { operations[operation.id] = operation } }

    package func remove(_ operation: RunningOperation) { remove(operation.id) }

    func remove(_ id: UInt64) { _ = lock.withLock { operations.removeValue(forKey: id) } }

    package subscript(id: UInt64) -> RunningOperation? { lock.withLock { operations[id] } }

    /// Oldest first.
    package var all: [RunningOperation] { lock.withLock { Array(operations.values) }.sorted { $0.id < $1.id } }
}
