import NIOCore
import NexaRouting
import NexaWire
import Synchronization

/// One connection to a node after the exchange of CONNECT, shared by any number of tasks.
///
/// A call encodes its request into the outbox on its own thread and waits. The event loop takes all requests in the outbox,
/// sends them with one write, and resumes each caller with its answer, which is a slice of the input buffer. So a request
/// changes threads once in each direction, together with others, and allocates no memory in between. Cancellation or a time-out
/// of one request does not disturb the others: see `PendingTable`.
package final class Connection: Sendable {
    package let host: HostAddress
    package let hello: ServerHello
    package let loop: any EventLoop
    let opened = NIODeadline.now()
    let outbox: Outbox
    /// Requests without an answer, including those that were given up.
    private let inFlight: Atomic<Int> = Atomic(0)
    private let tickets = Atomic<UInt64>(0)
    private let queueLimit: Int
    private let compresses: Bool
    private let handler: ConnectionHandler
    /// Bytes that were given to the channel and that the socket has not accepted yet.
    let unsentByteCount = Atomic<Int>(0)
    /// Change streams on this connection: the node limits their number.
    let subscriptionCount = Atomic<Int>(0)
    /// Gets no new requests, and closes within a second of its last response.
    let isRetired = Atomic<Bool>(false)
    /// How long writes are delayed because the node asked for slower writes.
    let slowDown = SlowDown()
    let streamQueue = StreamQueue()

    /// The limit of unsent bytes for a node that does not read.
    private static let unsentByteCountMax = 64 << 20

    init(
        host: HostAddress, hello: ServerHello, loop: any EventLoop, handler: ConnectionHandler, queueLimit: Int, compresses: Bool
    ) {
        self.host = host
        self.hello = hello
        self.loop = loop
        self.handler = handler
        self.queueLimit = min(queueLimit, PendingTable<Waiter>.slotCountMax / 2)
        self.compresses = compresses && hello.hasCompression
        outbox = handler.outbox
    }

    package var inFlightCount: Int { inFlight.load(ordering: .relaxed) }

    func settled(_ count: Int) { inFlight.subtract(count, ordering: .relaxed) }
    /// Counts requests that the connection sends by itself: CANCEL and PING.
    func took(_ count: Int) { inFlight.add(count, ordering: .relaxed) }

    /// A number for a request, with which it can be given up.
    func nextTicket() -> UInt64 { tickets.add(1, ordering: .relaxed).newValue }

    /// Sends a request that has one answer frame and waits for it until `deadline` (`NIODeadline` nanoseconds; `.max`: no
    /// limit).
    @inline(__always)
    package func send(_ request: Request, _ attempt: Attempt, _ standing: StandingFields, deadline: UInt64) async -> Outcome {
        let ticket = nextTicket()
        return await withTaskCancellationHandler {
            await withUnsafeContinuation { continuation in
                if Task.isCancelled { return continuation.resume(returning: .cancelled(sent: false)) }
                if let refusal = submit(request, attempt, standing, .once(continuation), ticket: ticket, deadline: deadline) {
                    return continuation.resume(returning: .notSent(refusal))
                }
                // The task may have been cancelled after the check above: then `onCancel` may have run before the request was
                // in the outbox.
                if Task.isCancelled { giveUp(ticket) }
            }
        } onCancel: {
            giveUp(ticket)
        }
    }

    /// Sends a request whose answer has several frames. Nil if it was sent, otherwise the reason why not.
    package func open(
        _ stream: AnswerStream, _ request: Request, _ attempt: Attempt, _ standing: StandingFields, ticket: UInt64,
        deadline: UInt64
    ) -> NexaError? {
        submit(request, attempt, standing, .stream(stream), ticket: ticket, deadline: deadline)
    }

    /// Sends a request that has no answer of its own (CURSOR_CREDIT).
    package func post(_ request: Request) {
        _ = submit(request, Attempt(), StandingFields(), nil, ticket: 0, deadline: .max)
    }

    private func submit(
        _ request: Request, _ attempt: Attempt, _ standing: StandingFields, _ waiter: Waiter?, ticket: UInt64, deadline: UInt64
    ) -> NexaError? {
        if waiter != nil, inFlight.add(1, ordering: .relaxed).newValue > queueLimit {
            settled(1)
            return NexaError(.queueFull, "\(queueLimit) operations are already waiting for \(host) (maxQueue)")
        }
        if unsentByteCount.load(ordering: .relaxed) > Self.unsentByteCountMax {
            if waiter != nil { settled(1) }
            return NexaError(.queueFull, "\(Self.unsentByteCountMax) bytes are queued for \(host), which is not reading")
        }
        let placed = outbox.place(waiter, ticket: ticket, deadline: deadline) { output in
            encode(request, attempt, standing, hasAnswer: waiter != nil, into: output)
        }
        switch placed {
        case .placed(let wakesLoop):
            if wakesLoop { wakeLoop() }
            return nil
        case .refused(let error):
            if waiter != nil { settled(1) }
            return error
        }
    }

    /// Makes the event loop send the content of the outbox. If few requests are in flight, it does so at once. If many are,
    /// their answers arrive in batches, and so do the requests that follow them. Then the wake-up is scheduled as a task,
    /// behind the tasks that are about to send requests, so that one wake-up and one write serve all of them. If answers arrive
    /// before that, the loop also sends the outbox then. Tasks that run on the loop itself (`LoopExecutor`) come before that
    /// wake-up anyway.
    private func wakeLoop() {
        if loop.inEventLoop || inFlight.load(ordering: .relaxed) < Self.batchingInFlightMin {
            loop.execute { [handler] in handler.fetch() }
        } else {
            Task { [loop, handler] in loop.execute { handler.fetch() } }
        }
    }

    private static let batchingInFlightMin = 16

    private func encode(
        _ request: Request, _ attempt: Attempt, _ standing: StandingFields, hasAnswer: Bool, into output: OutputBytes
    ) -> Result<Int, NexaError> {
        let mark = output.beginFrame(request.type, requestID: hasAnswer ? 0 : nil, flags: attempt.wantsToken ? .token : .none)
        request.writePayload(attempt, standing, into: output)
        let length = output.payloadByteCount(since: mark)
        guard length <= hello.frameByteCountMax - FrameHeader.byteCount else {
            output.abandonFrame(mark)
            return .failure(
                NexaError(
                    .tooLarge, "The request has \(length) bytes; the node's limit is \(hello.frameByteCountMax) (max_frame)"))
        }
        if compresses { output.endFrameCompressed(mark) } else { output.endFrame(mark) }
        return .success(mark.offset)
    }

    /// Gives up a request: its caller gets the cancellation at once, the node is asked to cancel, and a later answer is
    /// dropped.
    package func giveUp(_ ticket: UInt64) {
        loop.execute { [handler] in handler.giveUp(ticket) }
    }

    /// Frees the slot of a subscription that the node has ended in the answer to another request: no more frames will come for
    /// it.
    package func forget(_ ticket: UInt64) {
        loop.execute { [handler] in handler.forget(ticket) }
    }

    /// Closes the connection; requests in flight end as `unanswered`.
    package func close(_ error: NexaError) {
        loop.execute { [handler] in handler.fail(error) }
    }
}
