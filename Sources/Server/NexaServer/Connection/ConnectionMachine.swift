/// The sans-I/O protocol state machine of one connection: decides what to do with input, when to
/// read and when to close. The handler performs the I/O, so tests need no socket.
///
///     open ──DISCONNECT, end of input, stop──► draining ──responses sent───► closed
///       └──broken frame, timeout─────────────►    (no more input is read)
///
/// Invariants:
/// - A request without an id executes only after the responses of all earlier ones without an id
///   are queued. While such a request is offloaded (in the work pool, or an open stream), the
///   connection is *held* and later frames stay buffered.
/// - Up to `inFlightCountMax` requests with an id may be offloaded concurrently. A large write
///   holds the connection even with an id.
/// - No input is read while queued responses exceed the output limit, while offloaded payloads
///   exceed one maximum frame, while held with input buffered, or while draining.

import NexaCommands
import NexaResources
import NexaWire

/// What to do with the next bytes.
package enum FrameDecision {
    /// The frame needs at least this many bytes, counted from its start.
    case needMoreBytes(Int)
    /// A complete frame may be buffered, but is blocked by earlier requests or unsent responses.
    case wait
    /// Execute it, then drop its bytes.
    case execute(Frame)
    /// A control frame of the stream that holds the connection: execute it out of order, then drop
    /// its bytes.
    case control(Frame)
    /// Respond with the error, drop the frame's bytes, continue.
    case reject(FrameRejection)
    /// Respond with the error and close, because framing is lost.
    case fail(WireError)
    /// The connection takes no more requests; drop all bytes.
    case discard
}

