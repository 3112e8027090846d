/// SwiftNIO's view of a `SocketLoop`: tasks, timers and futures.

import Dispatch
import NIOCore
import Synchronization

extension SocketLoop: EventLoop {
    package func execute(_ task: @escaping @Sendable () -> Void) { post(task) }

    package func scheduleTask<T>(deadline: NIODeadline, _ task: @escaping @Sendable () throws -> T) -> Scheduled<T> {
        let promise = makePromise(of: T.self)
        let cancellation = Cancellation()
        let timer = LoopTimer(
            deadline: deadline,
            run: {
                if cancellation.isCancelled.load(ordering: .acquiring) { return }
                do { promise.assumeIsolated().succeed(try task()) } catch { promise.fail(error) }
            }, drop: { promise.fail(EventLoopError.shutdown) })
        if inEventLoop { add(timer) } else { post { self.add(timer) } }
        return Scheduled(promise: promise) { cancellation.isCancelled.store(true, ordering: .releasing) }
    }

    package func scheduleTask<T>(in delay: TimeAmount, _ task: @escaping @Sendable () throws -> T) -> Scheduled<T> {
        scheduleTask(deadline: .now() + delay, task)
    }

    /// A node ends its loops with `stop`.
    package func shutdownGracefully(queue: DispatchQueue, _ callback: @escaping @Sendable ((any Error)?) -> Void) {
        queue.async { callback(EventLoopError.unsupportedOperation) }
    }
}

/// A timer that is cancelled stays where it is and does nothing when its time comes.
private final class Cancellation: Sendable {
    let isCancelled = Atomic<Bool>(false)
}
