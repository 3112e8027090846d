/// A few threads for work that must not run on an event loop: scans, searches, large batches and reads that touch the disk.
///
/// Each thread owns one `Worker` (for the server: a `DocumentWorker` with its reader and scratch memory), so a job never
/// shares state with another job that runs at the same time. The queue is bounded; `submit` refuses when it is full and
/// the caller answers OVERLOADED. Jobs start in the order of `FairQueue`.
///
/// Cost: one lock and one wake-up a job, about 10-50 us; nothing that is answered from memory comes here.

import NexaStorage
import Synchronization

package final class WorkPool<Worker>: Sendable {
    package typealias Job = @Sendable (Worker) -> Void
    package typealias Ticket = FairQueue<Job>.Ticket

    private let condition = NexaCondition()
    // Guarded by `condition`.
    nonisolated(unsafe) private var queue = FairQueue<Job>()
    nonisolated(unsafe) private var isStopping = false
    nonisolated(unsafe) private var threads: [NexaThread] = []  // written in init and stop only
    private let capacity: Int
    package let threadCount: Int
    private let busy = Atomic<Int>(0)
    private let queued = Atomic<Int>(0)

    /// - Parameters:
    ///   - name: of each thread, as `top -H` shows it.
    ///   - makeWorker: called once on each thread, before its first job.
    ///   - rest: called on a thread that has been without a job for `restNanoseconds`, to release what its worker holds.
    ///     A thread that never rests calls it between two jobs, once a second.
    package init(
        name: String = "nexa-pool", threadCount: Int, capacity: Int, makeWorker: @escaping @Sendable () -> Worker,
        rest: @escaping @Sendable (Worker) -> Void = { _ in }
    ) {
        precondition(threadCount > 0 && capacity > 0)
        self.capacity = capacity
        self.threadCount = threadCount
        for _ in 0..<threadCount { threads.append(NexaThread(name: name) { self.run(makeWorker(), rest) }) }
    }

    /// Jobs waiting for a thread.
    package var queuedCount: Int { queued.load(ordering: .relaxed) }
    /// Threads at work.
    package var busyCount: Int { busy.load(ordering: .relaxed) }

    /// Queues `job`. False when the queue is full or the pool has stopped: the job will not run. `isContinued`: the job that calls
    /// this ends, and `job` is the rest of its work. A full queue takes that, so it may exceed its capacity by one for each thread.
    package func submit(isContinued: Bool = false, _ job: @escaping Job) -> Bool {
        submit(for: nil, deadline: .max, isContinued: isContinued, queued: { _ in }, job)
    }

    /// The same for a client's job. `queued` gets the ticket under the pool's lock, before the job can start.
    package func submit(
        for share: ClientShare?, deadline: UInt64, isContinued: Bool, queued keep: (Ticket) -> Void, _ job: @escaping Job
    ) -> Bool {
        let accepted = condition.withLock {
            guard !isStopping, isContinued || queue.count < capacity else { return false }
            keep(queue.add(job, for: share, deadline: deadline))
            queued.store(queue.count, ordering: .relaxed)
            return true
        }
        if accepted { condition.signal() }
        return accepted
    }

    /// Moves a queued job to the front. `ticket` is evaluated under the pool's lock.
    package func expedite(_ ticket: @autoclosure () -> Ticket?) {
        condition.withLock { if let ticket = ticket() { queue.expedite(ticket) } }
    }

    /// Runs what is queued, then ends the threads. Blocks; call it once, from none of them.
    package func stop() {
        condition.withLock { isStopping = true }
        condition.broadcast()
        for thread in threads { thread.join() }
        threads.removeAll()
    }

    private static var restNanoseconds: UInt64 { 100_000_000 }

    private func run(_ worker: Worker, _ rest: (Worker) -> Void) {
        var last: (share: ClientShare?, nanoseconds: UInt64) = (nil, 0)
        var restedAt: UInt64 = 0
        while let (job, share) = next(after: last, rest: { rest(worker) }) {
            busy.wrappingAdd(1, ordering: .relaxed)
            let start = MonotonicClock.nanoseconds()
            job(worker)
            last = (share, MonotonicClock.nanoseconds() &- start)
            if start &- restedAt >= 1_000_000_000 {
                rest(worker)
                restedAt = start
            }
            busy.wrappingSubtract(1, ordering: .relaxed)
        }
    }

    private func next(after last: (share: ClientShare?, nanoseconds: UInt64), rest: () -> Void) -> (
        job: Job, share: ClientShare?
    )? {
        condition.lock()
        defer { condition.unlock() }
        if let share = last.share { queue.charge(share, nanoseconds: last.nanoseconds) }
        var hasRested = false
        while true {
            if let next = queue.take(now: MonotonicClock.nanoseconds()) {
                queued.store(queue.count, ordering: .relaxed)
                return next
            }
            if isStopping { return nil }
            if hasRested {
                condition.wait()
            } else if !condition.wait(nanoseconds: Self.restNanoseconds) {
                hasRested = true
                condition.unlock()
                rest()
                condition.lock()
            }
        }
    }
}
