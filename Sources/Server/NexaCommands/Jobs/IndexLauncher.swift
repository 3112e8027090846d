import Logging
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import Synchronization

/// Keeps a job running for each index that needs one while this node is the leader, as PostgreSQL's
/// autovacuum launcher does for databases. It wakes the jobs of collections that have changed, so its
/// cost does not grow with idle ones. It also notifies the requests that wait for a build.
package final class IndexLauncher: Job, Sendable {
    private struct Waiter {
        let index: any CatalogIndex
        /// In `MonotonicClock`.
        let deadline: UInt64
        let notify: @Sendable () -> Void
    }

    private struct State {
        var own: JobScheduler.Handle?
        /// By the ids of the collection and the index.
        var jobs: [UInt32: [UInt32: JobScheduler.Handle]] = [:]
        var waiters: [Int: Waiter] = [:]
        var lastWaiter = 0
        /// The epoch in which this node led at the last step.
        var epoch: Epoch?
        /// The expiry clock minus `MonotonicClock` when all jobs were last woken, in microseconds.
        var clockOffset: Int64 = 0
    }

    /// Between two rounds of wake-ups, and else between two looks at the leadership and the clock.
    private static let periodNanoseconds: (busy: UInt64, idle: UInt64) = (100_000_000, 500_000_000)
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
        let own = JobScheduler.Handle(self)
        state.withLock { $0.own = own }
        scheduler.wake(own)
        for method in host.store.catalog.accessMethods.all {
            for job in method.makeJobs(host) { scheduler.add(job) }
        }
    }

    /// After the scheduler has stopped.
    func stop() { state.withLock { $0 = State() } }

    package func step() throws(DocumentError) -> JobStep {
        let (store, now) = (host.store, MonotonicClock.nanoseconds())
        let (epoch, offset) = (host.isLeader() ? store.engine.epoch : nil, store.clock.expiryMicroseconds() - Int64(now / 1000))
        // Jobs end with the leadership, and their deadlines are wrong once the clock has been set.
        let wakesAll: Bool = state.withLock { state in
            guard state.epoch != epoch || abs(offset - state.clockOffset) > 1_000_000 else { return false }
            (state.epoch, state.clockOffset) = (epoch, offset)
            return true
        }
        if wakesAll { for collection in store.catalog.maintainedCollections { store.catalog.activity.note(collection) } }
        notifyWaiters()
        let own: JobScheduler.Handle? = state.withLock { $0.own }
        let changed: [Collection] = store.catalog.activity.take { [weak scheduler] in if let own { scheduler?.wake(own) } }
        try wake(changed, launches: epoch != nil)
        let period: UInt64 = changed.isEmpty ? Self.periodNanoseconds.idle : Self.periodNanoseconds.busy
        let next = state.withLock { $0.waiters.values.reduce(now + period) { min($0, $1.deadline) } }
        return .sleep(nanoseconds: next - min(next, now))
    }

    private func wake(_ collections: [Collection], launches: Bool) throws(DocumentError) {
        guard !collections.isEmpty else { return }
        do throws(DocumentError) { if launches { _ = try host.store.engine.settledLSN() } } catch {
            for collection in collections { host.store.catalog.activity.note(collection) }
            throw error
        }
        let view: CatalogView = host.store.catalog.view
        for id in collections.lazy.map(\.id) {
            let current: Collection? = launches ? view.collection(id: id) : nil
            for index in current?.indexes ?? [] { index.header.wakeCount.add(1, ordering: .releasing) }
            // The job of an index that is gone ends itself.
            for handle in state.withLock({ $0.jobs[id] ?? [:] }).values { scheduler.wake(handle) }
            if let current { for index in current.indexes { launch(index, of: current, wakes: false) } }
        }
    }

    /// Starts the job of an index unless it runs.
    func launch(_ index: any CatalogIndex, of collection: Collection, wakes: Bool) {
        state.withLock { state in
            if let handle = state.jobs[collection.id]?[index.id] { return wakes ? scheduler.wake(handle) : () }
            let job = IndexJob(index, of: collection, host) { [self] in
                notifyWaiters()
            } didEnd: { [self] in
                remove(index, of: collection)
            }
            if let job { state.jobs[collection.id, default: [:]][index.id] = scheduler.add(job) }
        }
    }

    /// The index, or one that has replaced it, may need another job.
    private func remove(_ index: any CatalogIndex, of collection: Collection) {
        state.withLock { state in
            state.jobs[collection.id]?[index.id] = nil
            if state.jobs[collection.id]?.isEmpty == true { state.jobs[collection.id] = nil }
        }
        host.store.catalog.activity.note(collection)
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
            for case let handle? in [state.own, state.jobs[index.header.collectionID]?[id]] { scheduler.wake(handle) }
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
