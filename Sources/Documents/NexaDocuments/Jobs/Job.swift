import Logging
import NexaDocumentModel

/// Background work that `JobScheduler` runs in time slices. A job is used by one thread at a time,
/// not always the same one.
package protocol Job: AnyObject {
    var priority: JobPriority { get }
    /// The database whose share of the threads it uses; empty for the node's own work.
    var database: String { get }
    /// What it is doing; nil while it is idle.
    var progress: JobProgress? { get }

    /// Works for a few milliseconds. It never waits for time or memory, but returns. An error is
    /// logged, and the job is retried a second later.
    func step() throws(DocumentError) -> JobStep
}

extension Job {
    package var database: String { "" }
    package var progress: JobProgress? { nil }
}

/// Each priority has its own threads, so a job delays only those of the same one.
package enum JobPriority: Int, CaseIterable, Sendable {
    /// Frees disk space or starts other jobs. It never commits, so no write stall can block it.
    case system
    /// Writers wait when it falls behind.
    case foreground
    case bulk
    /// Nothing waits for it.
    case idle
}

package enum JobStep: Equatable, Sendable {
    /// There is more to do.
    case worked
    case waitingForMemory
    case sleep(nanoseconds: UInt64)
    /// Sleeps until the next multiple of the period, so that many idle jobs share one wake-up.
    case poll(periodNanoseconds: UInt64)
    /// The job of an index is woken by changes of its collection.
    case sleepUntilWoken
    case done

    /// The usual period.
    package static let idle = JobStep.poll(periodNanoseconds: 500_000_000)
}

/// A job's entry in LIST_OPERATIONS.
package struct JobProgress {
    package let kind: String
    package let collection: Collection?
    package let documentCount: Int
    package let memory: JobMemory?
    /// Recurring work is listed only once it has run for a second.
    package let isRoutine: Bool

    package init(
        _ kind: String, of collection: Collection? = nil, documentCount: Int = 0, memory: JobMemory? = nil, isRoutine: Bool
    ) {
        self.kind = kind
        self.collection = collection
        self.documentCount = documentCount
        self.memory = memory
        self.isRoutine = isRoutine
    }
}

/// What a node provides to its jobs.
package struct JobHost: Sendable {
    package let store: DocumentStore
    package let logger: Logger
    /// The helpers of parallel scans, if any.
    package let parallelism: Parallelism?
    /// Whether this node may write: it is standalone or the leader.
    package let isLeader: @Sendable () -> Bool

    package init(_ store: DocumentStore, logger: Logger, parallelism: Parallelism?, isLeader: @escaping @Sendable () -> Bool) {
        self.store = store
        self.logger = logger
        self.parallelism = parallelism
        self.isLeader = isLeader
    }
}
