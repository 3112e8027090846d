import Logging
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// Runs the manual compactions that COMPACT starts, one at a time, on a thread of their own: one can
/// take hours, so it neither holds a worker nor ends with its connection.
package final class Compactor: Sendable {
    /// What to compact. Without a database: the whole store.
    struct Scope: Equatable, Sendable {
        var database: String?
        var collection: String?
    }

    enum State: Sendable {
        case running, done, cancelled
        case failed(StorageError)
    }

    struct Job: Sendable {
        let id: UInt64
        let scope: Scope
        let compaction: ManualCompaction
        var state: State = .running
    }

    /// Ended jobs that are kept for clients that still poll them.
    private static let historyCount: Int = 16

    private let store: DocumentStore
    private let space: SpaceJob
    private let running: RunningOperations
    private let logger: Logger
    private let lock = NexaLock()
    // Guarded by `lock`. Only the last job can be running.
    nonisolated(unsafe) private var jobs: [Job] = []
    nonisolated(unsafe) private var thread: NexaThread?
    nonisolated(unsafe) private var isStopped: Bool = false

    init(_ store: DocumentStore, _ space: SpaceJob, running: RunningOperations, logger: Logger) {
        self.store = store
        self.space = space
        self.running = running
        self.logger = logger
    }

    subscript(id: UInt64) -> Job? { lock.withLock { jobs.last { $0.id == id } } }

    /// Starts a job. If one is running, returns that one instead, whatever its scope.
    func start(_ scope: Scope, _ compaction: ManualCompaction, user: String?) throws(DocumentError) -> Job {
        let job: Job? = lock.withLock {
            if isStopped { return nil }
            if let last = jobs.last, case .running = last.state { return last }
            // The previous thread has left its last critical section.
            thread.take()?.join()
            let job = Job(id: running.takeID(), scope: scope, compaction: compaction)
            let operation = RunningOperation(
                id: job.id, kind: "compaction", user: user, WorkContext(store.memory, .committed), kill: { compaction.cancel() })
            operation.update { ($0.state, $0.database, $0.collection) = (.running, scope.database ?? "", scope.collection ?? "") }
            running.add(operation)
            jobs = jobs.suffix(Self.historyCount) + [job]
            thread = NexaThread(name: "nexa-manual") { [self] in run(job, operation) }
            return job
        }
        guard let job else { throw DocumentError(.shuttingDown, "The node is shutting down") }
        return job
    }

    package func stop() {
        let thread: NexaThread? = lock.withLock {
            isStopped = true
            jobs.last?.compaction.cancel()
            return self.thread.take()
        }
        thread?.join()
    }

    private func run(_ job: Job, _ operation: RunningOperation) {
        var metadata: Logger.Metadata = ["operation": "\(job.id)"]
        metadata["database"] = job.scope.database.map { .string($0) }
        metadata["collection"] = job.scope.collection.map { .string($0) }
        logger.info("manual compaction started", metadata: metadata)
        let state: State
        do throws(StorageError) {
            try job.compaction.run()
            if job.scope.database == nil, !job.compaction.isCancelled { try space.shrinkLog() }
            state = job.compaction.isCancelled ? .cancelled : .done
            logger.info("manual compaction \(job.compaction.isCancelled ? "cancelled" : "finished")", metadata: metadata)
        } catch {
            state = .failed(error)
            metadata["reason"] = "\(error)"
            logger.warning("manual compaction failed", metadata: metadata)
        }
        running.remove(operation)
        lock.withLock { jobs[jobs.count - 1].state = state }
    }
}
