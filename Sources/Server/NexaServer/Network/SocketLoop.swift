/// An event loop that serves TCP sockets with epoll.
///
///     wait ─► receive from the ready sockets ─► serve in place ─► send ─► timers, tasks ─► wait
///               ▲                                                  │
///               └────────── in a long turn, every millisecond ─────┘
///
/// That is a loop of `SocketConnection`s (the NEXA protocol). A turn costs one epoll_wait, and one
/// recv and one send for each socket or for each `SocketBatch` of them. It allocates nothing.
///
/// A loop can serve `SocketChannel`s (HTTP) instead. They read for themselves, and their requests
/// run as tasks.

import CSupport
import Glibc
import NIOCore
import NexaCommands
import NexaSettings
import NexaSystem
import Synchronization

/// `@unchecked Sendable`: `posted` is guarded by its lock, the rest is confined to the thread.
package final class SocketLoop: @unchecked Sendable {
    /// A closure that is stored directly in an array is boxed, at one allocation each.
    private struct Job { let run: () -> Void }

    /// A read takes at most this much, so that a client that sends many requests at once does not hold up the others for long.
    static let readByteCountMax = 64 << 10
    private static let eventCountMax = 256
    /// Tasks can add more tasks: so many rounds of them run before the sockets are polled again.
    private static let passCountMax = 4

    private let pollDescriptor: Int32
    private let wakeDescriptor: Int32
    private let threads = LoopThreads()
    private let stalls: StallMonitor

    // From other threads
    private let lock = NexaLock()
    private var posted: [Job] = []
    /// Whether `posted` has tasks, so that a turn without any takes no lock.
    private let hasPosted = Atomic<Bool>(false)
    private let isAsleep = Atomic<Bool>(false)

    // On the thread
    /// Shared out among the sockets of a batch.
    private let input = UnsafeMutableRawBufferPointer.allocate(byteCount: 8 * SocketLoop.readByteCountMax, alignment: 4096)
    /// What a `SocketChannel` has just read. A handler that keeps it costs the next read an allocation.
    var channelInput = ByteBuffer()
    private let batch: SocketBatch
    let sends: CorkedSends
    /// Sockets that the next batch reads.
    private var readable: [SocketConnection] = []
    private let events = UnsafeMutablePointer<nexa_poll_event>.allocate(capacity: SocketLoop.eventCountMax)
    private var tasks: [Job] = []
    private var timers = TimerQueue()
    /// By token; token 0 is the wake-up.
    private var watched: [(any PolledDescriptor)?] = [nil]
    private var freeTokens: [UInt32] = []
    /// Tokens that were freed in this turn. They are reused after it, because events of this turn may still name them.
    private var leftTokens: [UInt32] = []
    /// Connections whose requests were served in this turn: their answers leave together, so that a client that has many connections is
    /// woken once.
    private var read: [SocketConnection] = []
    /// Those at the front of `read` whose requests were served; the others' lie in `input`.
    private var servedCount = 0
    /// Those at the front of `read` whose answers were handed over.
    private var finishedCount = 0
    /// Ready sockets that were not read yet.
    private var eventsLeft = 0
    private var hasSpareTime = true
    /// Whether the last turn was one after which `IdlePolling` applies.
    private var mayPoll: Bool = false
    /// See `releaseAfterResponse`.
    private var finishedRead: AnyObject?
    /// The CPU time spent polling.
    private let polled: Atomic<UInt64> = Atomic(0)
    private var polling = IdlePolling()
    /// When the first requests were served since the turn began or paused; 0 before that.
    private var partStart: UInt64 = 0
    /// See `LogSyncPolicy`.
    var partNanosecondsMax = UInt64.max
    /// The turn has paused.
    private(set) var isTurnLong = false
    /// Set before the first connection comes.
    var balancer: LoopBalancer?
    private var isStopping = false
    private var stallWatch = StallMonitor.Watch()
    /// When the loop last woke or paused.
    private var busySince: UInt64 = 0
    /// A short blocking call, which must not touch the loop's state, and what follows it on the
    /// loop. See `LoopThreads`.
    var blockingCall: (prepare: () -> Void, run: @Sendable () -> Void, finish: (_ isTakeover: Bool) -> Void)?
    /// Whether this turn ends with `blockingCall`.
    var mustBlock: Bool = false
    var bulk = BulkOutput()

    /// Starts the thread. Throws when the system gives no descriptor.
    init(name: String, _ stalls: StallMonitor, allowsIOUring: Bool) throws(StartError) {
        self.stalls = stalls
        batch = SocketBatch(allowsIOUring: allowsIOUring)
        sends = CorkedSends(batch)
        pollDescriptor = nexa_poll_create()
        wakeDescriptor = pollDescriptor < 0 ? pollDescriptor : nexa_poll_create_wake(pollDescriptor, 0)
        guard wakeDescriptor >= 0 else { throw StartError("cannot start an event loop: \(describeErrno(-wakeDescriptor))") }
        threads.start(name: name) { [unowned self] in serve(isTakeover: $0) }
    }

    deinit {
        input.deallocate()
        events.deallocate()
    }

    // MARK: The thread

    /// Returns true when the loop has stopped, and false when the standby thread has taken it over.
    private func serve(isTakeover: Bool) -> Bool {
        stallWatch.reset()
        if isTakeover { blockingCall?.finish(true) }
        var skipsPoll = false
        while !isStopping {
            let count: Int32 = skipsPoll ? 0 : mayPoll ? pollThenWait() : wait(nanoseconds: sleepNanoseconds())
            isAsleep.store(false, ordering: .relaxed)
            busySince = MonotonicClock.nanoseconds()
            precondition(count >= 0, "epoll_wait failed with \(-count)")
            for index in 0..<Int(count) {
                let event = events[index]
                eventsLeft = Int(count) - index - 1
                watched[Int(event.token)]?.becameReady(event.ready)
            }
            serveInput()
            finishPart(upTo: read.count)
            // `removeAll` costs 120 instructions more.
            while read.popLast() != nil {}
            servedCount = 0
            finishedCount = 0
            runTimers()
            runTasks()
            if bulk.hasDeferred { runBulk() }
            bulk.endTurn()
            if finishedRead != nil { finishedRead = nil }
            isTurnLong = false
            hasSpareTime = true
            if !leftTokens.isEmpty {
                freeTokens.append(contentsOf: leftTokens)
                leftTokens.removeAll(keepingCapacity: true)
            }
            let now: UInt64 = MonotonicClock.nanoseconds()
            stallWatch.turnEnded(at: now, after: now &- busySince, stalls)
            balancer?.turnEnded(at: now)
            let blocks: Bool = mustBlock
            if blocks, !block() { return false }
            // Tasks that the call has resumed send their responses first, but never twice in a row.
            skipsPoll = blocks && !skipsPoll && !tasks.isEmpty
        }
        // On the loop: from another thread their callbacks would be posted, and retain it for ever.
        while let timer = timers.pop(at: .distantFuture) { timer.fire(isDue: false) }
        while let work = bulk.next(isFirst: true, at: .max) { work() }
        runTasks()
        Glibc.close(pollDescriptor)
        Glibc.close(wakeDescriptor)
        return true
    }

    /// Returns false if another thread has taken over.
    private func block() -> Bool {
        mustBlock = false
        guard let call = blockingCall else { return true }
        call.prepare()
        guard threads.block(call.run) else { return false }
        call.finish(false)
        return true
    }

    @inline(__always)
    private func wait(nanoseconds: Int64) -> Int32 {
        nexa_poll_wait(pollDescriptor, events, Int32(Self.eventCountMax), nanoseconds)
    }

    /// Waits for sockets, at first by polling if `IdlePolling` says so.
    private func pollThenWait() -> Int32 {
        mayPoll = false
        defer { polling.woke(at: MonotonicClock.nanoseconds()) }
        guard let end: UInt64 = polling.turnEnded(at: MonotonicClock.nanoseconds()) else {
            return wait(nanoseconds: sleepNanoseconds())
        }
        let start: UInt64 = MonotonicClock.nanoseconds(of: CLOCK_THREAD_CPUTIME_ID)
        defer { polled.add(MonotonicClock.nanoseconds(of: CLOCK_THREAD_CPUTIME_ID) - start, ordering: .relaxed) }
        while true {
            let sleep: Int64 = sleepNanoseconds()
            guard sleep != 0, MonotonicClock.nanoseconds() < end else { return wait(nanoseconds: sleep) }
            let count: Int32 = wait(nanoseconds: 0)
            if count != 0 { return count }
            // Any other thread that is ready on this core runs first.
            sched_yield()
        }
    }

    /// How long to wait for sockets; negative: for ever.
    private func sleepNanoseconds() -> Int64 {
        if !tasks.isEmpty || mustBlock { return 0 }
        let pause: Int64? = bulk.hasDeferred ? Int64(bulk.pause(at: MonotonicClock.nanoseconds())) : nil
        if pause == 0 { return 0 }
        // `post` reads this flag after it has added its task: either the task is seen here, or `post` wakes the loop.
        isAsleep.store(true, ordering: .sequentiallyConsistent)
        if hasPosted.load(ordering: .sequentiallyConsistent) { return 0 }
        guard let next = timers.deadline else { return pause ?? -1 }
        return min(max(0, (next - .now()).nanoseconds), pause ?? .max)
    }

    private func runTasks() {
        var due: [Job] = []
        for _ in 0..<Self.passCountMax {
            if hasPosted.load(ordering: .relaxed) {
                lock.withLock {
                    hasPosted.store(false, ordering: .relaxed)
                    tasks.append(contentsOf: posted)
                    posted.removeAll(keepingCapacity: true)
                }
            }
            if tasks.isEmpty { break }
            swap(&due, &tasks)
            for task in due { task.run() }
            due.removeAll(keepingCapacity: true)
        }
        // The longer-lived of the two arrays keeps its memory.
        if tasks.isEmpty { swap(&due, &tasks) }
    }

    private func runBulk() {
        var isFirst = true
        while let work = bulk.next(isFirst: exchange(&isFirst, with: false), at: MonotonicClock.nanoseconds()) {
            chargeAsBulk(work)
        }
    }

    /// Runs `work` now, or in a later turn if `BulkOutput` says so.
    func runAsBulk(of database: String, _ work: @escaping () -> Void) {
        if !bulk.postpone(work, of: database, at: MonotonicClock.nanoseconds()) { chargeAsBulk(work) }
    }

    func chargeAsBulk(_ work: () -> Void) {
        let start: UInt64 = MonotonicClock.nanoseconds()
        work()
        bulk.charge(from: start, to: MonotonicClock.nanoseconds())
    }

    private func runTimers() {
        let now = NIODeadline.now()
        while let timer = timers.pop(at: now) { timer.fire(isDue: true) }
    }

    /// Processor time that the thread has used. What it waits for the disk in a sync does not count: another loop would wait as well.
    var busyNanoseconds: UInt64 {
        // In this order the difference cannot be negative.
        let idle: UInt64 = polled.load(ordering: .relaxed)
        return threads.cpuNanoseconds &- idle
    }

    // MARK: Input

    /// So many sockets are read and served together: the documents that they look up are loaded
    /// from memory in parallel.
    private static let gatheredCountMax: Int = 16

    /// Room for a read outside a batch.
    var inputSpace: UnsafeMutableRawBufferPointer { UnsafeMutableRawBufferPointer(rebasing: input[..<Self.readByteCountMax]) }

    /// Reads the connection's socket in this turn, and passes the result to its `received`.
    @inline(__always)
    func receiveSoon(_ connection: SocketConnection) {
        if eventsLeft == 0, readable.isEmpty { return connection.receive(in: inputSpace) }
        readable.append(connection)
        if readable.count == Self.gatheredCountMax { serveInput() }
    }

    /// The connection has input to serve, or has served it already.
    func received(_ connection: SocketConnection) { read.append(connection) }

    private func receive() {
        // The descriptor of a closed connection may belong to a new one.
        readable.removeAll(where: \.isClosed)
        let share: Int = readable.count <= Self.gatheredCountMax / 2 ? Self.readByteCountMax : Self.readByteCountMax / 2
        func space(_ place: Int) -> UnsafeMutableRawBufferPointer { .init(rebasing: input[place * share..<(place + 1) * share]) }
        for place: Int in readable.indices { batch.add(readable[place].descriptor, readable[place].room(in: space(place))) }
        if batch.run(.receive) { readable[0].handler.loop.metrics.add(to: .socketBatches) }
        for place: Int in readable.indices { readable[place].received(batch.result(at: place), in: space(place)) }
        readable.removeAll(keepingCapacity: true)
    }

    private func serveInput() {
        if !readable.isEmpty { receive() }
        let first = servedCount
        servedCount = read.count
        if servedCount - first > 1 {
            for index in first..<servedCount { read[index].announceRequest() }
            read[first].prefetchAnnounced()
        }
        for index in first..<servedCount {
            let time = read[index].serveInput()
            if let time, index + 1 < servedCount || eventsLeft > 0 { pauseIfLong(time, after: index) }
        }
    }

    /// After some time the turn pauses behind the connection at `index`, whose requests were served at `time`: answers leave and the log thread
    /// syncs what was committed, so that clients and the disk have something to do while the other connections are served.
    private func pauseIfLong(_ time: UInt64, after index: Int) {
        if partStart == 0 { partStart = time }
        guard time > partStart, time - partStart > partNanosecondsMax else { return }
        isTurnLong = true
        finishPart(upTo: index + 1)
        runTasks()
        let now: UInt64 = MonotonicClock.nanoseconds()
        stallWatch.turnEnded(at: now, after: now &- exchange(&busySince, with: now), stalls)
    }

    /// True once in a turn that serves a single connection. So a loop does at most one piece of the pool's work before it looks at
    /// its sockets again, and the requests of many clients are spread over all threads.
    func takeSpareTime() -> Bool {
        defer { hasSpareTime = false }
        guard hasSpareTime, read.count == 1, eventsLeft == 0 else { return false }
        mayPoll = true
        return true
    }

    /// A turn that serves a single connection has given its request to the pool, which may return
    /// it sooner than a sleeping thread wakes.
    func expectShortWait() { if read.count == 1, eventsLeft == 0 { mayPoll = true } }

    /// Keeps the operators of the turn's last read until the turn ends. Freeing them is a twentieth
    /// of a short read, which then overlaps with the client's wake-up.
    func releaseAfterResponse(_ read: AnyObject) { finishedRead = read }

    private func finishPart(upTo count: Int) {
        let isCorking: Bool = sends.open(count: count - finishedCount)
        for index in finishedCount..<count { read[index].finishTurn() }
        if isCorking { sends.close() }
        finishedCount = count
        partStart = 0
    }

    // MARK: Descriptors

    var descriptors: [any PolledDescriptor] { watched.compactMap { $0 } }

    /// Watches a descriptor for reading and answers its token.
    func watch(_ descriptor: Int32, _ owner: any PolledDescriptor) -> UInt32? {
        let token = freeTokens.popLast() ?? UInt32(watched.count)
        if Int(token) == watched.count { watched.append(nil) }
        guard nexa_poll_watch(pollDescriptor, descriptor, token, false, false) == 0 else {
            freeTokens.append(token)
            return nil
        }
        watched[Int(token)] = owner
        return token
    }

    func change(_ descriptor: Int32, _ token: UInt32, interests: UInt32) {
        let status = nexa_poll_change(pollDescriptor, descriptor, token, interests)
        precondition(status == 0, "epoll_ctl failed with \(-status)")
    }

    /// Takes the descriptor out of the set, for another loop.
    func release(_ descriptor: Int32, _ token: UInt32) {
        remove(descriptor)
        forget(token)
    }

    /// The same for one whose token is forgotten later.
    func remove(_ descriptor: Int32) { nexa_poll_remove(pollDescriptor, descriptor) }

    /// Forgets the descriptor, which its owner closes: that takes it out of the set.
    func forget(_ token: UInt32) {
        watched[Int(token)] = nil
        leftTokens.append(token)
    }

    // MARK: Tasks and timers

    package var inEventLoop: Bool { threads.isCurrent }

    func post(_ task: @escaping () -> Void) {
        if inEventLoop { return tasks.append(Job(run: task)) }
        lock.withLock {
            posted.append(Job(run: task))
            hasPosted.store(true, ordering: .sequentiallyConsistent)
        }
        if isAsleep.exchange(false, ordering: .sequentiallyConsistent) { nexa_poll_wake(wakeDescriptor) }
    }

    func add(_ timer: TimerQueue.Timer, at deadline: NIODeadline) { timers.insert(timer, at: deadline) }

    /// Closes the remaining sockets, and ends the thread after the tasks that wait. Blocks; not
    /// from the loop itself.
    package func stop() {
        post {
            for descriptor in self.descriptors { descriptor.close() }
            self.post { self.isStopping = true }
        }
        threads.join()
        watched.removeAll()
        (balancer, blockingCall) = (nil, nil)
    }
}

/// What a loop calls when a descriptor is ready; `ready` is a set of NEXA_POLL_* bits.
protocol PolledDescriptor: AnyObject {
    func becameReady(_ ready: UInt32)
    func close()
}
