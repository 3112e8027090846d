import NIOConcurrencyHelpers
import NexaWire

/// What receives the answer to a request.
package enum Waiter: Sendable {
    /// A continuation for an answer of one frame.
    case once(UnsafeContinuation<Outcome, Never>)
    /// A stream for an answer of several frames.
    case stream(AnswerStream)
    /// Nothing: the answer is dropped.
    case nobody
}

/// An encoded request that the event loop has not taken yet.
struct Submission {
    /// The offset of its frame in the outbox's bytes.
    let offset: Int
    let waiter: Waiter?
    let ticket: UInt64
    let deadline: UInt64
}

/// The queue between callers, which add requests, and the event loop, which takes them. Its one lock is held while a request is
/// encoded, and never during I/O.
///
/// Invariant: the caller that puts the first request into an empty outbox wakes the event loop, and the loop takes all requests
/// that have come until then. So these requests share one wake-up and one write to the socket. Requests are encoded without
/// their ids. The loop writes the ids into them, so ids and slots are used on the loop alone.
final class Outbox: Sendable {
    struct Batch {
        var bytes = OutputBytes(capacity: 16 << 10)
        var submissions: [Submission] = []
    }

    private struct State {
        var batch = Batch()
        /// The batch that the loop has returned: its memory is used again.
        var spare: Batch? = Batch()
        var isLoopAwake = false
        var closed: NexaError?
    }

    enum Placed {
        case placed(wakesLoop: Bool)
        case refused(NexaError)
    }

    private let lock = NIOLock()
    /// Guarded by `lock`.
    nonisolated(unsafe) private var state = State()

    /// Adds a request, which `encode` writes. `encode` answers the offset of its frame, or an error.
    @inline(__always)
    func place(
        _ waiter: Waiter?, ticket: UInt64, deadline: UInt64, _ encode: (OutputBytes) -> Result<Int, NexaError>
    ) -> Placed {
        lock.lock()
        defer { lock.unlock() }
        if let closed = state.closed { return .refused(closed) }
        switch encode(state.batch.bytes) {
        case .failure(let error): return .refused(error)
        case .success(let offset):
            state.batch.submissions.append(Submission(offset: offset, waiter: waiter, ticket: ticket, deadline: deadline))
            let wakesLoop = !state.isLoopAwake
            state.isLoopAwake = true
            return .placed(wakesLoop: wakesLoop)
        }
    }

    /// Takes all requests; the next one that is added wakes the loop again. Return the batch with `recycle`.
    func take() -> Batch? {
        lock.withLock {
            state.isLoopAwake = false
            guard !state.batch.bytes.isEmpty else { return nil }
            let full = state.batch
            state.batch = state.spare ?? Batch()
            state.spare = nil
            return full
        }
    }

    func recycle(_ batch: consuming Batch) {
        var batch = batch
        batch.bytes.removeAll(keepingCapacity: batch.bytes.capacityByteCount <= 1 << 20)
        batch.submissions.removeAll(keepingCapacity: true)
        let empty = batch
        lock.withLock { state.spare = empty }
    }

    /// Refuses requests from now on. Answers the waiters of those that were not sent.
    func close(_ error: NexaError) -> [Waiter] {
        lock.withLock {
            guard state.closed == nil else { return [] }
            state.closed = error
            let waiters = state.batch.submissions.compactMap(\.waiter)
            state.batch = Batch()
            return waiters
        }
    }
}
