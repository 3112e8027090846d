import NIOConcurrencyHelpers
import NIOCore

/// Runs tasks on an event loop: see ``NexaClient/taskExecutor``.
///
/// Jobs run in the order of their arrival, in turns of at most `jobCountMax` jobs. Between turns the event loop sends the
/// requests that these jobs made, so the node works on them while the next jobs run. An event loop reads from its sockets only
/// when no other work is scheduled. So after `turnCountMax` turns in a row the next one is delayed a little: otherwise tasks
/// that are always ready to run (`Task.yield()`) would stop the client from receiving answers.
final class LoopExecutor: TaskExecutor {
    private struct State {
        var jobs: [UnownedJob] = []
        /// Whether a turn is scheduled on the loop.
        var isScheduled = false
    }

    private static let jobCountMax = 256
    private static let turnCountMax = 4
    private static let pause = TimeAmount.microseconds(50)

    private let loop: any EventLoop
    private let lock = NIOLock()
    /// Guarded by `lock`.
    nonisolated(unsafe) private var state = State()
    /// The jobs of the current turns, the index of the next one, and the number of turns in a row. Used only on the loop.
    nonisolated(unsafe) private var taken: [UnownedJob] = []
    nonisolated(unsafe) private var next = 0
    nonisolated(unsafe) private var turnCount = 0

    init(_ loop: any EventLoop) { self.loop = loop }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        lock.lock()
        state.jobs.append(job)
        let isFirst = !state.isScheduled
        state.isScheduled = true
        lock.unlock()
        if isFirst { loop.execute { self.takeTurn() } }
    }

    private func takeTurn() {
        if next == taken.count {
            taken.removeAll(keepingCapacity: true)
            next = 0
            lock.withLock { swap(&taken, &state.jobs) }
        }
        let end = min(taken.count, next + Self.jobCountMax)
        let executor = asUnownedTaskExecutor()
        while next < end {
            next += 1
            taken[next - 1].runSynchronously(on: executor)
        }
        let isDone = lock.withLock {
            state.isScheduled = next < taken.count || !state.jobs.isEmpty
            return !state.isScheduled
        }
        turnCount = isDone ? 0 : turnCount + 1
        if isDone { return }
        if turnCount < Self.turnCountMax { return loop.execute { self.takeTurn() } }
        turnCount = 0
        loop.scheduleTask(in: Self.pause) { self.takeTurn() }
    }
}
