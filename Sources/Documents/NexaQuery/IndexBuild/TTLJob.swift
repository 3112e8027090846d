import NexaDocumentModel
import NexaDocuments
import NexaSystem
import Synchronization

/// Deletes the expired documents of one TTL index, and sleeps until the next ones expire.
final class TTLJob: Job {
    /// The least time between the beginnings of two passes.
    fileprivate static let periodNanoseconds: UInt64 = 500_000_000

    let priority = JobPriority.bulk
    private(set) var progress: JobProgress?
    private let index: Index
    private let collection: Collection
    private let store: DocumentStore
    private let budget: TTLBudget
    private var sweep: TTLSweep?
    private var isInPass = false
    /// When the last pass began, and until when its deletes pause it, in `MonotonicClock`.
    private var beganAt: UInt64?
    private var pausedUntil: UInt64 = 0

    init(_ index: Index, of collection: Collection, _ host: JobHost, _ budget: TTLBudget) {
        (self.index, self.collection, store, self.budget) = (index, collection, host.store, budget)
    }

    func step() throws(DocumentError) -> JobStep {
        // Only the owner of a database expires its documents.
        if store.catalog.hasClosedDatabases, !store.catalog.view.takesWrites(collection.database) { return .sleepUntilWoken }
        let now: UInt64 = MonotonicClock.nanoseconds()
        let due: UInt64 = max(pausedUntil, isInPass ? 0 : beganAt.map { $0 + Self.periodNanoseconds } ?? 0)
        guard now >= due else { return .sleep(nanoseconds: due - now) }
        let worker: DocumentWorker = budget.takeWorker(store)
        defer { budget.returnWorker(worker) }
        sweep?.worker = worker
        if !isInPass {
            let allowance: Int = budget.takeSurveyAllowance(at: now)
            sweep?.beginPass(surveyAllowance: allowance)
            sweep = sweep ?? TTLSweep(worker, collection, index, surveyAllowance: allowance)
            beganAt = now
        }
        guard let sweep, let beganAt else { return .done }
        let before: Int = sweep.removedCount
        isInPass = try !sweep.step()
        progress = isInPass ? JobProgress("TTL purge", of: collection, documentCount: sweep.removedCount, isRoutine: true) : nil
        if sweep.removedCount > before { pausedUntil = budget.pause(afterDeleting: sweep.removedCount - before, at: now) }
        if isInPass { return .worked }
        let next: UInt64 = beganAt + max(UInt64(try sweep.quietSeconds()) * 1_000_000_000, Self.periodNanoseconds)
        return .sleep(nanoseconds: next - min(next, MonotonicClock.nanoseconds()))
    }
}

/// What the TTL indexes of a node share. It holds the store, so only their jobs may hold it.
final class TTLBudget: Sendable {
    /// `@unchecked Sendable`: a worker is used only by the job that has taken it.
    private struct State: @unchecked Sendable {
        var workers: [DocumentWorker] = []
        var paidUntil: UInt64 = 0
        /// The passes that began in a period, and in the one before.
        var passes: (period: UInt64, count: Int, previousCount: Int) = (0, 0, 0)
    }

    /// This limits a node to 20,000 deletes a second.
    private static let nanosecondsPerDelete: UInt64 = 50_000
    /// The unexpired entries that all surveys read in a period: about a millisecond.
    private static let surveyAllowance: Int = 8_192

    private let state = Mutex(State())

    fileprivate func takeWorker(_ store: DocumentStore) -> DocumentWorker {
        state.withLock { State(workers: $0.workers.popLast().map { [$0] } ?? []) }.workers.first ?? store.makeWorker()
    }

    fileprivate func returnWorker(_ worker: DocumentWorker) {
        worker.release()
        let returned = State(workers: [worker])
        state.withLock { $0.workers += returned.workers }
    }

    /// Each job waits for its own deletes and for those before, so the jobs take turns.
    fileprivate func pause(afterDeleting count: Int, at now: UInt64) -> UInt64 {
        state.withLock {
            $0.paidUntil = max($0.paidUntil, now) + UInt64(count) * Self.nanosecondsPerDelete
            return $0.paidUntil
        }
    }

    fileprivate func takeSurveyAllowance(at now: UInt64) -> Int {
        let period: UInt64 = now / TTLJob.periodNanoseconds
        return state.withLock {
            if period != $0.passes.period { $0.passes = (period, 0, period == $0.passes.period + 1 ? $0.passes.count : 0) }
            $0.passes.count += 1
            return Self.surveyAllowance / max($0.passes.count, $0.passes.previousCount)
        }
    }
}
