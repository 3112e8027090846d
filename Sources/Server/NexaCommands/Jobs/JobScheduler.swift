import Logging
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire
import Synchronization

/// Runs a node's background jobs in time slices, lists them in LIST_OPERATIONS, and retries them
/// after errors. Each priority has its own threads, which start with its first job.
///
/// A job that becomes due waits for at most one slice of each other database, for each job of its
/// own that was due before it.
package final class JobScheduler: Sendable {
    /// A scheduled job. `@unchecked Sendable`: `JobQueue` hands it to one thread at a time.
    package final class Handle: Hashable, @unchecked Sendable {
        fileprivate let priority: JobPriority
        fileprivate let database: String
        /// Nil once it is done.
        fileprivate var job: (any Job)?
        fileprivate var listed: (operation: RunningOperation, collection: Collection?)?
        /// Since when it has reported progress without a break.
        fileprivate var activeSince: UInt64?
        private let done = Atomic<Bool>(false)

        /// The job first runs after `wake`.
        init(_ job: any Job) {
            self.job = job
            (priority, database) = (job.priority, job.database)
        }

        var isDone: Bool { done.load(ordering: .acquiring) }

        fileprivate func end() {
            job = nil
            done.store(true, ordering: .releasing)
        }

        package static func == (left: Handle, right: Handle) -> Bool { left === right }
        package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
    }

    /// `@unchecked Sendable`: guarded by `condition`.
    private final class Lane: @unchecked Sendable {
        let condition = NexaCondition()
        var queue = JobQueue<Handle>(database: \.database)
        var threads: [NexaThread] = []
    }

    private static let sliceNanoseconds: UInt64 = 10_000_000
    private static let memoryPollNanoseconds: UInt64 = 10_000_000
    private static let retryNanoseconds: UInt64 = 1_000_000_000
    /// See `JobProgress.isRoutine`.
    private static let routineNanoseconds: UInt64 = 1_000_000_000

    private let lanes = JobPriority.allCases.map { _ in Lane() }
    private let isStopped = Atomic<Bool>(false)
    private let accountant: MemoryAccountant
    private let running: RunningOperations
    private let logger: Logger

    package init(_ accountant: MemoryAccountant, running: RunningOperations, logger: Logger) {
        self.accountant = accountant
        self.running = running
        self.logger = logger
    }

    @discardableResult
    package func add(_ job: any Job) -> Handle {
        let handle = Handle(job)
        wake(handle)
        return handle
    }

    /// Ends the job's sleep. Does nothing after `stop`.
    package func wake(_ handle: Handle) {
        let (lane, threads) = (lanes[handle.priority.rawValue], handle.priority.threads)
        lane.condition.withLock {
            guard !isStopped.load(ordering: .acquiring) else { return }
            lane.queue.wake(handle, at: MonotonicClock.nanoseconds())
            while lane.threads.count < threads.count {
                lane.threads.append(
                    NexaThread(name: threads.name) { [self] in
                        if let nice = threads.nice { NexaThread.lowerPriority(to: nice) }
                        while let handle = next(in: lane) { run(handle, in: lane) }
                    })
            }
            lane.condition.signal()
        }
    }

    /// Returns after the current steps, and releases all jobs.
    package func stop() {
        isStopped.store(true, ordering: .releasing)
        for lane in lanes {
            let threads = lane.condition.withLock {
                lane.condition.broadcast()
                return exchange(&lane.threads, with: [])
            }
            for thread in threads { thread.join() }
        }
        for lane in lanes {
            let queue = lane.condition.withLock { exchange(&lane.queue, with: JobQueue(database: \.database)) }
            for handle in queue.keys { handle.end() }
        }
    }

    private func next(in lane: Lane) -> Handle? {
        lane.condition.withLock {
            while !isStopped.load(ordering: .acquiring) {
                let now = MonotonicClock.nanoseconds()
                switch lane.queue.take(at: now) {
                case .run(let handle): return handle
                case .sleep(.max): lane.condition.wait()
                case .sleep(let due): _ = lane.condition.wait(nanoseconds: due - now)
                }
            }
            return nil
        }
    }

    /// Runs one time slice.
    private func run(_ handle: Handle, in lane: Lane) {
        let step = handle.job.map(slice) ?? .done
        let now = MonotonicClock.nanoseconds()
        list(handle, step == .done ? nil : handle.job?.progress, step, at: now)
        if step == .done { handle.end() }
        let due: UInt64? =
            switch step {
            case .worked: now
            case .waitingForMemory: now + Self.memoryPollNanoseconds
            case .sleep(let nanoseconds): now + nanoseconds
            case .poll(let period): (now / period + 1) * period
            case .sleepUntilWoken: .max
            case .done: nil
            }
        lane.condition.withLock {
            lane.queue.finish(handle, due: due, at: now)
            // If this thread takes another job next, an idle one has to watch the new timer.
            if due != nil, due != now, due != .max, lane.threads.count > 1 { lane.condition.signal() }
        }
    }

    private func slice(of job: any Job) -> JobStep {
        let end = MonotonicClock.nanoseconds() + Self.sliceNanoseconds
        do throws(DocumentError) {
            var step = try job.step()
            while step == .worked, MonotonicClock.nanoseconds() < end, !isStopped.load(ordering: .relaxed) {
                step = try job.step()
            }
            return step
        } catch {
            // A change of leader is routine: the new one continues the work.
            logger.log(
                level: error.code == .notLeader ? .debug : .warning, "background job postponed",
                metadata: ["job": "\(job)", "reason": "\(error.message)"])
            return .sleep(nanoseconds: Self.retryNanoseconds)
        }
    }

    /// Updates the job's entry in LIST_OPERATIONS.
    private func list(_ handle: Handle, _ progress: JobProgress?, _ step: JobStep, at now: UInt64) {
        handle.activeSince = progress == nil ? nil : handle.activeSince ?? now
        let shown = progress.flatMap { !$0.isRoutine || now - handle.activeSince! >= Self.routineNanoseconds ? $0 : nil }
        if let listed = handle.listed, listed.operation.kind != shown?.kind || listed.collection !== shown?.collection {
            running.remove(listed.operation)
            handle.listed = nil
        }
        guard let shown else { return }
        let operation =
            handle.listed?.operation
            ?? RunningOperation(
                id: running.takeID(), kind: shown.kind, shown.memory?.context ?? WorkContext(accountant, .committed), kill: nil)
        operation.update {
            ($0.database, $0.collection) = (shown.collection?.database ?? "", shown.collection?.name ?? "")
            $0.examinedCount = shown.documentCount
            $0.state = if case .poll = step { .queued } else if step == .waitingForMemory { .waitingForMemory } else { .running }
        }
        if handle.listed == nil { running.add(operation) }
        handle.listed = (operation, shown.collection)
    }
}

extension JobPriority {
    /// A second thread lets short jobs pass a step that waits for the disk.
    fileprivate var threads: (name: String, count: Int, nice: NexaThread.Priority?) {
        switch self {
        case .system: ("nexa-job-system", 1, nil)
        case .foreground: ("nexa-job-fore", 1, .bulk)
        case .bulk: ("nexa-job-bulk", 2, .bulk)
        case .idle: ("nexa-job-idle", 1, .maintenance)
        }
    }
}