package struct ConnectionMachine: ~Copyable {
    package enum Phase: Equatable, Sendable { case open, draining, closed }

    package private(set) var phase = Phase.open
    package var responses: ResponseQueue
    package var clock: ConnectionClock
    package let limits: ConnectionLimits
    /// Requests in the work pool and open streams.
    package private(set) var inFlightCount = 0
    /// Bytes of their payloads.
    package private(set) var offloadedByteCount = 0
    /// A request is offloaded, and later requests have to wait for it.
    package private(set) var isHeld = false
    /// A stream holds the connection. Its control frames (credit, CANCEL) are executed all the
    /// same.
    package private(set) var isHeldByStream = false
    /// Whether the client has half-closed. Its buffered requests are still served.
    package private(set) var inputHasEnded = false
    /// Transactions whose BEGIN waits for a claim. That BEGIN and one statement do not count
    /// against `inFlightCountMax`, because the claim's holder may need this connection to commit.
    package var waitingTransactionCount: Int = 0
    private var parser: FrameParser
    private var outputByteCountMax: Int

    package init(limits: ConnectionLimits, now: UInt64, responses: consuming ResponseQueue = ResponseQueue()) {
        self.limits = limits
        self.responses = responses
        outputByteCountMax = limits.outputByteCountMax
        clock = ConnectionClock(now: now)
        parser = FrameParser(payloadByteCountMax: limits.frameByteCountMax, acceptedFlags: [.requestID, .token])
    }

    /// The maximum frame size before login: a CONNECT with a long password.
    package static let unauthenticatedFrameByteCountMax = 8 << 10

    /// Requires a login: until then frames must be small, and the handshake timeout applies.
    package mutating func awaitLogIn() {
        parser.payloadByteCountMax = min(limits.frameByteCountMax, Self.unauthenticatedFrameByteCountMax)
        clock.awaitsLogIn = true
    }

    /// `restores`: a document of the greatest size must fit in a request.
    package mutating func loggedIn(restores: Bool = false) {
        parser.payloadByteCountMax = limits.frameByteCountMax + (restores ? 4 << 10 : 0)
        clock.awaitsLogIn = false
    }

    /// Compression was negotiated.
    package mutating func acceptCompressedRequests() { parser.acceptedFlags.insert(.compressed) }

    /// Lowers the output limit while the node is under buffer pressure.
    package mutating func noteBuffers(areTight: Bool) {
        outputByteCountMax = areTight ? min(limits.outputByteCountMax, BufferBudget.smallByteCount) : limits.outputByteCountMax
    }

    // MARK: Input

    package func inflatedByteCount(_ bytes: UnsafeRawBufferPointer) -> Int { parser.inflatedByteCount(ofRequest: bytes) }

    /// Decides on the front of `bytes`, which is all unconsumed input.
    package func decide(_ bytes: UnsafeRawBufferPointer) -> FrameDecision {
        guard phase == .open else { return .discard }
        if isHeld && !isHeldByStream { return .wait }
        if isFull, !isHeld { return .wait }
        if bytes.isEmpty { return .needMoreBytes(FrameHeader.byteCount) }
        if !isHeld, let frame = parser.plainFrame(bytes) { return .execute(frame) }
        switch parser.step(bytes) {
        case .needMoreBytes(let count): return .needMoreBytes(count)
        case .frame(let frame):
            if !isHeld { return .execute(frame) }
            return frame.type == .cursorCredit || frame.type == .cancel ? .control(frame) : .wait
        case .rejected(let rejection): return isHeld ? .wait : .reject(rejection)
        case .failed(let error): return .fail(error)
        }
    }

    /// Whether nothing keeps the next request from being executed.
    package var takesRequests: Bool {
        phase == .open && !isHeld && !isFull
    }

    /// Whether the limit of queued responses, offloaded requests or offloaded payload bytes is
    /// reached.
    private var isFull: Bool {
        responses.byteCount > outputByteCountMax || inFlightCount >= limits.inFlightCountMax + 2 * waitingTransactionCount
            || offloadedByteCount > limits.frameByteCountMax
    }

    /// Whether the socket should be read.
    package func wantsInput(bufferedByteCount: Int) -> Bool {
        guard phase == .open, !inputHasEnded else { return false }
        if isFull && !isHeldByStream { return false }
        // While held, the connection is still read up to a limit, so that control frames and the
        // end of input are noticed.
        return !isHeld || bufferedByteCount < Self.heldInputByteCountMax
    }

    /// What may be buffered behind a request that is offloaded.
    package static let heldInputByteCountMax = 64 << 10

    // MARK: Order

    /// A request with a payload of `byteCount` leaves the event loop; its response comes later. It
    /// holds the requests behind it if it has no id.
    package mutating func offload(holds: Bool, byteCount: Int = 0) {
        precondition(phase != .closed)
        inFlightCount += 1
        offloadedByteCount += byteCount
        if holds {
            precondition(!isHeld, "two requests hold the connection at once")
            isHeld = true
        }
    }

    /// Turns the offloaded request into a stream.
    package mutating func becomeStream(holds: Bool) {
        if holds { isHeldByStream = true }
    }

    /// The offloaded request no longer holds the connection.
    package mutating func releaseHold() {
        precondition(isHeld && !isHeldByStream)
        isHeld = false
    }

    /// The final response of an offloaded request is queued.
    package mutating func complete(holds: Bool, byteCount: Int = 0) {
        precondition(inFlightCount > 0 && offloadedByteCount >= byteCount)
        inFlightCount -= 1
        offloadedByteCount -= byteCount
        if holds {
            isHeld = false
            isHeldByStream = false
        }
    }

    // MARK: End

    /// Records a half-close: complete buffered requests are still served, a partial one is not.
    package mutating func endInput() { inputHasEnded = true }

    /// Whether the client can still grant credit to its streams.
    package var takesCredit: Bool { phase == .open && !inputHasEnded }

    /// Stops accepting requests and finishes those in flight.
    package mutating func drain() {
        if phase == .open { phase = .draining }
    }

    /// Whether all responses were sent and the socket can be closed.
    package func isFinished(socketIsEmpty: Bool) -> Bool {
        phase == .draining && responses.byteCount == 0 && inFlightCount == 0 && socketIsEmpty
    }

    package mutating func close() { phase = .closed }
}
