/// SwiftNIO's view of a `SocketLoop`: tasks, timers and futures.

import Dispatch
import NIOCore

extension SocketLoop: EventLoop {
    package func execute(_ task: @escaping @Sendable () -> Void) { post(task) }

    @discardableResult
    package func scheduleTask<T>(deadline: NIODeadline, _ task: @escaping @Sendable () throws -> T) -> Scheduled<T> {
        let promise = makePromise(of: T.self)
        let timer = TimerQueue.Timer { isDue in
            guard isDue else { return promise.fail(EventLoopError.shutdown) }
            do { promise.assumeIsolated().succeed(try task()) } catch { promise.fail(error) }
        }
        if inEventLoop { add(timer, at: deadline) } else { post { self.add(timer, at: deadline) } }
        return Scheduled(promise: promise) { if self.inEventLoop { timer.cancel() } else { self.post(timer.cancel) } }
    }

    @discardableResult
    package func scheduleTask<T>(in delay: TimeAmount, _ task: @escaping @Sendable () throws -> T) -> Scheduled<T> {
        scheduleTask(deadline: .now() + delay, task)
    }

    /// A node ends its loops with `stop`.
    package func shutdownGracefully(queue: DispatchQueue, _ callback: @escaping @Sendable ((any Error)?) -> Void) {
        queue.async { callback(EventLoopError.unsupportedOperation) }
    }
}
