import Logging
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import Synchronization

/// Keeps a job running for each index that needs one while this node is the leader, as PostgreSQL's
/// autovacuum launcher does for databases. It also notifies the requests that wait for a build.
package final class IndexLauncher: Job, Sendable {
    private struct Waiter {
        let index: any CatalogIndex
        /// In `MonotonicClock`.
        let deadline: UInt64
        let notify: @Sendable () -> Void
    }

    private struct State {
        var own: JobScheduler.Handle?
        var jobs: [UInt32: JobScheduler.Handle] = [:]
        var waiters: [Int: Waiter] = [:]
        var lastWaiter = 0
        var launchedAt: UInt64 = 0
    }

    private static let periodNanoseconds: UInt64 = 500_000_000
    private static let waiterCountMax = 10_000

    package let priority = JobPriority.system
    let host: JobHost
    private let scheduler: JobScheduler
    private let state = Mutex(State())

    init(_ host: JobHost, _ scheduler: JobScheduler) {
        self.host = host
        self.scheduler = scheduler
    }

    func start() {
        let own = scheduler.add(self)
        state.withLock { $0.own = own }
        for method in host.store.catalog.accessMethods.all {
            for job in method.makeJobs(host) { scheduler.add(job) }
        }
    }

    /// After the scheduler has stopped.
    func stop() { state.withLock { $0 = State() } }

    package func step() -> JobStep {
        let now = MonotonicClock.nanoseconds()
        if state.withLock({ now - $0.launchedAt >= Self.periodNanoseconds }) {
            state.withLock { ($0.launchedAt, $0.jobs) = (now, $0.jobs.filter { !$0.value.isDone }) }
            for (collection, index) in host.isLeader() ? host.store.catalog.maintainedIndexes : [] {
                launch(index, of: collection, wakes: false)
            }
        }
        notifyWaiters()
        let next = state.withLock { $0.waiters.values.reduce($0.launchedAt + Self.periodNanoseconds) { min($0, $1.deadline) } }
        return .sleep(nanoseconds: next - min(next, now))
    }

    /// Starts the job of an index unless it runs.
    func launch(_ index: any CatalogIndex, of collection: Collection, wakes: Bool) {
        state.withLock { state in
            if let handle = state.jobs[index.id], !handle.isDone { return wakes ? scheduler.wake(handle) : () }
            guard let job = IndexJob(index, of: collection, host, didStep: { [self] in notifyWaiters() }) else { return }
            state.jobs[index.id] = scheduler.add(job)
        }
    }

    /// Calls `notify` once, on any thread, when the index is no longer pending or is gone, or at
    /// `deadline`. Returns false if too many requests wait.
    package func notifyWhenBuilt(_ id: UInt32, deadline: UInt64, _ notify: @escaping @Sendable () -> Void) -> Bool {
        guard let (_, index) = host.store.catalog.view.index(id: id) else {
            notify()
            return true
        }
        return state.withLock { state in
            guard state.waiters.count < Self.waiterCountMax else { return false }
            state.lastWaiter += 1
            state.waiters[state.lastWaiter] = Waiter(index: index, deadline: deadline, notify: notify)
            index.header.waiterCount.add(1, ordering: .relaxed)
            // The build may have ended meanwhile, or may start only for a waiter.
            for case let handle? in [state.own, state.jobs[id]] { scheduler.wake(handle) }
            return true
        }
    }

    private func notifyWaiters() {
        let (now, catalog) = (MonotonicClock.nanoseconds(), host.store.catalog)
        for (key, waiter) in state.withLock({ $0.waiters }) {
            if waiter.deadline > now, let (collection, index) = catalog.view.index(id: waiter.index.id), index === waiter.index,
                index.status(in: collection, host).isPending
            {
                continue
            }
            // Another thread may have notified it.
            guard state.withLock({ $0.waiters.removeValue(forKey: key) }) != nil else { continue }
            waiter.index.header.waiterCount.subtract(1, ordering: .relaxed)
            waiter.notify()
        }
    }
}
