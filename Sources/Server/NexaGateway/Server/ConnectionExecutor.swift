/// Runs the task of one HTTP connection on its event loop, so that a request is handled from the
/// socket to the node and back on one thread.
///
/// `@unchecked Sendable`: the variables are confined to the loop.

import NIOCore

final class ConnectionExecutor: TaskExecutor, @unchecked Sendable {
    private let eventLoop: any EventLoop
    private var isCapturing: Bool = false
    private var captured: UnownedJob?
    /// Called whenever the task has suspended or ended.
    var afterJob: (() -> Void)?

    init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        if eventLoop.inEventLoop, exchange(&isCapturing, with: false) {
            captured = job
        } else {
            eventLoop.execute { self.run(job) }
        }
    }

    /// Runs the task that `resume` resumes before returning, which saves the allocation of a job for
    /// the loop. On the loop only, and not from within a task.
    func runAtOnce(_ resume: () -> Void) {
        isCapturing = true
        resume()
        isCapturing = false
        if let job: UnownedJob = captured.take() { run(job) }
    }

    private func run(_ job: UnownedJob) {
        job.runSynchronously(on: asUnownedTaskExecutor())
        afterJob?()
    }
}
