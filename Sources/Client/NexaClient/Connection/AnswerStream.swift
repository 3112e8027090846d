import NIOConcurrencyHelpers
import NIOCore
import NexaWire

/// The frames of an answer that consists of several: the event loop adds them, one task takes them.
///
/// Invariant: the memory for waiting frames is bounded. The chunks of a cursor are bounded by the credit that the client gave,
/// so more than `frameCountMax` are a protocol violation. A subscription has no credit: above `byteCountMax` its events are
/// dropped (`isOverflowing`), and the client subscribes again after the last event that it kept. After the last frame or a
/// failure no frame is added.
package final class AnswerStream: Sendable {
    package enum Element: Sendable {
        case reply(Reply)
        case end(NexaError?)
    }

    private struct State {
        var replies: [Reply] = []
        var head = 0
        var byteCount = 0
        var end: Element?
        var waiting: UnsafeContinuation<Element, Never>?
        var isOverflowing = false
    }

    private let lock = NIOLock()
    /// Guarded by `lock`.
    nonisolated(unsafe) private var state = State()

    /// A subscription continues after SUCCESS and has no credit.
    package let isSubscription: Bool
    private let frameCountMax: Int
    private let byteCountMax: Int

    /// For the chunks of a cursor: the node sends at most two more than the credit allows, and a first and a last frame.
    package init() {
        isSubscription = false
        frameCountMax = 8
        byteCountMax = .max
    }

    /// For the events of a subscription.
    package init(subscriptionByteCountMax: Int) {
        isSubscription = true
        frameCountMax = .max
        byteCountMax = subscriptionByteCountMax
    }

    /// Adds a frame. False if the node sends more than the credit allows.
    func add(_ reply: Reply) -> Bool {
        lock.lock()
        if state.end != nil || state.isOverflowing {
            lock.unlock()
            return true
        }
        if let waiting = state.waiting {
            state.waiting = nil
            lock.unlock()
            waiting.resume(returning: .reply(reply))
            return true
        }
        defer { lock.unlock() }
        guard state.replies.count - state.head < frameCountMax else { return false }
        if state.byteCount + reply.payload.readableBytes > byteCountMax {
            state.isOverflowing = true
            return true
        }
        state.byteCount += reply.payload.readableBytes
        state.replies.append(reply.compacted)
        return true
    }

    /// Ends the stream: no frames are added any more. Those that wait are still delivered.
    package func finish(_ error: NexaError?) {
        lock.lock()
        guard state.end == nil else { return lock.unlock() }
        state.end = .end(error)
        let waiting = state.waiting
        state.waiting = nil
        lock.unlock()
        waiting?.resume(returning: .end(error))
    }

    /// The next frame. One task at a time. Cancelling the task ends its waiting, not the stream.
    package func next() async -> Element {
        await withTaskCancellationHandler {
            await withUnsafeContinuation { continuation in
                lock.lock()
                if state.head < state.replies.count {
                    let reply = state.replies[state.head]
                    state.head += 1
                    state.byteCount -= reply.payload.readableBytes
                    if state.head == state.replies.count {
                        state.replies.removeAll(keepingCapacity: true)
                        state.head = 0
                    }
                    lock.unlock()
                    continuation.resume(returning: .reply(reply))
                } else if let end = state.end {
                    lock.unlock()
                    continuation.resume(returning: end)
                } else if state.isOverflowing {
                    lock.unlock()
                    continuation.resume(returning: .end(nil))
                } else if Task.isCancelled {
                    lock.unlock()
                    continuation.resume(returning: .end(.cancelled))
                } else {
                    state.waiting = continuation
                    lock.unlock()
                    // The task may have been cancelled after the check above, before `waiting` was set: then `onCancel` found
                    // no continuation.
                    if Task.isCancelled { stopWaiting(.cancelled) }
                }
            }
        } onCancel: {
            stopWaiting(.cancelled)
        }
    }

    /// Resumes the waiting task, if there is one, without ending the stream.
    package func stopWaiting(_ error: NexaError) {
        let waiting = lock.withLock {
            let waiting = state.waiting
            state.waiting = nil
            return waiting
        }
        waiting?.resume(returning: .end(error))
    }

    /// The frame that `next` would return, if it has arrived.
    func peek() -> Reply? { lock.withLock { state.head < state.replies.count ? state.replies[state.head] : nil } }

    var isFinished: Bool { lock.withLock { state.end != nil } }

    /// Whether events were dropped because the reader was too slow.
    package var isOverflowing: Bool { lock.withLock { state.isOverflowing } }
}

extension NexaError {
    package static let cancelled = NexaError(.cancelled, "The task was cancelled")
    package static let cancelledWrite = NexaError(
        .cancelled, "The task was cancelled while a write was in flight: it may or may not have been applied")
}
