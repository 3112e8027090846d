/// The queue between the parser of a connection and the task that serves its requests. It holds the
/// parts of a few reads at most: beyond that the socket is not read.
///
/// `@unchecked Sendable`: confined to the event loop. One task reads at a time.

import NIOCore

final class RequestInput: @unchecked Sendable {
    /// Reading stops at so many parts, and continues below half of that.
    private static let partCountMax: Int = 4

    private let eventLoop: any EventLoop
    private var parts = CircularBuffer<RequestPart>(initialCapacity: 4)
    private var isInBody: Bool = false
    private var isFinished: Bool = false
    /// Thrown once, after the last part.
    private var failure: (any Error)?
    private var waiter: UnsafeContinuation<Void, Never>?
    /// Identifies the current wait for a body, because its cancellation may arrive late.
    private var bodyWaitCount: Int = 0
    private var resumeReading: (() -> Void)?

    init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    // MARK: From the connection

    var isFull: Bool { parts.count >= Self.partCountMax }

    func whenDrained(_ body: @escaping () -> Void) { resumeReading = body }

    /// The reader sees the part after `wake`.
    func append(_ part: consuming RequestPart) {
        if !isFinished { parts.append(part) }
    }

    func wake() {
        if !parts.isEmpty || isFinished { waiter.take()?.resume() }
    }

    /// Ends the input after the parts that are queued. Only the first call counts.
    func finish(throwing error: (any Error)? = nil) {
        guard !exchange(&isFinished, with: true) else { return }
        failure = error
        wake()
    }

    func close() {
        resumeReading = nil
        finish()
    }

    // MARK: For the task

    /// Skips what is unread of the previous request. Nil at the end of the input.
    func nextRequest() async throws -> Request? {
        while true {
            while parts.isEmpty, !isFinished { await withUnsafeContinuation { waiter = $0 } }
            guard let part: RequestPart = try take() else { return nil }
            guard case .head(let head) = part else { continue }
            isInBody = true
            return Request(head, body: self)
        }
    }

    /// Whether all of the current request's body is here, so that reading it does not wait.
    var hasWholeBody: Bool { !isInBody || parts.contains { if case .end = $0 { true } else { false } } }

    /// The next bytes of the current request's body; nil at its end. Cancellation ends the input.
    func nextBytes() async throws -> ByteBuffer? {
        guard isInBody else { return nil }
        if Task.isCancelled { cancel() }
        while parts.isEmpty, !isFinished { await waitForBody() }
        switch try take() {
        case .body(let bytes): return bytes
        case .end:
            isInBody = false
            return nil
        case .head, nil: throw ChannelError.eof
        }
    }

    private func waitForBody() async {
        let number: Int = bodyWaitCount
        defer { bodyWaitCount += 1 }
        await withTaskCancellationHandler {
            await withUnsafeContinuation { waiter = $0 }
        } onCancel: {
            eventLoop.execute { if self.bodyWaitCount == number { self.cancel() } }
        }
    }

    private func cancel() {
        parts.removeAll()
        finish(throwing: CancellationError())
    }

    private func take() throws -> RequestPart? {
        guard let part: RequestPart = parts.popFirst() else {
            if let error = failure.take() { throw error }
            return nil
        }
        if resumeReading != nil, parts.count < Self.partCountMax / 2 { resumeReading.take()?() }
        return part
    }
}
