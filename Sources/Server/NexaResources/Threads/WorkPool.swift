/// A thread pool for work that must not block an event loop: scans, searches, large batches and
/// reads from disk.
///
/// Each thread owns one `Worker` (in the server, a `DocumentWorker` with its reader and scratch
/// memory), so concurrent jobs share no state. The queue is bounded: `submit` fails when it is
/// full, and the caller responds with OVERLOADED. Jobs start in `FairQueue` order.
///
/// A job starts while fewer than `threadCount` threads are running. A thread blocked on I/O
/// (`DiskWait`) does not count, and a spare thread compensates for it, so the I/O depth does not
/// depend on the number of cores. Spare threads start on demand and never exit. One of them also
/// serves a database that finds all threads taken by others, whose jobs cannot be preempted.
///
/// Cost: one lock and one wake-up per job, about 10-50 us. Requests served from memory bypass the
/// pool.

import NexaSystem
import Synchronization

package final class WorkPool<Worker>: Sendable {
    package typealias Job = @Sendable (Worker) -> Void
    package typealias Ticket = FairQueue<Job>.Ticket

    /// One thread's state. `@unchecked Sendable`: `isWoken` is guarded by `wakeUp`, and the rest
    /// belongs to the thread.
    private final class Member: DiskWaitObserver, @unchecked Sendable {
        unowned let pool: WorkPool
        let wakeUp = NexaCondition()
        var isWoken: Bool = false
        var ends: Bool = false
        var restedAt: UInt64 = 0
        /// Its job was admitted to large blocks, and keeps its place while it waits for the disk.
        var holdsLargeBlock: Bool = false

        init(_ pool: WorkPool) { self.pool = pool }

        func wake() {
            wakeUp.withLock { isWoken = true }
            wakeUp.signal()
        }

        func diskWaitBegan() { if !holdsLargeBlock { pool.vacate() } }
        func diskWaitEnded() { if !holdsLargeBlock { pool.lock.withLock { pool.runningCount += 1 } } }

        func admitLargeBlock() {
            if !holdsLargeBlock { pool.largeBlocks.enter() }
            holdsLargeBlock = true
        }
    }

    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var queue = FairQueue<Job>()
    nonisolated(unsafe) private var isStopping = false
    nonisolated(unsafe) private var threads: [NexaThread] = []
    /// Woken in LIFO order: the last thread's memory is warm, and unneeded threads stay asleep.
    nonisolated(unsafe) private var idle: [Member] = []
    /// Threads that are neither idle nor waiting for the disk.
    nonisolated(unsafe) private var runningCount: Int = 0
    /// Running threads that have not checked the queue since they were woken.
    nonisolated(unsafe) private var wakingCount: Int = 0
    private let name: String
    private let capacity: Int
    package let threadCount: Int
    private let spareCount: Int
    private let makeWorker: @Sendable () -> Worker
    private let rest: @Sendable (Worker) -> Void
    private let isThrottled: @Sendable () -> Bool
    private let largeBlocks: LargeBlockGate
    private let busy = Atomic<Int>(0)
    private let queued = Atomic<Int>(0)

    /// - Parameters:
    ///   - name: of each thread, as `top -H` shows it.
    ///   - spareCount: the most threads beyond `threadCount`.
    ///   - largeBlockCount: the most jobs that hold a large block, if fewer than `threadCount`.
    ///   - makeWorker: called once on each thread, before its first job.
    ///   - rest: called on a thread idle for `restNanoseconds`, to release what its worker holds.
    ///     A thread that never rests calls it between two jobs, once a second.
    ///   - isThrottled: while it returns true, jobs start on half of the threads only. Called under
    ///     the pool's lock.
    package init(
        name: String = "nexa-pool", threadCount: Int, spareCount: Int = 0, largeBlockCount: Int = .max, capacity: Int,
        makeWorker: @escaping @Sendable () -> Worker, rest: @escaping @Sendable (Worker) -> Void = { _ in },
        isThrottled: @escaping @Sendable () -> Bool = { false }
    ) {
        precondition(threadCount > 0 && capacity > 0)
        self.name = name
        self.capacity = capacity
        self.threadCount = threadCount
        self.spareCount = spareCount
        self.makeWorker = makeWorker
        self.rest = rest
        self.isThrottled = isThrottled
        largeBlocks = LargeBlockGate(capacity: min(threadCount, largeBlockCount))
        lock.withLock {
            runningCount = threadCount
            wakingCount = threadCount
            for _ in 0..<threadCount { threads.append(NexaThread(name: name) { self.run() }) }
        }
    }

    /// Jobs waiting for a thread.
    package var queuedCount: Int { queued.load(ordering: .relaxed) }
    /// Threads that have a job, including those that wait for the disk.
    package var busyCount: Int { busy.load(ordering: .relaxed) }

    /// Queues `job`. Returns false, and never runs it, if the queue is full or the pool has
    /// stopped. `isContinued`: `job` is the continuation of the calling job, which is ending. A
    /// full queue accepts it, and so may exceed its capacity by one job per thread.
    package func submit(of database: String = "", isContinued: Bool = false, _ job: @escaping Job) -> Bool {
        submit(of: database, for: nil, deadline: .max, isContinued: isContinued, queued: { _ in }, job)
    }

    /// The same for a client's job. `queued` gets the ticket under the pool's lock, before the job
    /// can start.
    package func submit(
        of database: String, for share: ClientShare?, deadline: UInt64, isContinued: Bool, queued keep: (Ticket) -> Void,
        _ job: @escaping Job
    ) -> Bool {
        var member: Member?
        let accepted = lock.withLock {
            guard !isStopping, isContinued || queue.count < capacity else { return false }
            keep(queue.add(job, of: database, for: share, deadline: deadline))
            queued.store(queue.count, ordering: .relaxed)
            member = recruit()
            return true
        }
        member?.wake()
        return accepted
    }

    /// Moves a queued job to the front. `ticket` is evaluated under the pool's lock.
    package func expedite(_ ticket: @autoclosure () -> Ticket?) {
        lock.withLock { if let ticket = ticket() { queue.expedite(ticket) } }
    }

    /// Runs the queued jobs, then ends the threads. Blocks; call it once, from outside the pool.
    package func stop() {
        let (sleeping, all): ([Member], [NexaThread]) = lock.withLock {
            isStopping = true
            runningCount += idle.count
            wakingCount += idle.count
            defer { (idle, threads) = ([], []) }
            return (idle, threads)
        }
        for member: Member in sleeping { member.wake() }
        for thread: NexaThread in all { thread.join() }
    }

    /// Under the lock: whether this many threads may run.
    private func allows(_ count: Int) -> Bool {
        let countMax: Int = isThrottled() ? max(1, threadCount / 2) : threadCount
        return count <= countMax || (count == countMax + 1 && queue.isNextShutOut())
    }

    /// Under the lock: finds a thread for a queued job if there is a place for one. The caller
    /// wakes the result; a new thread needs no wake-up.
    private func recruit() -> Member? {
        guard queue.count > wakingCount, allows(runningCount + 1), !isStopping else { return nil }
        let member: Member? = idle.popLast()
        if member == nil {
            guard threads.count < threadCount + spareCount, let thread = NexaThread.startIfPossible(name: name, { self.run() })
            else { return nil }
            threads.append(thread)
        }
        runningCount += 1
        wakingCount += 1
        return member
    }

    private func vacate() {
        let member: Member? = lock.withLock {
            runningCount -= 1
            return recruit()
        }
        member?.wake()
    }

    private static var restNanoseconds: UInt64 { 100_000_000 }

    private func run() {
        let (member, worker): (Member, Worker) = (Member(self), makeWorker())
        DiskWait.observed(by: member) {
            repeat { work(member, worker) } while sleep(member, worker)
        }
    }

    /// Runs jobs until the thread is idle.
    private func work(_ member: Member, _ worker: Worker) {
        var last: (ticket: Ticket, nanoseconds: UInt64)?
        while let (job, ticket) = next(for: member, after: last) {
            busy.wrappingAdd(1, ordering: .relaxed)
            let start = MonotonicClock.nanoseconds()
            job(worker)
            last = (ticket, MonotonicClock.nanoseconds() &- start)
            if member.holdsLargeBlock { largeBlocks.leave() }
            member.holdsLargeBlock = false
            if start &- member.restedAt >= 1_000_000_000 {
                rest(worker)
                member.restedAt = start
            }
            busy.wrappingSubtract(1, ordering: .relaxed)
        }
    }

    /// Returns the next job, or nil if the thread is now idle. `last` is nil after a wake-up.
    private func next(
        for member: Member, after last: (ticket: Ticket, nanoseconds: UInt64)?
    ) -> (job: Job, ticket: Ticket)? {
        var recruited: Member?
        lock.lock()
        defer {
            lock.unlock()
            recruited?.wake()
        }
        if last == nil { wakingCount -= 1 }
        if let last { queue.finish(last.ticket, nanoseconds: last.nanoseconds) }
        if allows(runningCount), let next = queue.take(now: MonotonicClock.nanoseconds()) {
            queued.store(queue.count, ordering: .relaxed)
            // A throttle may have ended.
            recruited = recruit()
            return next
        }
        runningCount -= 1
        member.ends = isStopping
        if !isStopping { idle.append(member) }
        return nil
    }

    /// Waits for a wake-up. Returns false if the thread should exit.
    private func sleep(_ member: Member, _ worker: Worker) -> Bool {
        if member.ends { return false }
        member.wakeUp.lock()
        defer { member.wakeUp.unlock() }
        var hasRested = false
        while !member.isWoken {
            if hasRested {
                member.wakeUp.wait()
            } else if !member.wakeUp.wait(nanoseconds: Self.restNanoseconds) {
                hasRested = true
                member.wakeUp.unlock()
                rest(worker)
                member.wakeUp.lock()
            }
        }
        member.isWoken = false
        return true
    }
}
