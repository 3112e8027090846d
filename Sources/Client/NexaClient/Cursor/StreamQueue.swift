import NIOConcurrencyHelpers
import NIOCore
import NexaRouting

/// The reads that a node refused because a connection has `max-streams` open streams, in FIFO order.
///
/// Only the first is retried, because the node runs a query up to its first chunk before it refuses
/// it: at once, then whenever a stream ends or a backoff has passed. The streams may belong to tasks
/// that wait here, so after two refused retries it asks for an overflow connection. See "Streams"
/// in clients/conformance/README.md.
final class StreamQueue: Sendable {
    private let waiters = NIOLockedValueBox<[(id: ObjectIdentifier, wake: AsyncStream<Void>.Continuation)]>([])

    /// Wakes the first waiter.
    func signal() { waiters.withLockedValue { $0.first?.wake }?.yield() }

    /// A read's place in the queue, which it leaves when this is released.
    final class Place {
        let refusal: NexaError
        /// The end of all waiting, in `NIODeadline` nanoseconds; `.max`: none.
        let deadline: UInt64
        private let queue: StreamQueue
        private let loop: any EventLoop
        private let wake = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        private var retryCount = 0

        init(on connection: Connection, refusal: NexaError, deadline: UInt64) {
            self.refusal = refusal
            self.deadline = deadline
            queue = connection.streamQueue
            loop = connection.loop
            queue.waiters.withLockedValue { $0.append((ObjectIdentifier(self), wake.continuation)) }
        }

        deinit {
            let id = ObjectIdentifier(self)
            let index = queue.waiters.withLockedValue { waiters in
                let index = waiters.firstIndex { $0.id == id }
                if let index { waiters.remove(at: index) }
                return index
            }
            if index == 0 { queue.signal() }
        }

        /// Returns when the read should be sent again. Throws the refusal at the deadline.
        func wait(overflow: () -> Void) async throws(NexaError) {
            defer { retryCount += 1 }
            var limit = deadline
            if queue.waiters.withLockedValue({ $0.first?.id }) == ObjectIdentifier(self) {
                if retryCount == 0 { return }
                if retryCount > 1 { overflow() }
                let pause = BackOff.streams.delay(failures: retryCount, random: .random(in: 0.5..<1))
                limit = min(limit, NIODeadline.now().uptimeNanoseconds + UInt64(pause.nanoseconds))
            }
            let signal = wake.continuation
            let timer = limit == .max ? nil : loop.scheduleTask(deadline: .uptimeNanoseconds(limit)) { _ = signal.yield() }
            defer { timer?.cancel() }
            guard await wake.stream.first(where: { true }) != nil, !Task.isCancelled else { throw .cancelled }
            guard NIODeadline.now().uptimeNanoseconds < deadline else { throw refusal }
        }
    }
}

extension NexaError {
    var isStreamLimit: Bool { kind == .overloaded && message.contains("max-streams") }
}
